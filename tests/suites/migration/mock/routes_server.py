"""Routes for the state of the server and for namespaces."""

from typing import Any

from .refusal import Refusal
from .routing import Request, route


@route("open", "GET /v1/console/server/state", "GET /v3/admin/core/state")
def state(request: Request) -> Any:
    has_logins = str(request.nacos.access.is_enabled).lower()
    version = request.nacos.version
    mode = "cluster" if version.is_derby_cluster else "standalone"
    return {"version": version.number, "auth_enabled": has_logins, "startup_mode": mode}


@route("open", "GET /v1/console/health/readiness", "GET /v3/admin/core/state/readiness")
def readiness(request: Request) -> Any:
    return "OK" if request.api == 1 else "ok"


@route("admin", "GET /v3/admin/ns/ops/metrics")
def metrics(request: Request) -> Any:
    return {"status": "UP", "serviceCount": 0 if request.flag("onlyStatus", True) else request.nacos.naming.counted}


@route("open", "GET /v1/console/namespaces")
@route("admin", "GET /v3/admin/core/namespace/list")
def namespaces(request: Request) -> Any:
    nacos = request.nacos
    default = nacos.tenant("")
    rows = [
        {
            "namespace": namespace,
            "namespaceShowName": name,
            "namespaceDesc": description,
            "quota": 200,
            "configCount": sum(key.namespace == namespace for key in nacos.configs.formal),
            "type": 0 if namespace == default else 2 if request.api == 1 else 1,
        }
        for namespace, (name, description) in [(default, ("public", "Default Namespace")), *nacos.namespaces.items()]
    ]
    return {"code": 200, "message": None, "data": rows} if request.api == 1 else rows


@route("admin", "POST /v1/console/namespaces", "POST /v3/admin/core/namespace")
def create(request: Request) -> Any:
    namespace = request.need("customNamespaceId" if request.api == 1 else "namespaceId")
    if namespace not in request.nacos.namespaces:
        request.nacos.namespaces[namespace] = request.need("namespaceName"), request.params.get("namespaceDesc")
        return True
    if request.api == 1:
        return False
    raise Refusal(400, f"namespaceId [{namespace}] already exist.", 22002)


@route("admin", "PUT /v1/console/namespaces", "PUT /v3/admin/core/namespace")
def change(request: Request) -> Any:
    names = ("namespace", "namespaceShowName") if request.api == 1 else ("namespaceId", "namespaceName")
    namespace, name = map(request.need, names)
    if namespace in request.nacos.namespaces:
        request.nacos.namespaces[namespace] = name, request.params.get("namespaceDesc")
    return True


@route("admin", "DELETE /v1/console/namespaces", "DELETE /v3/admin/core/namespace")
def delete(request: Request) -> Any:
    """Deletes a namespace but not its configs and services."""
    request.nacos.namespaces.pop(request.need("namespaceId"), None)
    return True
