"""Logs in through a real LDAP directory, as people and as a fleet of applications. All servers listen on loopback."""

import argparse
import asyncio
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.parse
from pathlib import Path

import directory

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests/suites/tools"))

import server  # noqa: E402

FLEET = 500
ROUNDS = 10
# Binds and searches for an account whose groups have no groups.
QUESTIONS = 6
# Others' reads may take this much longer while a fleet logs in with an account of the directory, not with a local one.
SLOWER = 2.0


class Node(server.Process):
    """A node that requires logins and asks the directory."""

    def __init__(self, binary: Path, folder: Path, slapd: directory.Slapd, settings: dict[str, str]) -> None:
        folder.mkdir()
        self.port = server.free_port()
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")}
        own = {
            "RNACOS_HTTP_PORT": str(self.port),
            "RNACOS_GRPC_PORT": str(self.port + server.GRPC_OFFSET),
            "RNACOS_HTTP_CONSOLE_PORT": "0",
            "RNACOS_SDK_HOST": server.HOST,
            "RNACOS_DATA_DIR": str(folder / "db"),
            "RNACOS_ENABLE_OPEN_API_AUTH": "true",
            "RNACOS_INIT_ADMIN_PASSWORD": server.PASSWORD,
            "RNACOS_LDAP_BIND_DN": directory.ACCOUNT,
            "RNACOS_LDAP_BIND_PASSWORD": directory.SECRET,
            "RNACOS_LDAP_CA_FILE": str(slapd.authority),
            "RNACOS_LDAP_USER_BASE_DN": directory.PEOPLE,
            "RNACOS_LDAP_GROUP_BASE_DN": directory.GROUPS,
            "RNACOS_LDAP_ROLES": "ROLE_ADMIN=ops;shop=shop",
        }
        super().__init__([str(binary)], folder / "server.log", inherited | own | settings)

    async def ask(self, method: str, target: str, form: dict[str, str] | None = None) -> tuple[int, str]:
        """Sends a request over a connection of its own, and returns status and body."""
        reader, writer = await asyncio.open_connection(server.HOST, self.port)
        body = urllib.parse.urlencode(form or {})
        head = f"{method} {target} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {len(body)}\r\n"
        writer.write(f"{head}Content-Type: application/x-www-form-urlencoded\r\n\r\n{body}".encode())
        answer = await reader.read()
        writer.close()
        top, _, content = answer.decode(errors="replace").partition("\r\n\r\n")
        return int(top.split()[1]), content

    async def login(self, user: str, password: str) -> tuple[int, str]:
        status, body = await self.ask("POST", "/nacos/v1/auth/login", {"username": user, "password": password})
        return status, json.loads(body)["accessToken"] if status == 200 else body

    async def admin(self) -> str:
        deadline = time.monotonic() + 60
        while True:
            self.must_run()
            try:
                status, token = await self.login("nacos", server.PASSWORD)
                if status == 200:
                    return token
            except OSError:
                pass
            if time.monotonic() > deadline:
                raise RuntimeError("the node does not accept a login")
            await asyncio.sleep(0.1)


async def people(node: Node) -> None:
    """Everybody comes in with the right password, under the own name, with the roles of the groups."""
    admin = await node.admin()
    for person in directory.ODD:
        status, told = await node.login(person, directory.password(person))
        assert status == 200, f"{person}: {status} {told}"
        for wrong in ("", "wrong", directory.password("u00007")):
            status, told = await node.login(person, wrong)
            assert status == 403, f"{person} with {wrong!r}: {status} {told}"
    for sly in ("*", "u0000*", "u00007)(uid=*", "nobody"):
        status, told = await node.login(sly, directory.password("u00007"))
        assert status == 403, f"{sly}: {status} {told}"
    for user, roles in (("u00001", ["ROLE_ADMIN"]), ("u00002", ["shop"]), ("u09999", [])):
        status, told = await node.login(user, directory.password(user))
        assert status == 200, f"{user}: {status} {told}"
        page = f"/nacos/v3/console/rnacos/access/users?pageNo=1&pageSize=9&username={user}&accessToken={admin}"
        status, body = await node.ask("GET", page)
        [listed] = json.loads(body)["data"]["pageItems"]
        assert (listed["source"], listed["mappedRoles"]) == ("ldap", roles), listed


