"""A full migration from a running Nacos, as in the manual: dry run, import, sync, switch over, finish, roll back."""

import argparse
import os
import shutil
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path

import applications
import company
import data
import inventory
import traffic
from commands import must
from findings import Findings
from nodes import Cluster
from registry import Registry
from shop import Shop


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("full migration from a real Nacos")
    about = "a running Nacos, which the test fills. Its login is RNACOS_REMOTE_USER and RNACOS_REMOTE_PASSWORD"
    group.add_argument("--nacos", metavar="URL", help=about)
    group.add_argument("--empty", metavar="URL", help="an empty Nacos of the same version and login, for the export")
    group.add_argument(
        "--database", metavar="URL", help="the database of the first, as mysql://USER:PASSWORD@HOST/NAME"
    )
    group.add_argument(
        "--console", metavar="URL", default="", help="the console of a Nacos 3 [its routes for operators]"
    )
    group.add_argument("--restart", metavar="COMMAND", help="kills Nacos with -9, and ends when it has started again")
    group.add_argument("--seconds", type=int, default=600, help="duration of the traffic; 0 ends after the export")
    group.add_argument("--build", action="store_true", help="only build the applications, which needs Maven Central")


def run(options: argparse.Namespace) -> int:
    """Returns the exit code. The logs of a run that has failed are kept."""
    if options.build:
        for framework in applications.frameworks(1):
            applications.build(framework, major=1)
        return 0
    folder = Path(tempfile.mkdtemp(prefix="move-"))
    findings = Findings()
    try:
        steps(options, folder, findings)
    except (RuntimeError, OSError, subprocess.SubprocessError) as error:
        findings.expect(False, f"the run was aborted: {error}")
    if findings.faults:
        print(f"{findings.faults} failures; the logs are in {folder}")
        return 1
    shutil.rmtree(folder)
    print("no faults")
    return 0


def steps(options: argparse.Namespace, folder: Path, findings: Findings) -> None:
    login = os.environ.get("RNACOS_REMOTE_USER", ""), os.environ.get("RNACOS_REMOTE_PASSWORD", "")
    must(all(login), "set RNACOS_REMOTE_USER and RNACOS_REMOTE_PASSWORD to an administrator of Nacos")
    binary = options.server.resolve()
    nacos = Registry(options.nacos, *login)
    findings.figure("Nacos", nacos.version)
    with ExitStack() as stack:
        here = stack.enter_context(Cluster(binary, folder / "rnacos", 3))
        # The test instances are deregistered after this block. Otherwise `finish` would be rejected.
        with ExitStack() as instances:
            company.fill(nacos, instances)
            source = inventory.read(nacos)
            data.check(nacos, here, source, findings)
            remarks = data.import_from_server(nacos, here, source, findings)
            if options.empty:
                data.export(here, Registry(options.empty, *login), nacos, source, remarks, findings)
            else:
                findings.figure("export", "SKIPPED without --empty")
            if options.database:
                with Cluster(binary, folder / "from-database", 1) as other:
                    data.from_database(nacos, options.database, other, source, findings)
            else:
                findings.figure("import mysql", "SKIPPED without --database")
            if options.seconds == 0:
                return
            shop = Shop(nacos, options.console.rstrip("/"), here, folder, stack)
            traffic.follow(shop, findings)
            traffic.move(shop, options.seconds, options.restart, findings)
            data.check_secret(here, source, findings)
        traffic.finish(shop, findings)
        traffic.roll_back(shop, findings)
