"""A relay in front of both ports of a Nacos. It can hold back all traffic, as a frozen server does."""

import socket
import threading
from contextlib import suppress
from typing import Self
from urllib.parse import urlsplit

import server


class Relay:
    def __init__(self, url: str) -> None:
        target, port = urlsplit(url), server.free_port()
        self.url = f"http://{server.HOST}:{port}"
        self.is_open = threading.Event()
        self.is_open.set()
        self.listeners = []
        for offset in 0, server.GRPC_OFFSET:
            self.listeners.append(socket.create_server((server.HOST, port + offset)))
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
                near, far = listener.accept()[0], socket.create_connection(target)
                for ends in (near, far), (far, near):
                    threading.Thread(target=self.carry, args=ends, daemon=True).start()

    def carry(self, source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self.is_open.wait()
                target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
