"""Tests third-party tools against rnacos; README.md lists them."""

import asyncio
import sys
from pathlib import Path

import gateway
import mcp_nacos
import nacos_cli
import nacos_mcp_router
import nacos_mcp_server
import nacos_mcp_wrapper
import prometheus
import scripts
from checks import Checks
from testkit import Server, Suite, parser


async def check(checks: Checks, binary: Path, programs: Path, folder: Path, login: bool) -> None:
    with Server(binary, folder, login) as server:
        server.wait_ready()
        await mcp_nacos.check(checks, server, folder)
        await nacos_mcp_server.check(checks, server, programs / "nacos-mcp-server/bin/python", folder)
        prometheus.check(checks, server, programs / "conda/bin/prometheus", folder)
        nacos_cli.check(checks, server, programs / "nacos-cli/node_modules/.bin/nacos-cli", folder)
        await nacos_mcp_router.check(checks, server, programs / "nacos-mcp-router/bin/python", folder)
        await nacos_mcp_wrapper.check(checks, server, programs, folder)
        await gateway.check(checks, server, folder)
        scripts.check(checks, server)


if __name__ == "__main__":
    binary = parser(__doc__, "release").parse_args().server
    with Suite("tools") as suite:
        for login in (False, True):
            with suite.case("with logins" if login else "without logins") as case:
                asyncio.run(check(Checks(suite), binary, Path(sys.prefix).parent, case.folder, login))
