"""Receives and acknowledges UDP pushes, as a 1.x SDK does."""

import asyncio
import gzip
import json
from collections.abc import Callable
from typing import Any

from testkit.ports import HOST

GZIP_MAGIC = b"\x1f\x8b"


class PushReceiver(asyncio.DatagramProtocol):
    def __init__(self, on_service: Callable[[Any], None]) -> None:
        self.on_service = on_service

    async def open(self) -> None:
        loop = asyncio.get_running_loop()
        self.transport, _ = await loop.create_datagram_endpoint(lambda: self, local_addr=(HOST, 0))
        self.port: int = self.transport.get_extra_info("sockname")[1]

    def datagram_received(self, data: bytes, sender: tuple[str, int]) -> None:
        push = json.loads(gzip.decompress(data) if data.startswith(GZIP_MAGIC) else data)
        acknowledgement = {"type": "push-ack", "lastRefTime": str(push["lastRefTime"]), "data": ""}
        self.transport.sendto(json.dumps(acknowledgement).encode(), sender)
        self.on_service(json.loads(push["data"]))
