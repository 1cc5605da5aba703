"""Providers and consumers. Each has its own connections, in an SDK process that all seeds of a group share."""

import base64
import re
from dataclasses import dataclass, field
from typing import Any

import documents
from client import Client, SdkError
from model import NOT_FOUND, Answer, Entry
from shared_node import SharedNode
from testkit import eventually, wait

# An application repeats a request for this time, for example until its SDK has reconnected.
RETRY_SECONDS = 90
UNREACHABLE = re.compile("not connected|failed to connect|cancelled|deadline|timeout|unavailable|starting", re.I)
MISSING = re.compile("not found|has no version|404", re.I)
# The operation of the line protocol that reads each kind of entry.
READS = {"mcp": "server", "agent": "card", "prompt": "prompt", "skill": "skill"}


class Unreachable(RuntimeError):
    """The SDK got no response, or the node is still starting."""


class Connection:
    """One client object of an SDK, with its default options."""

    def __init__(self, sdk: Client, node: SharedNode, namespace: str, name: str, domain: str = "ai") -> None:
        self.sdk = sdk
        self.node = node
        self.name = f"{namespace}/{name}/{domain}"
        self.domain = domain
        self.call("connect", servers=[node.address], namespace=namespace)

    def call(self, operation: str, **fields: object) -> Any:
        def attempt() -> Any:
            try:
                with self.node.request_slots:
                    return self.sdk.call(operation, RETRY_SECONDS, client=self.name, domain=self.domain, **fields)
            except SdkError as error:
                if UNREACHABLE.search(str(error)):
                    raise Unreachable(error) from error
                raise

        return eventually(f"{self.name}: {operation}", attempt, lambda _: True, RETRY_SECONDS, 1, (Unreachable,))

    def wait_connected(self) -> None:
        """Only for the Python SDK. Each request that it rejects meanwhile would queue another reconnect."""
        wait(f"{self.name} is connected", lambda: self.call("connected"), RETRY_SECONDS, 2)


class Consumer(Connection):
    """An application that names no version."""

    def __init__(self, sdk: Client, language: str, node: SharedNode, namespace: str) -> None:
        super().__init__(sdk, node, namespace, "consumer")
        self.language = language
        # The result of each subscription call, by entry.
        self.subscriptions: dict[str, Any] = {}

    def query(self, entry: Entry, **fields: object) -> Any:
        """Returns the response, or None if the server has not found the entry."""
        try:
            return self.call(READS[entry.kind], name=entry.name, **fields)
        except SdkError as error:
            if MISSING.search(str(error)):
                return None
            raise

    def notifications(self, entry: Entry) -> list[Any]:
        """Returns everything that the subscriber has received. The first call subscribes."""
        listener = f"{self.name}/{entry}"
        if listener not in self.subscriptions:
            first = self.call("subscribe", kind=READS[entry.kind], name=entry.name, listener=listener)
            self.subscriptions[listener] = first
        return [self.subscriptions[listener], *(event["value"] for event in self.sdk.events(listener))]

    def resume(self, entry: Entry) -> bool:
        """Restarts a subscription that the Python SDK has ended by reconnecting twice. Returns whether it had."""
        return self.language == "python" and self.call("resume", kind=READS[entry.kind], name=entry.name)


def parse(entry: Entry, response: Any) -> Answer:
    if response is None:
        return NOT_FOUND
    if entry.kind == "mcp":
        return documents.parse_mcp_server(response)
    if entry.kind == "agent":
        return documents.parse_agent_card(response)
    if entry.kind == "prompt":
        return Answer(response["template"])
    return documents.parse_skill(entry.name, base64.b64decode(response))


@dataclass
class Provider:
    """A replica of the application, which is both an MCP server and an agent."""

    sdk: Client
    node: SharedNode
    namespace: str
    version: str
    host: str
    port: int
    # Whether the MCP server registers as `nacos-mcp-wrapper-python` does, in an ordinary service.
    is_wrapped: bool
    # The version is optional when an MCP server registers its endpoint.
    omits_version: bool = False
    # The group and name of each service that lists the provider.
    services: list[tuple[str, str]] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.address = f"{self.host}:{self.port}"
        self.registry = Connection(self.sdk, self.node, self.namespace, str(self.port))
        self.connections = [self.registry]

    def release_mcp_server(self, name: str, as_latest: bool) -> None:
        server = documents.mcp_server(name, self.version)
        if as_latest:
            server["versionDetail"]["is_latest"] = True
        service = {"groupName": "DEFAULT_GROUP", "serviceName": f"{name}::{self.version}"}
        options = {"endpoint": {"type": "REF", "data": service}} if self.is_wrapped else {}
        try:
            self.registry.call("release", server=server, tools=documents.TOOLS, **options)
        except SdkError as error:
            if "already has version" not in str(error):
                raise

    def register_mcp_server(self, name: str) -> None:
        service = f"{name}::{self.version}"
        if not self.is_wrapped:
            options = {} if self.omits_version else {"version": self.version}
            self.registry.call("serve", name=name, address=self.host, port=self.port, **options)
            self.services.append(("mcp-endpoints", service))
            return

        naming = Connection(self.sdk, self.node, self.namespace, str(self.port), "naming")
        self.connections.append(naming)
        flags = {"enabled": True, "healthy": True, "ephemeral": True}
        instance = {"ip": self.host, "port": self.port, "weight": 1, "cluster": "", "metadata": {}, **flags}
        naming.call("register", service=service, group="DEFAULT_GROUP", instance=instance)
        self.services.append(("DEFAULT_GROUP", service))

    def release_agent(self, name: str, address: str, registration_type: str, as_latest: bool) -> None:
        card = documents.agent_card(name, self.version, address)
        options = {"latest": True} if as_latest else {}
        self.registry.call("release-card", card=card, type=registration_type, **options)

    def register_agent(self, name: str) -> None:
        self.registry.call("serve-agent", name=name, version=self.version, address=self.host, port=self.port)
        self.services.append(("agent-endpoints", f"{name}::{self.version}"))

    def listings(self) -> list[bool]:
        """Whether each of its services lists the provider."""

        def is_listed(group: str, service: str) -> bool:
            fields = {"namespaceId": self.namespace, "groupName": group, "serviceName": service}
            hosts = self.node.json("GET", "/v1/ns/instance/list", **fields)["hosts"]
            return any(host["port"] == self.port for host in hosts)

        return [is_listed(*service) for service in self.services]

    def stop(self) -> None:
        while self.connections:
            self.connections.pop().call("close")
