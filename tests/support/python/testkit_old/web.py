"""HTTP servers on loopback, and a relay that records the requests of a tool and their responses."""

import http.client
import threading
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Self

from .node import Server
from .ports import HOST


@dataclass
class Exchange:
    request: str
    answer: str


class Web(ThreadingHTTPServer):
    """Serves on loopback until the `with` block ends."""

    daemon_threads = True

    def __init__(self, handler: type[BaseHTTPRequestHandler]) -> None:
        super().__init__((HOST, 0), handler)

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignores connections that a tool closes when it ends."""


class Handler(BaseHTTPRequestHandler):
    def log_message(self, format: str, *args: Any) -> None:
        pass


class Relay(Web):
    """Forwards requests unchanged to the server, and records them."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.seen: list[Exchange] = []
        super().__init__(RelayHandler)


class RelayHandler(Handler):
    server: Relay

    def relay(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        connection = http.client.HTTPConnection(HOST, self.server.server.port, timeout=40)
        try:
            connection.request(self.command, self.path, body or None, dict(self.headers.items()))
            answer = connection.getresponse()
            content = answer.read()
        finally:
            connection.close()
        request = f"{self.command} {self.path} {body.decode(errors='replace')}".strip()
        self.server.seen.append(Exchange(request, f"{answer.status} {content.decode(errors='replace')}"))
        self.send_response_only(answer.status)
        for name, value in answer.getheaders():
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_DELETE = relay
