"""Three nodes on loopback, and requests to them."""

import http.client
import os
import shutil
import signal
import subprocess
import time
import urllib.parse
from collections.abc import Callable
from pathlib import Path

from server import GRPC_OFFSET, HOST, Process, free_port

TOKEN = "a secret of this test alone"
# On a busy machine a start can take long.
WITHIN = 60.0


def wait(what: str, holds: Callable[[], bool], within: float = WITHIN) -> None:
    deadline = time.monotonic() + within
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"{what}: not within {within:.0f} s")
        time.sleep(0.2)


class Node:
    """A node whose data directory survives restarts."""

    def __init__(self, binary: Path, folder: Path, number: int) -> None:
        self.binary = binary
        self.folder = folder
        self.number = number
        self.port = free_port()
        self.address = f"{HOST}:{self.port + GRPC_OFFSET}"
        self.settings: dict[str, str] = {}
        self.process: Process | None = None

    def __str__(self) -> str:
        return str(self.number)

    @property
    def data(self) -> Path:
        return Path(self.settings["RNACOS_DATA_DIR"])

    @property
    def pid(self) -> int:
        assert self.process, f"node {self} is not running"
        return self.process.child.pid

    def start(self) -> None:
        assert not self.process, f"node {self} runs"
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")}
        log = self.folder / f"node{self}.log"
        self.process = Process([str(self.binary)], log, inherited | self.settings)

    def send(self, which: signal.Signals) -> None:
        os.kill(self.pid, which)

    def end(self, how: signal.Signals = signal.SIGTERM) -> None:
        if self.process:
            self.send(how)
            self.process.child.wait(WITHIN)
            self.process = None

    def request(self, method: str, path: str, **fields: str | int) -> tuple[int, str]:
        """Returns status and body, or status 0 and the error."""
        connection = http.client.HTTPConnection(HOST, self.port, timeout=5)
        try:
            connection.request(method, f"/nacos{path}?{urllib.parse.urlencode(fields)}")
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error)
        finally:
            connection.close()

    def publish(self, name: str, content: str) -> bool:
        return self.request("POST", "/v1/cs/configs", dataId=name, group="alarms", content=content)[0] == 200

    def is_ready(self) -> bool:
        return self.request("GET", "/v2/console/health/readiness")[0] == 200

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs `rnacos cluster ...` against this node."""
        command = [str(self.binary), "cluster", *words, "--at", f"{HOST}:{self.port + GRPC_OFFSET}"]
        environment = {"RNACOS_CLUSTER_TOKEN": TOKEN, "PATH": os.environ["PATH"]}
        return subprocess.run(command, env=environment, cwd=self.folder, capture_output=True, text=True)

    def is_healthy(self) -> bool:
        """True if this node sees a leader and all members are healthy, so the next node may be restarted."""
        return self.command("status").returncode == 0


class Cluster:
    """Three nodes, which stop when the `with` block exits."""

    def __init__(self, binary: Path, folder: Path) -> None:
        self.nodes = [Node(binary, folder, number) for number in (1, 2, 3)]

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.end(signal.SIGKILL)

    def start(self, **settings: str) -> None:
        """Starts all nodes, and waits until they form a healthy cluster."""
        founder = self.nodes[0]
        for node in self.nodes:
            node.settings = (
                {
                    "RNACOS_SDK_HOST": HOST,
                    "RNACOS_HTTP_PORT": str(node.port),
                    "RNACOS_GRPC_PORT": str(node.port + GRPC_OFFSET),
                    "RNACOS_HTTP_CONSOLE_PORT": "0",
                    "RNACOS_RAFT_NODE_ID": str(node),
                    "RNACOS_RAFT_NODE_ADDR": node.address,
                    "RNACOS_CLUSTER_TOKEN": TOKEN,
                    "RNACOS_DATA_DIR": str(node.folder / f"db{node}"),
                }
                | settings
                | node.settings
            )
            if node is not founder:
                node.settings["RNACOS_RAFT_JOIN_ADDR"] = founder.address
            node.start()
            if node is founder:
                # The bootstrap node cannot be joined over TLS during its first seconds.
                wait("the first node", founder.is_ready)
        wait("a healthy cluster", self.is_healthy)

    def is_healthy(self) -> bool:
        return all(node.is_healthy() for node in self.nodes)


def replace(folder: Path, copy: Path) -> None:
    if folder.exists():
        shutil.rmtree(folder)
    shutil.copytree(copy, folder)
