"""Tests `nacos-mcp-server` of the Nacos project: each of its tools must return the data of real clients."""

import ast
import hashlib
import http.client
import urllib.parse
from pathlib import Path
from typing import Any

from mcp import StdioServerParameters
from mcp.client.client import Client
from mcp.client.stdio import stdio_client
from mcp.types import TextContent
from v2.nacos import (
    BatchRegisterInstanceParam,
    ClientConfigBuilder,
    GRPCConfig,
    NacosNamingService,
    RegisterInstanceParam,
    SubscribeServiceParam,
)

from checks import Checks
from testkit import HOST, Relay, Server

NAMESPACE = {"namespaceId": "shop"}
PAGE = {"pageNo": 1, "pageSize": 100}
CONFIG = {"groupName": "TILLS", "dataId": "app.yaml"}
SERVICE = {"groupName": "TILLS", "serviceName": "till"}
FIRST, SECOND, THIRD = "price: 1", "price: 2", "price: 3 €\nname: 店 'x' \"y\"\n"
MD5 = hashlib.md5(THIRD.encode()).hexdigest()


def publish(server: Server, data_id: str, content: str, **more: str) -> None:
    more = {"tenant": "shop", "group": "TILLS", "type": "yaml"} | more
    server.request("POST", "/v1/cs/configs", dataId=data_id, content=content, **more)


async def ignore(*_: Any) -> None:
    pass


def sdk_settings(server: Server, folder: Path, namespace: str = "") -> Any:
    builder = ClientConfigBuilder().server_address(server.address).namespace_id(namespace)
    builder = builder.username(server.login.get("username")).password(server.login.get("password"))
    return builder.log_dir(str(folder)).cache_dir(str(folder)).grpc_config(GRPCConfig(grpc_timeout=5000)).build()


class Application:
    """A client with the Python SDK, which has two instances and a subscription, and an HTTP client that listens."""

    def __init__(self, server: Server, folder: Path) -> None:
        self.server = server
        self.settings = sdk_settings(server, folder / "sdk", "shop")

    async def __aenter__(self) -> None:
        self.naming = await NacosNamingService.create_naming_service(self.settings)
        service = {"service_name": "till", "group_name": "TILLS"}
        shared = service | {"ip": HOST, "weight": 2.0, "metadata": {"floor": "店 1"}}
        east = RegisterInstanceParam(**shared, port=7001, cluster_name="east")
        west = RegisterInstanceParam(**shared, port=7002, cluster_name="west")
        await self.naming.batch_register_instances(BatchRegisterInstanceParam(**service, instances=[east, west]))
        await self.naming.subscribe(SubscribeServiceParam(**service, subscribe_callback=ignore))
        # Nothing changes, so the answer would come after 30 s. The test does not wait for it.
        self.listener = http.client.HTTPConnection(HOST, self.server.port)
        form = {"Listening-Configs": f"app.yaml\x02TILLS\x02{MD5}\x02shop\x01"}
        headers = {"Content-Type": "application/x-www-form-urlencoded", "Long-Pulling-Timeout": "30000"}
        if self.server.login:
            headers["accessToken"] = self.server.token()
        self.listener.request("POST", "/nacos/v1/cs/configs/listener", urllib.parse.urlencode(form), headers)

    async def __aexit__(self, *_: object) -> None:
        self.listener.close()
        await self.naming.shutdown()


async def check(checks: Checks, server: Server, python: Path, folder: Path) -> None:
    server.request(
        "POST", "/v1/console/namespaces", customNamespaceId="shop", namespaceName="Shop 店", namespaceDesc="tills"
    )
    publish(server, "app.yaml", FIRST)
    publish(server, "app.yaml", SECOND)
    publish(server, "app.yaml", THIRD, appName="till", desc="what it costs", config_tags="price,money")
    publish(server, "other.json", "{}", type="json", group="OTHER")
    with Relay(server) as relay, (folder / "nacos-mcp-server.log").open("w") as log:
        arguments = ["-m", "mcp_server_nacos", "--host", HOST, "--port", str(relay.server_port)]
        if server.login:
            arguments += ["--access_token", server.token()]
        command = StdioServerParameters(command=str(python), args=arguments)
        # The tool uses an older version of the protocol.
        async with Application(server, folder), Client(stdio_client(command, log), mode="legacy") as client:
            await Tools(checks, relay, client).check()


