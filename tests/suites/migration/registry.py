"""A client for the HTTP API of Nacos 1, 2 and 3, which rnacos has too. It shares no code with the product."""

import http.client
import json
import time
from functools import partial
from typing import Any
from urllib.parse import urlencode, urlsplit

import testkit_old as testkit

PAGE = 100
PUBLIC = "public"
GROUP = "DEFAULT_GROUP"


class Refused(RuntimeError):
    """A request returned a status other than 200. The status is 0 if there was no response."""

    def __init__(self, request: str, status: int, body: str) -> None:
        super().__init__(f"{request[:600]}: {status} {body[:600]}")
        self.status = status


class Registry:
    """One node and a login. Threads may share it. Without a user, no login is sent."""

    def __init__(self, url: str, user: str = "", password: str = "", major: int = 0) -> None:
        """`major` chooses the API: that of Nacos 1, 2 or 3. By default, the server's own version decides."""
        # Uses the first URL of a comma-separated list.
        self.members = [member.rstrip("/").removesuffix("/nacos") for member in url.split(",")]
        self.url = self.members[0]
        self.user, self.password = user, password
        self.token, self.renewal = "", 0.0
        self.version = "" if major else self.read_version()
        self.major = major or int(self.version.split(".")[0])

    def read_version(self) -> str:
        try:
            return str(self.json("GET", "/v3/admin/core/state")["version"])
        except Refused:
            return str(self.json("GET", "/v1/console/server/state")["version"])

    def request(self, method: str, path: str, headers: dict[str, str] | None = None, **parameters: Any) -> str:
        """Returns the body. `path` is below /nacos, or a whole URL."""
        if self.user and time.monotonic() >= self.renewal:
            login = json.loads(self.send("POST", "/v1/auth/login", {}, username=self.user, password=self.password))
            self.token, self.renewal = login["accessToken"], time.monotonic() + login["tokenTtl"] / 2
        login = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        return self.send(method, path, login | (headers or {}), **parameters)

    def send(self, method: str, path: str, headers: dict[str, str], **parameters: Any) -> str:
        form = urlencode(
            {name: text if isinstance(text, str) else json.dumps(text) for name, text in parameters.items()}
        )
        target = urlsplit(path if "://" in path else f"{self.url}/nacos{path}")
        connection = http.client.HTTPConnection(target.netloc, timeout=30)
        request = f"{method} {target.geturl()} {'' if 'password' in parameters else form}"
        try:
            if method in ("GET", "DELETE"):
                connection.request(method, f"{target.path}?{form}", headers=headers)
            else:
                kind = {"Content-Type": "application/x-www-form-urlencoded;charset=UTF-8"}
                connection.request(method, target.path, form, headers | kind)
            answer = connection.getresponse()
            body = answer.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            raise Refused(request, 0, repr(error)) from error
        finally:
            connection.close()
        if answer.status != 200:
            raise Refused(request, answer.status, body)
        return body

    def json(self, method: str, path: str, headers: dict[str, str] | None = None, **parameters: Any) -> Any:
        """Returns the JSON of the answer, without the envelope that some routes put around it."""
        body = self.request(method, path, headers, **parameters)
        found = body if body in ("", "ok") else json.loads(body)
        if not (isinstance(found, dict) and "code" in found and "data" in found):
            return found
        if found["code"] not in (0, 200):
            raise Refused(f"{method} {path} {parameters}", 200, body)
        return found["data"]

    def pages(self, path: str, rows: str = "pageItems", **parameters: Any) -> list[Any]:
        found: list[Any] = []
        for number in range(1, 10_000):
            page = self.json("GET", path, pageNo=number, pageSize=PAGE, **parameters)
            found += page[rows]
            if not page[rows] or len(found) >= page.get("totalCount", page.get("count")):
                break
        return found

    def route(self, old: str, new: str) -> str:
        """The path of a route for operators: Nacos 3 has switched off those of /v1."""
        return f"/v3{new}" if self.major >= 3 else f"/v1{old}"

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
        try:
            return self.request("GET", "/v1/cs/configs", tenant=tenant(namespace), group=group, dataId=data_id, **more)
        except Refused as refusal:
            if refusal.status == 404:
                return None
            raise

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
        self.json("PUT", path, None, **key, **(fields | change))


def tenant(namespace: str) -> str:
    """The default namespace has an empty id in the routes of /v1 for configs."""
    return "" if namespace == PUBLIC else namespace


# A refused request means that the state is not reached yet.
wait = partial(testkit.wait, retried=(Refused,))
