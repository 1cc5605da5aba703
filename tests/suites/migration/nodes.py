"""The target rnacos cluster of a migration: on loopback, with authentication, and with CLI helpers."""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import testkit_old as testkit
from commands import must
from registry import Registry, wait

ADMIN = "operator"


@dataclass
class CommandOutput:
    """Output and exit code of a command."""

    code: int
    out: str
    errors: str

    def __str__(self) -> str:
        return f"exit code {self.code}\n{self.out[-3000:]}{self.errors[-2000:]}"

    @property
    def json(self) -> Any:
        must(self.out.lstrip().startswith(("{", "[", "null")), f"no JSON: {self}")
        return json.loads(self.out)


class Node(testkit.Node):
    """A node with authentication."""

    def __init__(self, binary: Path, folder: Path, port: int, settings: dict[str, str]) -> None:
        super().__init__(binary, folder / f"node-{port}", port=port)
        self.api, self.is_serving = Registry(f"http://{self.host}:{port}", ADMIN, testkit.PASSWORD, major=3), False
        self.settings |= {
            "RNACOS_ENABLE_OPEN_API_AUTH": "true",
            "RNACOS_INIT_ADMIN_USERNAME": ADMIN,
            "RNACOS_INIT_ADMIN_PASSWORD": testkit.PASSWORD,
        } | settings
        self.start()

    def kill(self) -> None:
        self.is_serving = False
        super().kill()

    def wait_ready(self) -> None:
        super().wait_ready()
        wait(f"a login at {self.api.url}", lambda: self.api.request("GET", "/v2/console/health/readiness"))
        self.is_serving = True

    def is_leader(self) -> bool:
        return 'rnacos_raft_role{role="leader"} 1' in self.api.request("GET", f"{self.api.url}/metrics")


class Cluster:
    """New nodes, which stop when the `with` block exits."""

    def __init__(self, binary: Path, folder: Path, count: int, **settings: str) -> None:
        self.binary, self.folder, self.count, self.settings = binary, folder, count, settings
        self.nodes: list[Node] = []

    def __enter__(self) -> Self:
        self.folder.mkdir(parents=True, exist_ok=True)
        ports = [testkit.free_port() for _ in range(self.count)]
        members = [f"{testkit.HOST}:{port + testkit.GRPC_OFFSET}" for port in ports]
        try:
            for number, port in enumerate(ports):
                raft = {
                    "RNACOS_RAFT_NODE_ID": str(number + 1),
                    "RNACOS_RAFT_NODE_ADDR": members[number],
                    "RNACOS_RAFT_MEMBERS": ",".join(members),
                    "RNACOS_CLUSTER_TOKEN": "there-and-back",
                }
                self.nodes.append(
                    Node(self.binary, self.folder, port, (raft if self.count > 1 else {}) | self.settings)
                )
            for node in self.nodes:
                node.wait_ready()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.kill()

    @property
    def node(self) -> Node:
        """A node that is serving requests."""
        return next(node for node in self.nodes if node.is_serving)

    @property
    def api(self) -> Registry:
        return self.node.api

    def leader(self) -> Node | None:
        return next((node for node in self.nodes if node.is_serving and node.is_leader()), None)

    def rnacos(self, *words: str, remote: Registry | None = None) -> CommandOutput:
        """Runs a command on the machine of a node, with the login of the other registry in its environment."""
        login = {"RNACOS_REMOTE_USER": remote.user, "RNACOS_REMOTE_PASSWORD": remote.password} if remote else {}
        done = subprocess.run(
            [str(self.binary), *words],
            env=self.node.environment | {name: value for name, value in login.items() if value},
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=900,
        )
        said = CommandOutput(done.returncode, done.stdout, done.stderr)
        with (self.folder / "commands.log").open("a") as log:
            log.write(f"$ rnacos {' '.join(words)}\n{said.out}{said.errors}exit code {said.code}\n\n")
        return said
