"""Applications that register an ephemeral instance like the Nacos SDKs. They stop when their scenario ends."""

from contextlib import ExitStack
from typing import Any

from mock.clients import Grpc
from registry import GROUP
from testkit import Refused, check, repeating

from .scene import IP, Side

UNKNOWN_INSTANCE = 20404


class GrpcApp:
    """An application with SDK 2: its instance lasts as long as its gRPC connection."""

    def __init__(self, side: Side, service: str, port: int, namespace: str = "", **more: Any) -> None:
        self.link = side.connect("naming")
        register(self.link, namespace or side.namespace, service, port, **more)

    def stop(self) -> None:
        self.link.link.close()


def register(link: Grpc, namespace: str, service: str, port: int, **more: Any) -> None:
    instance = {"ip": IP, "port": port, "weight": 1.0, "clusterName": "DEFAULT", "metadata": {}} | more
    instance |= {"healthy": True, "enabled": True, "ephemeral": True}
    key = {"namespace": namespace, "groupName": GROUP, "serviceName": service}
    answer = link.request("InstanceRequest", key | {"type": "registerInstance", "instance": instance}).body
    check(answer["resultCode"] == 200, f"{link.server.url} refuses an instance of {service}: {answer}")


class HeartbeatApp:
    """An application with SDK 1: it sends heartbeats, and registers again if the server has lost its instance."""

    def __init__(self, side: Side, service: str, port: int, namespace: str = "") -> None:
        self.side = side
        self.instance = side.service_key(service)
        self.instance.update(namespaceId=namespace or side.namespace, ip=IP, port=port)
        self.losses: list[str] = []
        self.running = side.cleanup.enter_context(ExitStack())
        side.request("POST", "/v1/ns/instance", **self.instance)
        self.running.callback(side.request, "DELETE", "/v1/ns/instance", **self.instance)
        self.running.enter_context(repeating(self.beat, 2))

    def beat(self) -> None:
        try:
            if self.side.json("PUT", "/v1/ns/instance/beat", **self.instance)["code"] == UNKNOWN_INSTANCE:
                self.losses.append("the instance was unknown")
                self.side.request("POST", "/v1/ns/instance", **self.instance)
        except Refused as refusal:
            self.losses.append(str(refusal))

    def stop(self) -> None:
        self.running.close()
