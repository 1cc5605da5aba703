"""Prepares what needs the network, then runs the chosen parts in namespaces with only loopback and their own hosts."""

import argparse
import os
import sys
from pathlib import Path

import keycloak
import openldap
import samba_domain
import testkit
from testkit import ROOT, TARGET, execute

# The hosts that the manual names.
HOSTS = """
127.0.0.1 localhost ldap.example.com login.example.com dc2.corp.example.com
127.0.0.2 dc1.corp.example.com
"""


def build_loadtest(binary: Path) -> Path:
    """The load generator that was built with the server, or a new build of it."""
    if binary.parent.name not in ("debug", "release") and binary.with_name("loadtest").exists():
        return binary.with_name("loadtest")
    profile = ["--release"] if binary.parent.name == "release" else []
    execute("cargo", "build", "--quiet", "--package", "loadtest", *profile, cwd=ROOT)
    return TARGET / ("release" if profile else "debug") / "loadtest"


def enter_namespaces(arguments: argparse.Namespace, parts: list[str]) -> None:
    """Replaces this process by one in new namespaces."""
    more = ["--inside"]
    if "login-storm" in parts and not arguments.loadtest:
        more += ["--loadtest", str(build_loadtest(arguments.server))]
    if "keycloak" in parts:
        keycloak.download(TARGET / "keycloak")
    unshare = ["unshare", "--net", "--mount", *([] if os.getuid() == 0 else ["--map-root-user"])]
    os.execvp("unshare", [*unshare, sys.executable, "-B", "-u", *sys.argv, *more])


def main() -> None:
    parser = testkit.parser(__doc__, "debug", ("slapd", "login-storm", "samba", "keycloak"))
    parser.add_argument("--loadtest", type=Path, help="the load generator; it is built if this is not given")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    binary, parts = arguments.server, arguments.only
    if not arguments.inside:
        enter_namespaces(arguments, parts)
    with testkit.Suite("sso") as suite:
        hosts = suite.folder / "hosts"
        hosts.write_text(HOSTS)
        execute("ip", "link", "set", "lo", "up")
        execute("mount", "--bind", hosts, "/etc/hosts")
        if "slapd" in parts or "login-storm" in parts:
            with suite.case("slapd") as case:
                openldap.run(binary, case.folder, arguments.loadtest if "login-storm" in parts else None)
        if "samba" in parts:
            with suite.case("samba") as case:
                samba_domain.run(binary, case.folder)
        if "keycloak" in parts:
            with suite.case("keycloak") as case:
                keycloak.run(binary, case.folder, TARGET / "keycloak")


if __name__ == "__main__":
    main()
