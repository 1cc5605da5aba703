"""Routes that register, edit and list instances."""

import json
from typing import Any

from .naming import Address, Edit, Instance, Service, http_client
from .refusal import Refusal
from .routing import Answer, Request, route
from .views import host, service_info

KNOWN, UNKNOWN = 10200, 20404


def address_of(request: Request) -> Address:
    return Address(request.need("ip"), int(request.need("port")), request.get("clusterName", "DEFAULT"))


def edit_of(request: Request) -> Edit:
    return Edit(float(request.get("weight", "1")), request.flag("enabled", True), request.metadata())


@route("naming", "POST /v1/ns/instance", "POST /v2/ns/instance", "POST /v3/admin/ns/instance", stays_in_3=True)
def register(request: Request) -> Any:
    key, place, given = request.service(), address_of(request), edit_of(request)
    # Only API v1 gives an instance an id.
    name = "#".join(map(str, [*place, key.grouped])) if request.api == 1 else None
    one = Instance(place, name, given.weight, given.enabled, request.flag("healthy", True), given.metadata)
    is_ephemeral = request.flag("ephemeral", True)
    request.nacos.naming.register(key, http_client(place, is_ephemeral), one, is_ephemeral)
    return "ok"


@route("naming", "POST /v3/client/ns/instance")
def register_or_beat(request: Request) -> Any:
    if not request.flag("heartBeat", False):
        return register(request)
    if renew(request.nacos.naming.or_empty(request.service()), address_of(request)):
        return "ok"
    return Answer({"code": 21003, "message": "instance not found", "data": None})


@route("naming", "PUT /v1/ns/instance/beat", stays_in_3=True)
def beat(request: Request) -> Any:
    key, naming, data = request.service(), request.nacos.naming, json.loads(request.get("beat", "{}"))
    place = Address(data["ip"], data["port"], data.get("cluster") or "DEFAULT") if data else address_of(request)
    client = http_client(place, True)
    if data and client not in naming.or_empty(key).registered:
        name = "#".join(map(str, [*place, key.grouped]))
        one = Instance(place, name, float(data.get("weight", 0)), metadata=data.get("metadata") or {})
        naming.register(key, client, one, True)
    service = naming.or_empty(key)
    shown = service.edited(service.registered.get(client, Instance(place, None)))
    return {
        "clientBeatInterval": shown.time_ms("preserved.heart.beat.interval"),
        "code": KNOWN if renew(service, place) else UNKNOWN,
        "lightBeatEnabled": True,
    }


def renew(service: Service, place: Address) -> bool:
    one = service.registered.get(http_client(place, True))
    if one:
        service.beat(one)
    return one is not None


@route(
    "naming",
    "DELETE /v1/ns/instance",
    "DELETE /v2/ns/instance",
    "DELETE /v3/admin/ns/instance",
    "DELETE /v3/client/ns/instance",
    stays_in_3=True,
)
def deregister(request: Request) -> Any:
    client = http_client(address_of(request), request.flag("ephemeral", True))
    request.nacos.naming.or_empty(request.service()).deregister(client)
    return "ok"


@route("naming", "PUT /v1/ns/instance", "PUT /v2/ns/instance", "PUT /v3/admin/ns/instance")
def edit(request: Request) -> Any:
    """Replaces the last edit. The instance need not exist."""
    key = request.service()
    service = request.nacos.naming.services.get(key)
    if not service:
        shown = (
            f"Service{{namespace='{key.namespace}', group='{key.group}', name='{key.name}', "
            f"ephemeral={str(request.flag('ephemeral', True)).lower()}, revision=0}}"
        )
        raise Refusal(400, f"service not found, namespace: {key.namespace}, service: {shown}", 21004)
    service.edits[address_of(request)] = edit_of(request)
    service.changed()
    return "ok"


@route("naming", "DELETE /v1/ns/instance/metadata/batch", "DELETE /v3/admin/ns/instance/metadata/batch")
def remove_metadata(request: Request) -> Any:
    """Removes keys from the edits of listed instances. One without an edit gets an edit with the default values."""
    service, updated = request.nacos.naming.or_empty(request.service()), []
    listed = {one.place for one in service.hosts()}
    for row in json.loads(request.need("instances")):
        if (place := Address(row["ip"], row["port"], row.get("clusterName") or "DEFAULT")) in listed:
            edit = service.edits.setdefault(place, Edit())
            edit.metadata = {name: value for name, value in edit.metadata.items() if name not in request.metadata()}
            service.changed()
            updated.append(f"{place.ip}:{place.port}:unknown:{place.cluster}:ephemeral")
    return {"updated": updated}


@route("naming", "PUT /v1/ns/health/instance", "PUT /v3/admin/ns/health/instance")
def set_health(request: Request) -> Any:
    service, place = request.nacos.naming.or_empty(request.service()), address_of(request)
    if service.cluster(place.cluster).checker["type"] != "NONE":
        raise Refusal(400, f"health check is still working, service: {service.key.grouped}, cluster: {place.cluster}")
    if one := service.registered.get(http_client(place, False)):
        # Nacos registers the instance again as an ephemeral one, and so refuses its own request.
        request.nacos.naming.register(service.key, http_client(place, False), one, True)
    return "ok"


@route("naming", "GET /v1/ns/instance/list", stays_in_3=True)
def for_consumer(request: Request) -> Any:
    service = request.nacos.naming.or_empty(request.service())
    info = service_info(request.nacos.major, service, request.get("clusters"), request.flag("healthyOnly", False))
    return info | {"name": service.key.grouped}


@route("naming", "GET /v3/client/ns/instance/list")
def for_consumer_of_v3(request: Request) -> Any:
    service = request.nacos.naming.or_empty(request.service())
    return [host(service, one) for one in service.served(request.get("clusterName", "DEFAULT"))[0]]


@route("naming", "GET /v1/ns/catalog/instances")
def of_cluster(request: Request) -> Any:
    service, found = in_cluster(request, request.get("clusterName"))
    return {"list": [host(service, one) for one in request.rows_of_page(found)], "count": len(found)}


@route("naming", "GET /v3/admin/ns/instance/list")
def of_cluster_in_v3(request: Request) -> Any:
    service, found = in_cluster(request, request.get("clusterName", "DEFAULT"))
    return [host(service, one) for one in found if one.healthy or not request.flag("healthyOnly", False)]


def in_cluster(request: Request, cluster: str) -> tuple[Service, list[Instance]]:
    service = request.nacos.naming.services.get(request.service())
    if not service:
        raise Refusal(404, f"service {request.service().grouped} is not found!")
    if cluster not in service.cluster_names():
        raise Refusal(404, f"cluster {cluster} is not found!")
    return service, [one for one in service.hosts() if one.place.cluster == cluster]


@route("naming", "GET /v2/ns/catalog/instances")
def of_all_clusters(request: Request) -> Any:
    # This route takes the group only from the name of the service.
    request.params.pop("groupName", None)
    service = request.nacos.naming.or_empty(request.service())
    rows = [host(service, one) for one in request.rows_of_page(service.hosts())]
    return ({"instances": rows} if rows else {}) | {"count": len(service.hosts())}
