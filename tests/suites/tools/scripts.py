"""Requests of scripts that people write for Nacos: to set a server up, and to copy all configs or services."""

from typing import Any

from checks import Checks
from testkit import HOST, Server, send

# More than any list of Nacos' console has on a page.
MANY = 1_100
NAMESPACE = "backup"

Fields = dict[str, str | int | bool]


def check(checks: Checks, server: Server) -> None:
    set_up(checks, server)
    save_configs(checks, server)
    copy_services(checks, server)


def set_up(checks: Checks, server: Server) -> None:
    """Creates the administrator, logs in and creates a namespace. Such scripts run again at each deployment."""
    if server.login:
        said = send("POST", f"{server.url}/nacos/v3/auth/user/admin", server.login).json()
        checks.expect("set-up: there is an administrator", said, {"code": 409})
        old = server.json("POST", "/v1/auth/login", **server.login)
        checks.expect("set-up: login by v1", bool(old["accessToken"]), True)
    fields = {"customNamespaceId": NAMESPACE, "namespaceName": "Backup", "namespaceDesc": ""}
    checks.expect("set-up: namespace", server.request("POST", "/v1/console/namespaces", **fields), "true")
    found = server.json("GET", "/v1/console/namespaces")
    checks.expect("set-up: namespaces", NAMESPACE in [one["namespace"] for one in found], True)


def save_configs(checks: Checks, server: Server) -> None:
    """Lists all configs in one page, then reads the content of each."""
    texts = {f"app{number:04}.yaml": f"number: {number}\n" for number in range(MANY)}
    for name, text in texts.items():
        server.request("POST", "/v1/cs/configs", dataId=name, group="G", tenant=NAMESPACE, content=text, type="yaml")
    everything: Fields = {"dataId": "", "group": "", "appName": "", "config_tags": "", "pageNo": 1, "pageSize": 10_000}
    for search in ("accurate", "blur"):
        page = server.json("GET", "/v1/cs/configs", search=search, tenant=NAMESPACE, **everything)
        found = {item["dataId"]: item["content"] for item in page["pageItems"]}
        checks.expect(f"backup: {search}, total", page["totalCount"], MANY)
        checks.expect(f"backup: {search}, all configs", found == texts, True)
    saved = {name: server.request("GET", "/v1/cs/configs", dataId=name, group="G", tenant=NAMESPACE) for name in texts}
    checks.expect("backup: texts", saved == texts, True)


def copy_services(checks: Checks, server: Server) -> None:
    """Lists all services as nacos-sync does, with and without their instances."""
    names = [f"shop{number:04}" for number in range(MANY)]
    for number, name in enumerate(names):
        place: Fields = {"serviceName": name, "ip": HOST, "port": 1000 + number, "ephemeral": False}
        server.request("POST", "/v1/ns/instance", namespaceId=NAMESPACE, **place)

    def listed(with_instances: bool) -> Any:
        everything: Fields = {"hasIpCount": True, "pageNo": 1, "pageSize": 1_000_000, "withInstances": with_instances}
        filters = {"serviceNameParam": "", "groupNameParam": "", "namespaceId": NAMESPACE}
        return server.json("GET", "/v1/ns/catalog/services", **everything, **filters)

    plain = listed(False)
    checks.expect("sync: number of services", plain["count"], MANY)
    checks.expect("sync: services", sorted(one["name"] for one in plain["serviceList"]) == names, True)
    ports = {
        one["serviceName"]: [host["port"] for cluster in one["clusterMap"].values() for host in cluster["hosts"]]
        for one in listed(True)
    }
    wanted = {name: [1000 + number] for number, name in enumerate(names)}
    checks.expect("sync: services with instances", ports == wanted, True)
