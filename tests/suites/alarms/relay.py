"""TCP relays between nodes, which can cut the link between two of them.

Each node advertises the address of its relay, so its peers connect there. The relay learns from the kernel which node
has connected. Over a cut link nothing arrives and no connection is closed, as if packets were lost.
"""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from testkit import Case, Node, TcpRelay
from testkit.process import connections, open_files


class Relays:
    """One relay for each node, until the case ends."""

    def __init__(self, case: Case, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.cut: set[frozenset[Node]] = set()
        self.lookups = case.enter_context(ThreadPoolExecutor(1))
        for node in nodes:
            relay = case.enter_context(TcpRelay(node.host, node.grpc_port, partial(self.gate, node)))
            node.peer_address = relay.address

    def source_node(self, port: int) -> Node | None:
        """The node that has a connection with this local port."""
        sockets = {name for name, (local, _) in connections().items() if local == port}
        return next((it for it in self.nodes if it.is_running and sockets & open_files(it.child.pid)), None)

    def gate(self, node: Node, client_port: int) -> Callable[[bytes], None]:
        # Peers give up on a connection after a second, so it waits for the lookup only if its link may be cut.
        source = self.lookups.submit(self.source_node, client_port)

        def wait_until_healed(_: bytes) -> None:
            while any(node in link and source.result() in link - {node} for link in self.cut):
                time.sleep(0.1)

        return wait_until_healed
