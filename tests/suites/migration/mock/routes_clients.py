"""Routes that tell who is connected, who has registered an instance, and who subscribes or listens."""

from typing import Any

from .configs import now_ms
from .naming import Instance, ServiceKey
from .refusal import Refusal
from .routes_configs import key_of
from .routing import Answer, Request, route
from .state import Connection, Nacos


def client_ids(nacos: Nacos) -> list[str]:
    registered = {client for service in nacos.naming.services.values() for client in service.registered}
    return sorted(registered | {one.id for one in nacos.connections.values() if one.is_for_naming})


def client_of(request: Request) -> str:
    client = request.need("clientId")
    if client not in client_ids(request.nacos):
        raise Refusal(404, f"clientId [ {client} ] not exist", 20004)
    return client


def application(connection: Connection) -> str:
    return connection.labels.get("AppName", "-")


@route("admin", "GET /v2/ns/client/list", "GET /v3/admin/ns/client/list")
def clients(request: Request) -> Any:
    return client_ids(request.nacos)


@route("admin", "GET /v2/ns/client", "GET /v3/admin/ns/client")
def client(request: Request) -> Any:
    name = client_of(request)
    shown = {"clientId": name, "ephemeral": not name.endswith("#false"), "lastUpdatedTime": now_ms()}
    if one := request.nacos.connections.get(name):
        return shown | {
            "clientType": "connection",
            "connectType": "GRPC",
            "appName": application(one),
            "version": one.version,
            "clientIp": one.client_ip,
            "clientPort": str(one.port) if request.api == 2 else one.port,
        }
    if request.api == 3:
        unknown = dict.fromkeys(["connectType", "appName", "version", "clientIp"])
        return shown | unknown | {"clientType": "ipPort", "clientPort": 0}
    ip, _, port = name.partition("#")[0].rpartition(":")
    return shown | {"clientType": "ipPort", "clientIp": ip, "clientPort": port}


def address(request: Request, one: Instance) -> dict[str, Any]:
    return {
        "ip": one.place.ip,
        "port": one.place.port,
        "cluster" if request.api == 2 else "clusterName": one.place.cluster,
    }


def service_name(request: Request, key: ServiceKey) -> dict[str, Any]:
    if request.api == 2:
        return {"namespace": key.namespace, "group": key.group, "serviceName": key.name}
    names = {"namespaceId": key.namespace, "groupName": key.group, "serviceName": key.name}
    return names | dict.fromkeys(["publisherInfo", "subscriberInfo"])


@route("admin", "GET /v2/ns/client/publish/list", "GET /v3/admin/ns/client/publish/list")
def registered_by(request: Request) -> Any:
    name, rows = client_of(request), []
    for key, service in request.nacos.naming.services.items():
        if one := service.registered.get(name):
            shown = address(request, one)
            more = {"registeredInstance": shown} if request.api == 2 else {"publisherInfo": shown | {"clientId": None}}
            rows.append(service_name(request, key) | more)
    return rows


@route("admin", "GET /v2/ns/client/subscribe/list", "GET /v3/admin/ns/client/subscribe/list")
def subscribed_by(request: Request) -> Any:
    one = request.nacos.connections.get(client_of(request))
    if not one:
        return []
    shown: dict[str, Any] = {"app": application(one), "agent": one.version, "addr": one.client_ip}
    if request.api == 3:
        shown = {"clientId": None, "appName": application(one), "agent": one.version, "address": one.client_ip}
    return [service_name(request, key) | {"subscriberInfo": shown} for key in one.subscribed]


@route("admin", "GET /v2/ns/client/service/publisher/list", "GET /v3/admin/ns/client/service/publisher/list")
def registrants(request: Request) -> Any:
    def matches(name: str, value: object) -> bool:
        # API v2 finds nothing without both ip and port.
        return request.get(name) == str(value) or (request.api == 3 and not request.get(name))

    return [
        address(request, one) | {"clientId": name}
        for name, one in request.nacos.naming.or_empty(request.service()).registered.items()
        if matches("ip", one.place.ip) and matches("port", one.place.port)
    ]


@route("naming", "GET /v1/ns/service/subscribers", "GET /v3/admin/ns/service/subscribers")
def subscribers(request: Request) -> Any:
    key = request.service()
    found = [one for one in request.nacos.connections.values() if key in one.subscribed]

    def show(one: Connection) -> dict[str, Any]:
        shown = {"namespaceId": key.namespace, "ip": one.client_ip, "port": 0, "agent": one.version}
        if request.api == 3:
            names = {"groupName": key.group, "serviceName": key.name}
            return shown | names | {"appName": application(one), "address": f"{one.client_ip}:0"}
        names = {"serviceName": key.grouped, "cluster": one.subscribed[key]}
        return shown | names | {"app": application(one), "addrStr": one.client_ip}

    if request.api == 3:
        return request.page(found, show)
    return {"subscribers": list(map(show, request.rows_of_page(found))), "count": len(found)}


@route("config", "GET /v1/cs/configs/listener", "GET /v3/admin/cs/config/listener")
def listeners(request: Request) -> Any:
    key, connected = key_of(request), request.nacos.connections.values()
    md5s = {one.client_ip: one.listening[key][1] for one in connected if key in one.listening}
    if request.api == 3:
        return {"queryType": "config", "listenersStatus": md5s}
    return {"collectStatus": 200, "lisentersGroupkeyStatus": md5s}


@route("admin", "GET /v2/core/loader/current", "GET /v3/admin/core/loader/current")
def connections(request: Request) -> Any:
    shown = {
        one.id: {
            "abilityTable": one.abilities,
            "metaInfo": {
                "connectType": "GRPC",
                "clientIp": one.client_ip,
                "remoteIp": "127.0.0.1",
                "remotePort": one.port,
                "version": one.version,
                "connectionId": one.id,
                "appName": application(one),
                "labels": one.labels,
            },
        }
        for one in request.nacos.connections.values()
    }
    return Answer(shown) if request.api == 2 else shown
