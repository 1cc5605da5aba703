"""Queries a node continuously while it starts or stops. It must respond correctly, with `SERVFAIL`, or not at all."""

import collections
import signal
import socket
import time
from collections.abc import Callable

from answers import question
from testkit import equal, repeating
from world import PORT, Node, World, wait

# The number of instances of each service.
SERVICES = {"orders": 2, "db": 1}
SERVFAIL = (2, 0)


def watch(node: Node, work: Callable[[], None]) -> str:
    """Queries both services while `work` runs."""
    seen: collections.Counter[tuple[str, tuple[int, int]]] = collections.Counter()

    def ask() -> None:
        for name in SERVICES:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asker:
                asker.settimeout(1)
                try:
                    asker.connect((node.host, PORT))
                    asker.send(question(f"{name}.nacos"))
                    answer = asker.recv(512)
                except (ConnectionRefusedError, TimeoutError):
                    continue
                seen[name, (answer[3] & 15, answer[7])] += 1

    with repeating(ask, 0.003):
        work()
    # Queries can time out throughout a quick restart, so one round follows it.
    ask()
    equal({(name, result) for name, result in seen if result != SERVFAIL}, {(s, (0, n)) for s, n in SERVICES.items()})
    return f"{seen.total()} answers, {sum(seen[name, SERVFAIL] for name in SERVICES)} of them SERVFAIL"


def fill(nodes: list[Node]) -> None:
    nodes[0].register("orders", "10.0.1.1")
    nodes[-1].register("orders", "10.0.1.2")
    nodes[0].register("db", "10.0.1.3", ephemeral="false")
    wait("all nodes know all instances", lambda: all(has_all_instances(node) for node in nodes))
    # Nodes save their ephemeral instances within a second. Real clients would register again.
    time.sleep(3)


def has_all_instances(node: Node) -> bool:
    return all(len(node.dig(f"{name}.nacos").data) == count for name, count in SERVICES.items())


def restart(node: Node) -> None:
    """The instances are registered again, as their clients would do it."""
    for how in (signal.SIGKILL, signal.SIGTERM):
        node.end(how)
        node.start()
        wait("the node answers again", lambda: has_all_instances(node))
        for ip in ("10.0.1.1", "10.0.1.2"):
            node.register("orders", ip)
        node.wait_until_complete()


def a_single_node_restarts(world: World) -> str:
    node = world.node()
    fill([node])
    return watch(node, lambda: restart(node))


def one_of_three_nodes_restarts(world: World) -> str:
    nodes = world.nodes(3)
    fill(nodes)
    return watch(nodes[0], lambda: restart(nodes[0]))


def a_node_without_a_majority_denies_nothing(world: World) -> None:
    nodes = world.nodes(3)
    fill(nodes)
    for node in nodes:
        # After SIGKILL a node may not know that its last entries are committed.
        node.end(signal.SIGTERM)
    nodes[0].start()
    wait("the node answers from its own data", lambda: nodes[0].dig("db.nacos").data == ["10.0.1.3"])
    equal(nodes[0].dig("created-meanwhile.nacos", "+time=1", "+tries=1").code, "")
    nodes[1].start()
    nodes[0].wait_until_complete()


CASES = [a_single_node_restarts, one_of_three_nodes_restarts, a_node_without_a_majority_denies_nothing]
