"""Runs a mock on two ports of the loopback interface, in threads of this process."""

import json
import socket
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from urllib.parse import parse_qsl, urlsplit

import testkit

from . import grpc, health, web
from .routing import Request
from .state import Nacos
from .versions import Version

# Tomcat drops all parameters of a larger form.
FORM_BYTES_MAX = 2 << 20
# The default of Nacos.
TOKEN_TTL_S = 18_000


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


class Mock(ExitStack):
    """Serves until the `with` block ends."""

    def __init__(
        self, version: Version, token_ttl_s: int = TOKEN_TTL_S, requires_login: bool = True, has_grpc: bool = True
    ) -> None:
        super().__init__()
        self.nacos = Nacos(version, token_ttl_s, requires_login)
        port = testkit.free_port()
        self.url = f"http://{testkit.HOST}:{port}"
        self.enter_context(testkit.TcpServer(partial(self.serve, serve_http), port))
        if has_grpc:
            self.enter_context(testkit.TcpServer(partial(self.serve, grpc.serve), port + testkit.GRPC_OFFSET))
        self.enter_context(testkit.repeating(self.keep_time, 0.2))
        self.enter_context(testkit.repeating(partial(health.check_all, self.nacos), 2))

    def serve(self, protocol: Callable[[Nacos, socket.socket], None], peer: socket.socket) -> None:
        try:
            protocol(self.nacos, peer)
        except Exception as error:
            if not isinstance(error, ConnectionError):
                self.nacos.gaps.add(traceback.format_exc())

    def keep_time(self) -> None:
        with self.nacos.lock:
            self.nacos.tick()
