"""Migrates from Nacos and back as the guides describe while both sides change, and checks against a model."""

import time
from collections.abc import Callable

from faults.scene import IP, until
from nodes import Cluster
from registry import GROUP, Registry, wait
from testkit import Output, check
from workload import SERVICE, Workload

# Items that never change. With them, the deletions stay below the bulk deletion threshold of `follow`.
CONSTANT_CONFIGS = 200
CONSTANT_INSTANCES = 80
INSTANCES_PER_SERVICE = 10


class RoundTrip:
    def __init__(self, cluster: Cluster, nacos: Registry, urls: list[str], seed: int, step_s: float) -> None:
        """The commands use the first of `urls`, and `follow` all of them. The workload uses `nacos`."""
        self.cluster, self.nacos, self.urls, self.step_s = cluster, nacos, urls, step_s
        self.namespace = f"model-{seed}-{int(time.time())}"
        self.workload = Workload(seed, self.namespace, {"Nacos": lambda: nacos, "rnacos": lambda: cluster.api})
        self.conflicts: list[str] = []
        self.undecided = 0
        self.timeline: list[str] = []

    def note(self, event: str) -> None:
        """Records an event, with the clock of the writes in a failure message."""
        self.timeline.append(f"{self.workload.elapsed_s()} s: {event}")

    def rnacos(self, *words: str) -> Output:
        """Runs a command. Exit code 1 is normal while both sides change."""
        if "status" not in words and "--json" not in words:
            self.note(" ".join(words[:2]))
        # The URL of a database has its own login.
        said = self.cluster.rnacos(*words, remote=None if "mysql" in words else self.nacos)
        self.conflicts += [line for line in said.out.splitlines() if "conflict" in line]
        return said

    def copy(self, *words: str) -> Output:
        """Runs an import or an export, and lets both sides diverge afterwards."""
        self.workload.separate(False)
        said = self.rnacos(*words)
        if self.resolve():
            said = self.rnacos(*words)
        check(" unchanged" in said.out or " created" in said.out, f"{words[0]} has failed: {said}")
        self.workload.separate(True)
        self.workload.stopped.wait(self.step_s)
        return said

    def resolve(self) -> bool:
        """Keeps the last write of each undecided item, as its author would. Returns whether there was any."""
        if not self.rnacos("follow", "resolve", "--json").json:
            return False
        with self.workload.lock:
            for row in self.rnacos("follow", "resolve", "--json").json:
                item = next(item for item in self.workload.items if item.name in row["item"])
                self.note(f"{item.name} is undecided")
                kept = "ours" if item.last_side == "rnacos" else "theirs"
                if self.rnacos("follow", "resolve", "--keep", kept, row["item"]).code == 0:
                    item.outdated.update(item.heads[:-1])
                    item.heads = item.heads[-1:]
                    self.undecided += 1
        return True

    def adopt_recreated_configs(self, export: Output) -> bool:
        """Publishes the configs that were created again in Nacos after the finish, as the export advises.

        Returns whether there was any. An export cannot tell them from those of a restored backup.
        """
        lines = [line for line in export.out.splitlines() if "the target has it again" in line]
        items = [item for item in self.workload.items if any(f"/{item.name}:" in line for line in lines)]
        for item in items:
            check(item.last_side == "Nacos", f"{item.name} was not written in Nacos: {item.history}")
            item.write(self.cluster.api, self.namespace, item.read(self.nacos, self.namespace), exists=False)
        return bool(items)

    def fill(self) -> None:
        self.nacos.create_namespace(self.namespace, self.namespace)
        for number in range(CONSTANT_CONFIGS):
            self.nacos.publish(self.namespace, GROUP, f"constant-{number}", "1")
        for port in range(1, CONSTANT_INSTANCES + 1):
            # An export lists the whole service for each instance, so one large service would be slow.
            service = SERVICE if port <= INSTANCES_PER_SERVICE else f"constant-{(port - 1) // INSTANCES_PER_SERVICE}"
            key = {"namespaceId": self.namespace, "groupName": GROUP, "serviceName": service}
            # The port is closed, so the first pass of `follow` copies many failed health checks.
            self.nacos.request("POST", "/v1/ns/instance", **key, ip=IP, port=port, ephemeral=False)
        for number in range(30):
            self.workload.add("Nacos", is_instance=number % 2 == 0)

    def follow(self) -> None:
        """Starts a sync. Its first round needs a confirmation, because the workload causes conflicts."""
        self.workload.separate(False)
        began = time.monotonic()
        urls = ",".join(self.urls)
        said = self.rnacos("follow", "nacos", urls, "--namespaces", self.namespace, "--take-over", "--yes")
        check(said.code == 0 and "no last-synced state" not in said.out, f"follow does not begin with a base: {said}")
        self.wait_compared(began)

    def wait_compared(self, since: float) -> None:
        """Waits for a full comparison after `since`. The status can be 10 s old, so a small lag is rare."""

        def is_compared() -> bool:
            elapsed_ms = (time.monotonic() - since) * 1000
            status = self.rnacos("follow", "status", "--json").json
            return status.get("lagMs") is not None and status["lagMs"] < elapsed_ms and not status["error"]

        wait("a comparison of both sides", is_compared, within=180, pause=0.5)
        self.rnacos("follow", "status")

    def finish(self) -> None:
        def is_finished() -> bool:
            self.resolve()
            self.rnacos("follow", "status")
            return self.rnacos("follow", "finish").code == 0

        wait("follow finish", is_finished, within=240, pause=1)
        wait("the end of following", lambda: self.rnacos("follow", "status").out.startswith("not syncing with"))

    def run(self, database: list[str], kill_nacos: Callable[[], None]) -> str:
        self.fill()
        self.workload.start()
        if database:
            self.copy("import", "mysql", *database, "--without-users")
        self.copy("import", "nacos", self.urls[0], "--without-users", *(["--same-as", database[0]] if database else []))
        self.follow()
        time.sleep(self.step_s)
        self.cluster.kill_leader()
        killed = time.monotonic()
        self.note("killed the leader")
        time.sleep(self.step_s)
        self.cluster.heal()
        self.wait_compared(killed)
        self.note("interrupting a node of Nacos")
        kill_nacos()
        self.note("the node of Nacos is back")
        self.finish()
        self.workload.separate(True)
        time.sleep(self.step_s)
        export = ["export", "nacos", self.urls[0], "--policy", "overwrite", "--prune", "--without-users"]
        self.copy(*export)
        self.workload.stopped.set()
        self.workload.join()
        check(self.workload.failure is None, f"the workload has failed: {self.workload.failure}")
        said = self.copy(*export)
        if self.adopt_recreated_configs(said):
            said = self.copy(*export)
        check(said.code == 0, f"the last export has failed: {said}")
        until("Nacos after the rollback", lambda: self.workload.violations("Nacos", self.conflicts), [], 10)
        self.follow()
        # Items that were created in Nacos since the finish are undecided.
        self.resolve()
        for side in self.workload.sides:
            until(f"{side} after following again", lambda: self.workload.violations(side, self.conflicts), [], 90)  # noqa: B023
        self.finish()
        items = self.workload.items
        writes = [value for item in items for _, value, _ in item.history]
        conflicts = sum(len(item.heads) > 1 for item in items)
        counts = f"{writes.count(None)} deletions, {conflicts} conflicts, {self.undecided} undecided"
        return f"{len(writes)} writes to {len(items)} items, {counts}"

    def run_and_explain(self, database: list[str], kill_nacos: Callable[[], None]) -> str:
        """After a failure, it prints the commands and the timeline."""
        try:
            return self.run(database, kill_nacos)
        except RuntimeError:
            log = self.cluster.folder / "commands.log"
            lines = log.read_text().splitlines() if log.exists() else []
            commands = "\n".join(line for line in lines if "constant-" not in line and line[:1] not in ' {}"')
            print(commands[-20_000:], *self.timeline, sep="\n")
            raise
        finally:
            self.workload.stopped.set()
