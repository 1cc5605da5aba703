"""Serves a connection to the gRPC port."""

import socket
import time
from collections.abc import Callable
from typing import Any

from .configs import ConfigKey, now_ms
from .http2 import Link
from .naming import Address, Instance, ServiceKey
from .payload import Payload
from .refusal import Denied, Refusal
from .state import RESPONSE_HEADERS, Connection, Nacos
from .views import config_for_sdk, service_info

Body = dict[str, Any]


def serve(nacos: Nacos, peer: socket.socket) -> None:
    ip, port = peer.getpeername()
    connection = Connection(Link(peer, is_client=False), f"{now_ms()}_{ip}_{port}", port)
    try:
        for stream, message in connection.link.messages():
            with nacos.lock:
                connection.active_at = time.monotonic()
                if message is not None:
                    receive(nacos, connection, stream, Payload.decode(message))
                elif stream == connection.push_stream:
                    connection.link.close()
    finally:
        with nacos.lock:
            nacos.disconnect(connection)


def receive(nacos: Nacos, connection: Connection, stream: int, asked: Payload) -> None:
    if asked.kind == "ConnectionSetupRequest":
        connection.push_stream, connection.client_ip = stream, asked.client_ip
        connection.version, connection.labels = asked.body.get("clientVersion", ""), asked.body.get("labels", {})
        connection.abilities = asked.body.get("abilityTable")
        nacos.connections[connection.id] = connection
        if connection.abilities is not None:
            connection.push("SetupAckRequest", {"abilityTable": {}, "module": "internal"})
    elif stream != connection.push_stream:
        connection.link.send_headers(stream, RESPONSE_HEADERS)
        connection.link.send_message(stream, answer(nacos, connection, asked).encode())
        connection.link.send_headers(stream, {"grpc-status": "0"}, is_last=True)


def answer(nacos: Nacos, connection: Connection, asked: Payload) -> Payload:
    success = {"resultCode": 200, "errorCode": 0, "success": True}
    if asked.kind == "ServerCheckRequest":
        return Payload(
            "ServerCheckResponse", success | {"connectionId": connection.id, "supportAbilityNegotiation": True}
        )
    if connection.id not in nacos.connections:
        return Payload("ErrorResponse", failure(500, 301, "Connection is unregistered."))
    if asked.kind == "HealthCheckRequest":
        return Payload("HealthCheckResponse", success)
    if asked.kind not in HANDLERS:
        nacos.gaps.add(f"gRPC {asked.kind}")
        return Payload("ErrorResponse", failure(500, 302, "RequestHandler Not Found"))
    kind, handler, empty = HANDLERS[asked.kind]
    try:
        # Each request carries a token. Subscriptions continue after it has expired.
        if nacos.access.is_enabled:
            nacos.access.permit_admin(nacos.access.user_of(asked.headers.get("accessToken", "")))
        return Payload(kind, success | empty | handler(nacos, connection, asked.body))
    except Denied as refusal:
        return Payload(kind, empty | failure(500, 403, refusal.shown_by(nacos.major)))
    except Refusal as refusal:
        return Payload("ErrorResponse", failure(refusal.status, refusal.status, refusal.text))


def failure(result: int, error: int, message: str) -> Body:
    return {"resultCode": result, "errorCode": error, "message": message, "success": False}


def service_of(body: Body) -> ServiceKey:
    return ServiceKey(body["namespace"], body["groupName"], body["serviceName"])


def must_be_for_naming(connection: Connection) -> None:
    if not connection.is_for_naming:
        why = f"Client [{connection.id}] connection already disconnect, can't register ephemeral instance."
        raise Refusal(-401, f"errCode: -401, errMsg: {why} ")


def register(nacos: Nacos, connection: Connection, body: Body) -> Body:
    must_be_for_naming(connection)
    key, given = service_of(body), body["instance"]
    if body["type"] == "registerInstance":
        place = Address(given["ip"], given["port"], given.get("clusterName") or "DEFAULT")
        name = f"{place.ip}#{place.port}#{given.get('clusterName', 'null')}#{key.grouped}"
        one = Instance(place, name, float(given.get("weight", 1)), given.get("enabled", True))
        one.metadata = given.get("metadata", {})
        nacos.naming.register(key, connection.id, one, True)
    else:
        nacos.naming.or_empty(key).deregister(connection.id)
    return {"type": body["type"]}


def subscribe(nacos: Nacos, connection: Connection, body: Body) -> Body:
    must_be_for_naming(connection)
    key, clusters = service_of(body), body.get("clusters", "")
    is_new = key not in connection.subscribed
    if body["subscribe"]:
        connection.subscribed[key] = clusters
        if is_new:
            nacos.notify_subscriber(connection, key)
    else:
        connection.subscribed.pop(key, None)
    return {"message": "success", "serviceInfo": service_info(nacos.major, nacos.naming.or_empty(key), clusters)}


def query_service(nacos: Nacos, connection: Connection, body: Body) -> Body:
    service = nacos.naming.or_empty(service_of(body))
    clusters, healthy_only = body.get("cluster") or "", body.get("healthyOnly", False)
    return {"serviceInfo": service_info(nacos.major, service, clusters, healthy_only)}


def config_of(nacos: Nacos, body: Body) -> ConfigKey:
    return ConfigKey(nacos.tenant(body.get("tenant") or ""), body["group"], body["dataId"])


def listen(nacos: Nacos, connection: Connection, body: Body) -> Body:
    changed = []
    for wanted in body["configListenContexts"]:
        key, tenant, md5 = config_of(nacos, wanted), wanted.get("tenant") or "", wanted.get("md5") or ""
        if nacos.major == 2:
            key = key._replace(namespace=tenant)
        if not body["listen"]:
            connection.listening.pop(key, None)
            continue
        connection.listening[key] = tenant, md5
        config = nacos.configs.served(key, connection.client_ip)
        if md5 != (config.md5 if config else ""):
            changed.append({"group": key.group, "dataId": key.data_id, "tenant": tenant})
    return {"changedConfigs": changed}


def query_config(nacos: Nacos, connection: Connection, body: Body) -> Body:
    config = nacos.configs.served(config_of(nacos, body), connection.client_ip)
    return config_for_sdk(config) if config else failure(500, 300, "config data not exist")


# For each request: its response type, its handler, and the fields that an error response also has.
HANDLERS: dict[str, tuple[str, Callable[[Nacos, Connection, Body], Body], Body]] = {
    "InstanceRequest": ("InstanceResponse", register, {}),
    "SubscribeServiceRequest": ("SubscribeServiceResponse", subscribe, {}),
    "ServiceQueryRequest": ("QueryServiceResponse", query_service, {}),
    "ConfigBatchListenRequest": ("ConfigChangeBatchListenResponse", listen, {"changedConfigs": []}),
    "ConfigQueryRequest": ("ConfigQueryResponse", query_config, {"lastModified": 0, "beta": False}),
}
