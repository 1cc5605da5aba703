"""A relay in front of both ports of a Nacos. It can delay traffic, or hold it back as a frozen server does."""

import random
import threading
import time
from contextlib import ExitStack
from urllib.parse import urlsplit

import testkit

DELAY_S_MAX = 0.2
# Requests that write are rare, and the ones whose timing matters most.
WRITE_DELAY_CHANCE, DELAY_CHANCE = 0.3, 0.01
# Longer than the 10 s that rnacos waits for a response. Together with the delay of instance lists, it is shorter than
# the 12 s that rnacos allows an unconfirmed write to take effect (docs/reference/migration-limits.md).
HTTP_HOLD_S_MAX = 10.8


class Relay:
    def __init__(self, cleanup: ExitStack, url: str, seed: int | None = None) -> None:
        """With a seed, some requests and responses are delayed."""
        self.random = None if seed is None else random.Random(seed)
        target, port = urlsplit(url), testkit.free_port()
        self.url = f"http://{testkit.HOST}:{port}"
        self.is_open = threading.Event()
        self.is_open.set()
        host, http_port = target.hostname or "", target.port or 8848
        cleanup.enter_context(testkit.TcpRelay(host, http_port, lambda _: self.hold_http, port))
        offset = testkit.GRPC_OFFSET
        cleanup.enter_context(testkit.TcpRelay(host, http_port + offset, lambda _: self.hold, port + offset))

    def hold(self, data: bytes) -> None:
        chance = WRITE_DELAY_CHANCE if data.startswith((b"POST", b"PUT", b"DELETE")) else DELAY_CHANCE
        if self.random and self.random.random() < chance:
            time.sleep(self.random.uniform(0, DELAY_S_MAX))
        self.is_open.wait()

    def hold_http(self, data: bytes) -> None:
        """Drops a request that was held so long that its write could overwrite a newer value."""
        began = time.monotonic()
        self.hold(data)
        if time.monotonic() - began > HTTP_HOLD_S_MAX:
            raise ConnectionAbortedError
