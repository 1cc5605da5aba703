"""Follows the migration guide against a real Nacos, there and back, with Java, Go and Python applications."""

import itertools
import os
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import company
import languages
import testkit
from application import CONFIG, USER, Application
from guide import PRINTED_ADDRESS, Guide
from nodes import Cluster
from registry import GROUP, Registry, wait
from testkit import Suite, check, equal, parallel

IMPORT = f"rnacos import nacos {PRINTED_ADDRESS}"
EXPORT = f"rnacos export nacos {PRINTED_ADDRESS} --policy overwrite --prune"
FOLLOW = f"rnacos follow nacos {PRINTED_ADDRESS}"
STATUS = "rnacos follow status"
FINISH = "rnacos follow finish"
# A config that is deleted between the finish and the export.
OBSOLETE = (company.PROD, GROUP, "obsolete.properties")


class Migration:
    """The steps of the guide. Each one starts from the result of the previous one."""

    def __init__(self, cluster: Cluster, nacos: Registry, applications: list[Application]) -> None:
        self.cluster = cluster
        self.nacos = nacos
        self.applications = applications
        self.guide = Guide(cluster, nacos)
        self.revisions = itertools.count()
        self.nacos_addresses = [url.removeprefix("http://") for url in nacos.members]
        self.rnacos_addresses = [node.address for node in cluster.nodes]

    def start_on_nacos(self) -> None:
        company.namespaces(self.nacos)
        company.accounts(self.nacos)
        # Nacos checks the long polls of the Python SDK 0.1 against the default namespace, which this role may read.
        self.nacos.json("POST", self.nacos.route("/auth/roles", "/auth/role"), role="shop-readers", username=USER)
        self.nacos.publish(*OBSOLETE, "obsolete=true")
        self.publish(self.nacos)
        # Nacos applies new permissions when it renews its cache.
        user = Registry(self.nacos.url, USER, company.USERS[USER][0], self.nacos.major)
        wait("the permissions of the applications", lambda: user.config(company.PROD, GROUP, CONFIG))
        parallel(lambda application: application.start(self.nacos_addresses), self.applications)
        self.expect_working(self.nacos)

    def check_and_import(self) -> None:
        self.guide.run(f"{IMPORT} --dry-run")
        self.guide.run(f"{IMPORT} --policy overwrite")

    def sync(self) -> None:
        self.guide.run(FOLLOW)
        wait("the first comparison", lambda: "comparison: never" not in self.guide.run(STATUS).out, pause=1)

    def switch(self) -> None:
        self.guide.run(f"{IMPORT} --policy overwrite")
        for application in self.applications:
            early = self.guide.attempt(FINISH)
            check(early.code == 1, f"`{FINISH}` while {application.service} uses Nacos: {early}")
            self.move(application, self.rnacos_addresses)

    def finish(self) -> None:
        self.guide.run(f"{IMPORT} --policy overwrite")
        # Nacos remembers the clients without gRPC for a while.
        wait("the finish", lambda: self.guide.attempt(FINISH).code == 0, within=180, pause=5)
        services = [application.service for application in self.applications]
        wait("the removal of the copies", lambda: not any(self.nacos.served(company.PROD, name) for name in services))
        wait("the end of the sync", lambda: "not syncing" in self.guide.attempt(STATUS).text, pause=1)
        self.expect_working(self.cluster.api)

    def export(self) -> None:
        content = self.publish(self.cluster.api)
        self.cluster.api.json("DELETE", "/v3/admin/cs/config", **self.cluster.api.config_key(*OBSOLETE))
        self.guide.run(f"{EXPORT} --dry-run")
        self.guide.run(EXPORT)
        wait("the changed config in Nacos", lambda: self.nacos.config(company.PROD, GROUP, CONFIG) == content)
        wait("the deletion in Nacos", lambda: self.nacos.config(*OBSOLETE) is None)

    def switch_back(self) -> None:
        self.sync()
        for application in self.applications:
            self.move(application, self.nacos_addresses)
        equal(self.cluster.api.config(*OBSOLETE), None, "the deleted config")

    def move(self, application: Application, addresses: list[str]) -> None:
        application.stop()
        application.start(addresses)
        for registry in (self.nacos, self.cluster.api):
            self.expect_working(registry)
            # Otherwise the next change would conflict with this one.
            wait("the copy of the change", self.is_config_in_sync)

    def is_config_in_sync(self) -> bool:
        return self.nacos.config(company.PROD, GROUP, CONFIG) == self.cluster.api.config(company.PROD, GROUP, CONFIG)

    def publish(self, registry: Registry) -> str:
        content = f"revision={next(self.revisions)}"
        registry.publish(company.PROD, GROUP, CONFIG, content, type="properties")
        return content

    def expect_working(self, registry: Registry) -> None:
        """Each application gets a change that is published in this registry, and finds all providers."""
        content = self.publish(registry)
        for application in self.applications:
            application.expect_notification(content)
            for provider in self.applications:
                application.expect_provider(provider)


STEPS: list[Callable[[Migration], None]] = [
    Migration.start_on_nacos,
    Migration.check_and_import,
    Migration.sync,
    Migration.switch,
    Migration.finish,
    Migration.export,
    Migration.switch_back,
]


def main() -> None:
    parser = testkit.parser(__doc__, "release")
    parser.add_argument("--nacos", required=True, metavar="URL", help="an empty Nacos that requires logins")
    parser.add_argument("--build", type=Path, default=testkit.TARGET / "sdk", help="directory of the SDKs")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the logs in this directory")
    options = parser.parse_args()
    with Suite("migration-guide", options.keep) as suite, ExitStack() as stack:
        nacos = Registry(options.nacos, os.environ["RNACOS_REMOTE_USER"], os.environ["RNACOS_REMOTE_PASSWORD"])
        applications = []
        for number, sdk in enumerate(languages.for_nacos(nacos.major), 1):
            sdk.prepare(options.build.absolute())
            application = Application(sdk, number, suite.folder)
            stack.callback(application.kill)
            applications.append(application)
        cluster = stack.enter_context(Cluster(options.server, suite.folder / "rnacos", 3))
        migration = Migration(cluster, nacos, applications)
        for step in STEPS:
            with suite.case(f"Nacos {nacos.version}: {step.__name__}"):
                step(migration)
            if not all(suite.results):
                break


if __name__ == "__main__":
    main()
