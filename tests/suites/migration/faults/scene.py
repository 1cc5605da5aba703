"""The fixture of a scenario: both servers, and helpers to modify and inspect them."""

import secrets
import socket
import time
from collections.abc import Callable, Generator
from contextlib import ExitStack
from functools import cached_property
from typing import Any

from mock.clients import Grpc, Http
from nodes import Cluster, CommandOutput
from registry import GROUP, Refused, Registry, tenant

from .relay import Relay

# Generous, for a loaded machine. A case that passes does not wait this long.
TIMEOUT_S = 45
PAUSE_S = 0.5
IP = "127.0.0.1"

Case = Generator[None, CommandOutput, None]


class Skipped(Exception):
    """The server does not support a feature that the case needs."""


class Side(Registry):
    """A server, with the namespace of the scenario. What is created through this class is removed at the end."""

    def __init__(self, name: str, api: Registry, namespace: str, cleanup: ExitStack) -> None:
        super().__init__(api.url, api.user, api.password, api.major)
        self.name, self.namespace, self.cleanup = name, namespace, cleanup
        self.for_grpc = Http(api.url, api.user, api.password)

    def later(self, method: str, path: str, **parameters: Any) -> None:
        # The data of rnacos is deleted with its directory.
        if self.name == "Nacos":
            self.cleanup.callback(self.request, method, path, **parameters)

    def connect(self, module: str) -> Grpc:
        return self.cleanup.enter_context(Grpc(self.for_grpc, module))

    def add_namespace(self, namespace: str, description: str = "") -> None:
        path = self.route("/console/namespaces", "/admin/core/namespace")
        names = {"customNamespaceId": namespace, "namespaceId": namespace, "namespaceName": namespace}
        self.json("POST", path, None, **names, namespaceDesc=description)
        self.later("DELETE", path, namespaceId=namespace)

    def namespaces(self) -> dict[str, str]:
        """The description of each namespace."""
        rows = self.json("GET", self.route("/console/namespaces", "/admin/core/namespace/list"))
        return {row["namespace"]: row["namespaceDesc"] for row in rows}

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
        with Grpc(self.for_grpc, "config") as link:
            key = {"tenant": tenant(self.namespace), "group": GROUP, "dataId": data_id}
            body = link.request("ConfigQueryRequest", key).body
        return (body["content"], body.get("encryptedDataKey") or "") if body["resultCode"] == 200 else None

    def has_beta(self, data_id: str) -> bool:
        path, key = self.route("/cs/configs", "/admin/cs/config/beta"), self.config_key(self.namespace, GROUP, data_id)
        try:
            return bool(self.json("GET", path, **key, beta=True))
        except Refused as refusal:
            if refusal.status == 404:
                return False
            raise

    def service_key(self, service: str) -> dict[str, Any]:
        return {"namespaceId": self.namespace, "groupName": GROUP, "serviceName": service}

    def settings(self, service: str) -> dict[str, Any]:
        """The settings of a service, or nothing if it does not exist."""
        try:
            return dict(self.json("GET", self.route("/ns/service", "/admin/ns/service"), **self.service_key(service)))
        except Refused as refusal:
            if refusal.status in (400, 404):
                return {}
            raise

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
        return self.cleanup.enter_context(Relay(self.there.url))

    def rnacos(self, *words: str) -> CommandOutput:
        return self.cluster.rnacos(*words, remote=self.there)

    def follow(self, url: str) -> CommandOutput:
        said = self.rnacos("follow", "nacos", url, "--take-over")
        if said.code != 0:
            raise RuntimeError(f"follow did not start: {said}")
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
                if (found := side.served(self.namespace, service)) != weights:
                    raise RuntimeError(
                        f"{side.name} served {service} as {weights}, but {passed:.0f} s later as {found}"
                    )


def until(what: str, look: Callable[[], object], wanted: object = True, within_s: float = TIMEOUT_S) -> None:
    deadline = time.monotonic() + within_s
    while (found := look()) != wanted:
        if time.monotonic() > deadline:
            raise RuntimeError(f"{what}: after {within_s:.0f} s it is {found!r:.600}, not {wanted!r}")
        time.sleep(PAUSE_S)


def lines(said: CommandOutput, *words: str) -> list[str]:
    """The lines of an output that have all these words."""
    return [line.strip() for line in (said.out + said.errors).splitlines() if all(word in line for word in words)]
