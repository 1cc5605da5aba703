"""Routes for services, their clusters, and the lists of them."""

import json
from typing import Any

from .naming import Cluster, Service
from .refusal import Refusal
from .routing import Request, route
from .views import host

NO_SELECTOR = {"type": "none", "contextType": "NONE"}


def existing(request: Request, otherwise: str, status: int = 400, code: int = 21008) -> Service:
    key = request.service()
    if key not in request.nacos.naming.services:
        raise Refusal(status, otherwise.format(namespace=key.namespace, name=key.grouped), code)
    return request.nacos.naming.services[key]


def set_settings(request: Request, service: Service) -> str:
    service.has_settings, service.threshold = True, float(request.get("protectThreshold", "0"))
    service.metadata, service.selector = request.metadata(), NO_SELECTOR
    selector = json.loads(request.get("selector", "{}"))
    if selector.get("type") == "label":
        labels = [term.split("=")[0].strip().rpartition(".")[2] for term in selector["expression"].split("&")]
        service.selector = selector | {"labels": labels, "contextType": "CMDB"}
    return "ok"


@route("naming", "POST /v1/ns/service", "POST /v2/ns/service", "POST /v3/admin/ns/service")
def create(request: Request) -> Any:
    key, services = request.service(), request.nacos.naming.services
    if key in services:
        raise Refusal(400, f"specified service {key.grouped} already exists!", 21007)
    services[key] = Service(key, request.api > 1 and request.flag("ephemeral", False))
    return set_settings(request, services[key])


@route("naming", "PUT /v1/ns/service", "PUT /v2/ns/service", "PUT /v3/admin/ns/service")
def change(request: Request) -> Any:
    return set_settings(request, existing(request, "service {name} not found!"))


@route("naming", "DELETE /v1/ns/service", "DELETE /v3/admin/ns/service")
def delete(request: Request) -> Any:
    service = existing(request, "service {name} not found!")
    if service.registered:
        why = f"Service {service.key.grouped} is not empty, can't be delete. Please unregister instance first"
        raise Refusal(400, why, 21009)
    del request.nacos.naming.services[service.key]
    return "ok"


@route("naming", "PUT /v1/ns/cluster", "PUT /v3/admin/ns/cluster")
def change_cluster(request: Request) -> Any:
    service = existing(request, "service not found:{name}", code=30000)
    checker = json.loads(request.need("healthChecker"))
    if checker["type"] == "HTTP":
        checker = {"path": "", "headers": "", "expectedResponseCode": 200} | checker
    port, uses_own = int(request.need("checkPort")), request.need("useInstancePort4Check") == "true"
    service.clusters[request.need("clusterName")] = Cluster(checker, port, uses_own, request.metadata())
    service.has_settings = True
    return "ok"


def settings(service: Service) -> dict[str, Any]:
    return {
        "groupName": service.key.group,
        "protectThreshold": service.threshold,
        "metadata": service.metadata,
        "selector": service.selector,
    }


def cluster_settings(service: Service, name: str) -> dict[str, Any]:
    return {"healthChecker": service.cluster(name).checker, "metadata": service.cluster(name).metadata}


@route("naming", "GET /v1/ns/service")
def detail(request: Request) -> Any:
    service = existing(request, "service not found, namespace: {namespace}, serviceName: {name}")
    clusters = [{"name": name} | cluster_settings(service, name) for name in service.cluster_names()]
    return settings(service) | {"namespaceId": service.key.namespace, "name": service.key.name, "clusters": clusters}


@route("naming", "GET /v2/ns/service", "GET /v3/admin/ns/service")
def detail_with_kind(request: Request) -> Any:
    service = existing(request, "service not found, namespace: {namespace}, serviceName: {name}")
    clusters = {}
    for name in service.cluster_names():
        clusters[name] = cluster_settings(service, name) | {"clusterName": name, "hosts": None}
        if request.api == 3:
            cluster = service.cluster(name)
            clusters[name] |= {
                "healthyCheckPort": cluster.check_port,
                "useInstancePortForCheck": cluster.checks_instance_port,
            }
    return settings(service) | {
        "namespace" if request.api == 2 else "namespaceId": service.key.namespace,
        "serviceName": service.key.name,
        "clusterMap": clusters,
        "ephemeral": service.is_ephemeral,
    }


@route("naming", "GET /v1/ns/catalog/service")
def detail_for_console(request: Request) -> Any:
    service = existing(request, "service {name} is not found!", 404)
    clusters = [
        cluster_settings(service, name)
        | {
            "serviceName": service.key.grouped,
            "name": name,
            "defaultPort": 80,
            "defaultCheckPort": service.cluster(name).check_port,
            "useIPPort4Check": service.cluster(name).checks_instance_port,
        }
        for name in service.cluster_names()
    ]
    return {"service": settings(service) | {"name": service.key.name}, "clusters": clusters}


@route("naming", "GET /v1/ns/catalog/services", "GET /v3/admin/ns/service/list")
def catalog(request: Request) -> Any:
    wanted = request.get("namespaceId", "public"), request.get("groupNameParam"), request.get("serviceNameParam")
    found, is_full = request.nacos.naming.matching(*wanted), request.flag("withInstances", False)
    if not is_full and request.flag("hasIpCount" if request.api == 1 else "ignoreEmptyService", False):
        found = [service for service in found if service.hosts()]

    def show(service: Service) -> dict[str, Any]:
        return with_instances(service, request.api) if is_full else summary(service)

    if request.api == 3:
        return request.page(found, show)
    # A list that is shorter than a page is sent for every page number.
    rows = found if len(found) < int(request.need("pageSize")) else request.rows_of_page(found)
    return list(map(show, rows)) if is_full else {"count": len(found), "serviceList": list(map(show, rows))}


@route("naming", "GET /v1/ns/service/names")
def names(request: Request) -> Any:
    """Without a namespace, it lists those of all namespaces, also of those that nobody has created."""
    keys = [key for key in request.nacos.naming.services if request.get("namespaceId") in ("", key.namespace)]
    found: dict[str, list[str]] = {}
    for key in keys:
        found.setdefault(key.namespace, []).append(key.grouped)
    return {"META-INF/services": found, "count": len(keys)}


def summary(service: Service) -> dict[str, Any]:
    count, healthy = len(service.hosts()), sum(one.healthy for one in service.hosts())
    return {
        "name": service.key.name,
        "groupName": service.key.group,
        "clusterCount": len(service.cluster_names()),
        "ipCount": count,
        "healthyInstanceCount": healthy,
        "triggerFlag": "true" if count and healthy / count <= service.threshold else "false",
    }


def with_instances(service: Service, api: int) -> dict[str, Any]:
    """Of the settings, only the metadata is filled in."""
    clusters: dict[str, Any] = {}
    for one in service.hosts():
        shown = host(service, one)
        empty: dict[str, Any] = {"clusterName": None, "healthChecker": None, "metadata": None, "hosts": []}
        if api == 1:
            shown = {name: shown[name] for name in ("ip", "port", "weight", "enabled", "metadata")}
            shown["valid"] = one.healthy
        else:
            empty |= {"healthyCheckPort": 80, "useInstancePortForCheck": True}
        clusters.setdefault(one.place.cluster, empty)["hosts"].append(shown)
    return {
        "namespace" if api == 1 else "namespaceId": None,
        "serviceName": service.key.name,
        "groupName": service.key.group,
        "clusterMap": clusters,
        "metadata": service.metadata,
        "protectThreshold": 0.0,
        "selector": None,
        "ephemeral": None,
    }
