"""The nodes under test, and the faults that they suffer."""

import json
import os
import signal
import threading
import time
from collections.abc import Callable
from pathlib import Path

from network import GROUP_BASE, Network, http_port
from testkit import CLUSTER_TOKEN, GRPC_OFFSET, HOST, Node, Process, parallel, wait

# The node that a fault affects. In rnacos, it is the leader.
AFFECTED = 1
# As in Kubernetes, a node that has not stopped by then is killed.
STOP_TIMEOUT_S = 30
START_TIMEOUT_S = 400
ROLLING_PERIOD_S = 40


class Servers:
    """Nodes of the rnacos `binary`, or of the server that `start_command` runs."""

    def __init__(self, network: Network, folder: Path, binary: Path, start_command: str | None) -> None:
        self.network = network
        self.start_command = start_command
        self.nodes = {
            number: Node(binary, folder / f"node{number}", number, HOST, http_port(number)) for number in network.nodes
        }
        self.processes: dict[int, Process] = {}
        self.affected_has_ended = threading.Event()
        for node in self.nodes.values():
            node.settings |= CLUSTER_TOKEN | {"RNACOS_SDK_HOST": "0.0.0.0"}
            if len(self.nodes) > 1:
                node.join(node)
                node.settings["RNACOS_RAFT_MEMBERS"] = self.members(GRPC_OFFSET)

    def members(self, port_offset: int) -> str:
        return ",".join(f"{HOST}:{node.port + port_offset}" for node in self.nodes.values())

    def form_cluster(self) -> None:
        parallel(self.start, self.nodes)
        if self.start_command or len(self.nodes) == 1:
            return
        leader = self.nodes[AFFECTED]
        wait("all nodes vote", lambda: leader.is_healthy() and "learner" not in leader.cluster("status").out)
        wait("the first node leads", lambda: leader.cluster("transfer", str(AFFECTED)).code == 0)

    def start(self, number: int) -> None:
        node = self.nodes[number]
        if self.start_command:
            command = ["sh", "-c", f"exec {self.start_command}"]
            environment = {**os.environ, "NODE": str(number), "PORT": str(node.port), "MEMBERS": self.members(0)}
        else:
            command = [str(node.binary)]
            environment = node.environment
        group = ["setpriv", f"--regid={GROUP_BASE + number}", "--keep-groups"]
        process = Process(group + command, node.log, environment, node.folder)
        self.processes[number] = process

        def is_ready() -> bool:
            node.request("GET", "/v1/console/health/readiness")
            return bool(node.request("GET", "/v1/ns/instance/list", serviceName="unused"))

        process.wait(f"node {number} is ready", is_ready, START_TIMEOUT_S)

    def stop(self, number: int) -> None:
        self.processes[number].stop(STOP_TIMEOUT_S)
        if number == AFFECTED:
            self.affected_has_ended.set()

    def lists(self, service: str, address: str) -> bool:
        """Whether any node lists this address in a service. A node that is down or not ready lists nothing."""
        fields = {"serviceName": service}
        responses = (node.exchange("GET", "/v1/ns/instance/list", fields, timeout=3) for node in self.nodes.values())
        lists = (json.loads(response.text)["hosts"] for response in responses if response.status == 200)
        return any(host["ip"] == address for hosts in lists for host in hosts)

    def kill_all(self) -> None:
        for process in self.processes.values():
            process.kill()


def rolling_restart(servers: Servers) -> None:
    for number in servers.nodes:
        next_start = time.monotonic() + ROLLING_PERIOD_S
        servers.stop(number)
        servers.start(number)
        time.sleep(max(5, next_start - time.monotonic()))


def crash(servers: Servers) -> None:
    servers.processes[AFFECTED].kill()
    servers.affected_has_ended.set()
    time.sleep(60)
    servers.start(AFFECTED)


def freeze(servers: Servers) -> None:
    servers.processes[AFFECTED].signal_family(signal.SIGSTOP)
    time.sleep(40)
    servers.processes[AFFECTED].signal_family(signal.SIGCONT)


def partition(servers: Servers) -> None:
    servers.network.isolate(AFFECTED)
    time.sleep(60)
    servers.network.heal()


def restart_all(servers: Servers) -> None:
    parallel(servers.stop, servers.nodes)
    parallel(servers.start, servers.nodes)


FAULTS: dict[str, Callable[[Servers], None]] = {
    "control": lambda _: None,
    "rolling": rolling_restart,
    "crash": crash,
    "frozen": freeze,
    "partition": partition,
    "all": restart_all,
    "single": restart_all,
}
# The scenarios in which the process of the affected node ends.
ENDING_FAULTS = ("rolling", "crash", "all", "single")
