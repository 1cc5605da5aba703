"""The requests about configs, namespaces and logins with which the mock is checked."""

import hashlib
from typing import Any

from testkit import Api

from .pair import Pair
from .routing import ROUTES
from .web import ABSENT_IN_3

PAGE = {"pageNo": 1, "pageSize": 100}


def named(pair: Pair, data_id: str, namespace: str | None = None) -> dict[str, Any]:
    """The key of a config, with the parameter names of both APIs."""
    namespace = pair.own if namespace is None else namespace
    return {"tenant": namespace, "namespaceId": namespace, "group": pair.own, "groupName": pair.own, "dataId": data_id}


def config_route(pair: Pair, method: str) -> str:
    return f"{method} {pair.either('/v1/cs/configs', '/v3/admin/cs/config')}"


def publish(pair: Pair, config: dict[str, Any], content: str, **more: str) -> None:
    pair.request(config_route(pair, "POST"), config | {"content": content} | more)
    pair.later(config_route(pair, "DELETE"), config)


def search(pair: Pair, wanted: dict[str, Any], **options: Any) -> None:
    line = pair.either("GET /v1/cs/configs", "GET /v3/admin/cs/config/list")
    pair.request(line, {"search": "blur"} | PAGE | wanted, **options)


def read(pair: Pair, config: dict[str, Any], **options: Any) -> None:
    pair.request("GET /v1/cs/configs", config, **options)
    pair.request(config_route(pair, "GET"), config | {"show": "all"}, **options)
    if pair.major == 3:
        pair.request("GET /v3/client/cs/config", config, **options)
    search(pair, config, **options)


def configs(pair: Pair) -> None:
    """Compares config requests in an implicit namespace and in the default namespace."""
    config = named(pair, "order.yaml")
    read(pair, config)
    tags = {"config_tags": "a,b", "configTags": "a,b"}
    publish(
        pair, config, "a: 新\r\n", type="yaml", appName="shop", desc="说明", use="u", effect="e", schema="s", **tags
    )
    read(pair, config)
    for md5 in ("0" * 32, hashlib.md5("a: 新\r\n".encode()).hexdigest()):
        pair.request(config_route(pair, "POST"), config | {"content": "a: 2", "type": "?"}, headers={"casMd5": md5})
    read(pair, config)
    pair.request("POST /v1/cs/configs", config | {"content": "a: 3", "desc": "", "appName": "", "config_tags": ""})
    read(pair, config)
    publish(pair, named(pair, "default", ""), "1")
    for namespace in ("", "public"):
        read(pair, named(pair, "default", namespace))
    for wanted in (named(pair, "", "*"), named(pair, "order"), named(pair, "ord*"), named(pair, "") | {"pageNo": 2}):
        search(pair, wanted)
    search(pair, config | {"search": "accurate"})
    pair.request("DELETE /v1/cs/configs", config)
    read(pair, config)
    pair.request(config_route(pair, "POST"), config | {"content": "长" * 300_000})


def betas(pair: Pair) -> None:
    config = named(pair, "only-beta")
    path, beta = pair.either("/v1/cs/configs", "/v3/admin/cs/config/beta"), config | {"beta": True}
    pair.request(f"GET {path}", beta)
    pair.request(config_route(pair, "POST"), config | {"content": "beta"}, headers={"betaIps": "127.0.0.9"})
    pair.request(f"GET {path}", beta)
    read(pair, config)
    pair.request(f"DELETE {path}", beta)
    pair.request(f"GET {path}", beta)


def history(pair: Pair) -> None:
    config, path = named(pair, "revised"), pair.either("/v1/cs/history", "/v3/admin/cs/history")
    for content in "1", "2":
        publish(pair, config, content, type="yaml", desc="prices", config_tags="a", configTags="a")
    pair.request(config_route(pair, "DELETE"), config)
    listing, wanted = path + pair.either("", "/list"), config | PAGE | {"search": "accurate"}
    pair.request(f"GET {listing}", wanted)
    pages = [side.exchange("GET", listing, wanted).json() for side in pair.sides]
    ids = [[row["id"] for row in page.get("data", page)["pageItems"]] for page in pages]
    for number in [*zip(*ids), "999999999"]:
        pair.request(f"GET {path}", config | {"nid": number})


def encryption(pair: Pair) -> None:
    """Needs a plugin for the algorithm `aes`. Keys are random, so the check is where each value appears."""
    config, copy, links = named(pair, "cipher-aes-a"), named(pair, "cipher-aes-b"), pair.connect("config")
    publish(pair, config, "password=秘密")
    pair.until("it is served", lambda side: "content" in links[side].request("ConfigQueryRequest", config).body, 10)
    stored = [link.request("ConfigQueryRequest", config).body for link in links]
    if not stored[0].get("encryptedDataKey"):
        print("encryption: SKIPPED, this Nacos has no plugin for `cipher-aes-`")
        return

    def relations(found: Any) -> Any:
        text = repr(found)
        for one in stored:
            for name in ("content", "md5", "encryptedDataKey"):
                text = text.replace(one[name], f"<{name}>")
        return [one in text for one in ("<content>", "<md5>", "<encryptedDataKey>", "password=秘密")]

    read(pair, config, part=relations)
    as_stored = {name: (stored[0][name], stored[1][name]) for name in ("content", "encryptedDataKey")}
    pair.request(config_route(pair, "POST"), copy | as_stored)
    pair.later(config_route(pair, "DELETE"), copy)
    read(pair, copy, part=relations)
    pair.call(links, "ConfigQueryRequest", copy, relations)


