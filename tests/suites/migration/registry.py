"""A client for the HTTP API of Nacos 1, 2 and 3, which rnacos has too. It shares no code with the product."""

from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar

import testkit
from testkit import Refused

T = TypeVar("T")
PUBLIC = "public"
GROUP = "DEFAULT_GROUP"


class Registry(testkit.Api):
    def __init__(self, url: str, user: str = "", password: str = "", major: int = 0) -> None:
        """`major` chooses the API: that of Nacos 1, 2 or 3. By default, the server's own version decides."""
        # Uses the first URL of a comma-separated list.
        self.members = [member.rstrip("/").removesuffix("/nacos") for member in url.split(",")]
        super().__init__(self.members[0], user, password)
        self.version = "" if major else self.read_version()
        self.major = major or int(self.version.split(".")[0])

    def read_version(self) -> str:
        try:
            return str(self.json("GET", "/v3/admin/core/state")["version"])
        except Refused:
            return str(self.json("GET", "/v1/console/server/state")["version"])

    def route(self, old: str, new: str) -> str:
        """The path of a route for operators: Nacos 3 has switched off those of /v1."""
        return f"/v3{new}" if self.major >= 3 else f"/v1{old}"

    def namespace_rows(self) -> list[Any]:
        return list(self.json("GET", self.route("/console/namespaces", "/admin/core/namespace/list")))

    @property
    def namespace_path(self) -> str:
        return self.route("/console/namespaces", "/admin/core/namespace")

    def create_namespace(self, id: str, name: str, description: str = "") -> None:
        fields = {"customNamespaceId": id, "namespaceId": id, "namespaceName": name, "namespaceDesc": description}
        self.json("POST", self.namespace_path, **fields)

    def beta(self, namespace: str, group: str, data_id: str) -> Any:
        """The beta version of a config, if it has one."""
        path, key = self.route("/cs/configs", "/admin/cs/config/beta"), self.config_key(namespace, group, data_id)
        return unless_missing(lambda: self.json("GET", path, beta=True, **key))

    def config_key(self, namespace: str, group: str, data_id: str) -> dict[str, Any]:
        if self.major >= 3:
            return {"namespaceId": namespace, "groupName": group, "dataId": data_id}
        return {"tenant": tenant(namespace), "group": group, "dataId": data_id}

    def publish(self, namespace: str, group: str, data_id: str, content: str, beta: str = "", **more: str) -> None:
        """Publishes a config, or with `beta` its variant for these addresses."""
        if "configTags" in more and self.major < 3:
            more["config_tags"] = more.pop("configTags")
        key = self.config_key(namespace, group, data_id)
        path = self.route("/cs/configs", "/admin/cs/config")
        done = self.json("POST", path, {"betaIps": beta} if beta else {}, **key, content=content, **more)
        if done is not True:
            raise Refused(f"POST {path} {key}", 200, str(done))

    def config(self, namespace: str, group: str, data_id: str, **more: Any) -> str | None:
        """The content that an application gets, if the config exists."""
        key = {"tenant": tenant(namespace), "group": group, "dataId": data_id}
        return unless_missing(lambda: self.request("GET", "/v1/cs/configs", **key, **more))

    def served(self, namespace: str, service: str) -> dict[int, float]:
        """The weights of the instances that a consumer would call, by their ports. One that is listed twice adds up."""
        found = self.json("GET", "/v1/ns/instance/list", namespaceId=namespace, serviceName=f"{GROUP}@@{service}")
        weights: dict[int, float] = {}
        for host in found["hosts"]:
            if host["healthy"] and host["enabled"]:
                weights[host["port"]] = weights.get(host["port"], 0) + host["weight"]
        return weights

    def instances(self, namespace: str, group: str, service: str, cluster: str) -> list[Any]:
        """The instances of a cluster as the console lists them, also those that are offline."""
        key: dict[str, Any] = {"namespaceId": namespace, "clusterName": cluster}
        if self.major >= 3:
            return list(self.json("GET", "/v3/admin/ns/instance/list", groupName=group, serviceName=service, **key))
        return self.pages("/v1/ns/catalog/instances", "list", serviceName=f"{group}@@{service}", **key)

    def instance(self, namespace: str, service: str, cluster: str, port: int) -> Any:
        for row in self.instances(namespace, GROUP, service, cluster):
            if row["port"] == port:
                return row
        raise RuntimeError(f"the console of {self.url} does not list the port {port} of {service}")

    def edit(self, namespace: str, service: str, cluster: str, port: int, console: str = "", **change: Any) -> None:
        """Changes an instance as the console of Nacos does: it sends back all that it has listed."""
        row = self.instance(namespace, service, cluster, port)
        fields = {name: row[name] for name in ("ip", "port", "ephemeral", "weight", "enabled", "metadata")}
        key = {"namespaceId": namespace, "groupName": GROUP, "serviceName": service, "clusterName": cluster}
        path = f"{console}/v3/console/ns/instance" if console else self.route("/ns/instance", "/admin/ns/instance")
        self.json("PUT", path, **key, **(fields | change))


def unless_missing(read: Callable[[], T], statuses: tuple[int, ...] = (404,)) -> T | None:
    try:
        return read()
    except Refused as refusal:
        if refusal.status in statuses:
            return None
        raise


def tenant(namespace: str) -> str:
    """The default namespace has an empty id in the routes of /v1 for configs."""
    return "" if namespace == PUBLIC else namespace


# A refused request means that the state is not reached yet.
wait = partial(testkit.wait, retried=(Refused,))
