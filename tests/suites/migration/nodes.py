"""The target rnacos cluster of a migration: on loopback, with authentication, and with CLI helpers."""

import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import server
from commands import must
from registry import Registry, wait

ADMIN = "operator"


@dataclass
class CommandOutput:
    """Output and exit code of a command."""

    code: int
    out: str
    errors: str

    def __str__(self) -> str:
        return f"exit code {self.code}\n{self.out[-3000:]}{self.errors[-2000:]}"

    @property
    def json(self) -> Any:
        must(self.out.lstrip().startswith(("{", "[", "null")), f"no JSON: {self}")
        return json.loads(self.out)


class Node:
    """A node whose data survives restarts."""

    def __init__(self, binary: Path, folder: Path, port: int, settings: dict[str, str]) -> None:
        self.binary, self.log = binary, folder / f"node-{port}.log"
        self.api = Registry(f"http://{server.HOST}:{port}", ADMIN, server.PASSWORD, major=3)
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")}
        own = {
            "RNACOS_SDK_HOST": server.HOST,
            "RNACOS_HTTP_PORT": str(port),
            "RNACOS_GRPC_PORT": str(port + server.GRPC_OFFSET),
            "RNACOS_HTTP_CONSOLE_PORT": "0",
            "RNACOS_DATA_DIR": str(folder / f"db-{port}"),
            "RNACOS_ENABLE_OPEN_API_AUTH": "true",
            "RNACOS_INIT_ADMIN_USERNAME": ADMIN,
            "RNACOS_INIT_ADMIN_PASSWORD": server.PASSWORD,
        }
        self.environment = inherited | own | settings
        self.start()

    def start(self) -> None:
        self.process = server.Process([str(self.binary)], self.log, self.environment)
        self.is_serving = False

    def kill(self) -> None:
        self.is_serving = False
        self.process.child.kill()
        self.process.child.wait()

    def wait_ready(self) -> None:
        def is_ready() -> object:
            self.process.must_run()
            return self.api.request("GET", "/v2/console/health/readiness")

        wait(f"the node {self.api.url}", is_ready)
        self.is_serving = True

    def is_leader(self) -> bool:
        return 'rnacos_raft_role{role="leader"} 1' in self.api.request("GET", f"{self.api.url}/metrics")


class Cluster:
    """New nodes, which stop when the `with` block exits."""

    def __init__(self, binary: Path, folder: Path, count: int, **settings: str) -> None:
        self.binary, self.folder, self.count, self.settings = binary, folder, count, settings
        self.nodes: list[Node] = []

    def __enter__(self) -> Self:
        self.folder.mkdir(parents=True, exist_ok=True)
        ports = [server.free_port() for _ in range(self.count)]
        members = [f"{server.HOST}:{port + server.GRPC_OFFSET}" for port in ports]
        try:
            for number, port in enumerate(ports):
                raft = {
                    "RNACOS_RAFT_NODE_ID": str(number + 1),
                    "RNACOS_RAFT_NODE_ADDR": members[number],
                    "RNACOS_RAFT_MEMBERS": ",".join(members),
                    "RNACOS_CLUSTER_TOKEN": "there-and-back",
                }
                self.nodes.append(
                    Node(self.binary, self.folder, port, (raft if self.count > 1 else {}) | self.settings)
                )
            for node in self.nodes:
                node.wait_ready()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.kill()

    @property
    def node(self) -> Node:
        """A node that is serving requests."""
        return next(node for node in self.nodes if node.is_serving)

    @property
    def api(self) -> Registry:
        return self.node.api

    def leader(self) -> Node | None:
        return next((node for node in self.nodes if node.is_serving and node.is_leader()), None)

    def rnacos(self, *words: str, remote: Registry | None = None) -> CommandOutput:
        """Runs a command on the machine of a node, with the login of the other registry in its environment."""
        login = {"RNACOS_REMOTE_USER": remote.user, "RNACOS_REMOTE_PASSWORD": remote.password} if remote else {}
        done = subprocess.run(
            [str(self.binary), *words],
            env=self.node.environment | {name: value for name, value in login.items() if value},
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=900,
        )
        said = CommandOutput(done.returncode, done.stdout, done.stderr)
        with (self.folder / "commands.log").open("a") as log:
            log.write(f"$ rnacos {' '.join(words)}\n{said.out}{said.errors}exit code {said.code}\n\n")
        return said
