"""Runs a mock on two ports of the loopback interface, in threads of this process."""

import json
import socket
import socketserver
import sys
import threading
import traceback
from collections.abc import Callable
from typing import Any, Self
from urllib.parse import parse_qsl, urlsplit

import testkit_old as testkit

from . import grpc, health, web
from .routing import Request
from .state import Nacos
from .versions import Version

# Tomcat drops all parameters of a larger form.
FORM_BYTES_MAX = 2 << 20
# The default of Nacos.
TOKEN_TTL_S = 18_000
# A port notices its shutdown within this time.
POLL_S = 0.1


class Port(socketserver.ThreadingTCPServer):
    daemon_threads = allow_reuse_address = True
    request_queue_size = 128

    def __init__(self, port: int, nacos: Nacos, serve: Callable[[Nacos, socket.socket], None]) -> None:
        self.nacos, self.serve = nacos, serve
        super().__init__((testkit.HOST, port), socketserver.BaseRequestHandler)

    def finish_request(self, request: Any, client_address: Any) -> None:
        self.serve(self.nacos, request)

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exception(), ConnectionError):
            self.nacos.gaps.add(traceback.format_exc())


def serve_http(nacos: Nacos, peer: socket.socket) -> None:
    with peer.makefile("rb") as reader:
        while first := reader.readline().decode():
            method, target, _ = first.split()
            fields = (line.decode().partition(":") for line in iter(lambda: reader.readline().strip(), b""))
            headers = {name.lower(): value.strip() for name, _, value in fields}
            form = reader.read(int(headers.get("content-length", 0))).decode()
            # A request to a proxy has an absolute URL. The mock answers it itself.
            _, _, path, query, _ = urlsplit(target)
            params = dict(parse_qsl(f"{query}&{form if len(form) <= FORM_BYTES_MAX else ''}", keep_blank_values=True))
            with nacos.lock:
                answer = web.answer(Request(nacos, method, path.removeprefix("/nacos"), params, headers))
                is_text = isinstance(answer.body, str)
                body = (answer.body if is_text else json.dumps(answer.body, ensure_ascii=False)).encode()
            kind = "text/plain;charset=UTF-8" if is_text else "application/json"
            sent = answer.headers | {"Content-Type": kind, "Content-Length": str(len(body))}
            head = "".join(f"{name}: {value}\r\n" for name, value in sent.items())
            peer.sendall(f"HTTP/1.1 {answer.status} \r\n{head}\r\n".encode() + body)


class Mock:
    """Serves until the `with` block ends."""

    def __init__(
        self, version: Version, token_ttl_s: int = TOKEN_TTL_S, requires_login: bool = True, has_grpc: bool = True
    ) -> None:
        self.nacos = Nacos(version, token_ttl_s, requires_login)
        port = testkit.free_port()
        self.url = f"http://{testkit.HOST}:{port}"
        self.ports = [Port(port, self.nacos, serve_http)]
        if has_grpc:
            self.ports.append(Port(port + testkit.GRPC_OFFSET, self.nacos, grpc.serve))
        self.ended = threading.Event()

    def __enter__(self) -> Self:
        for port in self.ports:
            threading.Thread(target=port.serve_forever, args=[POLL_S], daemon=True).start()
        for work in self.keep_time, self.check_health:
            threading.Thread(target=work, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        for port in self.ports:
            port.shutdown()
            port.server_close()

    def keep_time(self) -> None:
        while not self.ended.wait(0.2):
            with self.nacos.lock:
                self.nacos.tick()

    def check_health(self) -> None:
        while not self.ended.wait(2):
            health.check_all(self.nacos)
