"""Routes for the history of configs. The responses follow the recordings in tests/suites/oracle."""

import json
from datetime import UTC, datetime
from typing import Any

from .configs import Change
from .refusal import Refusal
from .routes_configs import CALLER, key_of
from .routing import Request, route

# Nacos does not set the creation time of a history row, so it has the default value of its column.
CREATED_MS = 1_273_017_600_000


@route("config", "GET /v3/admin/cs/history/list")
def changes(request: Request) -> Any:
    key = key_of(request)
    found = [change for change in reversed(request.nacos.configs.history) if change.config.key == key]
    return request.page(found, lambda change: summary(change, request.api))


@route("config", "GET /v1/cs/history", "GET /v3/admin/cs/history")
def detail(request: Request) -> Any:
    if request.api == 1 and request.get("search") == "accurate":
        return changes(request)
    number = int(request.need("nid"))
    change = next((change for change in request.nacos.configs.history if change.id == number), None)
    if not change:
        if request.api == 1:
            return ""
        raise Refusal(400, "Source must not be null", 20002)
    config = change.config
    stored = {"content": config.plain, "md5": config.md5, "encryptedDataKey": config.data_key}
    return summary(change, request.api) | stored | {"grayName": "", "extInfo": extra_attributes(change)}


def summary(change: Change, api: int) -> dict[str, Any]:
    key = change.config.key
    shown = {
        "id": str(change.id),
        "dataId": key.data_id,
        "appName": change.config.attributes.get("appName", ""),
        "md5": None,
        "srcIp": CALLER,
        "srcUser": change.config.user or None,
        "opType": f"{change.operation:<10}",
        "publishType": "formal",
    }
    if api == 3:
        times = {"createTime": CREATED_MS, "modifyTime": change.at_ms}
        return shown | times | {"namespaceId": key.namespace, "groupName": key.group, "type": None}
    return shown | {
        "tenant": key.namespace,
        "group": key.group,
        "lastId": -1,
        "content": None,
        "encryptedDataKey": None,
        "grayName": "",
        "extInfo": extra_attributes(change),
        "createdTime": iso_time(CREATED_MS),
        "lastModifiedTime": iso_time(change.at_ms),
    }


def extra_attributes(change: Change) -> str:
    attributes = change.config.attributes
    found = {"type": change.config.type, "config_tags": attributes.get("configTags"), "c_desc": attributes.get("desc")}
    return json.dumps({name: value for name, value in found.items() if value}, separators=(",", ":"))


def iso_time(at_ms: int) -> str:
    return datetime.fromtimestamp(at_ms / 1000, UTC).isoformat(timespec="milliseconds")
