"""The requests about services and instances with which the mock is checked."""

import socket
import time
from typing import Any

from .clients import Grpc
from .pair import Pair

PAGE = {"pageNo": 1, "pageSize": 100}
# Nacos never connects to an ephemeral instance, but all addresses are on the loopback interface anyway.
FIRST, SECOND = {"ip": "127.0.0.1", "port": 1}, {"ip": "127.0.0.2", "port": 1}


def named(pair: Pair, name: str) -> dict[str, Any]:
    return {"namespaceId": pair.own, "groupName": "shop", "serviceName": name}


def over_grpc(service: dict[str, Any]) -> dict[str, Any]:
    return {"namespace": service["namespaceId"], "groupName": "shop", "serviceName": service["serviceName"]}


def instance_route(pair: Pair, method: str) -> str:
    return f"{method} {pair.either('/v1/ns/instance', '/v3/admin/ns/instance')}"


def register(pair: Pair, instance: dict[str, Any]) -> None:
    pair.request(instance_route(pair, "POST"), instance)
    pair.later(instance_route(pair, "DELETE"), instance)


def register_over_grpc(pair: Pair, links: list[Grpc], service: dict[str, Any], instance: dict[str, Any]) -> None:
    pair.call(links, "InstanceRequest", over_grpc(service) | {"type": "registerInstance", "instance": instance})


def listed(pair: Pair, service: dict[str, Any]) -> None:
    """Compares the list for consumers, and the one for operators that has all instances."""
    pair.request("GET /v1/ns/instance/list", service)
    wanted = {"namespaceId": pair.own, "withInstances": True, "serviceNameParam": f"\\Q{service['serviceName']}\\E"}
    pair.request(pair.either("GET /v1/ns/catalog/services", "GET /v3/admin/ns/service/list"), wanted | PAGE)


def lists(pair: Pair) -> None:
    """Clusters, offline instances, pages and regular expressions."""
    service = named(pair, "Outer$Api")
    register(pair, service | FIRST | {"metadata": {"zone": "北京"}})
    register(pair, service | SECOND | {"clusterName": "BJ", "weight": 2})
    register(pair, service | FIRST | {"port": 2, "clusterName": "BJ", "enabled": False})
    listed(pair, service)
    grouped = {"namespaceId": pair.own, "serviceName": "shop@@Outer$Api"}
    for clusters in ({}, {"clusterName": "BJ"}, {"clusterName": "SH"}):
        if pair.major == 2:
            pair.request("GET /v1/ns/catalog/instances", grouped | PAGE | {"clusterName": ""} | clusters)
        else:
            pair.request("GET /v3/admin/ns/instance/list", service | clusters)
            pair.request("GET /v3/client/ns/instance/list", service | clusters)
    pair.request("GET /v1/ns/instance/list", grouped | {"clusters": "BJ,SH", "healthyOnly": True})
    if pair.major == 3:
        pair.request("GET /v3/client/ns/instance/list", service | {"clusterName": "BJ,DEFAULT"})
    pair.request("GET /v1/ns/instance/list", named(pair, "none"))
    if pair.major == 2:
        for wanted in (grouped, grouped | {"pageNo": 2}, grouped | {"serviceName": "shop@@none"}, service):
            pair.request("GET /v2/ns/catalog/instances", PAGE | wanted)
        pair.request("GET /v1/ns/service/names", {}, lambda found: found["body"]["META-INF/services"][pair.own])
        pair.request("GET /v1/ns/catalog/instances", named(pair, "none") | PAGE | {"clusterName": "DEFAULT"})
    else:
        pair.request("GET /v3/admin/ns/instance/list", named(pair, "none"))
    catalog = pair.either("GET /v1/ns/catalog/services", "GET /v3/admin/ns/service/list")
    for more in (
        {},
        {"serviceNameParam": "Outer$Api"},
        {"serviceNameParam": "Outer\\$Api"},
        {"serviceNameParam": "a(b"},
        {"groupNameParam": "ho"},
        {"pageNo": 2},
    ):
        pair.request(catalog, {"namespaceId": pair.own, "serviceNameParam": "Outer"} | PAGE | more)
    pair.request("POST /v1/ns/instance", service | FIRST | {"metadata": {"long": "m" * 1100}})
    pair.request(instance_route(pair, "POST"), service | FIRST | {"ephemeral": False})


