"""Runs the commands of the migration guides as they are written, for one node and for a cluster.

The pages name the other registry as 10.0.0.1. So this runs in its own network namespace, where that address
belongs to the servers of the test. It needs root.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import database
import peer
import testkit_old as testkit
from commands import must

ROOT = Path(__file__).resolve().parents[3]

OTHER = "10.0.0.1"
HERE = "127.0.0.1"
PORT = 8848
LOGIN = f"export RNACOS_REMOTE_USER=nacos RNACOS_REMOTE_PASSWORD='{testkit.PASSWORD}'\n"
CONFIGS = 200


@dataclass
class Programs:
    """The binaries of rnacos and r-nacos."""

    server: Path
    r_nacos: Path


class Node(testkit.Node):
    """A node of rnacos on the given address."""

    def __init__(self, binary: Path, folder: Path, host: str, more: dict[str, str]) -> None:
        super().__init__(binary, folder, host=host, port=int(more.get("RNACOS_HTTP_PORT", PORT)))
        self.settings |= more | {"PATH": f"{binary.parent}:{os.environ['PATH']}"}
        self.start()

    def shell(self, script: str, folder: Path) -> str:
        """Runs commands on the machine of this node. All of them must succeed."""
        command = ["bash", "-euo", "pipefail", "-c", script]
        done = subprocess.run(
            command, env=self.environment, cwd=folder, capture_output=True, text=True, stdin=subprocess.DEVNULL
        )
        must(done.returncode == 0, f"{script}\n{done.returncode}\n{done.stdout[-2000:]}\n{done.stderr[-2000:]}")
        return done.stdout


def nodes(stack: ExitStack, binary: Path, folder: Path, count: int) -> Node:
    """A cluster on loopback. Returns its first node, which has the default ports."""
    members = ",".join(f"{HERE}:{PORT + 1000 + number}" for number in range(count))
    all_nodes = []
    for number in range(count):
        settings = {"RNACOS_HTTP_PORT": str(PORT + number), "RNACOS_GRPC_PORT": str(PORT + 1000 + number)}
        if count > 1:
            settings |= {
                "RNACOS_RAFT_NODE_ID": str(number + 1),
                "RNACOS_RAFT_NODE_ADDR": f"{HERE}:{PORT + 1000 + number}",
                "RNACOS_RAFT_MEMBERS": members,
                "RNACOS_CLUSTER_TOKEN": "there-and-back",
            }
        all_nodes.append(stack.enter_context(Node(binary, folder / f"node-{number}", HERE, settings)))
    for node in all_nodes:
        node.wait_ready()
    return all_nodes[0]


def blocks(page: str, secret: str = testkit.PASSWORD) -> list[str]:
    """The commands of a guide, with the secret of the test where the page has three dots."""
    text = (ROOT / f"docs/guides/{page}.md").read_text()
    found = re.findall(r"^( *)```shell\n(.*?)^ *```", text, re.DOTALL | re.MULTILINE)
    found = [re.sub(f"^{indent}", "", block, flags=re.MULTILINE) for indent, block in found]
    # Commands within a sentence can go over the end of a line.
    found += [" ".join(command.split()) for command in re.findall(r"`(rnacos export [^`]+)`", text)]
    return [block.replace("=...", f"='{secret}'") for block in found]


def nacos(stack: ExitStack, binary: Path, folder: Path) -> Node:
    """A server with the API of Nacos and a login, at the address of the page."""
    settings = {"RNACOS_ENABLE_OPEN_API_AUTH": "true", "RNACOS_INIT_ADMIN_PASSWORD": testkit.PASSWORD}
    node = stack.enter_context(Node(binary, folder / "nacos", OTHER, settings))
    node.wait_ready()
    return node


def from_nacos(programs: Programs, folder: Path, count: int) -> int:
    with ExitStack() as stack:
        (folder / "mysql").mkdir()
        source = stack.enter_context(database.Database("mariadb", folder / "mysql", OTHER, 3306, testkit.PASSWORD))
        source.wait_ready()
        source.fill(CONFIGS)
        there = nacos(stack, programs.server, folder)
        there.shell("echo 'size: 1' | rnacos config put there.yaml -", folder)
        here = nodes(stack, programs.server, folder, count)
        # rnacos stands in for Nacos but returns no password hashes, so the user must exist before its role is imported.
        here.shell("rnacos user add nacos", folder)
        commands = blocks("migrate-from-nacos")
        # Exported variables are for all steps.
        here.shell("\n".join(commands), folder)
        must(here.shell("rnacos config get there.yaml", folder) == "size: 1\n", "the config of the server is missing")
        must("application.yml" in here.shell("rnacos config ls", folder), "the configs of the database are missing")
        return len(commands)


def from_r_nacos(programs: Programs, folder: Path, count: int) -> int:
    with ExitStack() as stack:
        there = stack.enter_context(peer.started(programs.r_nacos, folder, (OTHER, PORT)))
        there.request("POST", "/nacos/v1/cs/configs", b"dataId=there.yaml&group=DEFAULT_GROUP&content=1")
        here = nodes(stack, programs.server, folder, count)
        running, files = blocks("migrate-from-r-nacos", secret=peer.BACKUP_TOKEN)
        here.shell(running, folder)
        must(here.shell("rnacos config get there.yaml", folder) == "1", "the config is missing")
        exported = there.request("GET", f"/rnacos/backup?token={peer.BACKUP_TOKEN}")
        (folder / "rnacos_export.data").write_bytes(exported)
        there.__exit__(None, None, None)
        (folder / "nacos_db").symlink_to(there.folder / "db")
        here.shell(files, folder)
        return 2


def way_back(programs: Programs, folder: Path, count: int) -> int:
    commands = blocks("migrate-back")
    with ExitStack() as stack:
        here = nodes(stack, programs.server, folder, count)
        here.shell("echo 'size: 1' | rnacos config put here.yaml -", folder)
        with ExitStack() as others:
            there = nacos(others, programs.server, folder)
            here.shell(LOGIN + commands[0], folder)
            must(there.shell("rnacos config get here.yaml", folder) == "size: 1\n", "the config did not arrive")
        other = stack.enter_context(peer.started(programs.r_nacos, folder, (OTHER, PORT)))
        here.shell("\n".join(commands[1:]), folder)
        other.take(folder / "all.data")
        must(
            other.request("GET", "/nacos/v1/cs/configs?dataId=here.yaml&group=DEFAULT_GROUP") == b"size: 1\n",
            "the config did not arrive",
        )
    return len(commands)


def following(programs: Programs, folder: Path, count: int) -> int:
    with ExitStack() as stack:
        there = nacos(stack, programs.server, folder)
        there.shell("for id in prod shared; do rnacos namespace add $id; done", folder)
        there.shell("echo 'size: 1' | rnacos config put there.yaml - -n prod", folder)
        here = nodes(stack, programs.server, folder, count)
        begin, finish = blocks("live-migration")
        (copy,) = blocks("read-only-replica")
        arrived = "until rnacos config get there.yaml -n prod; do sleep 0.5; done\n"
        here.shell(f"{begin}\n{arrived}rnacos follow status", folder)
        here.shell(finish, folder)
        ended = "while rnacos follow status; do sleep 0.5; done\n"
        here.shell(f"{ended}rnacos config rm there.yaml -n prod\n{LOGIN}{copy}\n{arrived}", folder)
    return 3


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, required=True)
    parser.add_argument("--r-nacos", type=Path, required=True)
    options = parser.parse_args()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", f"{OTHER}/32", "dev", "lo"], check=True)
    programs = Programs(options.server, options.r_nacos)
    for count in (1, 3):
        blocks_run = 0
        for part in (from_nacos, from_r_nacos, way_back, following):
            with tempfile.TemporaryDirectory(prefix="manual-") as folder:
                blocks_run += part(programs, Path(folder), count)
        print(f"{count} nodes: all commands of {blocks_run} examples succeed", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
