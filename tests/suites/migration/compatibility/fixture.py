"""The environment of one case: a directory, mocks, a node of rnacos, and the commands of a user."""

from collections.abc import Callable
from contextlib import ExitStack
from functools import cached_property
from pathlib import Path
from typing import Any

import testkit
from mock.configs import Config, ConfigKey
from mock.naming import Service, ServiceKey
from mock.serving import Mock
from mock.versions import Version
from registry import Registry, wait
from testkit import Output, check

COMMAND_TIMEOUT_S = 120


class Remote:
    """A mock without logins and without a gRPC port."""

    def __init__(self, mock: Mock) -> None:
        self.nacos, self.url = mock.nacos, mock.url
        self.api = Registry(mock.url, major=mock.nacos.major)

    def key(self, name: str) -> ConfigKey:
        """`name` is "namespace/group/dataId"."""
        namespace, group, data_id = name.split("/")
        return ConfigKey(self.nacos.tenant(namespace), group, data_id)

    def put(self, name: str, content: str, data_key: str = "", beta_ips: str = "", **attributes: str) -> None:
        with self.nacos.lock:
            self.nacos.configs.publish(Config(self.key(name), content, data_key, "yaml", "", attributes, beta_ips))

    def put_before_next_publish(self, name: str, content: str) -> None:
        self.nacos.configs.concurrent_change = Config(self.key(name), content, "", "yaml", "", {})

    def config(self, name: str) -> Config:
        check(self.has(name), f"the mock has no config {name}")
        return self.nacos.configs.formal[self.key(name)]

    def has(self, name: str) -> bool:
        return self.key(name) in self.nacos.configs.formal

    def add_namespace(self, namespace: str, name: str = "") -> None:
        self.nacos.namespaces[namespace] = name or namespace, ""

    def register(self, name: str, ip: str, **more: Any) -> None:
        """Registers a persistent instance. `name` is "namespace/group/service"."""
        self.api.request("POST", "/v1/ns/instance", **service_parameters(name), ip=ip, port=80, ephemeral=False, **more)

    def service(self, name: str) -> Service:
        return self.nacos.naming.services[ServiceKey(*name.split("/"))]

    def has_current_lists(self) -> bool:
        with self.nacos.lock:
            return all(service.renew_at is None for service in self.nacos.naming.services.values())


class Fixture:
    def __init__(self, binary: Path, directory: Path, version: Version, cleanup: ExitStack) -> None:
        self.binary, self.directory, self.version, self.cleanup = binary, directory, version, cleanup
        self.environment = {"PATH": "/usr/bin:/bin", "TMPDIR": str(directory), "EDITOR": "true"}
        # A case can add to these before it first uses the node.
        self.node_settings: dict[str, Any] = {}
        self.remotes: list[Remote] = []
        self.remote = self.start_mock(version)

    def start_mock(self, version: Version) -> Remote:
        mock = self.cleanup.enter_context(Mock(version, requires_login=False, has_grpc=False))
        self.remotes.append(Remote(mock))
        return self.remotes[-1]

    @cached_property
    def node(self) -> Registry:
        """A standalone node without logins. It starts on first use."""
        node = testkit.Node(self.binary, self.directory / "node", **self.node_settings)
        self.cleanup.enter_context(node.start())
        self.environment |= node.settings
        node.wait_ready()
        node.wait_features()
        return Registry(node.url, major=3)

    def run(self, *words: str, code: int | None = 0) -> Output:
        """Runs a command that must exit with `code`; None accepts any. The command sees all earlier registrations."""
        wait("the instance lists", lambda: all(remote.has_current_lists() for remote in self.remotes), pause=0.05)
        options: dict[str, Any] = {"env": self.environment, "cwd": self.directory, "timeout": COMMAND_TIMEOUT_S}
        return testkit.execute(self.binary, *words, code=code, **options)

    def on_remote(self, *words: str, code: int = 0) -> str:
        """Runs a command against the first mock. Returns its output, and after a failure also its errors."""
        said = self.run(*words, "--url", self.remote.url, code=code)
        return said.out + (said.errors if code else "")

    def on_node(self, *words: str, code: int | None = 0) -> Output:
        _ = self.node
        return self.run(*words, code=code)

    def report(self, *words: str) -> Any:
        """Runs an import or an export, and returns its report."""
        return self.on_node(*words, "--json", code=None).json

    def write(self, path: str, content: str) -> None:
        file = self.directory / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content)


Case = Callable[[Fixture], None]


def service_parameters(name: str) -> dict[str, Any]:
    return dict(zip(("namespaceId", "groupName", "serviceName"), name.split("/")))


def stored_fields(config: Config) -> dict[str, str]:
    """The fields that a copy must preserve, without the empty ones."""
    fields = {"content": config.content, "type": config.type, "data_key": config.data_key, "beta_ips": config.beta_ips}
    return {name: value for name, value in (fields | config.attributes).items() if value}


def must_contain(found: str | list[str], *parts: str) -> None:
    for part in parts:
        check(part in found, f"{part!r} is missing from {found}")
