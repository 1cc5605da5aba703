"""Three nodes on loopback, and requests to them."""

import shutil
import subprocess
from pathlib import Path

import testkit_old as testkit
from testkit_old import GRPC_OFFSET, HOST, wait

TOKEN = "a secret of this test alone"


class Node(testkit.Node):
    """A node with the requests and commands that the faults need."""

    @property
    def data(self) -> Path:
        return Path(self.settings["RNACOS_DATA_DIR"])

    def request(self, method: str, path: str, **fields: str | int) -> tuple[int, str]:
        return self.exchange(method, path, fields, timeout=5)[:2]

    def publish(self, name: str, content: str) -> bool:
        return self.request("POST", "/v1/cs/configs", dataId=name, group="alarms", content=content)[0] == 200

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs `rnacos cluster ...` against this node."""
        return self.run_remotely("cluster", *words, "--at", f"{HOST}:{self.port + GRPC_OFFSET}")

    def is_healthy(self) -> bool:
        """True if this node sees a leader and all members are healthy, so the next node may be restarted."""
        return self.command("status").returncode == 0


class Cluster:
    """Three nodes, which stop when the `with` block exits."""

    def __init__(self, binary: Path, folder: Path) -> None:
        self.nodes = [Node(binary, folder / f"node{number}", number) for number in (1, 2, 3)]

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.kill()

    def start(self, **settings: str) -> None:
        """Starts all nodes, and waits until they form a healthy cluster."""
        founder = self.nodes[0]
        for node in self.nodes:
            node.settings = {"RNACOS_CLUSTER_TOKEN": TOKEN} | settings | node.settings
            node.join(founder)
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
