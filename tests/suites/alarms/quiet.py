"""A healthy cluster with a light load and a rolling restart."""

import itertools
import time
from pathlib import Path

from monitor import Monitor
from testkit import CLUSTER_TOKEN, Cluster, Node, check, repeating, wait

INSTANCES = 20
# Interval at which SDKs send the heartbeat of an instance.
HEARTBEAT_S = 5.0
TELL_EVERY_S = 300


class Load:
    """Writes configs, and keeps instances alive by heartbeats."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.numbers = itertools.count()
        self.written = 0
        self.refused = 0

    def step(self) -> None:
        """Sends one heartbeat and one write, and fails over to the next node."""
        number = next(self.numbers)
        port = 1 + number % INSTANCES
        instance = {"ip": "127.0.0.1", "port": port, "serviceName": "alarms", "cluster": "DEFAULT"}
        for node in itertools.islice(itertools.cycle(self.nodes), number % 3, number % 3 + 3):
            beat = node.exchange("PUT", "/v1/ns/instance/beat", {"serviceName": "alarms", "beat": instance}, timeout=5)
            if beat.status == 200 and node.try_publish(f"quiet{port}", "alarms", str(number)):
                self.written += 1
                break
            self.refused += 1


def watch(binary: Path, programs: Path, folder: Path, seconds: int) -> None:
    """No alert may fire. The rules have their real durations."""
    cluster = Cluster(binary, folder, 3, **CLUSTER_TOKEN, RNACOS_BACKUP_DIR=str(folder / "backups"))
    load = Load(cluster.nodes)
    known: set[str] = set()

    def watch_until(until: float) -> None:
        next_word = 0.0
        while (passed := time.monotonic() - begun) < until:
            for alarm in sorted(monitor.fired() - known):
                known.add(alarm)
                print(f"{passed:.0f} s: FAILED: {alarm} fires")
            if passed > next_word:
                next_word = passed + TELL_EVERY_S
                print(f"{passed:.0f} s: {load.written} writes, {load.refused} refused")
            time.sleep(2)

    with cluster:
        cluster.wait_healthy()
        with Monitor(programs, folder, cluster.nodes, 1, 2) as monitor, repeating(load.step, HEARTBEAT_S / INSTANCES):
            monitor.wait_scraped(3)
            begun = time.monotonic()
            watch_until(seconds / 2)
            # The rolling restart of docs/operations/upgrade.md.
            for node in cluster.nodes:
                node.end()
                wait(f"node {node} is back", node.start().is_healthy)
            print(f"{time.monotonic() - begun:.0f} s: all nodes were restarted")
            watch_until(seconds)
    check(not known and load.written > 0, f"{load.written} writes, and these alerts: {sorted(known)}")
