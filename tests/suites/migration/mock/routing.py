"""The table of HTTP routes, and the parameters of a request."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Any, Literal, TypeVar

from .naming import ServiceKey
from .refusal import Refusal, Uncaught
from .state import Nacos

# Who may call a route: all, administrators, or users with a permission for the config or the service.
Right = Literal["open", "admin", "config", "naming"]
Row = TypeVar("Row")


@dataclass
class Answer:
    """An answer that is sent as it is. A handler's other results get the envelope of their API."""

    body: Any
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)


@dataclass
class Request:
    nacos: Nacos
    method: str
    path: str
    params: dict[str, str]
    headers: dict[str, str]
    user: str = ""

    @property
    def api(self) -> int:
        return int(self.path[2])

    def get(self, name: str, default: str = "") -> str:
        return self.params.get(name) or default

    def need(self, name: str) -> str:
        if self.get(name):
            return self.params[name]
        if self.api == 1:
            raise Uncaught(400, f"Param '{name}' is required.")
        raise Refusal(400, f"Required parameter '{name}' type String is not present", 10000)

    def flag(self, name: str, default: bool) -> bool:
        return self.get(name, str(default)).lower() == "true"

    def metadata(self) -> dict[str, str]:
        found = json.loads(self.get("metadata", "{}"))
        return {name: value if isinstance(value, str) else json.dumps(value) for name, value in found.items()}

    def service(self) -> ServiceKey:
        group, _, name = self.need("serviceName").rpartition("@@")
        return ServiceKey(self.get("namespaceId", "public"), group or self.get("groupName", "DEFAULT_GROUP"), name)

    def rows_of_page(self, rows: list[Row]) -> list[Row]:
        number, size = int(self.get("pageNo", "1")), int(self.get("pageSize", "100"))
        return rows[(number - 1) * size : number * size]

    def page(self, rows: list[Row], show: Callable[[Row], Any]) -> dict[str, Any]:
        return {
            "totalCount": len(rows),
            "pageNumber": int(self.get("pageNo", "1")),
            "pagesAvailable": -(-len(rows) // int(self.get("pageSize", "100"))),
            "pageItems": [show(row) for row in self.rows_of_page(rows)],
        }


def error_page(request: Request, status: int, message: str) -> Answer:
    page = {
        "timestamp": datetime.now(UTC).isoformat(timespec="milliseconds"),
        "status": status,
        "error": HTTPStatus(status).phrase,
        "message": message,
        "path": f"/nacos{request.path}",
    }
    return Answer(page, status)


Handler = Callable[[Request], Any]


@dataclass
class Route:
    handler: Handler
    right: Right
    # Nacos 3 still answers the routes of v1 that SDKs use. It answers 410 to the other routes of v1 and v2.
    stays_in_3: bool


# By method and path, such as "GET /v1/ns/instance/list".
ROUTES: dict[str, Route] = {}


def route(right: Right, *lines: str, stays_in_3: bool = False) -> Callable[[Handler], Handler]:
    def add(handler: Handler) -> Handler:
        for line in lines:
            ROUTES[line] = Route(handler, right, stays_in_3)
        return handler

    return add