class Tools:
    def __init__(self, checks: Checks, relay: Relay, client: Client) -> None:
        self.checks = checks
        self.relay = relay
        self.client = client
        self.called: set[str] = set()

    async def call(self, tool: str, **arguments: Any) -> Any:
        """Data in the answer, or its text if the tool reports an error."""
        self.called.add(tool)
        said = (await self.client.call_tool(tool, arguments)).content[0]
        assert isinstance(said, TextContent)
        try:
            return ast.literal_eval(said.text)["data"]
        except (SyntaxError, ValueError):
            return said.text

    async def expect(self, wanted: Any, tool: str, **arguments: Any) -> Any:
        found = await self.call(tool, **arguments)
        self.checks.expect(f"nacos-mcp-server: {tool} {arguments}", found, wanted, self.relay)
        return found

    async def expect_page(self, items: list[Any], tool: str, **arguments: Any) -> Any:
        page = {"totalCount": len(items), "pageNumber": 1, "pagesAvailable": min(len(items), 1), "pageItems": items}
        return await self.expect(page, tool, **PAGE, **arguments)

    async def check(self) -> None:
        public = {"namespace": "public", "namespaceShowName": "public", "configCount": 0, "type": 0}
        shop = {
            "namespace": "shop",
            "namespaceShowName": "Shop 店",
            "namespaceDesc": "tills",
            "configCount": 2,
            "type": 1,
        }
        await self.expect([public, shop], "list_namespaces")
        await self.services()
        await self.configs()
        await self.histories()
        await self.listeners()
        offered = {tool.name for tool in (await self.client.list_tools()).tools}
        self.checks.expect("nacos-mcp-server: tools that were called", sorted(self.called), sorted(offered))

    async def services(self) -> None:
        view = {"name": "till", "groupName": "TILLS", "clusterCount": 2, "ipCount": 2, "healthyInstanceCount": 2}
        await self.expect_page([view], "list_services", **NAMESPACE)
        some = {"serviceNameParam": "il", "groupNameParam": "TILL", "ignoreEmptyService": True, "withInstances": False}
        await self.expect_page([view], "list_services", **NAMESPACE, **some)
        await self.expect_page([], "list_services", **NAMESPACE, serviceNameParam="none")
        await self.expect_page([], "list_services")

        shared = {"ip": HOST, "weight": 2.0, "healthy": True, "enabled": True, "ephemeral": True}
        shared |= {"metadata": {"floor": "店 1"}}
        east = shared | {"port": 7001, "clusterName": "east"}
        west = shared | {"port": 7002, "clusterName": "west"}
        clusters: dict[str, Any] = {"east": {"hosts": [east]}, "west": {"hosts": [west]}}
        await self.expect_page([SERVICE | {"clusterMap": clusters}], "list_services", **NAMESPACE, withInstances=True)
        clusters = {name: {"clusterName": name} for name in clusters}
        service = NAMESPACE | SERVICE | {"ephemeral": True, "clusterMap": clusters}
        await self.expect(service, "get_service", **NAMESPACE, **SERVICE)
        await self.expect([east, west], "list_service_instances", **NAMESPACE, **SERVICE)
        await self.expect([west], "list_service_instances", **NAMESPACE, **SERVICE, clusterName="west")

        subscriber = NAMESPACE | SERVICE | {"agent": "Nacos-Python-Client:v3.2.0"}
        for aggregation in (True, False):
            more = NAMESPACE | SERVICE | {"aggregation": aggregation}
            await self.expect_page([subscriber], "list_service_subscribers", **more)

    async def configs(self) -> None:
        app = NAMESPACE | CONFIG | {"type": "yaml", "appName": "till", "md5": MD5}
        other = NAMESPACE | {"groupName": "OTHER", "dataId": "other.json", "type": "json"}
        await self.expect_page([app, other], "list_configs", **NAMESPACE)
        for some in (
            {"dataId": "app*", "search": "blur"},
            {"dataId": "app.yaml", "groupName": "TILLS", "search": "accurate"},
            {"type": "yaml,text"},
            {"configTags": "money"},
            {"appName": "till"},
        ):
            await self.expect_page([app], "list_configs", **NAMESPACE, **some)
        await self.expect_page([], "list_configs")
        details = app | {"content": THIRD, "desc": "what it costs", "configTags": "price,money"}
        await self.expect(details, "get_config", **NAMESPACE, **CONFIG)

    async def histories(self) -> None:
        entry = NAMESPACE | CONFIG
        found = await self.expect_page([entry, entry, entry], "list_config_history", **entry)
        if isinstance(found, dict):
            # The history entry of an update contains the previous content, as in Nacos.
            for item, content in zip(found["pageItems"], (SECOND, FIRST, FIRST), strict=False):
                await self.expect(entry | {"content": content}, "get_config_history", **entry, nid=int(item["id"]))

    async def listeners(self) -> None:
        for aggregation in (True, False):
            more = NAMESPACE | {"aggregation": aggregation}
            wanted = {"queryType": "config", "listenersStatus": {HOST: MD5}}
            await self.expect(wanted, "list_config_listeners", **more, **CONFIG)
            wanted = {"queryType": "ip", "listenersStatus": {"app.yaml+TILLS+shop": MD5}}
            await self.expect(wanted, "list_listened_configs", **more, ip=HOST)
