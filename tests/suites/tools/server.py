"""A server process on loopback, requests to it, and a relay that records the requests of a tool and their answers."""

import http.client
import json
import os
import random
import socket
import subprocess
import threading
import time
import urllib.parse
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import TracebackType
from typing import Any, Self

HOST = "127.0.0.1"
PASSWORD = "correct horse"
# These ports are below the kernel's range for outgoing connections.
PORTS = range(12000, 30000)
# SDKs compute the gRPC port from the HTTP port.
GRPC_OFFSET = 1000


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((HOST, port))
        except OSError:
            return False
        return True


# A port looks free until its server has started, so none is handed out twice.
handed_out: set[int] = set()
choosing = threading.Lock()


def free_port() -> int:
    with choosing:
        while True:
            port = random.choice(PORTS)
            pair = {port, port + GRPC_OFFSET}
            if not pair & handed_out and all(map(is_free, pair)):
                handed_out.update(pair)
                return port


class Process:
    """A child process that logs to a file, and stops when the `with` block exits."""

    def __init__(self, command: list[str], log: Path, environment: dict[str, str]) -> None:
        self.log = log
        with log.open("ab") as out:
            self.child = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=out, stderr=out)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.child.terminate()
        try:
            self.child.wait(20)
        except subprocess.TimeoutExpired:
            self.child.kill()
            self.child.wait()

    def must_run(self) -> None:
        if self.child.poll() is not None:
            raise RuntimeError(f"ended with {self.child.returncode}: {self.log.read_text(errors='replace')[-2000:]}")


class Server(Process):
    """A node with an empty data directory. Either all routes require a login, or none."""

    def __init__(self, binary: Path, folder: Path, login: bool) -> None:
        self.port = free_port()
        self.login = {"username": "nacos", "password": PASSWORD} if login else {}
        self.token = ""
        settings = {
            "RNACOS_HTTP_PORT": str(self.port),
            "RNACOS_GRPC_PORT": str(self.port + GRPC_OFFSET),
            "RNACOS_HTTP_CONSOLE_PORT": "0",
            "RNACOS_SDK_HOST": HOST,
            "RNACOS_DATA_DIR": str(folder / "db"),
        }
        if login:
            settings |= {"RNACOS_ENABLE_OPEN_API_AUTH": "true", "RNACOS_INIT_ADMIN_PASSWORD": PASSWORD}
        else:
            # By default /v3/console requires a login even if no other route does.
            settings["RNACOS_ENABLE_CONSOLE_AUTH"] = "false"
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")}
        super().__init__([str(binary)], folder / "server.log", inherited | settings)

    def wait_ready(self) -> None:
        """Waits until the node accepts a write, and a login if it requires one."""
        deadline = time.monotonic() + 60
        while True:
            self.must_run()
            try:
                if self.login:
                    self.token = json.loads(self.request("POST", "/v3/auth/user/login", **self.login))["accessToken"]
                self.request("POST", "/v1/cs/configs", dataId="ready", group="READY", content="yes")
                self.request("DELETE", "/v1/cs/configs", dataId="ready", group="READY")
                return
            except (OSError, RuntimeError):
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.1)

    def request(self, method: str, path: str, **parameters: str | int | bool) -> str:
        """Sends a request and returns the body. Any status other than 200 raises an error."""
        fields = {name: str(value).lower() if isinstance(value, bool) else value for name, value in parameters.items()}
        if self.token:
            fields["accessToken"] = self.token
        form = urllib.parse.urlencode(fields)
        connection = http.client.HTTPConnection(HOST, self.port, timeout=10)
        try:
            if method == "GET" or method == "DELETE":
                connection.request(method, f"/nacos{path}?{form}")
            else:
                kind = {"Content-Type": "application/x-www-form-urlencoded"}
                connection.request(method, f"/nacos{path}", form, kind)
            answer = connection.getresponse()
            body = answer.read().decode()
        finally:
            connection.close()
        if answer.status != 200:
            raise RuntimeError(f"{method} {path} {parameters}: {answer.status} {body}")
        return body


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
