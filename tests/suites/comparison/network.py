"""The network namespace of one run: an address for each application, and the firewall that injects faults."""

import ipaddress
import threading

from testkit import GRPC_OFFSET, check, execute

# All these addresses are local. A connection to one of them also comes from it, so each application has its own.
APPLICATIONS = ipaddress.ip_network("10.77.0.0/16")
# Java 1.x gets UDP pushes only at the address of its JVM.
JVM_ADDRESS = str(APPLICATIONS[1])
# The ports between nodes, relative to the HTTP port. Nacos also uses the last two.
PEER_PORT_OFFSETS = (0, GRPC_OFFSET, 1001, -1000)
# The firewall recognizes the connections of a node by its group ID, which is this number plus that of the node.
GROUP_BASE = 61000

FIREWALL = """
table ip faults {
    set refused { type ipv4_addr . inet_service; }
    chain marks { type filter hook output priority 0; }
    chain placement {
        type filter hook input priority 0;
        ct state new ip daddr . tcp dport @refused reject with tcp reset;
    }
    chain partition { type filter hook input priority 1; }
}
"""


def http_port(node: int) -> int:
    return 14800 + 10 * node


def nft(rules: str) -> None:
    execute("nft", "--file", "-", stdin=rules)


class Network:
    def __init__(self, nodes: list[int]) -> None:
        check(not execute("ip", "route", "show", "table", "all").out, "a run needs an empty network namespace")
        execute("ip", "link", "set", "lo", "up")
        execute("ip", "route", "add", "local", str(APPLICATIONS), "dev", "lo")
        # The Python SDK needs an interface with an address outside 127.0.0.0/8.
        execute("ip", "address", "add", JVM_ADDRESS, "dev", "lo")
        nft(FIREWALL)
        for node in nodes:
            nft(f"add rule ip faults marks meta skgid {GROUP_BASE + node} ct state new ct mark set {node}")
        self.nodes = nodes
        self.lock = threading.Lock()
        self.last_address = APPLICATIONS[1]

    def new_address(self) -> str:
        with self.lock:
            self.last_address += 1
            return str(self.last_address)

    def pin(self, address: str, node: int) -> None:
        """Lets the gRPC clients at an address reach only one node, so that every run starts with the same placement."""
        for other in set(self.nodes) - {node}:
            nft(f"add element ip faults refused {{ {address} . {http_port(other) + GRPC_OFFSET} }}")

    def unpin_all(self) -> None:
        nft("flush set ip faults refused")

    def isolate(self, node: int) -> None:
        """Drops all packets between a node and its peers. Applications and a database still reach it."""
        for peer in set(self.nodes) - {node}:
            self.drop_connections(node, peer)
            self.drop_connections(peer, node)

    def drop_connections(self, caller: int, callee: int) -> None:
        ports = ", ".join(str(http_port(callee) + offset) for offset in PEER_PORT_OFFSETS)
        for direction in ("dport", "sport"):
            nft(f"add rule ip faults partition ct mark {caller} tcp {direction} {{ {ports} }} drop")

    def heal(self) -> None:
        nft("flush chain ip faults partition")