async def fleets(node: Node, slapd: directory.Slapd, loadtest: Path) -> None:
    """500 applications log in at once, with an account of the directory and with a local one in turn."""
    admin = await node.admin()
    there = [f"u{number:05}" for number in directory.SHOP[-ROUNDS:]]
    here = [f"local{number}" for number in range(ROUNDS)]
    rule = {"role": "shop", "resource": "public:*:config/*", "action": "r"}
    forms = [("permissions", rule)]
    for user in here:
        forms += [
            ("users", {"username": user, "password": directory.password(user)}),
            ("roles", {"username": user, "role": "shop"}),
        ]
    for what, form in forms:
        status, told = await node.ask("POST", f"/nacos/v1/auth/{what}?accessToken={admin}", form)
        assert status == 200, f"{what} {form}: {status} {told}"
    command = [str(loadtest), "fleet", "--address", f"{server.HOST}:{node.port}", "--password", server.PASSWORD]
    command += ["--clients", str(FLEET), "--json"]
    for kind, users in (("directory", there), ("local", here)):
        file = slapd.folder / f"{kind}.accounts"
        file.write_text("".join(f"{user}\t{directory.password(user)}\n" for user in users))
        command += ["--accounts", f"{kind}={file}"]
    before = slapd.questions()
    run = subprocess.run(command, capture_output=True, text=True)
    assert run.returncode == 0, run.stderr
    questions = (slapd.questions() - before) / ROUNDS
    found = {figures["kind"]: figures for figures in map(json.loads, run.stdout.splitlines())}
    print(f"{FLEET} applications log in at once, {ROUNDS} times: {questions:g} questions for each account")
    for kind, figures in found.items():
        p99 = figures["reads_us"]["p99"] / 1000
        print(f"  {kind} accounts: all are in after {figures['all_ms']} ms; p99 of others' reads {p99:.1f} ms")
    assert questions <= QUESTIONS, questions
    slower = found["directory"]["reads_us"]["p99"] / found["local"]["reads_us"]["p99"]
    assert slower <= SLOWER, f"others' reads take {slower:.1f} times as long as beside local accounts"


async def away(node: Node, slapd: directory.Slapd) -> None:
    """The directory stops: whoever it knew a moment ago comes in, and local users do."""
    slapd.stop()
    status, _ = await node.login("u00001", directory.password("u00001"))
    assert status == 200
    status, told = await node.login("u00003", directory.password("u00003"))
    assert status == 503, f"{status} {told}"
    await node.admin()


def secrets_are_hidden(log: Path) -> None:
    found = re.search(f"{directory.SECRET}|{server.PASSWORD}|password of", log.read_text(errors="replace"))
    assert found is None, f"{log}: {found}"


def built_like(binary: Path) -> Path:
    """The load generator, built like the server."""
    profile = ["--release"] if binary.parent.name == "release" else []
    command = ["cargo", "build", "--quiet", "--package", "loadtest", *profile]
    subprocess.run(command, cwd=ROOT, check=True)
    return Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")) / ("release" if profile else "debug") / "loadtest"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, default=ROOT / "target/debug/rnacos")
    parser.add_argument("--loadtest", type=Path, help="the load generator; it is built if this is not given")
    arguments = parser.parse_args()
    binary: Path = arguments.server.resolve()
    loadtest: Path = arguments.loadtest or built_like(binary)
    with tempfile.TemporaryDirectory() as name, directory.Slapd(Path(name)) as slapd:
        ways = {
            "StartTLS, groups by their members": {
                "RNACOS_LDAP_URL": slapd.url,
                "RNACOS_LDAP_STARTTLS": "true",
                "RNACOS_LDAP_GROUP_FILTER": "(member=%s)",
            },
            "ldaps, groups from memberOf": {"RNACOS_LDAP_URL": slapd.tls_url},
        }
        for place, (way, settings) in enumerate(ways.items()):
            folder = Path(name, f"node{place}")
            with Node(binary, folder, slapd, settings) as node:
                asyncio.run(people(node))
                print(f"{way}: people log in")
                if place == len(ways) - 1:
                    asyncio.run(fleets(node, slapd, loadtest))
                    asyncio.run(away(node, slapd))
                    print("without the directory: known accounts and local users log in")
            secrets_are_hidden(folder / "server.log")


if __name__ == "__main__":
    main()
