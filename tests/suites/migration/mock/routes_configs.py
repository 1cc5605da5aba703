"""Routes for configs and their beta versions."""

import json
from dataclasses import replace
from typing import Any

from .configs import Config, ConfigKey
from .refusal import Refusal, Uncaught
from .routing import Answer, Request, route
from .versions import R_NACOS
from .views import config_for_sdk

# The client address of all requests to the mock.
CALLER = "127.0.0.1"


def requested_key(request: Request) -> ConfigKey:
    """Nacos 2.5 takes "public" for the default namespace only in a publish, and 2.3 only in a plain read."""
    if request.api == 3:
        return ConfigKey(request.get("namespaceId", "public"), request.get("groupName"), request.get("dataId"))
    namespace = request.get("tenant", "" if request.nacos.major == 2 else "public")
    return ConfigKey(namespace, request.get("group"), request.get("dataId"))


def key_of(request: Request) -> ConfigKey:
    if request.api == 1 and "dataId" not in request.params:
        raise Uncaught(500, "Required request parameter 'dataId' for method parameter type String is not present")
    request.need("group" if request.api == 1 else "groupName")
    key = requested_key(request)
    if request.nacos.version.has_public_tenant:
        return key
    return key._replace(namespace=request.nacos.tenant(key.namespace))


@route("config", "POST /v1/cs/configs", "POST /v3/admin/cs/config", stays_in_3=True)
def publish(request: Request) -> Any:
    names = {name: name for name in ("appName", "desc", "use", "effect", "schema")}
    names["config_tags" if request.api == 1 else "configTags"] = "configTags"
    attributes = {name: request.params[given] for given, name in names.items() if given in request.params}
    new = Config(key_of(request), request.need("content"), "", request.get("type"), request.user, attributes)
    version, expected_md5 = request.nacos.version, ""
    if version.has_cas_and_data_keys:
        new.data_key, expected_md5 = request.get("encryptedDataKey"), request.headers.get("casmd5", "")
    if version == R_NACOS:
        new.attributes = {"desc": request.get("desc")}
    else:
        new.beta_ips = request.headers.get("betaips", "")
    request.nacos.configs.publish(new, expected_md5)
    return True


@route(
    "config", "DELETE /v1/cs/configs", "DELETE /v3/admin/cs/config", "DELETE /v3/admin/cs/config/beta", stays_in_3=True
)
def delete(request: Request) -> Any:
    request.nacos.configs.remove(requested_key(request), request.flag("beta", False) or request.path.endswith("/beta"))
    return (
        {"code": 200, "message": "stop beta ok", "data": True}
        if request.api == 1 and request.flag("beta", False)
        else True
    )


@route("config", "GET /v1/cs/configs", stays_in_3=True)
def read(request: Request) -> Any:
    configs, key = request.nacos.configs, requested_key(request)
    if request.get("search"):
        found = configs.search(key, request.get("search") == "blur")
        return request.page(found, lambda config: row(config) | {"md5": None})
    if request.flag("beta", False):
        if request.nacos.version.is_derby_cluster:
            return {"code": 500, "message": "query beta data error", "data": None}
        beta = configs.betas.get(key)
        shown = beta and row(beta) | {"type": None, "betaIps": beta.beta_ips}
        return {"code": 200, "message": "query beta ok", "data": shown}
    if request.get("show") == "all" and request.nacos.version != R_NACOS:
        config = configs.formal.get(key)
        return row(config) | details(config, "desc", "use", "effect", "schema", "configTags") if config else ""
    if request.nacos.version.has_public_tenant:
        key = key._replace(namespace=request.nacos.tenant(key.namespace))
    config = configs.served(key, CALLER)
    if not config:
        return Answer("config data not exist\n", 404)
    if request.nacos.version == R_NACOS:
        return Answer(config.content, headers={"Content-MD5": config.md5})
    headers = {"Config-Type": config.type, "Content-MD5": config.md5, "Encrypted-Data-Key": config.data_key}
    return Answer(config.plain, headers=headers)


def row(config: Config) -> dict[str, Any]:
    """The content is decrypted, but the MD5 and the key are those of the encrypted one."""
    return {
        "id": str(config.id),
        "dataId": config.key.data_id,
        "group": config.key.group,
        "tenant": config.key.namespace,
        "content": config.plain,
        "md5": config.md5_column,
        "encryptedDataKey": config.data_key,
        "appName": config.attributes.get("appName", ""),
        "type": config.type,
    }


def details(config: Config, *attributes: str) -> dict[str, Any]:
    shown: dict[str, Any] = {name: config.attributes.get(name) for name in attributes}
    return shown | {
        "configTags": shown["configTags"] or None,
        "createTime": config.created_ms,
        "modifyTime": config.modified_ms,
        "createUser": config.user,
        "createIp": CALLER,
    }


def row_of_v3(config: Config) -> dict[str, Any]:
    shown = {name: row(config)[name] for name in ("id", "dataId", "md5", "appName", "type")}
    return shown | {
        "namespaceId": config.key.namespace,
        "groupName": config.key.group,
        "createTime": 0,
        "modifyTime": 0,
    }


def whole_of_v3(config: Config) -> dict[str, Any]:
    content = {"content": config.plain, "encryptedDataKey": config.data_key}
    return row_of_v3(config) | details(config, "desc", "configTags") | content


@route("config", "GET /v3/admin/cs/config/list")
def search(request: Request) -> Any:
    found = request.nacos.configs.search(requested_key(request), request.get("search", "blur") == "blur")
    if "*" in request.get("namespaceId"):
        # For older nodes, Nacos 3 keeps a second copy of the default namespace under the empty name.
        found += [replace(one, key=one.key._replace(namespace="")) for one in found if one.key.namespace == "public"]
    return request.page(found, row_of_v3)


@route("config", "GET /v3/admin/cs/config")
def read_whole(request: Request) -> Any:
    config = request.nacos.configs.formal.get(key_of(request))
    if not config:
        raise Refusal(404, "Config not exist, please publish Config first.", 20004)
    return whole_of_v3(config)


@route("config", "GET /v3/admin/cs/config/beta")
def read_beta(request: Request) -> Any:
    beta = request.nacos.configs.betas.get(key_of(request))
    if not beta:
        raise Refusal(404, "Config is not in beta.", 20004)
    rule = {"type": "beta", "version": "1.0.0", "expr": beta.beta_ips, "priority": 2**31 - 1}
    variant = {"grayName": "beta", "grayRule": json.dumps(rule, separators=(",", ":"))}
    return (
        whole_of_v3(beta)
        | dict.fromkeys(["type", "desc", "configTags", "createIp"])
        | variant
        | {"encryptedDataKey": beta.data_key or None}
    )


@route("config", "GET /v3/client/cs/config")
def read_for_sdk(request: Request) -> Any:
    config = request.nacos.configs.served(key_of(request), CALLER)
    if not config:
        return Answer({"code": 20004, "message": "resource not found", "data": None})
    fixed = {"resultCode": 200, "errorCode": 0, "message": None, "requestId": None, "tag": None, "success": True}
    return config_for_sdk(config) | fixed
