"""Shared fixtures: an isolated network, nodes, other programs, `dig`, and the examples of the manual."""

import os
import re
import socket
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import testkit
from testkit import execute

PORT = 5353
TTL = 5
# The address on which resolvers listen and which `getaddrinfo` queries.
RESOLVER = "127.0.0.53"
# On a busy machine a start can take long.
WITHIN = 90.0
# Instances do not expire without heartbeats.
PATIENT = {"preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000"}


def isolate(folder: Path) -> None:
    """Prepares the new namespaces: all of 10.0.0.0/16 is local, and no service of the machine is in reach."""
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "start this with `run`"
    for command in (
        "link set lo up",
        "address add 10.0.0.254/16 dev lo",
        "address add fd00::1/64 dev lo",
        # systemd-resolved sends no queries if only loopback exists. Both ends of this veth pair are local.
        "link add one up type veth peer name other",
        "link set other up",
        "address add 192.0.2.1/32 dev one",
    ):
        execute("ip", *command.split())
    files = {
        "resolv.conf": f"nameserver {RESOLVER}\n",
        "nsswitch.conf": "passwd: files\ngroup: files\nhosts: dns\n",
        "passwd": "root:x:0:0::/:\nnobody:x:65534:65534::/:\nsystemd-resolve:x:991:991::/:\n",
    }
    # The resolv.conf of a machine may be a link into /run, so /etc gets an overlay.
    upper, work = Path("/run/etc"), Path("/run/etc-work")
    execute("mount", "-t", "tmpfs", "tmpfs", "/run")
    upper.mkdir()
    work.mkdir()
    for name, text in files.items():
        (upper / name).write_text(text)
    layers = f"lowerdir=/etc,upperdir={upper},workdir={work}"
    execute("mount", "-t", "overlay", "-o", layers, "overlay", "/etc")
    os.chdir(folder)


def wait(what: str, holds: Callable[[], object], within: float = WITHIN) -> None:
    testkit.wait(what, holds, within, pause=0.1)


@dataclass
class Answer:
    """Parsed output of `dig`. `code` is empty if there was no response."""

    code: str
    flags: set[str]
    size: int
    text: str

    def section(self, name: str) -> list[list[str]]:
        """Name, TTL, class, type and data of each record."""
        found = re.search(rf";; {name} SECTION:\n(.*?)\n\n", self.text, re.S)
        return [line.split(None, 4) for line in found[1].splitlines()] if found else []

    @property
    def data(self) -> list[str]:
        return sorted(record[4] for record in self.section("ANSWER"))

    @property
    def result(self) -> tuple[str, list[str]]:
        return self.code, self.data


def dig(server: str, port: int, *words: str) -> Answer:
    text = execute("dig", "-r", f"@{server}", "-p", str(port), "+nosplit", *words, code=None).out
    assert "malformed" not in text and "bad packet" not in text, text
    code, flags, size = (re.search(form, text) for form in (r"status: (\w+)", r";; flags: ([^;]*)", r"rcvd: (\d+)"))
    if not (code and flags and size):
        return Answer("", set(), 0, text)
    return Answer(code[1], set(flags[1].split()), int(size[1]), text)


class World:
    """The directory and processes of a case."""

    def __init__(self, case: testkit.Case, programs: dict[str, str]) -> None:
        self.case, self.folder, self.programs = case, case.folder, programs

    def start(self, name: str, *words: str, **environment: str) -> testkit.Process:
        command = [self.programs.get(name, name), *words]
        process = testkit.Process(command, self.folder / f"{name}.log", environment, self.folder)
        self.case.callback(process.kill)
        return process

    def file(self, name: str, text: str) -> str:
        (self.folder / name).write_text(text)
        return str(self.folder / name)

    def node(self, number: int = 1, **settings: str) -> "Node":
        """Starts a standalone node."""
        node = Node(self, number, settings).start()
        node.wait_until_complete()
        return node

    def nodes(self, count: int) -> list["Node"]:
        nodes = [self.node()]
        for number in range(2, count + 1):
            joining = {"RNACOS_RAFT_NODE_ID": str(number), "RNACOS_RAFT_JOIN_ADDR": "10.0.0.1:9848"}
            nodes.append(self.node(number, **joining))
        wait("all nodes vote", lambda: nodes[0].cluster("status").out.count(" follower ") == count - 1)
        return nodes


class Node(testkit.Node):
    """A node at 10.0.0.NUMBER, with the usual ports. Its data directory survives restarts."""

    def __init__(self, world: World, number: int, settings: dict[str, str]) -> None:
        binary, host = Path(world.programs["rnacos"]), f"10.0.0.{number}"
        dns = {"RNACOS_DNS_HOST": host, "RNACOS_DNS_PORT": str(PORT), "RNACOS_DNS_NAMESPACES": "public"}
        settings = testkit.CLUSTER_TOKEN | dns | settings
        super().__init__(binary, world.folder / f"node{number}", number, host, 8848, **settings)
        world.case.callback(self.kill)

    def wait_until_complete(self) -> None:
        name = f"no-such-service.{self.settings.get('RNACOS_DNS_SUFFIX', 'nacos')}"
        wait(f"{self.host} knows all services", lambda: self.dig(name).code == "NXDOMAIN")
        self.wait_ready()

    def dig(self, *words: str) -> Answer:
        return dig(self.settings["RNACOS_DNS_HOST"], PORT, *words)

    def instance(self, method: str, service: str, ip: str, port: int = 8080, **fields: object) -> None:
        self.request(method, "/v1/ns/instance", serviceName=service, ip=ip, port=port, **fields)

    def register(self, service: str, ip: str, port: int = 8080, **fields: object) -> None:
        self.instance("POST", service, ip, port, metadata=PATIENT, **fields)
