"""Runs the commands of the migration guides as they are written, for one node and for a cluster.

The pages name the other registry as 10.0.0.1. So this runs in its own network namespace, where that address
belongs to the servers of the test. It needs root.
"""

import os
import re
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import database
import peer
import testkit
from testkit import check

OTHER = "10.0.0.1"
PORT = 8848
LOGIN = f"export RNACOS_REMOTE_USER=nacos RNACOS_REMOTE_PASSWORD='{testkit.PASSWORD}'\n"
CONFIGS = 200


@dataclass
class Programs:
    """The binaries of rnacos and r-nacos."""

    server: Path
    r_nacos: Path


class Node(testkit.Node):
    def shell(self, script: str, folder: Path) -> str:
        """Runs commands on the machine of this node. All of them must succeed."""
        environment = self.environment | {"PATH": f"{self.binary.parent}:{os.environ['PATH']}"}
        return testkit.execute("bash", "-euo", "pipefail", "-c", script, env=environment, cwd=folder).out


def nodes(stack: ExitStack, binary: Path, folder: Path, count: int) -> Node:
    """A cluster on loopback. Returns its first node, which has the default ports."""
    cluster = testkit.Cluster(binary, folder, count, **(testkit.CLUSTER_TOKEN if count > 1 else {}))
    first = cluster.nodes[0] = Node(binary, folder / "node1", 1, testkit.HOST, PORT, **cluster.settings)
    stack.enter_context(cluster)
    return first


def blocks(page: str, secret: str = testkit.PASSWORD) -> list[str]:
    """The commands of a guide, with the secret of the test where the page has three dots."""
    text = testkit.page(f"guides/{page}")
    found = testkit.blocks(text, "shell")
    # Commands within a sentence can go over the end of a line.
    found += [" ".join(command.split()) for command in re.findall(r"`(rnacos export [^`]+)`", text)]
    return [block.replace("=...", f"='{secret}'") for block in found]


def nacos(stack: ExitStack, binary: Path, folder: Path) -> Node:
    """A server with the API of Nacos and a login, at the address of the page."""
    node = stack.enter_context(Node(binary, folder / "nacos", 1, OTHER, PORT, **testkit.LOGINS).start())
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
        check(here.shell("rnacos config get there.yaml", folder) == "size: 1\n", "the config of the server is missing")
        check("application.yml" in here.shell("rnacos config ls", folder), "the configs of the database are missing")
        return len(commands)


def from_r_nacos(programs: Programs, folder: Path, count: int) -> int:
    with ExitStack() as stack:
        there = stack.enter_context(peer.started(programs.r_nacos, folder, OTHER, PORT))
        there.request("POST", "/v1/cs/configs", dataId="there.yaml", group="DEFAULT_GROUP", content="1")
        here = nodes(stack, programs.server, folder, count)
        running, files = blocks("migrate-from-r-nacos", secret=peer.BACKUP_TOKEN)
        here.shell(running, folder)
        check(here.shell("rnacos config get there.yaml", folder) == "1", "the config is missing")
        (folder / "rnacos_export.data").write_bytes(there.backup())
        there.stop()
        (folder / "nacos_db").symlink_to(there.folder / "db")
        here.shell(files, folder)
        return 2


def way_back(programs: Programs, folder: Path, count: int) -> int:
    commands = blocks("migrate-back") + blocks("publish-configs")
    with ExitStack() as stack:
        here = nodes(stack, programs.server, folder, count)
        here.shell("echo 'size: 1' | rnacos config put here.yaml -", folder)
        with ExitStack() as others:
            there = nacos(others, programs.server, folder)
            here.shell(LOGIN + commands[0], folder)
            check(there.shell("rnacos config get here.yaml", folder) == "size: 1\n", "the config did not arrive")
        other = stack.enter_context(peer.started(programs.r_nacos, folder, OTHER, PORT))
        here.shell("\n".join(commands[1:]), folder)
        other.take(folder / "all.data")
        found = other.request("GET", "/v1/cs/configs", dataId="here.yaml", group="DEFAULT_GROUP")
        check(found == "size: 1\n", "the config did not arrive")
    return len(commands)


def following(programs: Programs, folder: Path, count: int) -> int:
    with ExitStack() as stack:
        there = nacos(stack, programs.server, folder)
        there.shell("for id in prod shared; do rnacos namespace add $id; done", folder)
        there.shell("echo 'size: 1' | rnacos config put there.yaml - -n prod", folder)
        here = nodes(stack, programs.server, folder, count)
        (follow,) = [block for block in blocks("migrate-from-nacos") if "rnacos follow nacos" in block]
        begin = LOGIN + follow
        (copy,) = blocks("read-only-replica")
        arrived = "until rnacos config get there.yaml -n prod; do sleep 0.5; done\n"
        here.shell(f"{begin}\n{arrived}rnacos follow status", folder)
        here.shell("rnacos follow finish", folder)
        ended = "while rnacos follow status; do sleep 0.5; done\n"
        here.shell(f"{ended}rnacos config rm there.yaml -n prod\n{LOGIN}{copy}\n{arrived}", folder)
    return 3


def main(programs: Programs) -> None:
    testkit.execute("ip", "link", "set", "lo", "up")
    testkit.execute("ip", "address", "add", f"{OTHER}/32", "dev", "lo")
    for count in (1, 3):
        blocks_run = 0
        for part in (from_nacos, from_r_nacos, way_back, following):
            with tempfile.TemporaryDirectory(prefix="manual-") as folder:
                blocks_run += part(programs, Path(folder), count)
        print(f"{count} nodes: all commands of {blocks_run} examples succeed", flush=True)


if __name__ == "__main__":
    main(Programs(*map(Path, sys.argv[1:])))