def listening(pair: Pair) -> None:
    for namespace in (pair.own, ""):
        config, links = named(pair, "watched", namespace), pair.connect("config")
        listen = {"listen": True, "configListenContexts": [config | {"md5": ""}]}
        pair.call(links, "ConfigQueryRequest", config)
        pair.call(links, "ConfigBatchListenRequest", listen, token="wrong")
        pair.call(links, "ConfigBatchListenRequest", listen)
        pair.request(f"{config_route(pair, 'GET')}/listener", config)
        publish(pair, config, "1")
        pair.last_push(links, "the push after a publish")
        pair.call(links, "ConfigBatchListenRequest", listen)
        pair.call(links, "ConfigQueryRequest", config)
        pair.call(links, "ConfigBatchListenRequest", listen | {"listen": False})


def namespaces(pair: Pair) -> None:
    path = pair.either("/v1/console/namespaces", "/v3/admin/core/namespace")
    names = dict.fromkeys(["customNamespaceId", "namespaceId", "namespace"], pair.own)
    names |= dict.fromkeys(["namespaceName", "namespaceShowName"], "生产")

    def own(found: Any) -> Any:
        rows = [row for row in found["body"]["data"] if row["namespace"] in ("", "public", pair.own)]
        return found["body"] | {"data": [row | {"configCount": 0} if row["type"] == 0 else row for row in rows]}

    publish(pair, named(pair, "stays"), "1")
    for method, more in (
        ("POST", {"namespaceDesc": "线上"}),
        ("POST", {}),
        ("PUT", {"namespaceDesc": "2"}),
        ("DELETE", {}),
    ):
        pair.request(f"{method} {path}", names | more)
        pair.request(f"GET {path}{pair.either('', '/list')}", {}, own)
    read(pair, named(pair, "stays"))


def logins(pair: Pair) -> None:
    users, roles, permissions = (
        pair.either(f"/v1/auth/{one}s", f"/v3/auth/{one}") for one in ("user", "role", "permission")
    )
    user, role = {"username": pair.own, "password": "a new password"}, {"role": pair.own, "username": pair.own}
    permission = {"role": pair.own, "resource": "public:*:*", "action": "r"}
    pair.request(f"POST {roles}", role)
    pair.request(f"POST {permissions}", permission)
    for path, row in (users, user), (roles, role), (permissions, permission):
        for _ in range(1 if row is permission else 2):
            pair.request(f"POST {path}", row)
        pair.later(f"DELETE {path}", row)
        pair.request(f"GET {path}{pair.either('', '/list')}", row | PAGE | {"search": "accurate"})
    pair.request(f"POST {roles}", role | {"role": "ROLE_ADMIN"})
    nobody = [Api(side.url) for side in pair.sides]
    # Nacos reads users and permissions every 15 s.
    pair.until(
        "a new user logs in", lambda side: nobody[side].exchange("POST", "/v1/auth/login", user).status == 200, 40
    )
    for path in ("/v1/auth/login", "/v1/auth/users/login", "/v3/auth/user/login"):
        pair.request(f"POST {path}", user, clients=nobody)
        pair.request(f"POST {path}", user | {"password": "wrong"}, clients=nobody)
    config, them = named(pair, "guarded", ""), [Api(side.url, *user.values()) for side in pair.sides]
    publish(pair, config, "1")
    pair.request("GET /v1/cs/configs", config, clients=nobody)
    pair.request("GET /v1/cs/configs", config | {"accessToken": "wrong"}, clients=nobody)
    pair.request(config_route(pair, "POST"), config | {"content": "2"}, clients=them)
    pair.request(f"POST {permissions}", permission | {"resource": f"{pair.own}:*:*"})
    pair.later(f"DELETE {permissions}", permission | {"resource": f"{pair.own}:*:*"})
    pair.request("GET /v1/cs/configs", named(pair, "none"), clients=them, timeout_s=30)
    pair.request("GET /v1/cs/configs", config, clients=them)
    pair.request(f"POST {permissions}", permission | {"resource": ":*:*"})
    pair.later(f"DELETE {permissions}", permission | {"resource": ":*:*"})
    pair.request("GET /v1/cs/configs", config, clients=them, timeout_s=30)


def other_version(pair: Pair) -> None:
    """Nacos 2 has no API v3. Nacos 3 has switched off most of v1 and v2."""
    pair.request(pair.either("GET /v1/console/health/readiness", "GET /v3/admin/core/state/readiness"), {})
    state = pair.either("GET /v1/console/server/state", "GET /v3/admin/core/state")
    pair.request(state, {}, lambda found: found["body"].get("data", found["body"])["version"][:3])
    if pair.major == 2:
        pair.request("GET /v3/admin/core/namespace/list", {})
        return
    pair.wait(
        "services are counted",
        "/v3/admin/ns/ops/metrics",
        {"onlyStatus": False},
        lambda found: found["data"]["serviceCount"] > 0,
        40,
    )
    for line in ABSENT_IN_3:
        pair.request(line, {})
    for line, route in ROUTES.items():
        if " /v2/" in line or (" /v1/" in line and not route.stays_in_3):
            pair.request(line, {"search": "accurate"}, lambda found: found["status"])
    for more in ({"search": "blur"}, {"show": "all"}, {"beta": True}):
        pair.request("GET /v1/cs/configs", named(pair, "none") | more, lambda found: found["status"])


SCRIPTS = [configs, betas, history, encryption, listening, namespaces, logins, other_version]
