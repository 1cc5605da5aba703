"""A full migration from a running Nacos, as in the manual: dry run, import, sync, switch over, finish, roll back."""

import argparse
import os
from contextlib import ExitStack

import applications
import company
import data
import inventory
import traffic
from nodes import WITHOUT_HEALTH_CHECKS, Cluster
from registry import Registry
from shop import Shop
from testkit import Suite, check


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


def run(suite: Suite, options: argparse.Namespace) -> None:
    if options.build:
        for framework in applications.frameworks(1):
            with suite.case(f"build {framework.name}"):
                applications.build(framework, major=1)
        return
    login = os.environ.get("RNACOS_REMOTE_USER", ""), os.environ.get("RNACOS_REMOTE_PASSWORD", "")
    check(all(login), "set RNACOS_REMOTE_USER and RNACOS_REMOTE_PASSWORD to an administrator of Nacos")
    binary, folder = options.server, suite.folder
    nacos = Registry(options.nacos, *login)
    print(f"Nacos: {nacos.version}")
    with ExitStack() as stack:
        here = stack.enter_context(Cluster(binary, folder / "rnacos", 3, **WITHOUT_HEALTH_CHECKS))
        # The test instances are deregistered after this block. Otherwise `finish` would be rejected.
        with ExitStack() as instances:
            company.fill(nacos, instances)
            source = inventory.read(nacos)
            data.dry_run(nacos, here, source, suite)
            remarks = data.import_from_server(nacos, here, source, suite)
            if options.empty:
                data.export(here, Registry(options.empty, *login), nacos, source, remarks, suite)
            else:
                print("export: SKIPPED without --empty")
            if options.database:
                with Cluster(binary, folder / "from-database", 1) as other:
                    data.from_database(nacos, options.database, other, source, suite)
            else:
                print("import mysql: SKIPPED without --database")
            if options.seconds == 0:
                return
            shop = Shop(nacos, options.console.rstrip("/"), here, folder, stack)
            traffic.follow(shop, suite)
            traffic.move(shop, options.seconds, options.restart, suite)
            data.check_secret(here, source, suite)
        traffic.finish(shop, suite)
        traffic.roll_back(shop, suite)
