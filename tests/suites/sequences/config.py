"""The verbs of the config center. The Data IDs are `c` and `d`."""

import asyncio
import io
import zipfile
from typing import Any
from urllib.parse import unquote

import http_client
from clients import Clients, Page, read_pages
from grpc_client import client_ip
from steps import Observation, Rejected, is_http, md5
from testkit.ports import HOST

CONFIG_PATHS = {"v1": "cs/configs", "v2": "cs/config", "v3": "admin/cs/config"}
HISTORY_PATHS = {"v1": "cs/history", "v2": "cs/history/list", "v3": "admin/cs/history/list"}
NOT_FOUND_CODES = (300, 404, 20004)
OBSERVED_READS = [("A", "c"), ("B", "c"), ("C", "c"), ("A", "d")]
DETAIL_FIELDS = ("content", "type", "appName", "desc", "configTags", "encryptedDataKey")


class ConfigClients(Clients):
    module = "config"

    def key(self, id: str) -> dict[str, Any]:
        return {"dataId": id, "group": self.group, "tenant": self.namespace}

    async def api(self, client: str, method: str, id: str | None, path: str = "", **params: Any) -> Any:
        params["groupName" if client == "v3" else "group"] = self.group
        params["tenant" if client == "v1" else "namespaceId"] = self.namespace or None
        return await self.http(client, method, path or CONFIG_PATHS[client], dataId=id, **params)

    async def beta_api(self, client: str, method: str, id: str) -> Any:
        if client == "v3":
            return await self.api(client, method, id, "admin/cs/config/beta")
        return await self.api(client, method, id, beta=True)

    async def observe(self) -> Observation:
        state = {f"{id} read by {client}": await self.do_get(client, id) for client, id in OBSERVED_READS}
        for (client, id), content in self.received.items():
            state[f"{id} heard by {client}"] = content
        return state | self.observe_watchers()

    async def changed_configs(self, client: str, known: dict[str, str], listen: bool = True) -> list[Any]:
        """Sends the MD5s of the known contents. Over HTTP, this waits for a change."""
        if not is_http(client):
            contexts = [self.key(id) | {"md5": md5(content)} for id, content in known.items()]
            response = await self.rpc(client, "ConfigBatchListen", listen=listen, configListenContexts=contexts)
            return response.get("changedConfigs") or []
        tenant = f"\2{self.namespace}" if self.namespace else ""
        lines = "".join(f"{id}\2{self.group}\2{md5(content)}{tenant}\1" for id, content in known.items())
        headers = {"Long-Pulling-Timeout": 100000}
        response = await self.http(client, "POST", "cs/configs/listener", headers, **{"Listening-Configs": lines})
        return unquote(response).split("\1")[:-1]

    async def on_change(self, client: str, push: Any) -> None:
        await self.refresh(client, push["dataId"])

    async def refresh(self, client: str, id: str) -> None:
        """Compares the MD5 and then reads, as an SDK does."""
        for _ in range(3):
            content = self.received.get((client, id))
            if content is None or not await self.changed_configs(client, {id: content}):
                return
            self.received[client, id] = (await self.do_get(client, id))[0]

    # Writes and listeners.

    async def do_publish(
        self, client: str, content: str = "x", id: str = "c", cas: str = "", beta: str = "", **attributes: Any
    ) -> None:
        beta_ips = ",".join(HOST if is_http(name) else client_ip(name) for name in beta.split(",") if name)
        attributes["encryptedDataKey"] = attributes.pop("key", None)
        attributes["configTags" if client in ("v2", "v3") else "config_tags"] = attributes.pop("tags", None)
        cas_md5 = md5(cas) or None
        if is_http(client):
            headers = {"betaIps": beta_ips or None, "casMd5": cas_md5}
            await self.api(client, "POST", id, content=content, headers=headers, **attributes)
            return
        attributes["betaIps"] = beta_ips
        additions = {name: value for name, value in attributes.items() if value}
        await self.rpc(client, "ConfigPublish", content=content, casMd5=cas_md5, additionMap=additions, **self.key(id))

    async def do_remove(self, client: str, id: str = "c", tag: str | None = None) -> None:
        if is_http(client):
            await self.api(client, "DELETE", id, tag=tag)
        else:
            await self.rpc(client, "ConfigRemove", tag=tag, **self.key(id))

    async def do_stopbeta(self, client: str, id: str = "c") -> None:
        await self.beta_api(client, "DELETE", id)

    async def do_listen(self, client: str, id: str = "c") -> None:
        async def poll() -> None:
            while True:
                await self.refresh(client, id)
                await asyncio.sleep(0.3)

        self.received.setdefault((client, id), "")
        if not is_http(client):
            await self.refresh(client, id)
        elif id not in self.polls:
            self.polls[id] = asyncio.create_task(poll())

    async def do_unlisten(self, client: str, id: str = "c") -> None:
        content = self.received.pop((client, id), "")
        await self.changed_configs(client, {id: content}, listen=False)

    async def do_addnamespace(self, client: str, id: str) -> None:
        name = self.group + id
        await self.http(client, "POST", "console/namespaces", customNamespaceId=name, namespaceName=name)

    # Reads.

    async def do_get(self, client: str, id: str = "c", tag: str | None = None) -> list[Any]:
        """The content and, if the API returns them, the type, the data key and whether the MD5 is correct."""
        try:
            if client in ("v1", "v2"):
                return [await self.api(client, "GET", id, tag=tag)]
            if client == "v3":
                config = await self.api(client, "GET", id, "client/cs/config")
            else:
                config = await self.rpc(client, "ConfigQuery", tag=tag, **self.key(id))
        except Rejected as error:
            return ["" if error.args[0] in NOT_FOUND_CODES else "rejected"]
        content = config["content"]
        return [content, config.get("contentType"), config.get("encryptedDataKey") or "", config["md5"] == md5(content)]

    async def do_changed(self, client: str) -> int:
        known = {f"n{number}": "" for number in range(self.filled)}
        return len(await self.changed_configs(client, known))

    async def do_detail(self, client: str, id: str = "c") -> object:
        config = await self.api(client, "GET", id, show="all") or {}
        return {name: config[name] for name in DETAIL_FIELDS if config.get(name)}

    async def do_beta(self, client: str, id: str = "c") -> object:
        beta = await self.beta_api(client, "GET", id)
        if not beta:
            return []
        if client == "v3":
            return [beta["content"], beta["grayName"]]
        return [beta["content"], sorted(beta["betaIps"].split(","))]

    async def do_history(self, client: str, id: str = "c", size: str = "500") -> object:
        async def read(number: int) -> Page:
            path = HISTORY_PATHS[client]
            page = await self.api(client, "GET", id, path, search="accurate", pageNo=number, pageSize=size)
            rows = [f"{row['opType'].strip()} {row.get('publishType')}" for row in page["pageItems"]]
            return page["totalCount"], rows

        return await read_pages(read, size)

    async def do_search(self, client: str, mode: str = "accurate", size: str = "9999", **filters: Any) -> object:
        if client == "v2":
            return len(await self.api(client, "GET", None, "cs/history/configs"))
        filters["configTags" if client == "v3" else "config_tags"] = filters.pop("tags", None)
        path = "admin/cs/config/list" if client == "v3" else ""

        async def read(number: int) -> Page:
            page = await self.api(client, "GET", "", path, search=mode, pageNo=number, pageSize=size, **filters)
            return page["totalCount"], [f"{row['dataId']} {row.get('content')}" for row in page["pageItems"]]

        return await read_pages(read, size)

    async def do_export(self, client: str) -> int:
        params = {"group": self.group, "tenant": self.namespace, "exportV2": True, "ids": ""}
        archive = await http_client.send(self.port(client), "GET", "v1/cs/configs", params, {})
        return len(zipfile.ZipFile(io.BytesIO(archive)).namelist())

    async def do_namespaces(self, client: str) -> int:
        path = "console/namespaces" if client == "v1" else "console/namespace/list"
        namespaces = await self.http(client, "GET", path)
        return sum(self.group in namespace["namespace"] for namespace in namespaces)