def edits(pair: Pair) -> None:
    """An edit hides later registrations, and outlasts the instance. The next edit replaces it."""
    service = named(pair, "edited")
    instance = service | FIRST
    pair.request(instance_route(pair, "PUT"), instance)
    register(pair, instance | {"metadata": {"a": "1", "b": "1"}})
    pair.request(instance_route(pair, "PUT"), instance | {"weight": 2, "metadata": {"a": "2", "mark": "x"}})
    pair.request("POST /v1/ns/instance", instance | {"weight": 7, "enabled": False, "metadata": {"a": "3", "c": "3"}})
    listed(pair, service)
    pair.request("DELETE /v1/ns/instance", instance | {"clusterName": "other"})
    listed(pair, service)
    pair.request(
        pair.either("POST /v2/ns/instance", "POST /v3/client/ns/instance"), instance | {"metadata": {"a": "4"}}
    )
    listed(pair, service)
    pair.request(pair.either("PUT /v2/ns/instance", "PUT /v3/admin/ns/instance"), instance | {"enabled": False})
    listed(pair, service)
    pair.request(pair.either("DELETE /v2/ns/instance", "DELETE /v3/client/ns/instance"), instance)
    pair.request(instance_route(pair, "PUT"), service | SECOND | {"weight": 3})
    register(pair, service | SECOND)
    listed(pair, service)


def removed_metadata(pair: Pair) -> None:
    service = named(pair, "marked")
    register(pair, service | FIRST | {"metadata": {"own": "1"}})
    register(pair, service | SECOND | {"weight": 3, "enabled": False})
    pair.request(instance_route(pair, "PUT"), service | FIRST | {"weight": 2, "metadata": {"own": "2", "mark": "x"}})
    listed(pair, service)
    instances = [one | {"clusterName": "DEFAULT"} for one in (FIRST, SECOND, FIRST | {"port": 9})]
    removal = {"consistencyType": "ephemeral", "instances": instances, "metadata": {"own": "", "mark": ""}}
    pair.request(f"{instance_route(pair, 'DELETE')}/metadata/batch", service | removal)
    listed(pair, service)


def beats(pair: Pair) -> None:
    service = named(pair, "beating")
    times = {
        "preserved.heart.beat.interval": "1000",
        "preserved.heart.beat.timeout": "9000",
        "preserved.ip.delete.timeout": "9000",
    }
    beat = FIRST | {"serviceName": "shop@@beating", "cluster": "DEFAULT", "weight": 2, "metadata": times}
    pair.request("PUT /v1/ns/instance/beat", service | FIRST)
    if pair.major == 3:
        pair.request("POST /v3/client/ns/instance", service | FIRST | {"heartBeat": True})
    pair.request("PUT /v1/ns/instance/beat", service | FIRST | {"beat": beat})
    pair.request("PUT /v1/ns/instance/beat", service | FIRST | {"beat": beat | {"weight": 5}})
    if pair.major == 3:
        pair.request("POST /v3/client/ns/instance", service | FIRST | {"heartBeat": True})
    listed(pair, service)
    pair.wait("an instance without beats ends", "/v1/ns/instance/list", service, lambda found: not found["hosts"], 30)


def settings(pair: Pair) -> None:
    """Services and their clusters, the health of persistent instances, and the protection threshold."""
    service, path = named(pair, "database"), pair.either("/v1/ns/service", "/v3/admin/ns/service")
    details = ["/v1/ns/service", "/v2/ns/service", "/v1/ns/catalog/service"] if pair.major == 2 else [path]
    for line in [f"GET {one}" for one in details] + [f"PUT {path}", f"DELETE {path}"]:
        pair.request(line, service | {"protectThreshold": 0.5})
    selector = {"type": "label", "expression": "CONSUMER.label.site = PROVIDER.label.site"}
    for _ in range(2):
        pair.request(
            f"POST {path}", service | {"protectThreshold": 0.25, "metadata": {"team": "a"}, "selector": selector}
        )
    pair.later(f"DELETE {path}", service)
    pair.request("POST /v1/ns/instance", service | FIRST)
    listener = pair.cleanup.enter_context(socket.create_server(("127.0.0.1", 0)))
    checked = service | {"ip": "127.0.0.1", "port": listener.getsockname()[1], "ephemeral": False}
    unchecked = service | FIRST | {"clusterName": "BJ", "ephemeral": False}
    cluster = unchecked | {"checkPort": 1, "useInstancePort4Check": False, "metadata": {"site": "b"}}
    health = pair.either("PUT /v1/ns/health/instance", "PUT /v3/admin/ns/health/instance")
    change_cluster = pair.either("PUT /v1/ns/cluster", "PUT /v3/admin/ns/cluster")
    pair.request(change_cluster, cluster | {"healthChecker": {"type": "NONE"}})
    for instance in checked, unchecked:
        register(pair, instance)
        pair.request(health, instance | {"healthy": True})
    for one in details:
        pair.request(f"GET {one}", service)
    pair.request(f"DELETE {path}", service)
    pair.request(f"PUT {path}", service | {"protectThreshold": 0})
    listener.close()
    pair.wait(
        "a closed port is noticed",
        "/v1/ns/instance/list",
        service,
        lambda found: sum(one["healthy"] for one in found["hosts"]) == 1,
        60,
    )
    listed(pair, service)
    pair.request(pair.either("PUT /v2/ns/service", f"PUT {path}"), service | {"protectThreshold": 0.5})
    listed(pair, service)
    pair.request(change_cluster, cluster | {"healthChecker": {"type": "HTTP", "path": "/health"}})
    pair.request(f"GET {path}", service)
    empty = named(pair, "empty")
    pair.request(pair.either("POST /v2/ns/service", f"POST {path}"), empty | {"ephemeral": True})
    pair.later(f"DELETE {path}", empty)
    pair.request(pair.either("GET /v2/ns/service", f"GET {path}"), empty)
    listed(pair, empty)


