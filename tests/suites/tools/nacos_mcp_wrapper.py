"""Tests `nacos-mcp-wrapper-python`: its server is upgraded and rolled back while `nacos-mcp-router` calls it."""

import os
from contextlib import AsyncExitStack
from pathlib import Path

from checks import Checks
from nacos_mcp_router import Router, start_router
from testkit import HOST, Process, Relay, Server, free_port, wait

# The wrapper releases the version and registers the process, with its default settings.
WEATHER = """
import sys
from nacos_mcp_wrapper.server.nacos_mcp import NacosMCP

version, port = sys.argv[1], int(sys.argv[2])
mcp = NacosMCP("weather", version=version, instructions="Weather of any city", port=port, stateless_http=True)

@mcp.tool()
def forecast(city: str) -> str:
    "Tells tomorrow's weather in a city."
    return f"Version {version} expects sun in {city}."

mcp.run(transport="streamable-http")
"""
OLD = "1.0.0"
NEW = "1.1.0"


class Deployment(AsyncExitStack):
    """The processes of the MCP server, and the routers that call it."""

    def __init__(self, checks: Checks, server: Server, programs: Path, folder: Path) -> None:
        super().__init__()
        self.checks = checks
        self.server = server
        self.programs = programs
        self.folder = folder
        self.relay = self.enter_context(Relay(server))
        self.ports = {OLD: free_port(), NEW: free_port()}
        self.processes: dict[str, Process] = {}

    def start(self, version: str) -> None:
        settings = {"server_addr": self.server.address, "service_ip": HOST, **self.server.login}
        environment = {f"NACOS_MCP_SERVER_{name.upper()}": value for name, value in settings.items()}
        environment |= {"PATH": os.environ["PATH"], "HOME": str(self.folder)}
        python = self.programs / "nacos-mcp-wrapper/bin/python"
        port = self.ports[version]
        process = Process([python, "-c", WEATHER, version, str(port)], self.folder / f"{version}.log", environment)
        self.processes[version] = self.enter_context(process)
        # The wrapper registers before it listens.
        process.wait_listening(port, 120)

    def stop(self, version: str) -> None:
        self.processes.pop(version).stop()
        service = {"serviceName": f"weather::{version}"}
        wait("the deregistration", lambda: not self.server.json("GET", "/v1/ns/instance/list", **service)["hosts"])

    async def new_router(self, name: str) -> Router:
        """A router keeps the address of a server that it has added, so each deployment needs a new one."""
        python = self.programs / "nacos-mcp-router/bin/python"
        router = await self.enter_async_context(start_router(self.server, self.relay, python, self.folder / name))
        await router.search("Weather of any")
        await self.add(router)
        return router

    async def add(self, router: Router) -> None:
        """The router lists the tools of the server, and writes them to the registry with the server's version."""
        added = await router.add()
        self.checks.expect(f"nacos-mcp-wrapper-python: {added}", "forecast" in added, True, self.relay)

    async def expect(self, when: str, router: Router, version: str) -> None:
        """Checks the version that answers the router, and the one that the registry serves."""
        what = f"nacos-mcp-wrapper-python, {when}"
        said = await router.forecast()
        self.checks.expect(f"{what}: {said}", f"Version {version} expects sun in Hangzhou" in said, True, self.relay)

        found = self.server.json("GET", "/v3/admin/ai/mcp", mcpName="weather")
        wanted = {
            "versionDetail": {"version": version, "is_latest": True},
            "backendEndpoints": [{"address": HOST, "port": self.ports[version]}],
        }
        self.checks.expect(what, found, wanted)


async def check(checks: Checks, server: Server, programs: Path, folder: Path) -> None:
    async with Deployment(checks, server, programs, folder / "wrapper") as deployment:
        deployment.start(OLD)
        first = await deployment.new_router("first")
        await deployment.expect("after the first deployment", first, OLD)

        deployment.start(NEW)
        await deployment.expect("while both versions run", first, OLD)
        deployment.stop(OLD)
        upgraded = await deployment.new_router("upgraded")
        await deployment.expect("after the upgrade", upgraded, NEW)

        # The new version keeps running, and its router sends it to the registry again as the latest.
        server.request("POST", "/v3/admin/ai/mcp/online", mcpName="weather", version=OLD, latest=True)
        await deployment.expect("while only the rolled-back version runs", upgraded, NEW)
        await deployment.add(upgraded)
        deployment.start(OLD)
        await deployment.add(upgraded)
        await deployment.expect("after the rollback in the registry", first, OLD)

        # The operator marks the new version, but then rolls back only the deployment.
        server.request("POST", "/v3/admin/ai/mcp/online", mcpName="weather", version=NEW, latest=True)
        await deployment.expect("after the second upgrade", upgraded, NEW)
        deployment.stop(NEW)
        await deployment.expect("after the rollback of the deployment", await deployment.new_router("last"), OLD)
    server.request("DELETE", "/v3/admin/ai/mcp", mcpName="weather")
