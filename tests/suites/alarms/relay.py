"""TCP relays between nodes, which can cut the link between two of them.

Each node advertises the address of its relay, so its peers connect there. The relay learns from the kernel which node
has connected. Over a cut link nothing arrives and no connection is closed, as if packets were lost.
"""

import asyncio
import contextlib
import os
import socket
import threading
from functools import partial
from pathlib import Path

from cluster import Node
from testkit_old import HOST

PIECE_BYTES = 1 << 16


class Relays:
    """One relay for each node, until the `with` block ends."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.cut: set[frozenset[Node]] = set()
        self.doors = {node: (socket.create_server((HOST, 0)), node.peer_address) for node in nodes}
        for node, (door, _) in self.doors.items():
            node.peer_address = f"{HOST}:{door.getsockname()[1]}"
        self.loop = asyncio.new_event_loop()
        self.ended = asyncio.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self) -> "Relays":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.loop.call_soon_threadsafe(self.ended.set)
        self.thread.join()

    def run(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self.loop) as runner:
            runner.run(self.serve())

    async def serve(self) -> None:
        for node, (door, behind) in self.doors.items():
            await asyncio.start_server(partial(self.forward, node, behind), sock=door)
        await self.ended.wait()

    async def forward(
        self, node: Node, behind: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Forwards one connection until a side closes it."""
        with contextlib.suppress(OSError, asyncio.CancelledError):
            dialler = await asyncio.to_thread(self.source_node, writer.get_extra_info("peername")[1])
            link = frozenset([node, dialler or node])
            await self.wait_until_healed(link)
            host, _, port = behind.partition(":")
            far_reader, far_writer = await asyncio.open_connection(host, int(port))
            ways = [self.one_way(link, reader, far_writer), self.one_way(link, far_reader, writer)]
            tasks = [asyncio.create_task(way) for way in ways]
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in tasks:
                task.cancel()
            far_writer.close()
        writer.close()

    async def one_way(self, link: frozenset[Node], reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError):
            while piece := await reader.read(PIECE_BYTES):
                await self.wait_until_healed(link)
                writer.write(piece)
                await writer.drain()

    async def wait_until_healed(self, link: frozenset[Node]) -> None:
        while link in self.cut:
            await asyncio.sleep(0.1)

    def source_node(self, port: int) -> Node | None:
        """The node that has a TCP socket with this local port."""
        rows = [row.split() for row in Path("/proc/net/tcp").read_text().splitlines()[1:]]
        sockets = {f"socket:[{row[9]}]" for row in rows if int(row[1].partition(":")[2], 16) == port}
        for node in self.nodes:
            # The process, or one of its files, may be gone.
            with contextlib.suppress(OSError, AssertionError):
                if sockets & {os.readlink(file) for file in Path(f"/proc/{node.child.pid}/fd").iterdir()}:
                    return node
        return None
