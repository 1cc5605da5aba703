"""Tests `mcp-nacos` in its v3 mode, which uses the API of the console: it writes data and reads it again."""

import sys
from pathlib import Path
from typing import Any

from mcp import StdioServerParameters
from mcp.client.client import Client
from mcp.client.session import ClientRequestContext
from mcp.client.stdio import stdio_client
from mcp.types import ElicitRequestParams, ElicitResult

from checks import Checks
from testkit import Relay, Server

CONFIG = {"data_id": "menu.yaml", "group_name": "KITCHEN", "namespace_id": "cafe"}
FIRST, SECOND = "soup: 1", "soup: 2 €\nname: 汤 'x' \"y\" & + %\n"


async def confirm(context: ClientRequestContext, params: ElicitRequestParams) -> ElicitResult:
    return ElicitResult(action="accept", content={"confirm": True})


async def check(checks: Checks, server: Server, folder: Path) -> None:
    with Relay(server) as relay, (folder / "mcp-nacos.log").open("w") as log:
        settings = {
            "NACOS_BASE_URL": f"http://{relay.address}",
            "NACOS_VERSION": "3",
            "NACOS_READ_ONLY": "false",
        }
        settings |= {f"NACOS_{name.upper()}": value for name, value in server.login.items()}
        command = StdioServerParameters(command=str(Path(sys.prefix, "bin", "mcp-nacos")), env=settings)
        # According to the tool's schema the ids of history rows are numbers. Nacos 3 and this server return strings.
        async with Client(
            stdio_client(command, log), elicitation_callback=confirm, validate_tool_results=False
        ) as client:
            await Tools(checks, server, relay, client).check()


class Tools:
    def __init__(self, checks: Checks, server: Server, relay: Relay, client: Client) -> None:
        self.checks = checks
        self.server = server
        self.relay = relay
        self.client = client
        self.called: set[str] = set()

    async def expect(self, wanted: Any, tool: str, **arguments: Any) -> Any:
        self.called.add(tool)
        said = await self.client.call_tool(tool, arguments)
        found = said.structured_content or str(said.content)
        self.checks.expect(f"mcp-nacos: {tool} {arguments}", found, wanted, self.relay)
        return found

    async def check(self) -> None:
        done = {"success": True}
        cafe = {"namespace_id": "cafe", "namespace_name": "Café", "namespace_desc": "soup"}
        await self.expect(done, "nacos_create_namespace", **cafe)
        await self.expect(done, "nacos_update_namespace", **cafe | {"namespace_name": "Café 汤"})
        shown = {"namespace": "cafe", "namespaceShowName": "Café 汤", "namespaceDesc": "soup", "configCount": 0}
        await self.expect(shown, "nacos_get_namespace", namespace_id="cafe")
        public = {"namespace": "public", "namespaceShowName": "public"}
        await self.expect(public, "nacos_get_namespace", namespace_id="public")
        await self.expect({"namespaces": [public, shown]}, "nacos_list_namespaces")

        for content in (FIRST, SECOND):
            await self.expect(done, "nacos_publish_config", **CONFIG, content=content, config_type="yaml", desc="food")
        await self.expect(CONFIG | {"content": SECOND, "type": "yaml"}, "nacos_get_config", **CONFIG)
        listed = {"total_count": 1, "configs": [CONFIG | {"type": "yaml"}]}
        await self.expect(listed, "nacos_list_configs", namespace_id="cafe")
        await self.expect(listed, "nacos_list_configs", namespace_id="cafe", data_id="*menu*", group_name="KITCHEN")
        await self.expect({"total_count": 0}, "nacos_list_configs")
        await self.histories()

        await self.expect(done, "nacos_delete_config", **CONFIG)
        await self.expect({"total_count": 0}, "nacos_list_configs", namespace_id="cafe")
        await self.expect(done, "nacos_delete_namespace", namespace_id="cafe")
        await self.expect({"namespaces": [public]}, "nacos_list_namespaces")
        offered = {tool.name for tool in (await self.client.list_tools()).tools}
        self.checks.expect("mcp-nacos: tools that were called", sorted(self.called), sorted(offered))

    async def histories(self) -> None:
        entry = {"dataId": "menu.yaml", "groupName": "KITCHEN", "namespaceId": "cafe"}
        wanted = {"totalCount": 2, "pageItems": [entry, entry]}
        found = await self.expect(wanted, "nacos_list_config_history", **CONFIG)
        if not isinstance(found, dict) or not found.get("pageItems"):
            return
        for item in found["pageItems"]:
            await self.expect(entry | {"content": FIRST}, "nacos_get_config_history", **CONFIG, nid=int(item["id"]))
        # This tool needs the id of the config, which no other tool returns.
        config = self.server.json("GET", "/v3/console/cs/config", **entry)
        more = CONFIG | {"config_id": int(config["id"])}
        await self.expect(entry | {"content": FIRST}, "nacos_get_config_previous", **more)
