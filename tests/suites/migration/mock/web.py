"""Answers an HTTP request: finds the route, checks the login, and puts the result into the envelope of its API."""

import html
import json

from . import (  # noqa: F401
    routes_access,
    routes_clients,
    routes_configs,
    routes_history,
    routes_instances,
    routes_server,
    routes_services,
)
from .refusal import TITLES, Denied, Refusal, Uncaught
from .routing import ROUTES, Answer, Request, Right, error_page
from .versions import R_NACOS, R_NACOS_ROUTES

# Routes that rnacos asks for, and that Nacos 3.0 does not have. Any other unknown route is a gap in the mock.
ABSENT_IN_3 = (
    "GET /v3/admin/ai/prompt/list",
    "GET /v3/admin/ai/skills/list",
    "GET /v3/admin/cs/config/gray",
    "GET /v3/admin/cs/config/names",
    "GET /v3/admin/rnacos/pushes/revisions",
    "GET /v3/admin/rnacos/secrets",
    "GET /v3/console/rnacos/follow/site",
    "GET /v3/console/rnacos/namespaces/holdings",
    "GET /v3/console/rnacos/namespaces",
    "POST /v3/admin/cs/config/rights",
    "POST /v3/admin/rnacos/configs/promotion",
    "POST /v3/admin/rnacos/configs/restore",
    "POST /v3/admin/rnacos/releases",
)
METADATA_CHARS_MAX = 1024


def answer(request: Request) -> Answer:
    line, major = f"{request.method} {request.path}", request.nacos.major
    is_absent = request.nacos.version == R_NACOS and line not in R_NACOS_ROUTES
    if is_absent or (major == 2 and request.path.startswith("/v3/")):
        return error_page(request, 404, "No message available")
    found = ROUTES.get(line)
    if not found:
        if line not in ABSENT_IN_3:
            request.nacos.gaps.add(line)
        why = "No message available" if major == 2 else f"No endpoint {request.method} /nacos{request.path}."
        return error_page(request, 404, why)
    is_for_operators = {"search", "show", "beta"} & request.params.keys() and request.path == "/v1/cs/configs"
    if major == 3 and request.api < 3 and (request.api == 2 or not found.stays_in_3 or is_for_operators):
        why = json.dumps({"code": 40000, "message": "Current API will be deprecated", "data": None})
        return error_page(request, 410, why)
    try:
        permit(request, found.right)
        if sum(len(name) + len(value) for name, value in request.metadata().items()) > METADATA_CHARS_MAX:
            return too_long(request)
        result = found.handler(request)
    except Refusal as refusal:
        return refused(request, refusal)
    if isinstance(result, Answer):
        return result
    return Answer(result if request.api == 1 else {"code": 0, "message": "success", "data": result})


def permit(request: Request, right: Right) -> None:
    access = request.nacos.access
    if right == "open" or not access.is_enabled:
        return
    token = request.headers.get("authorization", "").removeprefix("Bearer ") or request.get("accessToken")
    request.user = access.user_of(token)
    if right == "admin":
        access.permit_admin(request.user)
        return
    group = request.get("groupName", request.get("group", "*"))
    name = request.get("dataId", request.get("serviceName", "*"))
    namespace = request.get("namespaceId", request.get("tenant"))
    access.permit(request.user, "r" if request.method == "GET" else "w", namespace, f"{group}:{right}/{name}")


def too_long(request: Request) -> Answer:
    why = f"Param 'Metadata' is illegal, the param length should not exceed {METADATA_CHARS_MAX}."
    if request.api == 1:
        return Answer(f"{why}\r\n", 400)
    return Answer({"code": 20002, "message": TITLES[20002], "data": why}, 400)


def refused(request: Request, refusal: Refusal) -> Answer:
    if isinstance(refusal, Denied):
        return error_page(request, 403, refusal.shown_by(request.nacos.major))
    if request.path.startswith("/v3/auth/"):
        # Nacos 3.0 swallows the error.
        return Answer("")
    if request.api > 1:
        return Answer({"code": refusal.code, "message": TITLES[refusal.code], "data": refusal.text}, refusal.status)
    if not isinstance(refusal, Uncaught):
        return Answer(refusal.text, refusal.status)
    text = html.escape(refusal.text).replace("&#x27;", "&#39;") if refusal.status == 500 else refusal.text
    return Answer(f"caused: {text};", refusal.status)
