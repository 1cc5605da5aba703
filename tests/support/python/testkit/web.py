"""Servers in threads of the test: for TCP, for HTTP, and relays for both."""

import contextlib
import socket
import socketserver
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler
from typing import Any, NamedTuple, Self

from .api import Api, Reply, send
from .ports import HOST


class TcpServer(socketserver.ThreadingTCPServer):
    """Calls `serve` for each connection until the `with` block exits."""

    daemon_threads = allow_reuse_address = True
    request_queue_size = 128

    def __init__(self, serve: Callable[[socket.socket], object], port: int = 0, host: str = HOST) -> None:
        super().__init__((host, port), socketserver.BaseRequestHandler)
        self.serve, self.server_port = serve, int(self.server_address[1])
        self.address = f"{host}:{self.server_port}"

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=[0.1], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def finish_request(self, request: Any, client_address: Any) -> None:
        # A client may close its connection at any time.
        with contextlib.suppress(ConnectionError):
            self.serve(request)


class TcpRelay(TcpServer):
    """Forwards connections. `gate` gets the port of a client, and returns a function that may delay each piece."""

    def __init__(
        self, host: str, port: int, gate: Callable[[int], Callable[[bytes], object]], own_port: int = 0
    ) -> None:
        super().__init__(self.forward, own_port)
        self.target, self.gate = (host, port), gate

    def forward(self, near: socket.socket) -> None:
        def carry(source: socket.socket, target: socket.socket) -> None:
            with contextlib.suppress(OSError):
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while piece := source.recv(1 << 16):
                    hold(piece)
                    target.sendall(piece)
            with contextlib.suppress(OSError):
                target.shutdown(socket.SHUT_RDWR)

        with contextlib.suppress(OSError):
            hold = self.gate(near.getpeername()[1])
            hold(b"")
            with socket.create_connection(self.target) as far:
                threading.Thread(target=carry, args=(near, far), daemon=True).start()
                carry(far, near)


class Request(BaseHTTPRequestHandler):
    server: "Web"

    def answer(self) -> None:
        self.body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        reply = self.server.respond(self)
        if reply.status:
            self.send_response_only(reply.status)
            for name, value in reply.headers.items():
                if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(reply.body)))
            self.end_headers()
            self.wfile.write(reply.body)

    do_GET = do_POST = do_PUT = do_DELETE = answer


class Web(TcpServer):
    """An HTTP server. For a reply with status 0, it closes the connection."""

    def __init__(self, respond: Callable[[Request], Reply], port: int = 0, host: str = HOST) -> None:
        super().__init__(lambda peer: Request(peer, (host, 0), self), port, host)
        self.respond = respond


class Exchange(NamedTuple):
    request: str
    answer: str


class Relay(Web):
    """Forwards requests unchanged to the server, and records them."""

    def __init__(self, server: Api) -> None:
        super().__init__(self.forward)
        self.server = server
        self.seen: list[Exchange] = []

    def forward(self, request: Request) -> Reply:
        headers = dict(request.headers.items())
        reply = send(request.command, self.server.url + request.path, None, headers, request.body, timeout=40)
        asked = f"{request.command} {request.path} {request.body.decode(errors='replace')}".strip()
        self.seen.append(Exchange(asked, f"{reply.status} {reply.body.decode(errors='replace')}"))
        return reply
