"""Logins through OpenLDAP, of users and of a fleet of applications."""

import json
from pathlib import Path

import directory
import testkit
from node import SHORT_TIMERS, Node, documented_settings

FLEET = 500
ROUNDS = 10
# Binds and searches for an account without nested groups.
QUESTIONS = 6
# Maximum slowdown of concurrent reads during mass logins with an LDAP account, relative to a local account.
SLOWER = 2.0


def check_user_logins(node: Node) -> None:
    """Each user can log in with the right password, and gets the right name and the roles mapped from groups."""
    for person in directory.ODD:
        node.expect_login(person, directory.password(person), 200)
        for wrong in ("", "wrong", directory.password("u00007")):
            node.expect_login(person, wrong, 403)
    for sly in ("*", "u0000*", "u00007)(uid=*", "nobody"):
        node.expect_login(sly, directory.password("u00007"), 403)
    for user, roles in (("u00001", ["ROLE_ADMIN"]), ("u00002", ["shop"]), ("u09999", [])):
        assert node.roles_after_login(user, directory.password(user)) == roles, user
        assert node.listed_user(user)["source"] == "ldap"


def check_mass_logins(node: Node, slapd: directory.Slapd, loadtest: Path) -> None:
    """500 applications log in at once, with an account of the directory and with a local one in turn."""
    there = [f"u{number:05}" for number in directory.SHOP[-ROUNDS:]]
    here = [f"local{number}" for number in range(ROUNDS)]
    node.request("POST", "/v1/auth/permissions", role="shop", resource="public:*:config/*", action="r")
    for user in here:
        node.request("POST", "/v1/auth/users", username=user, password=directory.password(user))
        node.request("POST", "/v1/auth/roles", username=user, role="shop")
    command = [str(loadtest), "login-storm", "--address", node.address, "--password", testkit.PASSWORD]
    command += ["--clients", str(FLEET), "--json"]
    for kind, users in (("directory", there), ("local", here)):
        file = slapd.folder / f"{kind}.accounts"
        file.write_text("".join(f"{user}\t{directory.password(user)}\n" for user in users))
        command += ["--accounts", f"{kind}={file}"]
    before = slapd.request_count()
    run = testkit.execute(*command)
    questions = (slapd.request_count() - before) / ROUNDS
    found = {figures["kind"]: figures for figures in map(json.loads, run.out.splitlines())}
    print(f"{FLEET} applications log in at once, {ROUNDS} times: {questions:g} LDAP requests per account")
    for kind, figures in found.items():
        p99 = figures["reads_us"]["p99"] / 1000
        print(f"  {kind} accounts: all logged in after {figures['all_ms']} ms; p99 of other reads {p99:.1f} ms")
    assert questions <= QUESTIONS, questions
    slower = found["directory"]["reads_us"]["p99"] / found["local"]["reads_us"]["p99"]
    assert slower <= SLOWER, f"other reads take {slower:.1f} times as long as with local accounts"


def check_account_lookups(node: Node, slapd: directory.Slapd) -> None:
    """An account that leaves the base of users loses its token without a login, and gets it back when it returns."""
    staying = node.login_token("u00020", directory.password("u00020"))
    leaving = node.login_token("u00021", directory.password("u00021"))
    node.until_token_is(leaving, accepted=True)
    slapd.move_user(directory.name("u00021"), directory.BASE)
    node.until_token_is(leaving, accepted=False)
    node.until_token_is(staying, accepted=True)
    slapd.move_user(f"uid=u00021,{directory.BASE}", directory.PEOPLE)
    node.until_token_is(leaving, accepted=True)


def check_ldap_outage(node: Node, slapd: directory.Slapd) -> None:
    """While the LDAP server is down, recently authenticated users and local users can still log in."""
    slapd.stop()
    node.expect_login("u00001", directory.password("u00001"), 200)
    node.expect_login("u00003", directory.password("u00003"), 503)
    node.expect_login(node.user, node.password, 200)


def run(binary: Path, folder: Path, loadtest: Path | None) -> None:
    with directory.Slapd(folder) as slapd:
        slapd.add_groups()
        manual = documented_settings("LDAP directory", folder, directory.SECRET)
        manual["SSL_CERT_FILE"] = str(slapd.authority)
        ways = {
            "StartTLS, groups by their members": {
                "RNACOS_LDAP_URL": "ldap://ldap.example.com",
                "RNACOS_LDAP_STARTTLS": "true",
                "RNACOS_LDAP_CA_FILE": str(slapd.authority),
                "RNACOS_LDAP_GROUP_FILTER": "(member=%s)",
            },
            "ldaps to an IPv6 address": {"RNACOS_LDAP_URL": "ldaps://[::1]"},
        }
        for way, settings in ways.items():
            with Node(binary, folder, manual | settings) as node:
                check_user_logins(node)
                node.hides(directory.SECRET, "password of")
            print(f"OpenLDAP, {way}: users log in")
        of_r_nacos = {
            "RNACOS_LDAP_ENABLE": "true",
            "RNACOS_LDAP_URL": "ldap://ldap.example.com",
            "RNACOS_LDAP_STARTTLS": "false",
            "RNACOS_LDAP_USER_BASE_DN": directory.PEOPLE,
            "RNACOS_LDAP_USER_FILTER": "(&(objectClass=person)(uid=%s))",
            "RNACOS_LDAP_USER_DEFAULT_ROLE": "VISITOR",
        }
        with Node(binary, folder, of_r_nacos) as node:
            assert node.roles_after_login("u00001", directory.password("u00001")) == ["visitor"]
        with Node(binary, folder, manual | {"RNACOS_LDAP_GROUP_BASE_DN": f"ou=teams,{directory.BASE}"}) as node:
            assert node.roles_after_login("u00001", directory.password("u00001")) == []
            node.until_logged("RNACOS_LDAP_GROUP_BASE_DN is ou=teams")
        print("OpenLDAP: the variables of r-nacos work, and the log reports a wrong base")
        with Node(binary, folder, manual | SHORT_TIMERS | {"RNACOS_LDAP_USER_DEFAULT_ROLE": "MANAGER"}) as node:
            check_account_lookups(node, slapd)
        print("OpenLDAP: a missing account loses its token until it returns")
        with Node(binary, folder, manual) as node:
            check_user_logins(node)
            print("OpenLDAP, as in the manual: users log in")
            if loadtest:
                check_mass_logins(node, slapd, loadtest)
            check_ldap_outage(node, slapd)
            node.hides(directory.SECRET, "password of")
        print("without the directory: known accounts and local users log in")
