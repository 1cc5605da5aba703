"""A relay in front of both ports of a Nacos. It can delay traffic, or hold it back as a frozen server does."""

import random
import socket
import threading
import time
from contextlib import suppress
from typing import Self
from urllib.parse import urlsplit

import testkit_old as testkit

DELAY_S_MAX = 0.2
# Requests that write are rare, and the ones whose timing matters most.
WRITE_DELAY_CHANCE, DELAY_CHANCE = 0.3, 0.01


class Relay:
    def __init__(self, url: str, seed: int | None = None) -> None:
        """With a seed, some requests and responses are delayed."""
        self.random = None if seed is None else random.Random(seed)
        target, port = urlsplit(url), testkit.free_port()
        self.url = f"http://{testkit.HOST}:{port}"
        self.is_open = threading.Event()
        self.is_open.set()
        self.listeners = []
        for offset in 0, testkit.GRPC_OFFSET:
            self.listeners.append(socket.create_server((testkit.HOST, port + offset)))
            arguments = self.listeners[-1], (target.hostname, (target.port or 8848) + offset)
            threading.Thread(target=self.accept, args=arguments, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def accept(self, listener: socket.socket, target: tuple[str, int]) -> None:
        # Ends when the listener is closed.
        with suppress(OSError):
            while True:
                near = listener.accept()[0]
                try:
                    far = socket.create_connection(target)
                except ConnectionError:
                    near.close()
                    continue
                for ends in (near, far), (far, near):
                    threading.Thread(target=self.carry, args=ends, daemon=True).start()

    def carry(self, source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                chance = WRITE_DELAY_CHANCE if data.startswith((b"POST", b"PUT", b"DELETE")) else DELAY_CHANCE
                if self.random and self.random.random() < chance:
                    time.sleep(self.random.uniform(0, DELAY_S_MAX))
                self.is_open.wait()
                target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
