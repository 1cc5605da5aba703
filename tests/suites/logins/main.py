"""Prepares what needs the network, then runs the chosen parts in namespaces with only loopback and their own hosts."""

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import keycloak
import openldap
import samba_domain
from node import ROOT

PARTS = ("slapd", "fleet", "samba", "keycloak")
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target"))
# The hosts that the manual names.
HOSTS = """
127.0.0.1 localhost ldap.example.com login.example.com dc2.corp.example.com
127.0.0.2 dc1.corp.example.com
"""


def build_loadtest(binary: Path) -> Path:
    """The load generator, built like the server."""
    profile = ["--release"] if binary.parent.name == "release" else []
    command = ["cargo", "build", "--quiet", "--package", "loadtest", *profile]
    subprocess.run(command, cwd=ROOT, check=True)
    return TARGET / ("release" if profile else "debug") / "loadtest"


def enter_namespaces(arguments: argparse.Namespace, parts: list[str]) -> None:
    """Replaces this process by one in new namespaces."""
    more = ["--inside"]
    if "fleet" in parts and not arguments.loadtest:
        more += ["--loadtest", str(build_loadtest(arguments.server))]
    if "keycloak" in parts:
        keycloak.download(TARGET / "keycloak")
    unshare = ["unshare", "--net", "--mount", *([] if os.getuid() == 0 else ["--map-root-user"])]
    os.execvp("unshare", [*unshare, sys.executable, "-B", "-u", *sys.argv, *more])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, default=TARGET / "debug/rnacos")
    parser.add_argument("--loadtest", type=Path, help="the load generator; it is built if this is not given")
    parser.add_argument("--only", default=",".join(PARTS), help="parts, separated by commas (default: %(default)s)")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    binary: Path = arguments.server.resolve()
    parts: list[str] = arguments.only.split(",")
    if not set(parts) <= set(PARTS):
        parser.error(f"the parts are {', '.join(PARTS)}")
    if not arguments.inside:
        enter_namespaces(arguments, parts)
    with tempfile.TemporaryDirectory() as name:
        hosts = Path(name, "hosts")
        hosts.write_text(HOSTS)
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        subprocess.run(["mount", "--bind", str(hosts), "/etc/hosts"], check=True)
        if "slapd" in parts or "fleet" in parts:
            openldap.run(binary, Path(tempfile.mkdtemp(dir=name)), arguments.loadtest if "fleet" in parts else None)
        if "samba" in parts:
            samba_domain.run(binary, Path(tempfile.mkdtemp(dir=name)))
        if "keycloak" in parts:
            keycloak.run(binary, Path(tempfile.mkdtemp(dir=name)), TARGET / "keycloak")


if __name__ == "__main__":
    main()
