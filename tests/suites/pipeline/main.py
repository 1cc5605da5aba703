"""Follows docs/guides/configs-in-git.md on three nodes, and judges each step by what the applications receive.

The steps run as written in one shell. The jobs of both CI files then run in fresh clones, also while nodes restart.
"""

import contextlib
import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import testkit
from applications import CANARY_OPTION, DUBBO, SPRING, Shop, Site
from guide import Reader, Runner, machine_environment
from testkit import Cluster, check, equal, execute

# The time in which a wrong publish would have reached an application.
QUIET_SECONDS = 2
SETUP_SECTIONS = (
    "Create the environments",
    "Create the accounts",
    "Protect production",
    "Create the repository",
    "Add the pipeline",
)


class Walkthrough(contextlib.ExitStack):
    """Each step depends on those before it."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        super().__init__()
        self.cluster = cluster
        self.folder = folder
        self.machine = machine_environment(cluster.binary, folder)
        urls = ",".join(node.url for node in cluster.nodes)
        login = {"RNACOS_URL": urls, "RNACOS_USER": "nacos", "RNACOS_PASSWORD": testkit.PASSWORD}
        self.reader = Reader(self.machine | login, folder)
        self.callback(self.reader.kill)

    def set_up(self) -> None:
        for heading in SETUP_SECTIONS:
            self.reader.follow(heading)
        execute("actionlint", self.reader.repository / ".github/workflows/configs.yml")
        self.runner = Runner(self.reader, self.machine, self.folder)

    def release_and_start_applications(self) -> None:
        self.reader.follow("Release a change")

        addresses = [node.address for node in self.cluster.nodes]
        self.site = self.enter_context(Site(addresses, self.reader.variable("SHOP_PASSWORD"), self.folder))
        self.test = Shop(self.site, "test", "test")
        self.stable = Shop(self.site, "prod", "stable")
        self.canary = Shop(self.site, "prod", "canary", CANARY_OPTION)
        for shop in (self.test, self.stable, self.canary):
            shop.check_pool(10)

        self.site.start_dubbo("provider", "greeter")
        self.site.check_new_consumer_calls("first-consumer", "greeter")

    def release_by_label(self) -> None:
        self.reader.run_next_block()
        self.canary.wait_for_pool(20)
        time.sleep(QUIET_SECONDS)
        self.stable.check_pool(10)

        self.reader.run_next_block()
        self.wait_for_production(20)
        equal(self.open_proposals(), [], "proposals after the merge")

    def roll_back_at_night(self) -> None:
        self.reader.run_next_block()
        self.wait_for_production(2)
        self.reader.run_next_block()
        self.wait_for_production(20)

        failed_job = self.reader.run_next_block()
        for expected in ("the job has failed", "+pool: 2", "ann", "the pool is exhausted"):
            check(expected in failed_job, f"the conflict does not show {expected!r}:\n{failed_job}")
        self.runner.github("deploy", code=1)
        equal(self.open_proposals(), [], "proposals after the conflict")

        self.reader.run_next_block()
        equal(self.open_proposals(), [], "proposals after the pull")
        self.check_production_stays(20)
        equal(self.reader.unrun_blocks, [], "steps of the guide that have not run")

    def run_both_pipelines(self) -> None:
        for pool, run_job in ((30, self.runner.github), (40, self.runner.gitlab)):
            self.reader.commit_pool("test", pool)
            self.reader.commit_pool("prod", pool)
            equal(run_job("diff").out.count(f"+pool: {pool}\n"), 2, "changed lines in the diff")

            run_job("deploy")
            self.test.wait_for_pool(pool)
            run_job("deploy")
            [proposal] = self.open_proposals()
            self.check_applications_cannot_approve(proposal)
            self.check_production_stays(pool - 10)

            self.reader.run("approve")
            self.wait_for_production(pool)
            equal(run_job("diff").out, "", "the diff after the release")

    def restart_node_while_push_waits(self) -> None:
        """A frozen listener keeps the push running while the node that it uses restarts."""
        self.reader.commit_pool("test", 50)
        self.test.process.freeze()
        with ThreadPoolExecutor() as pool:
            job = pool.submit(self.runner.github, "deploy")
            testkit.wait("the push publishes", lambda: "pool: 50" in self.stored_config("test"))
            check(not job.done(), "the job has not waited for the frozen listener")
            equal(self.cluster.nodes[0].stop(), 0, "exit code of the node")
            self.test.process.thaw()
            self.cluster.heal()
            job.result()
        self.test.wait_for_pool(50)

    def restart_nodes_between_pushes(self) -> None:
        """Jobs follow each other without a pause, so the restarts meet them at any request."""
        pools = itertools.count(100)
        deployed = []

        def deploy_next_commit() -> None:
            pool = next(pools)
            self.reader.commit_pool("test", pool)
            self.runner.gitlab("deploy")
            deployed.append(pool)

        with testkit.repeating(deploy_next_commit, 0):
            for node in self.cluster.nodes:
                self.cluster.wait_healthy()
                self.cluster.restart(node)
        check(len(deployed) >= 3, f"only {len(deployed)} jobs ran during the restarts")
        self.test.wait_for_pool(deployed[-1])
        self.check_production_stays(40)

    def call_dubbo_after_pruning(self) -> None:
        self.site.check_new_consumer_calls("last-consumer", "greeter")

    def wait_for_production(self, pool: int) -> None:
        self.stable.wait_for_pool(pool)
        self.canary.wait_for_pool(pool)

    def check_production_stays(self, pool: int) -> None:
        time.sleep(QUIET_SECONDS)
        self.stable.check_pool(pool)
        self.canary.check_pool(pool)

    def open_proposals(self) -> list[dict[str, object]]:
        proposals = self.cluster.nodes[0].run_remotely("config", "proposals", "--json").json
        check(proposals, "the published proposals are missing")
        return [proposal for proposal in proposals if proposal["phase"] == "open"]

    def stored_config(self, namespace: str) -> str:
        return self.cluster.nodes[1].run_remotely("config", "get", "shop.yaml", "-n", namespace).out

    def check_applications_cannot_approve(self, proposal: dict[str, object]) -> None:
        login = {"RNACOS_URL": self.cluster.nodes[0].url, "RNACOS_USER": "shop", "RNACOS_PASSWORD": self.site.password}
        approval = ("config", "approve", str(proposal["id"]), "--revision", str(proposal["revision"]))
        refusal = execute(self.cluster.binary, *approval, env=self.machine | login, code=1)
        check("approver role" in refusal.errors, f"the approval failed for another reason: {refusal}")


def new_cluster(server: Path, folder: Path) -> Cluster:
    key_file = folder / "secrets.key"
    key_file.write_text(execute(server, "secret", "new-key").out)
    keys = {
        "RNACOS_SECRETS_KEY_FILE": str(key_file),
        "RNACOS_TOKEN_SECRET_KEY": execute(server, "secret", "new-key").out.strip(),
    }
    return Cluster(server, folder, 3, **testkit.LOGINS, **testkit.CLUSTER_TOKEN, **keys)


def main() -> None:
    parser = testkit.parser(__doc__, "release")
    parser.add_argument(
        "--build", type=Path, default=testkit.TARGET / "sdk", help="directory of the built applications"
    )
    options = parser.parse_args()

    with testkit.Suite("pipeline") as suite:
        for application in (SPRING, DUBBO):
            application.prepare(options.build.resolve())

        with new_cluster(options.server, suite.folder) as cluster, Walkthrough(cluster, suite.folder) as walkthrough:
            for node in cluster.nodes:
                node.wait_features()
            steps = (
                walkthrough.set_up,
                walkthrough.release_and_start_applications,
                walkthrough.release_by_label,
                walkthrough.roll_back_at_night,
                walkthrough.run_both_pipelines,
                walkthrough.restart_node_while_push_waits,
                walkthrough.restart_nodes_between_pushes,
                walkthrough.call_dubbo_after_pruning,
            )
            for step in steps:
                with suite.case(step.__name__.replace("_", " ")):
                    step()
                if not all(suite.results):
                    break


if __name__ == "__main__":
    main()
