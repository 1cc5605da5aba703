"""The verbs of the service registry. The services are `s` and `t`, and `at` numbers the addresses."""

import asyncio
import itertools
import json
import random
from functools import partial
from typing import Any

import http_client
from clients import Clients, Page, read_pages
from steps import Observation, Rejected, is_http, parse_metadata, summarize
from testkit.ports import GRPC_OFFSET, HOST
from udp_client import PushReceiver

INT_MAX = str(2**31 - 1)
ONE_PAGE = {"pageNo": 1, "pageSize": 9999}
# HTTP instances get long timeouts, so that the result does not depend on the speed of a run.
LONG_LIVED = {"preserved.heart.beat.timeout": "600000", "preserved.ip.delete.timeout": "600000"}
SDK_DEFAULTS = {"weight": 1.0, "healthy": True, "enabled": True, "ephemeral": True, "clusterName": "DEFAULT"}
SUBNETS = itertools.count(random.randrange(60000))


class NamingClients(Clients):
    module = "naming"

    def __init__(self, ports: list[int]) -> None:
        super().__init__(ports)
        # Nacos identifies an HTTP client by its address, so each sequence needs its own addresses.
        number = next(SUBNETS) % 60000
        self.subnet = f"127.{1 + number // 250}.{number % 250}"
        self.udp: PushReceiver | None = None

    async def close(self) -> None:
        await super().close()
        if self.udp:
            self.udp.transport.close()

    async def service_rpc(self, client: str, kind: str, svc: str, **body: object) -> Any:
        namespace = self.namespace or "public"
        return await self.rpc(client, kind, namespace=namespace, groupName=self.group, serviceName=svc, **body)

    async def api(self, client: str, method: str, path: str, svc: str, area: str = "admin", **params: Any) -> Any:
        names: dict[str, Any] = {"serviceName": svc, "groupName": self.group}
        if client == "v1" or method == "PATCH" or path == "instance/beat":
            names = {"serviceName": f"{self.group}@@{svc}"}
        prefix = f"{area}/ns" if client == "v3" else "ns"
        return await self.http(client, method, f"{prefix}/{path}", namespaceId=self.namespace or None, **names | params)

    def address(self, at: int) -> dict[str, Any]:
        """Addresses 0 to 3 have the ports of the server, so that TCP checks pass. 0 and 1 share an IP address."""
        if at < 4:
            return {"ip": f"{self.subnet}.{1 + at // 2}", "port": self.ports[0] + at % 2 * GRPC_OFFSET}
        return {"ip": f"{self.subnet}.9", "port": at}

    def fields(self, at: str = "0", cluster: str = "", meta: str = "", **others: str) -> dict[str, Any]:
        """The fields of an instance that a step names."""
        fields = self.address(int(at)) | {name: json.loads(value) for name, value in others.items()}
        if cluster:
            fields["clusterName"] = cluster
        if meta:
            fields["metadata"] = parse_metadata(meta)
        return fields

    def sdk_instance(self, **values: str) -> dict[str, Any]:
        return SDK_DEFAULTS | {"metadata": {}} | self.fields(**values)

    def describe(self, host: Any) -> str:
        address = {"ip": host["ip"], "port": host["port"]}
        at = next((at for at in range(4) if self.address(at) == address), host["port"])
        flags = [f"not-{flag}" for flag in ("healthy", "enabled", "ephemeral") if host.get(flag) is False]
        metadata = [f"{key}:{value}" for key, value in sorted(host["metadata"].items()) if key not in LONG_LIVED]
        return " ".join([f"{at}/{host['clusterName']}", f"w{host['weight']:g}", *flags, *metadata])

    def describe_all(self, hosts: list[Any]) -> object:
        return summarize(map(self.describe, hosts))

    async def observe(self) -> Observation:
        state = {svc: await self.do_list("Observer", svc) for svc in "st"}
        for (client, svc), service in self.received.items():
            if not client.startswith("n"):
                state[f"{svc} pushed to {client}"] = self.describe_all(service["hosts"])
        return state | self.observe_watchers()

    async def on_change(self, client: str, push: Any) -> None:
        self.on_service(client, push["serviceInfo"])

    def on_service(self, client: str, service: Any) -> None:
        key = (client, service["name"].rpartition("@@")[2])
        known = self.received.get(key)
        if known and known["clusters"] == service["clusters"] and known["lastRefTime"] < service["lastRefTime"]:
            self.received[key] = service

    async def instance_rpc(self, client: str, operation: str, svc: str, values: dict[str, str]) -> None:
        instance = self.sdk_instance(**values)
        kind = "Instance" if instance["ephemeral"] else "PersistentInstance"
        await self.service_rpc(client, kind, svc, type=operation, instance=instance)

    # Applications.

    async def do_register(self, client: str, svc: str = "s", expires: str = "", **values: str) -> None:
        if not is_http(client):
            await self.instance_rpc(client, "registerInstance", svc, values)
            return
        fields = self.fields(**values)
        if not expires:
            fields["metadata"] = fields.get("metadata", {}) | LONG_LIVED
        await self.api(client, "POST", "instance", svc, "client", **fields)

    async def do_deregister(self, client: str, svc: str = "s", **values: str) -> None:
        if is_http(client):
            await self.api(client, "DELETE", "instance", svc, "client", **self.fields(**values))
        else:
            await self.instance_rpc(client, "deregisterInstance", svc, values)

    async def do_batch(self, client: str, svc: str = "s", at: str = "", count: str = "0", **values: str) -> None:
        addresses = at.split(",") if at else [str(4 + number) for number in range(int(count))]
        instances = [self.sdk_instance(at=address, **values) for address in addresses]
        await self.service_rpc(client, "BatchInstance", svc, type="batchRegisterInstance", instances=instances)

    async def do_beat(self, client: str, svc: str = "s", full: str = "", **values: str) -> object:
        instance = self.sdk_instance(**values)
        params = {name: instance[name] for name in ("ip", "port", "clusterName")}
        if client == "v3":
            return await self.api(client, "POST", "instance", svc, "client", heartBeat=True, **params)
        if full:
            params["beat"] = {
                "ip": instance["ip"],
                "port": instance["port"],
                "serviceName": f"{self.group}@@{svc}",
                "cluster": instance["clusterName"],
                "weight": instance["weight"],
                "metadata": instance["metadata"] | LONG_LIVED,
            }
        response = await self.api(client, "PUT", "instance/beat", svc, **params)
        return response["code"]

    async def do_subscribe(self, client: str, svc: str = "s", clusters: str = "") -> None:
        self.received[client, svc] = {"clusters": clusters, "lastRefTime": 0, "hosts": []}
        if is_http(client):
            await self.subscribe_over_udp(client, svc, clusters)
        else:
            response = await self.service_rpc(client, "SubscribeService", svc, subscribe=True, clusters=clusters)
            self.on_service(client, response["serviceInfo"])

    async def subscribe_over_udp(self, client: str, svc: str, clusters: str) -> None:
        if not self.udp:
            self.udp = PushReceiver(partial(self.on_service, client))
            await self.udp.open()
        headers = {"User-Agent": "Nacos-Java-Client:v1.4.1"}
        params: dict[str, Any] = {"clusters": clusters, "udpPort": self.udp.port, "clientIP": HOST}
        query = partial(self.api, client, "GET", "instance/list", svc, headers=headers, **params)

        async def renew() -> None:
            # The responses are not used, because they would hide a lost push.
            while True:
                await asyncio.sleep(8)
                await query()

        self.on_service(client, await query())
        self.polls[svc] = asyncio.create_task(renew())

    async def do_unsubscribe(self, client: str, svc: str = "s") -> None:
        clusters = self.received.pop((client, svc), {}).get("clusters", "")
        await self.service_rpc(client, "SubscribeService", svc, subscribe=False, clusters=clusters)

    # Operators.

    async def do_update(self, client: str, svc: str = "s", **values: str) -> None:
        await self.api(client, "PUT", "instance", svc, **self.fields(**values))

    async def do_patch(self, client: str, svc: str = "s", **values: str) -> None:
        if client == "v3":
            await self.api(client, "PUT", "instance/partial", svc, **self.fields(**values))
        else:
            await self.api(client, "PATCH", "instance", svc, **self.fields(**values))

    async def do_health(self, client: str, svc: str = "s", **values: str) -> None:
        await self.api(client, "PUT", "health/instance", svc, **self.fields(**values))

    async def do_label(
        self, client: str, meta: str, svc: str = "s", method: str = "PUT", ephemeral: str = "", **place: str
    ) -> None:
        params: dict[str, Any] = {
            "metadata": parse_metadata(meta),
            "consistencyType": "persist" if ephemeral else None,
            "instances": [self.fields(**place)] if place else None,
        }
        await self.api(client, method, "instance/metadata/batch", svc, **params)

    async def do_unlabel(self, client: str, **values: str) -> None:
        await self.do_label(client, method="DELETE", **values)

    async def do_unchecked(self, client: str, svc: str = "s") -> None:
        params: dict[str, Any] = {"checkPort": 0, "useInstancePort4Check": True, "healthChecker": {"type": "NONE"}}
        for cluster in ("DEFAULT", "X"):
            await self.api(client, "PUT", "cluster", svc, clusterName=cluster, **params)

    async def do_create(
        self, client: str, svc: str = "s", method: str = "POST", threshold: str = "0", meta: str = "", **others: str
    ) -> None:
        metadata = parse_metadata(meta) or None
        await self.api(client, method, "service", svc, protectThreshold=threshold, metadata=metadata, **others)

    async def do_protect(self, client: str, **values: str) -> None:
        await self.do_create(client, method="PUT", **values)

    async def do_delete(self, client: str, svc: str = "s") -> None:
        await self.api(client, "DELETE", "service", svc)

    # Reads.

    async def do_list(self, client: str, svc: str = "s", clusters: str = "", healthy: str = "") -> object:
        if not is_http(client):
            response = await self.service_rpc(client, "ServiceQuery", svc, cluster=clusters, healthyOnly=bool(healthy))
            return self.describe_all(response["serviceInfo"]["hosts"])
        selection = {"clusters" if client == "v1" else "clusterName": clusters or None}
        response = await self.api(client, "GET", "instance/list", svc, "client", healthyOnly=bool(healthy), **selection)
        return self.describe_all(response if client == "v3" else response["hosts"])

    async def do_instance(self, client: str, svc: str = "s", **place: str) -> object:
        host = await self.api(client, "GET", "instance", svc, **self.fields(**place))
        return [self.describe(host)]

    async def do_service(self, client: str, svc: str = "s") -> object:
        service = await self.api(client, "GET", "service", svc)
        if not service:
            raise Rejected(404)
        return [round(service["protectThreshold"], 3), service["metadata"], service.get("ephemeral")]

    async def do_services(self, client: str, size: str = INT_MAX) -> object:
        async def read(number: int) -> Page:
            params: dict[str, Any] = {"pageNo": number, "pageSize": int(size)}
            if not is_http(client):
                page = await self.service_rpc(client, "ServiceList", "", **params)
                return page["count"], page.get("serviceNames") or []
            params["groupNameParam" if client == "v3" else "groupName"] = self.group
            page = await self.api(client, "GET", "service/list", "", serviceName=None, **params)
            if client == "v3":
                return page["totalCount"], [service["name"] for service in page["pageItems"]]
            return page["count"], page["doms" if client == "v1" else "services"]

        return await read_pages(read, size)

    async def do_catalog(self, client: str, svc: str = "s", cluster: str = "DEFAULT") -> object:
        if client == "v3":
            return self.describe_all(await self.api(client, "GET", "instance/list", svc, clusterName=cluster))
        params: dict[str, Any] = {"serviceName": f"{self.group}@@{svc}", "clusterName": cluster, **ONE_PAGE}
        page = await self.api(client, "GET", "catalog/instances", svc, **params)
        return self.describe_all(page["list" if client == "v1" else "instances"])

    async def do_overview(self, client: str) -> object:
        params: dict[str, Any] = {"namespaceId": self.namespace, "groupNameParam": self.group, **ONE_PAGE}
        if client == "v3":
            page = await self.http(client, "GET", "admin/ns/service/list", ignoreEmptyService=True, **params)
        else:
            page = await self.http(client, "GET", "ns/catalog/services", hasIpCount=True, **params)
        services = page["pageItems" if client == "v3" else "serviceList"]
        return summarize(f"{row['name']} {row['healthyInstanceCount']}/{row['ipCount']}" for row in services)

    async def do_subscribers(self, client: str, svc: str = "s") -> int:
        if client == "v2":
            # This route lists only the clients of one node.
            path = "v2/ns/client/service/subscriber/list"
            params = {"namespaceId": self.namespace or None, "groupName": self.group, "serviceName": svc}
            bodies = [await http_client.send(port, "GET", path, params, {}) for port in self.ports]
            return sum(len(http_client.parse_result(body)) for body in bodies)
        page = await self.api(client, "GET", "service/subscribers", svc, "admin", **ONE_PAGE)
        return len(page["pageItems" if client == "v3" else "subscribers"])