def two_clients(pair: Pair) -> None:
    """One address, registered over gRPC and over HTTP. HTTP requests touch only their own registration."""
    service, links = named(pair, "twice"), pair.connect("naming")
    # No other script has this address, and so this HTTP client.
    place = {"ip": "127.0.0.3", "port": 1}
    register_over_grpc(pair, links, service, place | {"clusterName": "DEFAULT", "metadata": {"by": "grpc"}})
    pair.request("PUT /v1/ns/instance/beat", service | place)
    pair.request("DELETE /v1/ns/instance", service | place)
    listed(pair, service)
    pair.request("POST /v1/ns/instance", service | place | {"metadata": {"by": "grpc"}})
    listed(pair, service)
    register(pair, service | place | {"metadata": {"by": "http"}})
    listed(pair, service)
    clients = pair.either("GET /v2/ns/client", "GET /v3/admin/ns/client")
    pair.request(f"{clients}/service/publisher/list", service)
    pair.request(f"{clients}/service/publisher/list", service | place)
    pair.request(f"{clients}/list", {}, lambda found: "127.0.0.3:1#true" in found["body"]["data"])
    pair.call(links, "SubscribeServiceRequest", over_grpc(service) | {"subscribe": True, "clusters": ""})
    for client in ((links[0].id, links[1].id), "127.0.0.3:1#true", "127.0.0.9:9#true"):
        for end in ("", "/publish/list", "/subscribe/list"):
            pair.request(clients + end, {"clientId": client})
    pair.request(pair.either("GET /v1/ns/service/subscribers", "GET /v3/admin/ns/service/subscribers"), service | PAGE)

    def connection(found: Any) -> Any:
        rows = found["body"].get("data", found["body"])
        row = next(rows[link.id] for link in links if link.id in rows)["metaInfo"]
        return [row[name] for name in ("clientIp", "version", "appName")] + [row["labels"]["source"]]

    pair.request(pair.either("GET /v2/core/loader/current", "GET /v3/admin/core/loader/current"), {}, connection)
    for link in links:
        link.link.close()
    listed(pair, service)


def notifications(pair: Pair) -> None:
    service, links = named(pair, "watched"), pair.connect("naming")
    silent = pair.connect("", is_silent=True)
    pair.last_push(links, "the answer to a setup with abilities", lambda found: found["type"])
    pair.last_push(silent, "the answer to a setup without abilities")
    subscription = over_grpc(service) | {"subscribe": True, "clusters": ""}
    pair.call(silent, "SubscribeServiceRequest", subscription)
    for token in ("", "wrong", None):
        pair.call(links, "SubscribeServiceRequest", subscription, token=token)
    pair.last_push(links, "the push after a subscription")
    register_over_grpc(pair, links, service, FIRST | {"weight": 2})
    register(pair, service | SECOND | {"enabled": False})
    pair.last_push(links, "the push after a registration")
    pair.call(links, "SubscribeServiceRequest", subscription)
    pair.call(links, "ServiceQueryRequest", over_grpc(service) | {"cluster": ""})
    pair.call(links, "SubscribeServiceRequest", subscription | {"subscribe": False})
    pair.call(links, "InstanceRequest", over_grpc(service) | {"type": "deregisterInstance", "instance": FIRST})
    listed(pair, service)
    pair.last_push(links, "no push after the end of a subscription")
    pair.until("an idle connection is probed", lambda side: bool(silent[side].pushes), 40)
    pair.last_push(silent, "the probe")


def end_of_edits(pair: Pair) -> None:
    """An edit ends a minute after any deregistration at its address, even if another client has registered it too."""
    service, links = named(pair, "expiring"), pair.connect("naming")
    register_over_grpc(pair, links, service, FIRST | {"clusterName": "DEFAULT"})
    pair.request("POST /v1/ns/instance", service | FIRST)
    pair.request(instance_route(pair, "PUT"), service | FIRST | {"weight": 5})
    pair.request("DELETE /v1/ns/instance", service | FIRST)
    for seconds in (50, 22):
        # The end of an edit shows only with the next change of the service.
        time.sleep(seconds)
        pair.request(instance_route(pair, "PUT"), service | SECOND)
        listed(pair, service)


SCRIPTS = [lists, edits, removed_metadata, beats, settings, two_clients, notifications, end_of_edits]
