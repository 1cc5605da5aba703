"""A healthy cluster with a light load and a rolling restart."""

import itertools
import json
import threading
import time
from pathlib import Path

from cluster import Cluster, Node
from monitor import Monitor
from testkit_old import wait

INSTANCES = 20
# Interval at which SDKs send the heartbeat of an instance.
HEARTBEAT_S = 5.0
TELL_EVERY_S = 300


class Load:
    """Writes configs, and keeps instances alive by heartbeats, until the `with` block ends."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.written = 0
        self.refused = 0

    def __enter__(self) -> "Load":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.thread.join()

    def run(self) -> None:
        """Sends one heartbeat and one write at a time, and fails over to the next node."""
        for number in itertools.count():
            if self.ended.wait(HEARTBEAT_S / INSTANCES):
                return
            port = 1 + number % INSTANCES
            instance = {"ip": "127.0.0.1", "port": port, "serviceName": "alarms", "cluster": "DEFAULT"}
            for node in itertools.islice(itertools.cycle(self.nodes), number % 3, number % 3 + 3):
                beat = node.request("PUT", "/v1/ns/instance/beat", serviceName="alarms", beat=json.dumps(instance))
                if beat[0] == 200 and node.publish(f"quiet{port}", str(number)):
                    self.written += 1
                    break
                self.refused += 1


def restart(nodes: list[Node]) -> None:
    """Performs the rolling restart of docs/operations/upgrade.md."""
    for node in nodes:
        node.end()
        node.start()
        wait(f"node {node} is back", node.is_healthy)


def passes(binary: Path, programs: Path, folder: Path, seconds: int) -> bool:
    """True if no alert fires. The rules have their real durations."""
    with Cluster(binary, folder) as cluster:
        cluster.start(RNACOS_BACKUP_DIR=str(folder / "backups"))
        with Monitor(programs, folder, cluster.nodes, 1, 2) as monitor, Load(cluster.nodes) as load:
            begun = time.monotonic()
            known: set[str] = set()

            def watch(until: float) -> None:
                next_word = 0.0
                while (passed := time.monotonic() - begun) < until:
                    for alarm in sorted(monitor.fired() - known):
                        known.add(alarm)
                        print(f"{passed:.0f} s: FAILED: {alarm} fires", flush=True)
                    if passed > next_word:
                        next_word = passed + TELL_EVERY_S
                        print(f"{passed:.0f} s: {load.written} writes, {load.refused} refused", flush=True)
                    time.sleep(2)

            watch(seconds / 2)
            restart(cluster.nodes)
            print(f"{time.monotonic() - begun:.0f} s: all nodes were restarted", flush=True)
            watch(seconds)
            return not known and load.written > 0
