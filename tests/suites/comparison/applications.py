"""Providers and consumers. The applications of one SDK share a process of the SDK suite."""

import copy
import itertools
import time
from pathlib import Path
from typing import Any

import sdks
from client import Client, ClientUnavailable, SdkError
from network import JVM_ADDRESS, Network, http_port
from scoring import Expectation, Timeline

# The SDKs that have consumers, and providers that are replaced.
SDK_NAMES = ("java2", "java1", "go", "python3")
# The gRPC SDKs whose shutdown closes all connections, as a kill does. After a reconnect, that of Python can leave one.
KILLABLE_SDKS = ("java2", "go")
# This SDK subscribes again only every 30 s. That would hide the differences between servers, so its consumers are
# scored separately.
PYTHON_SDK = "python3"
# The HTTP client of this SDK stays with the first node of its list until it gets an error.
STICKY_SDK = "python2"
GROUP = "DEFAULT_GROUP"
PROVIDER_PORT = 8080
# The default of the Java SDK.
REQUEST_TIMEOUT_MS = 3000
# A Java 1.x request waits 50 s for a frozen node.
CALL_TIMEOUT_S = 120
SUBSCRIBE_OPTIONS: dict[str, dict[str, object]] = {"java1": {"cached": True}, PYTHON_SDK: {"clusters": []}}


def prepare_sdks(build: Path) -> list[Any]:
    selected = [copy.copy(sdk) for sdk in sdks.ALL if sdk.name in (*SDK_NAMES, STICKY_SDK)]
    for sdk in selected:
        sdk.prepare(build)
        if isinstance(sdk, sdks.Python) and sdk.name == STICKY_SDK:
            sdk.program = sdks.Python0.program
    return selected


def start_process(sdk: Any, folder: Path) -> Client:
    folder.mkdir(parents=True)
    if not isinstance(sdk, sdks.Java):
        return Client(sdk.command(folder), folder)
    # Unlike the SDK suite, this keeps the default timeouts.
    address = [f"-Dcom.alibaba.nacos.client.{name}={JVM_ADDRESS}" for name in ("local.ip", "naming.local.ip")]
    program = ["-cp", ":".join(sdk.classes()), sdk.program, sdk.version]
    return Client([*sdks.java(folder, "512m"), *address, *program], folder)


class Application:
    """An application with its own SDK clients. It knows all nodes, in the order of their numbers."""

    numbers = itertools.count(1)

    def __init__(self, sdk: str, process: Client, network: Network, address: str) -> None:
        self.sdk = sdk
        self.process = process
        self.address = address
        self.name = f"{sdk}-{next(self.numbers)}"
        self.servers = [f"{address}:{http_port(node)}" for node in network.nodes]

    def call(self, domain: str, operation: str, **fields: object) -> bool:
        """Returns whether the SDK reported success."""
        common = {"client": f"{self.name}-{domain}", "domain": domain, "group": GROUP, "timeoutMs": REQUEST_TIMEOUT_MS}
        try:
            return self.process.call(operation, CALL_TIMEOUT_S, **common, **fields) not in (None, False)
        except (SdkError, ClientUnavailable) as error:
            self.process.must_run()
            print(f"{self.name}: {operation} failed: {error}")
            return False

    def connect(self, domain: str) -> bool:
        return self.call(domain, "connect", servers=self.servers)


class Provider:
    """An instance, and the history of whether consumers should use it. A restart replaces its application."""

    def __init__(self, application: Application, service: str) -> None:
        self.application = application
        self.service = service
        self.address = application.address
        self.history: Timeline[Expectation] = []

    def expect(self, expectation: Expectation) -> None:
        self.history.append((time.monotonic(), expectation))

    def send(self, operation: str, enabled: bool = True) -> bool:
        instance = {
            "ip": self.address,
            "port": PROVIDER_PORT,
            "weight": 1,
            "healthy": True,
            "enabled": enabled,
            "ephemeral": True,
            "cluster": "DEFAULT",
            "metadata": {},
        }
        return self.application.call("naming", operation, service=self.service, instance=instance)

    def kill(self) -> None:
        """Closes the connection or ends the heartbeats, without deregistering."""
        self.application.call("naming", "close")


class Consumer(Application):
    """Subscribes to services, and may listen to configs."""

    def subscribe(self, service: str) -> bool:
        options = SUBSCRIBE_OPTIONS.get(self.sdk, {})
        return self.call("naming", "subscribe", service=service, listener=f"{self.name} {service}", **options)

    def listen(self, data_id: str) -> bool:
        return self.call("config", "listen", dataId=data_id, listener=f"{self.name} {data_id}")

    def lists(self, service: str) -> Timeline[set[str]]:
        """The addresses that a load balancer would select from."""
        return [
            (event["at"], {host["ip"] for host in event["hosts"] if host["healthy"] and host["enabled"]})
            for event in self.process.events(f"{self.name} {service}")
        ]

    def contents(self, data_id: str) -> Timeline[str]:
        return [(event["at"], event["content"]) for event in self.process.events(f"{self.name} {data_id}")]
