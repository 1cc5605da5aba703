"""Tests `nacos-cli`, by the makers of Nacos: it publishes, lists and shows configs and skills."""

import os
from pathlib import Path

from checks import Checks
from testkit import HOST, Relay, Server, execute

SKILL = "---\nname: tidy-up\ndescription: Tidies a folder\n---\nSort files by type.\n"
CONTENT = "soup: 1\nname: 汤 'x' & + %\n"


def check(checks: Checks, server: Server, program: Path, folder: Path) -> None:
    (folder / "menu.yaml").write_text(CONTENT)
    with Relay(server) as relay:
        # Without host and port the tool asks a public server. Its directory for settings is that of the test.
        command = [str(program), "--host", HOST, "--port", str(relay.server_port)]
        for name, value in (server.login or {"username": "nacos", "password": "nacos"}).items():
            command += [f"--{name}", value]
        environment = {"PATH": os.environ["PATH"], "HOME": str(folder)}

        def expect(wanted: list[str], *arguments: str, code: int = 0) -> None:
            done = execute(*command, *arguments, code=None, env=environment, cwd=folder, timeout=30)
            found = {"code": done.code, "lacks": [part for part in wanted if part not in done.text]}
            what = f"nacos-cli {' '.join(arguments)}: {done.text}"
            checks.expect(what, found, {"code": code, "lacks": []}, relay)

        expect(["published successfully"], "config-set", "menu.yaml", "KITCHEN", "--file", "menu.yaml")
        expect([CONTENT], "config-get", "menu.yaml", "KITCHEN")
        expect(["Total: 1", "menu.yaml", "KITCHEN"], "config-list", "--group", "KITCHEN", "--size", "10000")
        expect(["Total: 1"], "config-list", "--data-id", "menu*")
        expect(["not found"], "config-get", "nosuch", "KITCHEN", code=1)
        (folder / "tidy-up").mkdir()
        (folder / "tidy-up/SKILL.md").write_text(SKILL)
        expect(["uploaded successfully"], "skill-upload", "tidy-up")
        expect(["editing=0.0.1", "online=0"], "skill-list", "--name", "tidy*")
        expect(["not found"], "skill-get", "tidy-up", "-o", "skills", code=1)
        expect(["successfully"], "skill-review", "tidy-up")
        expect(["now online"], "skill-release", "tidy-up", "--version", "0.0.1")
        expect(["PUBLIC"], "skill-scope", "tidy-up", "--scope", "PUBLIC")
        expect(["files,home"], "skill-tags", "tidy-up", "--tags", "files,home")
        expect(["latest=0.0.1", "scope=PUBLIC"], "skill-describe", "tidy-up")
        expect(["downloaded"], "skill-get", "tidy-up", "-o", "skills")
        expect(["now offline"], "skill-offline", "tidy-up", "--version", "0.0.1")
        expect(["not found"], "skill-get", "tidy-up", "-o", "skills", code=1)
    installed = (folder / "skills/tidy-up/SKILL.md").read_text()
    checks.expect("nacos-cli: the skill that it has installed", "Sort files by type." in installed, True)
    server.request("DELETE", "/v3/admin/ai/skills", skillName="tidy-up")
    server.request("DELETE", "/v1/cs/configs", dataId="menu.yaml", group="KITCHEN")
