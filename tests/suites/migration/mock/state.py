"""All state of one mock, and the notifications that its changes cause."""

import itertools
import threading
import time
from dataclasses import dataclass, field
from typing import Any

from .access import Access
from .configs import ConfigKey, Configs
from .http2 import Link
from .naming import Naming, ServiceKey
from .payload import Payload
from .versions import Version
from .views import service_info

RESPONSE_HEADERS = {":status": "200", "content-type": "application/grpc"}
# Nacos probes a connection that was silent for this long.
IDLE_S = 21


@dataclass
class Connection:
    """A gRPC connection. It counts as a client after its setup."""

    link: Link
    id: str
    port: int
    push_stream: int = 0
    version: str = ""
    client_ip: str = ""
    labels: dict[str, str] = field(default_factory=dict)
    abilities: dict[str, bool] | None = None
    # The subscribed clusters, by service.
    subscribed: dict[ServiceKey, str] = field(default_factory=dict)
    # The namespace as the client wrote it, and the MD5 that it has, by config.
    listening: dict[ConfigKey, tuple[str, str]] = field(default_factory=dict)
    active_at: float = field(default_factory=time.monotonic)
    is_probed: bool = False
    push_ids: "itertools.count[int]" = field(default_factory=itertools.count)

    @property
    def is_for_naming(self) -> bool:
        return self.labels.get("module") == "naming"

    def push(self, kind: str, body: dict[str, Any]) -> None:
        number = next(self.push_ids)
        # The stream gets its headers only with its first message.
        if number == 0:
            self.link.send_headers(self.push_stream, RESPONSE_HEADERS)
        self.link.send_message(
            self.push_stream, Payload(kind, {"headers": {}, "requestId": str(number)} | body).encode()
        )

    def tick(self, now: float) -> None:
        if self.is_probed:
            # Nacos often overlooks the answer to its probe, and ends the connection. The mock always does.
            self.link.close()
        elif now - self.active_at > IDLE_S:
            self.is_probed = True
            self.push("ClientDetectionRequest", {"module": "internal"})


class Nacos:
    """The state of the mock. Callers must hold `lock`."""

    def __init__(self, version: Version, token_ttl_s: int, requires_login: bool) -> None:
        self.version, self.major = version, version.major
        self.lock = threading.Lock()
        self.naming = Naming(self.notify_subscribers)
        self.configs = Configs(self.notify_listeners)
        self.access = Access(self.major, token_ttl_s, requires_login)
        # Name and description of explicitly created namespaces. Configs and services can be in any namespace.
        self.namespaces: dict[str, tuple[str, str | None]] = {}
        self.connections: dict[str, Connection] = {}
        # Received requests that the mock does not implement.
        self.gaps: set[str] = set()

    def tenant(self, namespace: str) -> str:
        """The namespace under which a config is stored."""
        if namespace in ("", "public"):
            return "" if self.major == 2 else "public"
        return namespace

    def notify_subscribers(self, key: ServiceKey) -> None:
        for connection in self.connections.values():
            if key in connection.subscribed:
                self.notify_subscriber(connection, key)

    def notify_subscriber(self, connection: Connection, key: ServiceKey) -> None:
        info = service_info(self.major, self.naming.or_empty(key), connection.subscribed[key])
        connection.push("NotifySubscriberRequest", {"serviceInfo": info, "module": "naming"})

    def notify_listeners(self, key: ConfigKey) -> None:
        for connection in self.connections.values():
            if key in connection.listening:
                changed = {"dataId": key.data_id, "group": key.group, "module": "config"}
                tenant = connection.listening[key][0]
                connection.push("ConfigChangeNotifyRequest", changed | ({"tenant": tenant} if tenant else {}))

    def disconnect(self, connection: Connection) -> None:
        self.connections.pop(connection.id, None)
        for service in self.naming.services.values():
            service.deregister(connection.id)

    def tick(self) -> None:
        now = time.monotonic()
        self.naming.tick(now)
        for connection in self.connections.values():
            connection.tick(now)
