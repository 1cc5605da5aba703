"""Reads MCP servers as the gateway Higress does: from configs and services, without the AI registry.

It pages through the summaries and reads each. Of those whose tools it can serve, it listens to the summary, and on a
new latest version it reads the configs of the version. Credentials in tools that refer to a config are read from there.
Finally it subscribes to the service with the addresses.
"""

import asyncio
import json
import re
from pathlib import Path
from typing import Any
from urllib.parse import quote

from v2.nacos import ConfigParam, NacosConfigService, NacosNamingService, SubscribeServiceParam
from v2.nacos.ai.model.ai_param import RegisterMcpServerEndpointParam, ReleaseMcpServerParam
from v2.nacos.ai.nacos_ai_service import NacosAIService

from checks import Checks
from nacos_mcp_server import sdk_settings
from testkit import Server

SUMMARIES, VERSIONS, TOOLS = "mcp-server-versions", "mcp-server", "mcp-tools"
SERVED = ("mcp-sse", "mcp-streamable")
PAGE = 2
NAMES = ("news", "tickets", "weather")


class Gateway:
    def __init__(self, server: Server, configs: NacosConfigService, naming: NacosNamingService) -> None:
        self.server = server
        self.configs = configs
        self.naming = naming
        # By name of the MCP server: version, tools with resolved credentials, addresses.
        self.routes: dict[str, dict[str, Any]] = {}
        self.changed = asyncio.Event()

    async def start(self) -> None:
        number, pages = 0, 1
        while number < pages:
            number += 1
            search = {"search": "blur", "dataId": "*mcp-versions.json", "group": SUMMARIES}
            page = self.server.json("GET", "/v1/cs/configs", **search, pageNo=number, pageSize=PAGE)
            pages = page["pagesAvailable"]
            for found in page["pageItems"]:
                await self.follow(found["dataId"])

    async def follow(self, data_id: str) -> None:
        await self.take_summary(data_id, await self.read(SUMMARIES, data_id))

        async def on_change(_tenant: str, _group: str, _data_id: str, content: str) -> None:
            await self.take_summary(data_id, content)

        await self.configs.add_listener(data_id, SUMMARIES, on_change)

    async def take_summary(self, data_id: str, content: str) -> None:
        summary = json.loads(content)
        if summary.get("frontProtocol") not in SERVED:
            return
        version = summary["latestPublishedVersion"]
        route = self.routes.setdefault(summary["name"], {"version": "", "tools": [], "addresses": []})
        if route["version"] != version:
            id_ = data_id.removesuffix("-mcp-versions.json")
            server = json.loads(await self.read(VERSIONS, f"{id_}-{version}-mcp-server.json"))
            tools = await self.read(TOOLS, server["toolsDescriptionRef"])
            route["tools"] = json.loads(await self.resolve(tools))["tools"]
            await self.subscribe(route, server["remoteServerConfig"]["serviceRef"])
            route["version"] = version
        self.changed.set()

    async def subscribe(self, route: dict[str, Any], service: dict[str, str]) -> None:
        async def on_change(instances: list[Any]) -> None:
            route["addresses"] = sorted(f"{one.ip}:{one.port}" for one in instances)
            self.changed.set()

        named = {"service_name": service["serviceName"], "group_name": service["groupName"]}
        await self.naming.subscribe(SubscribeServiceParam(**named, subscribe_callback=on_change))

    async def resolve(self, text: str) -> str:
        """Replaces `${GROUP/DATA_ID}` by the content of that config."""
        for reference in set(re.findall(r"\$\{([^/}]+/[^}]+)\}", text)):
            content = await self.read(*reference.split("/", 1))
            text = text.replace(f"${{{reference}}}", json.dumps(content)[1:-1])
        return text

    async def read(self, group: str, data_id: str) -> str:
        return str(await self.configs.get_config(ConfigParam(data_id=data_id, group=group)))

    async def until(self, name: str, wanted: dict[str, Any]) -> dict[str, Any]:
        """Waits until a route has the expected value. Returns the last value seen."""
        try:
            async with asyncio.timeout(20):
                while any(self.routes.get(name, {}).get(key) != value for key, value in wanted.items()):
                    self.changed.clear()
                    await self.changed.wait()
        except TimeoutError:
            pass
        return self.routes.get(name, {})


def release(name: str, version: str, tool: str) -> ReleaseMcpServerParam:
    server = {
        "name": name,
        "protocol": "mcp-streamable",
        "frontProtocol": "mcp-streamable",
        "versionDetail": {"version": version, "is_latest": True},
        "remoteServerConfig": {"exportPath": "/mcp"},
    }
    template = {"requestTemplate": {"headers": [{"key": "X-Key", "value": "${credentials/maps-key}"}]}}
    tools = {
        "tools": [{"name": tool, "description": "key ${credentials/maps-key}", "inputSchema": {}}],
        "toolsMeta": {tool: {"enabled": True, "templates": {"json-go-template": template}}},
    }
    return ReleaseMcpServerParam(server_spec=server, tool_spec=tools)


async def check(checks: Checks, server: Server, folder: Path) -> None:
    settings = sdk_settings(server, folder / "gateway")
    settings.disable_use_config_cache = True
    settings.update_cache_when_empty = True
    program = await NacosAIService.create_ai_service(settings)
    configs = await NacosConfigService.create_config_service(settings)
    naming = await NacosNamingService.create_naming_service(settings)
    server.request("POST", "/v1/cs/configs", dataId="maps-key", group="credentials", content='se"same')
    for name in NAMES:
        await program.release_mcp_server(release(name, "1.0.0", "ask"))
    gateway = Gateway(server, configs, naming)
    await gateway.start()
    checks.expect("gateway: names", sorted(gateway.routes), sorted(NAMES))
    first = {"version": "1.0.0", "tools": [{"name": "ask", "description": 'key se"same', "inputSchema": {}}]}
    checks.expect("gateway: the first version", await gateway.until("weather", first), first)

    await program.release_mcp_server(release("weather", "1.1.0", "forecast"))
    at = RegisterMcpServerEndpointParam(mcp_name="weather", address="198.51.100.1", port=8000, version="1.1.0")
    await program.register_mcp_server_endpoint(at)
    second = {"version": "1.1.0", "addresses": ["198.51.100.1:8000"]}
    found = await gateway.until("weather", second)
    checks.expect("gateway: the next version", found, second)
    checks.expect("gateway: its tools", [tool["name"] for tool in found.get("tools", [])], ["forecast"])
    await program.shutdown()
    gone: dict[str, Any] = {"addresses": []}
    checks.expect("gateway: the program has ended", await gateway.until("weather", gone), gone)
    for client in (configs, naming):
        await client.shutdown()
    for name in NAMES:
        server.request("DELETE", "/v3/admin/ai/mcp", mcpName=quote(name))
    server.request("DELETE", "/v1/cs/configs", dataId="maps-key", group="credentials")
