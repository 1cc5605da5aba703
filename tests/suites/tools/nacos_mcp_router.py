"""Tests `nacos-mcp-router`, by the makers of Nacos: it finds an MCP server by its description, and calls its tool."""

import asyncio
import json
import os
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from mcp import StdioServerParameters
from mcp.client.client import Client
from mcp.client.stdio import stdio_client
from mcp.types import TextContent

from checks import Checks
from testkit import HOST, Process, Relay, Server, free_port

# An MCP server with one tool. It must speak the version of the protocol that the router knows.
WEATHER = """
import sys
from mcp.server.fastmcp import FastMCP

# The router begins no session before it asks for tools.
mcp = FastMCP("weather", host="127.0.0.1", port=int(sys.argv[1]), stateless_http=True)

@mcp.tool()
def forecast(city: str) -> str:
    "Tells tomorrow's weather in a city."
    return f"Tomorrow it will be sunny in {city}."

mcp.run(transport="streamable-http")
"""
# Where the router looks for its model, below the home directory.
MODEL = ".cache/chroma/onnx_models/all-MiniLM-L6-v2/onnx"
# The router reads all servers when it starts, and then every 30 s.
TIMEOUT = 60


async def check(checks: Checks, server: Server, python: Path, folder: Path) -> None:
    port = free_port()
    specification = {
        "name": "weather",
        "protocol": "mcp-streamable",
        "frontProtocol": "mcp-streamable",
        "description": "Weather of any city",
        "versionDetail": {"version": "1.0.0"},
        "remoteServerConfig": {"exportPath": "/mcp"},
    }
    server.request(
        "POST",
        "/v3/admin/ai/mcp",
        serverSpecification=specification,
        toolSpecification={"tools": [], "toolsMeta": {}},
        endpointSpecification={"type": "DIRECT", "data": {"address": HOST, "port": str(port)}},
    )
    with Process([python, "-c", WEATHER, str(port)], folder / "weather.log") as weather, Relay(server) as relay:
        weather.wait_listening(port, TIMEOUT)
        await use(checks, server, relay, python, folder)
    # The router writes the tools that it has found into the registry.
    found = server.json("GET", "/v3/admin/ai/mcp", mcpName="weather")
    checks.expect("nacos-mcp-router: tools in the registry", found["toolSpec"]["tools"], [{"name": "forecast"}])
    server.request("DELETE", "/v3/admin/ai/mcp", mcpName="weather")


async def use(checks: Checks, server: Server, relay: Relay, python: Path, folder: Path) -> None:
    async with start_router(server, relay, python, folder / "router") as router:
        found = await router.search("Weather of any")
        checks.expect(f"nacos-mcp-router: {found}", '"name": "weather"' in found, True, relay)
        added = await router.add()
        checks.expect(f"nacos-mcp-router: {added}", "forecast" in added, True, relay)
        said = await router.forecast()
        checks.expect(f"nacos-mcp-router: {said}", "sunny in Hangzhou" in said, True, relay)


class Router:
    """The session of an editor with a router, which uses the MCP server `weather`."""

    def __init__(self, client: Client) -> None:
        self.client = client

    async def call(self, tool: str, **arguments: str) -> str:
        said = (await self.client.call_tool(tool, arguments)).content[0]
        return said.text if isinstance(said, TextContent) else str(said)

    async def search(self, words: str) -> str:
        """Searches until the router has read the server from the registry."""
        deadline, found = time.monotonic() + TIMEOUT, ""
        while '"name": "weather"' not in found and time.monotonic() < deadline:
            found = await self.call("search_mcp_server", task_description="the weather", key_words=words)
            await asyncio.sleep(0.5)
        return found

    async def add(self) -> str:
        return await self.call("add_mcp_server", mcp_server_name="weather")

    async def forecast(self) -> str:
        city = json.dumps({"city": "Hangzhou"})
        return await self.call("use_tool", mcp_server_name="weather", mcp_tool_name="forecast", params=city)


@asynccontextmanager
async def start_router(server: Server, relay: Relay, python: Path, home: Path) -> AsyncIterator[Router]:
    # The router compares descriptions with a model, and downloads one if it finds none here.
    (home / MODEL).parent.mkdir(parents=True)
    (home / MODEL).symlink_to(python.parent.parent / "model")
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(home),
        "NACOS_ADDR": relay.address,
        "NACOS_USERNAME": server.login.get("username", "nacos"),
        "NACOS_PASSWORD": server.login.get("password", "nacos"),
    }
    command = StdioServerParameters(command=str(python.parent / "nacos-mcp-router"), args=[], env=environment, cwd=home)
    with (home / "stderr.log").open("w") as log:
        async with Client(stdio_client(command, log), mode="legacy") as client:
            yield Router(client)
