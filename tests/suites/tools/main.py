"""Tests third-party tools against rnacos; README.md lists them."""

import argparse
import asyncio
import shutil
import sys
import tempfile
from pathlib import Path

import gateway
import mcp_nacos
import nacos_cli
import nacos_mcp_router
import nacos_mcp_server
import prometheus
import scripts
from checks import Checks
from testkit_old import Server


async def check(checks: Checks, binary: Path, programs: Path, folder: Path, login: bool) -> None:
    folder.mkdir()
    with Server(binary, folder, login) as server:
        server.wait_ready()
        await mcp_nacos.check(checks, server, folder)
        await nacos_mcp_server.check(checks, server, programs / "nacos-mcp-server/bin/python", folder)
        prometheus.check(checks, server, programs / "conda/bin/prometheus", folder)
        nacos_cli.check(checks, server, programs / "nacos-cli/node_modules/.bin/nacos-cli", folder)
        await nacos_mcp_router.check(checks, server, programs / "nacos-mcp-router/bin/python", folder)
        await gateway.check(checks, server, folder)
        scripts.check(checks, server)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/suites/tools/run", description=__doc__)
    parser.add_argument("--server", type=Path, default=Path("target/release/rnacos"), help="binary (%(default)s)")
    binary = parser.parse_args().server.resolve()
    programs = Path(sys.prefix).parent
    scratch = Path(tempfile.mkdtemp(prefix="rnacos-tools-"))
    checks = Checks()
    for login in (False, True):
        print("with logins:" if login else "without logins:", flush=True)
        asyncio.run(check(checks, binary, programs, scratch / ("login" if login else "open"), login))
    if checks.failed:
        print(f"logs are in {scratch}")
    else:
        shutil.rmtree(scratch)
    print(f"{checks.passed} passed, {checks.failed} failed")
    return 1 if checks.failed or not checks.passed else 0


if __name__ == "__main__":
    sys.exit(main())
