"""The fixture of a scenario: both servers, and helpers to modify and inspect them."""

import secrets
import socket
import time
from collections.abc import Callable, Generator
from contextlib import ExitStack
from functools import cached_property
from typing import Any

from mock.clients import Grpc
from nodes import Cluster
from registry import GROUP, Registry, tenant, unless_missing
from testkit import Output, check, equal, eventually

from .relay import Relay

# Generous, for a loaded machine. A case that passes does not wait this long.
TIMEOUT_S = 45
PAUSE_S = 0.5
IP = "127.0.0.1"

Case = Generator[None, Output, None]


class Side(Registry):
    """A server, with the namespace of the scenario. What is created through this class is removed at the end."""

    def __init__(self, name: str, api: Registry, namespace: str, cleanup: ExitStack) -> None:
        super().__init__(api.url, api.user, api.password, api.major)
        self.name, self.namespace, self.cleanup = name, namespace, cleanup

    def later(self, method: str, path: str, **parameters: Any) -> None:
        # The data of rnacos is deleted with its directory.
        if self.name == "Nacos":
            self.cleanup.callback(self.request, method, path, **parameters)

    def connect(self, module: str) -> Grpc:
        return self.cleanup.enter_context(Grpc(self, module))

    def add_namespace(self, namespace: str, description: str = "") -> None:
        self.create_namespace(namespace, namespace, description)
        self.later("DELETE", self.namespace_path, namespaceId=namespace)

    def namespaces(self) -> dict[str, str]:
        """The description of each namespace."""
        return {row["namespace"]: row["namespaceDesc"] for row in self.namespace_rows()}

    def put(self, data_id: str, content: str, namespace: str = "", **more: str) -> None:
        self.publish(namespace or self.namespace, GROUP, data_id, content, **more)
        self.delete_on_exit(data_id, namespace, is_beta="beta" in more)

    def delete_on_exit(self, data_id: str, namespace: str = "", is_beta: bool = False) -> None:
        key = self.config_key(namespace or self.namespace, GROUP, data_id)
        if is_beta:
            self.later("DELETE", self.route("/cs/configs", "/admin/cs/config/beta"), **key, beta=True)
        else:
            self.later("DELETE", self.route("/cs/configs", "/admin/cs/config"), **key)

    def get(self, data_id: str, namespace: str = "") -> str | None:
        return self.config(namespace or self.namespace, GROUP, data_id)

    def stored(self, data_id: str) -> tuple[str, str] | None:
        """The content and the data key that an SDK gets, before it decrypts."""
        with Grpc(self, "config") as link:
            key = {"tenant": tenant(self.namespace), "group": GROUP, "dataId": data_id}
            body = link.request("ConfigQueryRequest", key).body
        return (body["content"], body.get("encryptedDataKey") or "") if body["resultCode"] == 200 else None

    def has_beta(self, data_id: str) -> bool:
        return bool(self.beta(self.namespace, GROUP, data_id))

    def service_key(self, service: str) -> dict[str, Any]:
        return {"namespaceId": self.namespace, "groupName": GROUP, "serviceName": service}

    def settings(self, service: str) -> dict[str, Any]:
        """The settings of a service, or nothing if it does not exist."""
        path = self.route("/ns/service", "/admin/ns/service")
        return unless_missing(lambda: self.json("GET", path, **self.service_key(service)), (400, 404)) or {}

    def set_settings(self, service: str, **settings: Any) -> None:
        self.json("PUT", self.route("/ns/service", "/admin/ns/service"), **self.service_key(service), **settings)

    def add_persistent(self, service: str) -> tuple[int, socket.socket]:
        """Registers a port that is open, so that it passes the health check of Nacos."""
        listener = self.cleanup.enter_context(socket.create_server((IP, 0), backlog=1024))
        port = listener.getsockname()[1]
        self.register_persistent(service, port)
        return port, listener

    def register_persistent(self, service: str, port: int, **more: Any) -> None:
        instance: dict[str, Any] = self.service_key(service) | {"ip": IP, "port": port, "ephemeral": False}
        self.request("POST", "/v1/ns/instance", **instance, **more)
        self.later("DELETE", "/v1/ns/instance", **instance)

    def change(self, service: str, port: int, **change: Any) -> None:
        self.edit(self.namespace, service, "DEFAULT", port, **change)

    def serves(self, service: str, weights: dict[int, float]) -> None:
        """Waits until consumers get these ports with these weights, and none of them twice."""
        until(f"{self.name} serves {service}", lambda: self.served(self.namespace, service), weights)


class Scenario:
    def __init__(self, cluster: Cluster, nacos: Registry, cleanup: ExitStack) -> None:
        self.cluster, self.cleanup, self.version = cluster, cleanup, nacos.version
        self.namespace = f"case{secrets.token_hex(3)}"
        self.here = Side("rnacos", cluster.api, self.namespace, cleanup)
        self.there = Side("Nacos", nacos, self.namespace, cleanup)
        self.there.add_namespace(self.namespace)

    @cached_property
    def relay(self) -> Relay:
        return Relay(self.cleanup, self.there.url)

    def rnacos(self, *words: str) -> Output:
        return self.cluster.rnacos(*words, remote=self.there)

    def follow(self, url: str) -> Output:
        said = self.rnacos("follow", "nacos", url, "--take-over", "--yes")
        check(said.code == 0, f"follow did not start: {said}")
        self.cleanup.callback(self.rnacos, "follow", "finish", "--force")
        return said

    def both_serve(self, service: str, weights: dict[int, float], for_s: float = 0) -> None:
        """Waits until the consumers of both sides get these instances. Then they must keep getting them."""
        for side in self.here, self.there:
            side.serves(service, weights)
        began = time.monotonic()
        while (passed := time.monotonic() - began) < for_s:
            time.sleep(PAUSE_S)
            for side in self.here, self.there:
                equal(side.served(self.namespace, service), weights, f"{service} at {side.name}, {passed:.0f} s later")


def until(what: str, look: Callable[[], object], wanted: object = True, within_s: float = TIMEOUT_S) -> None:
    eventually(what, look, wanted, within_s, PAUSE_S)


def lines(said: Output, *words: str) -> list[str]:
    """The lines of an output that have all these words."""
    return [line.strip() for line in said.text.splitlines() if all(word in line for word in words)]
