"""Reads all that a registry holds through the API of Nacos, in a form that can be compared."""

from typing import Any

import company
from registry import PUBLIC, Registry

# The kind of an item, followed by the name parts that identify it in a report.
Key = tuple[str, ...]
Inventory = dict[Key, Any]


def read(registry: Registry) -> Inventory:
    found: Inventory = {}
    rows = registry.namespace_rows()
    for row in rows:
        if row["namespace"] not in ("", PUBLIC):
            found["namespace", row["namespace"]] = (row["namespaceShowName"], description(registry, row))
    for namespace in {row["namespace"] or PUBLIC for row in rows} | {company.UNCREATED}:
        found |= configs(registry, namespace) | services(registry, namespace)
    return found | variants(registry) | accounts(registry)


def description(registry: Registry, namespace: Any) -> str:
    if registry.major == 1:
        namespace = registry.json("GET", "/v1/console/namespaces", show="all", namespaceId=namespace["namespace"])
    return namespace["namespaceDesc"] or ""


def configs(registry: Registry, namespace: str) -> Inventory:
    found: Inventory = {}
    path = registry.route("/cs/configs", "/admin/cs/config/list")
    for row in registry.pages(path, search="accurate", configDetail="", **registry.config_key(namespace, "", "")):
        name = (namespace, row.get("groupName") or row["group"], row["dataId"])
        path = registry.route("/cs/configs", "/admin/cs/config")
        config = registry.json("GET", path, show="all", **registry.config_key(*name))
        found["config", "/".join(name)] = {
            **{field: config.get(field) or "" for field in ("content", "appName", "desc")},
            "type": config["type"] or "text",
            "tags": sorted((config["configTags"] or "").split(",")),
            "is encrypted": bool(config.get("encryptedDataKey")),
        }
    return found


def variants(registry: Registry) -> Inventory:
    """No API lists gray versions, so only those of the test data are read."""
    found: Inventory = {}
    for name in (company.BETA, company.BETA_ONLY):
        if beta := registry.beta(*name):
            rule = beta.get("betaIps") or beta["grayRule"]
            found["beta", "/".join(name)] = (beta["content"], [ip for ip in ("127.0.0.8", "127.0.0.9") if ip in rule])
    tagged = registry.config(*company.TAGGED, tag=company.TAG)
    if tagged not in (None, registry.config(*company.TAGGED)):
        found["tag", "/".join(company.TAGGED)] = tagged
    return found


def services(registry: Registry, namespace: str) -> Inventory:
    found: Inventory = {}
    path = registry.route("/ns/catalog/services", "/admin/ns/service/list")
    rows = "pageItems" if registry.major >= 3 else "serviceList"
    for row in registry.pages(path, rows, namespaceId=namespace, withInstances=False, hasIpCount=False):
        group, service = row["groupName"], row["name"]
        name = f"{namespace}/{group}/{service}"
        path = registry.route("/ns/service", "/admin/ns/service")
        detail = registry.json("GET", path, namespaceId=namespace, groupName=group, serviceName=service)
        if detail["protectThreshold"] or detail["metadata"]:
            found["service", name] = (detail["protectThreshold"], detail["metadata"])
        clusters = detail["clusterMap"] if registry.major >= 3 else {row["name"]: row for row in detail["clusters"]}
        for cluster, settings in clusters.items():
            checker = settings["healthChecker"]
            if checker["type"] != "TCP" or settings["metadata"]:
                found["cluster", name, cluster] = (checker["type"], checker.get("path"), settings["metadata"])
            for instance in registry.instances(namespace, group, service, cluster):
                if not instance["ephemeral"]:
                    fields = {field: instance[field] for field in ("weight", "enabled", "metadata", "clusterName")}
                    found["instance", name, f"{instance['ip']}:{instance['port']}"] = fields
    return found


def accounts(registry: Registry) -> Inventory:
    found: Inventory = {}
    for row in registry.pages(registry.route("/auth/users", "/auth/user/list"), search="accurate"):
        found["user", row["username"]] = True
    for row in registry.pages(registry.route("/auth/roles", "/auth/role/list"), search="accurate"):
        found["role", row["role"], row["username"]] = True
    for row in registry.pages(registry.route("/auth/permissions", "/auth/permission/list"), search="accurate"):
        found["permission", row["role"], row["resource"], row["action"]] = True
    return found
