"""A server process: its settings, its restarts, and requests to it."""

import http.client
import json
import os
import subprocess
import urllib.parse
from collections.abc import Mapping
from pathlib import Path

from .ports import GRPC_OFFSET, HOST, free_port
from .process import Process, wait

PASSWORD = "correct horse"


class Node(Process):
    """A node in its own directory, which survives restarts. It runs only after `start`."""

    def __init__(self, binary: Path, folder: Path, number: int = 1, host: str = HOST, port: int = 0) -> None:
        self.binary, self.folder, self.number = binary.absolute(), folder.absolute(), number
        self.host, self.port, self.log = host, port or free_port(), self.folder / "server.log"
        self.peer_address = f"{host}:{self.port + GRPC_OFFSET}"
        self.token = ""
        self.settings = {
            "RNACOS_SDK_HOST": host,
            "RNACOS_HTTP_PORT": str(self.port),
            "RNACOS_GRPC_PORT": str(self.port + GRPC_OFFSET),
            "RNACOS_HTTP_CONSOLE_PORT": "0",
            "RNACOS_DATA_DIR": str(self.folder / "db"),
        }
        folder.mkdir(parents=True, exist_ok=True)

    def __str__(self) -> str:
        return str(self.number)

    def join(self, first: "Node") -> None:
        """Adds the settings for a member of the cluster that `first` bootstraps."""
        self.settings |= {"RNACOS_RAFT_NODE_ID": str(self.number), "RNACOS_RAFT_NODE_ADDR": self.peer_address}
        if first is not self:
            self.settings["RNACOS_RAFT_JOIN_ADDR"] = first.peer_address

    @property
    def environment(self) -> dict[str, str]:
        """The environment of the server, and of commands on its machine."""
        return {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")} | self.settings

    def start(self) -> None:
        assert not self.is_running, f"node {self} is already running"
        super().__init__([str(self.binary)], self.log, self.environment, self.folder)

    def exchange(
        self, method: str, path: str, fields: Mapping[str, object], timeout: float = 10
    ) -> tuple[int, str, dict[str, str]]:
        """Returns status, body and headers, or status 0 and the error. Fields that are None are left out."""
        fields = {"accessToken": self.token or None, **fields}
        texts = {name: str(it).lower() if isinstance(it, bool) else it for name, it in fields.items() if it is not None}
        form = urllib.parse.urlencode(texts)
        connection = http.client.HTTPConnection(self.host, self.port, timeout=timeout)
        try:
            if method == "POST":
                connection.request(method, f"/nacos{path}", form, {"Content-Type": "application/x-www-form-urlencoded"})
            else:
                connection.request(method, f"/nacos{path}?{form}")
            response = connection.getresponse()
            return response.status, response.read().decode(errors="replace"), dict(response.headers)
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error), {}
        finally:
            connection.close()

    def must(self, method: str, path: str, **fields: object) -> str:
        """Returns the body. Any status other than 200 raises an error."""
        status, body, _ = self.exchange(method, path, fields, timeout=20)
        if status != 200:
            raise RuntimeError(f"{method} {path} {fields}: {status} {body}")
        return body

    def is_ready(self) -> bool:
        return self.exchange("GET", "/v2/console/health/readiness", {}, timeout=5)[0] == 200

    def wait_ready(self) -> None:
        wait(f"node {self} is ready", lambda: not self.is_running or self.is_ready())
        self.must_run()

    def run_remotely(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs a command with only the cluster token, as on another machine."""
        environment = {"RNACOS_CLUSTER_TOKEN": self.settings["RNACOS_CLUSTER_TOKEN"], "HOME": str(self.folder)}
        return subprocess.run([self.binary, *words], env=environment, capture_output=True, text=True)


class Server(Node):
    """A started single node. Either all routes require a login, or none."""

    def __init__(self, binary: Path, folder: Path, login: bool) -> None:
        super().__init__(binary, folder)
        self.login = {"username": "nacos", "password": PASSWORD} if login else {}
        if login:
            self.settings |= {"RNACOS_ENABLE_OPEN_API_AUTH": "true", "RNACOS_INIT_ADMIN_PASSWORD": PASSWORD}
        else:
            # By default /v3/console requires a login even if no other route does.
            self.settings["RNACOS_ENABLE_CONSOLE_AUTH"] = "false"
        self.start()

    request = Node.must

    def wait_ready(self) -> None:
        """Waits until the node accepts a write, and a login if it requires one."""

        def accepts_writes() -> str:
            if self.login:
                self.token = json.loads(self.must("POST", "/v3/auth/user/login", **self.login))["accessToken"]
            self.must("POST", "/v1/cs/configs", dataId="ready", group="READY", content="yes")
            return self.must("DELETE", "/v1/cs/configs", dataId="ready", group="READY")

        super().wait_ready()
        wait("a first write", accepts_writes, retried=(RuntimeError,))
