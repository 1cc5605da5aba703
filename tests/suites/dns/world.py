"""Shared fixtures: an isolated network, nodes, other programs, `dig`, and the examples of the manual."""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import testkit_old as testkit

ROOT = Path(__file__).resolve().parents[3]
PORT = 5353
TTL = 5
# The address on which resolvers listen and which `getaddrinfo` queries.
RESOLVER = "127.0.0.53"
# On a busy machine a start can take long.
WITHIN = 90.0
TOKEN = "a secret of this test alone"
PASSWORD = "a password of this test alone"
# Instances do not expire without heartbeats.
PATIENT = json.dumps({"preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000"})


class MissingProgram(Exception):
    """A program is not installed."""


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
        subprocess.run(["ip", *command.split()], check=True)
    files = {
        "resolv.conf": f"nameserver {RESOLVER}\n",
        "nsswitch.conf": "passwd: files\ngroup: files\nhosts: dns\n",
        "passwd": "root:x:0:0::/:\nnobody:x:65534:65534::/:\nsystemd-resolve:x:991:991::/:\n",
    }
    # The resolv.conf of a machine may be a link into /run, so /etc gets an overlay.
    upper, work = Path("/run/etc"), Path("/run/etc-work")
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)
    upper.mkdir()
    work.mkdir()
    for name, text in files.items():
        (upper / name).write_text(text)
    layers = f"lowerdir=/etc,upperdir={upper},workdir={work}"
    subprocess.run(["mount", "-t", "overlay", "-o", layers, "overlay", "/etc"], check=True)
    os.chdir(folder)


def wait(what: str, holds: Callable[[], object], within: float = WITHIN) -> None:
    testkit.wait(what, holds, within, pause=0.1)


def assert_equal(found: object, expected: object) -> None:
    assert found == expected, f"found {found!r}, expected {expected!r}"


def example(heading: str) -> str:
    """The first block of code below a heading of the guides on DNS resolvers and load balancers."""
    pages = ("docs/guides/dns-resolvers.md", "docs/guides/dns-load-balancers.md")
    section = "".join((ROOT / page).read_text() for page in pages).split(f"\n### {heading}\n")[1]
    return section.split("```")[1].split("\n", 1)[1]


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
    if not shutil.which("dig"):
        raise MissingProgram("dig")
    command = ["dig", "-r", f"@{server}", "-p", str(port), "+nosplit", *words]
    text = subprocess.run(command, capture_output=True, text=True).stdout
    assert "malformed" not in text and "bad packet" not in text, text
    code, flags, size = (re.search(form, text) for form in (r"status: (\w+)", r";; flags: ([^;]*)", r"rcvd: (\d+)"))
    if not (code and flags and size):
        return Answer("", set(), 0, text)
    return Answer(code[1], set(flags[1].split()), int(size[1]), text)


@dataclass
class World:
    """The directory and processes of a case. The processes stop when `stack` closes."""

    folder: Path
    programs: dict[str, str]
    stack: contextlib.ExitStack

    def start(self, name: str, *words: str, log: str = "", **environment: str) -> subprocess.Popen[bytes]:
        path = shutil.which(self.programs.get(name, name))
        if not path:
            raise MissingProgram(name)
        with (self.folder / f"{log or name}.log").open("ab") as out:
            child = subprocess.Popen(
                [path, *words], cwd=self.folder, env=environment, stdin=subprocess.DEVNULL, stdout=out, stderr=out
            )
        self.stack.callback(end, child, signal.SIGKILL)
        return child

    def file(self, name: str, text: str) -> str:
        (self.folder / name).write_text(text)
        return str(self.folder / name)

    def node(self, number: int = 1, **settings: str) -> "Node":
        """Starts a standalone node."""
        node = Node(self, number, settings)
        node.start()
        node.wait_until_complete()
        return node

    def nodes(self, count: int) -> list["Node"]:
        nodes = [self.node()]
        for number in range(2, count + 1):
            joining = {"RNACOS_RAFT_NODE_ID": str(number), "RNACOS_RAFT_JOIN_ADDR": "10.0.0.1:9848"}
            nodes.append(self.node(number, **joining))
        wait("all nodes vote", lambda: nodes[0].status().count(" follower ") == count - 1)
        return nodes


def end(child: subprocess.Popen[bytes], how: signal.Signals) -> None:
    child.send_signal(how)
    child.wait(WITHIN)


class Node(testkit.Node):
    """A node at 10.0.0.NUMBER, with the usual ports. Its data directory survives restarts."""

    def __init__(self, world: World, number: int, settings: dict[str, str]) -> None:
        super().__init__(
            Path(world.programs["rnacos"]), world.folder / f"node{number}", number, f"10.0.0.{number}", 8848
        )
        self.settings |= {
            "RNACOS_CLUSTER_TOKEN": TOKEN,
            "RNACOS_DNS_HOST": self.host,
            "RNACOS_DNS_PORT": str(PORT),
        } | settings
        world.stack.callback(self.kill)

    def wait_until_complete(self) -> None:
        name = f"no-such-service.{self.settings.get('RNACOS_DNS_SUFFIX', 'nacos')}"
        wait(f"{self.host} knows all services", lambda: self.dig(name).code == "NXDOMAIN")
        self.wait_ready()

    def dig(self, *words: str) -> Answer:
        return dig(self.settings["RNACOS_DNS_HOST"], PORT, *words)

    def request(self, method: str, path: str, **fields: object) -> tuple[int, str]:
        return self.exchange(method, path, fields, timeout=20)[:2]

    def log_in(self) -> None:
        login = {"username": "nacos", "password": PASSWORD}
        wait("the administrator", lambda: self.request("POST", "/v1/auth/login", **login)[0] == 200)
        self.token = json.loads(self.must("POST", "/v1/auth/login", **login))["accessToken"]

    def instance(self, method: str, service: str, ip: str, port: int = 8080, **fields: object) -> None:
        self.must(method, "/v1/ns/instance", serviceName=service, ip=ip, port=port, **fields)

    def register(self, service: str, ip: str, port: int = 8080, **fields: object) -> None:
        self.instance("POST", service, ip, port, metadata=PATIENT, **fields)

    def status(self) -> str:
        return self.run_remotely("cluster", "status", "--at", f"{self.host}:9848").stdout
