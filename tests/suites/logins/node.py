"""A node with authentication, the settings from the manual, and helpers for the identity servers."""

import asyncio
import json
import re
import socket
import subprocess
import tempfile
import time
import urllib.parse
from pathlib import Path
from typing import Any

import testkit_old as testkit

ROOT = Path(__file__).resolve().parents[3]


def documented_settings(heading: str, folder: Path, secret: str) -> dict[str, str]:
    """The first settings below a heading of the SSO and LDAP guides. Their secret file is created in `folder`."""
    pages = ("docs/guides/sso.md", "docs/guides/oidc-access-tokens.md", "docs/guides/ldap.md")
    section = "".join((ROOT / page).read_text() for page in pages).split(f"# {heading}\n", 1)[1]
    lines = section.split("```sh\n", 1)[1].split("```", 1)[0].splitlines()
    file = folder / "secret"
    file.write_text(f"{secret}\n")
    pairs = (line.split("=", 1) for line in lines)
    return {name: str(file) if name.endswith("_FILE") else value for name, value in pairs}


def create_certificate(folder: Path, names: str, is_self_signed: bool = False) -> Path:
    """Creates tls.pem and tls.key for these subject alternative names. Returns the file that a client must trust."""
    new = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2"]
    own = [*new, "-keyout", "tls.key", "-out", "tls.pem", "-subj", "/CN=server", "-addext", f"subjectAltName={names}"]
    authority = [*new, "-keyout", "ca.key", "-out", "ca.pem", "-subj", "/CN=authority"]
    signed = [*own, "-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"]
    for command in [own] if is_self_signed else [authority, signed]:
        subprocess.run(command, cwd=folder, check=True, capture_output=True)
    return folder / ("tls.pem" if is_self_signed else "ca.pem")


def until_listening(process: testkit.Process, port: int) -> None:
    deadline = time.monotonic() + 600
    while True:
        process.must_run()
        with socket.socket() as probe:
            if probe.connect_ex((testkit.HOST, port)) == 0:
                return
        if time.monotonic() > deadline:
            raise RuntimeError(f"nothing listens at port {port}: {process.log.read_text(errors='replace')[-2000:]}")
        time.sleep(0.2)


class Node(testkit.Node):
    """A node in a new directory below `parent`."""

    def __init__(self, binary: Path, parent: Path, settings: dict[str, str]) -> None:
        super().__init__(binary, Path(tempfile.mkdtemp(dir=parent)))
        self.settings |= {
            "RNACOS_ENABLE_OPEN_API_AUTH": "true",
            "RNACOS_INIT_ADMIN_PASSWORD": testkit.PASSWORD,
        } | settings
        self.start()

    async def request(self, method: str, target: str, form: dict[str, str] | None = None) -> tuple[int, str]:
        """Sends a request over its own connection, and returns status and body."""
        reader, writer = await asyncio.open_connection(testkit.HOST, self.port)
        body = urllib.parse.urlencode(form or {})
        head = f"{method} {target} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {len(body)}\r\n"
        writer.write(f"{head}Content-Type: application/x-www-form-urlencoded\r\n\r\n{body}".encode())
        answer = await reader.read()
        writer.close()
        top, _, content = answer.decode(errors="replace").partition("\r\n\r\n")
        return int(top.split()[1]), content

    async def login(self, user: str, password: str) -> tuple[int, str]:
        status, body = await self.request("POST", "/nacos/v1/auth/login", {"username": user, "password": password})
        return status, json.loads(body)["accessToken"] if status == 200 else body

    async def admin(self) -> str:
        deadline = time.monotonic() + 60
        while True:
            self.must_run()
            try:
                status, token = await self.login("nacos", testkit.PASSWORD)
                if status == 200:
                    return token
            except OSError:
                pass
            if time.monotonic() > deadline:
                raise RuntimeError("the node does not accept a login")
            await asyncio.sleep(0.1)

    async def user(self, name: str) -> dict[str, Any]:
        """A user as the console lists it."""
        query = urllib.parse.urlencode({"pageNo": 1, "pageSize": 99, "accessToken": await self.admin()})
        _, body = await self.request("GET", f"/nacos/v3/console/rnacos/access/users?{query}")
        [listed] = [one for one in json.loads(body)["data"]["pageItems"] if one["username"] == name]
        return dict(listed)

    async def roles_after_login(self, user: str, password: str) -> list[str]:
        await self.admin()
        status, told = await self.login(user, password)
        assert status == 200, f"{user}: {status} {told}\n{self.log.read_text()}"
        return list((await self.user(user.lower()))["mappedRoles"])

    def until_logged(self, text: str) -> None:
        deadline = time.monotonic() + 10
        while text not in self.log.read_text(errors="replace"):
            assert time.monotonic() < deadline, (
                f"the log does not contain {text!r}:\n{self.log.read_text(errors='replace')}"
            )
            time.sleep(0.1)

    def hides(self, *secrets: str) -> None:
        found = re.search("|".join(map(re.escape, (testkit.PASSWORD, *secrets))), self.log.read_text(errors="replace"))
        assert found is None, f"{self.log}: {found}"
