"""Logins through Debian's Samba as a domain controller of Active Directory."""

import os
import socket
import ssl
import threading
from pathlib import Path

import testkit
from directory import entry
from node import SHORT_TIMERS, Node, documented_settings

DOMAIN = "DC=corp,DC=example,DC=com"
GROUPS = f"OU=Groups,{DOMAIN}"
SECRET = "Pass-of-all-7"
# Values of userAccountControl.
NORMAL, DISABLED = 512, 514
LEVELS = 8
MANY = 200


def user(dn: str, name: str, control: int = NORMAL) -> str:
    password = f'"{SECRET}"'.encode("utf-16-le").decode()
    return entry(dn, "user", sAMAccountName=name, userAccountControl=str(control), unicodePwd=password)


def group(dn: str, *members: str) -> str:
    return entry(dn, "group", member=list(members))


def entries() -> str:
    ann, bob = f"CN=Lee\\, Ann (李),CN=Users,{DOMAIN}", f"CN=bob,CN=Users,{DOMAIN}"
    chain = [ann, *(f"CN=level{level},{GROUPS}" for level in range(LEVELS)), f"CN=Ops,{GROUPS}"]
    return "".join(
        [
            *(entry(f"OU={unit},{DOMAIN}", "organizationalUnit") for unit in ("Groups", "Services", "Teams")),
            user(f"CN=rnacos,OU=Services,{DOMAIN}", "rnacos"),
            user(ann, "Ann"),
            user(bob, "bob"),
            user(f"CN=alone,CN=Users,{DOMAIN}", "alone"),
            user(f"CN=gone,CN=Users,{DOMAIN}", "gone", DISABLED),
            *(group(outer, inner) for inner, outer in zip(chain, chain[1:], strict=False)),
            *(group(f"CN=many{number},{GROUPS}", bob) for number in range(MANY)),
            group(f"CN=Shop\\, 商店 (dev),OU=Teams,{DOMAIN}", chain[1], f"CN=many7,{GROUPS}"),
        ]
    )


def controller(folder: Path) -> testkit.Process:
    """Provisions a domain, and starts a controller that serves only LDAP."""
    options = {
        "interfaces": testkit.HOST,
        "bind interfaces only": "yes",
        "server services": "ldap",
        # Keeps the access lists in a file, so that any file system will do.
        "vfs objects": "dfs_samba4 acl_xattr xattr_tdb",
        "log file": folder / "samba.log",
        "pid directory": folder,
        "ncalrpc dir": folder / "rpc",
        "tls cafile": folder / "ca.pem",
        "tls certfile": folder / "tls.pem",
        "tls keyfile": folder / "tls.key",
    }
    flags = [f"--option={name}={value}" for name, value in options.items()]
    # Otherwise the tool reads the settings of this machine.
    (folder / "empty.conf").touch()
    provision = ["samba-tool", "domain", "provision", f"--configfile={folder}/empty.conf", f"--targetdir={folder}/dc"]
    provision += ["--realm=CORP.EXAMPLE.COM", "--domain=CORP", "--host-name=dc2", f"--adminpass={SECRET}", *flags]
    testkit.execute(*provision)
    # With --interactive, Samba would exit when stdin closes.
    command = ["samba", "--foreground", "--no-process-group", "--model=single", "--debug-stdout"]
    return testkit.Process([*command, f"--configfile={folder}/dc/etc/smb.conf", *flags], folder / "out.log", {})


def hang(listener: socket.socket, folder: Path) -> None:
    """The first controller of the manual: it finishes the TLS handshake, and then hangs."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "tls.pem", folder / "tls.key")
    with tls.wrap_socket(listener.accept()[0], server_side=True) as connection:
        while connection.recv(4096):
            pass


def check_user_logins(node: Node, roles: dict[str, list[str]]) -> None:
    for name, expected in roles.items():
        found = node.roles_after_login(name, SECRET)
        assert found == expected, f"{name}: {found}"
    for name, password in (("bob", "wrong"), ("bob", ""), ("gone", SECRET), ("nobody", SECRET), ("*", SECRET)):
        node.expect_login(name, password, 403)
    node.hides(SECRET)


def check_account_lookups(node: Node, authority: Path) -> None:
    """A disabled or expired account loses its token without a login, and gets it back when that is undone."""
    token = node.login_token("alone", SECRET)
    modify = ["ldapmodify", "-x", "-H", f"ldaps://{testkit.HOST}", "-D", "Administrator@corp.example.com", "-w", SECRET]
    for attribute, value, accepted in (
        ("userAccountControl", DISABLED, False),
        ("userAccountControl", NORMAL, True),
        ("accountExpires", 132_000_000_000_000_000, False),
        ("accountExpires", 0, True),
    ):
        change = f"dn: CN=alone,CN=Users,{DOMAIN}\nchangetype: modify\nreplace: {attribute}\n{attribute}: {value}\n"
        testkit.execute(*modify, stdin=change, env=os.environ | {"LDAPTLS_CACERT": str(authority)})
        node.until_token_is(token, accepted)


def run(binary: Path, folder: Path) -> None:
    testkit.certificate(folder, "tls", f"DNS:dc1.corp.example.com,DNS:dc2.corp.example.com,IP:{testkit.HOST}", "ca")
    authority = folder / "ca.pem"
    with controller(folder) as samba, socket.create_server(("dc1.corp.example.com", 636)) as first:
        samba.wait_listening(636)
        add = ["ldapadd", "-x", "-H", f"ldaps://{testkit.HOST}", "-D", "Administrator@corp.example.com", "-w", SECRET]
        testkit.execute(*add, stdin=entries(), env=os.environ | {"LDAPTLS_CACERT": str(authority)})
        threading.Thread(target=hang, args=(first, folder), daemon=True).start()

        manual = documented_settings("Active Directory", folder, SECRET) | {"SSL_CERT_FILE": str(authority)}
        with Node(binary, folder, manual) as node:
            check_user_logins(node, {"ANN": ["ROLE_ADMIN"], "bob": [], "alone": []})
        print(f"Samba, as in the manual: users log in while the first controller hangs; {LEVELS} levels of groups")

        named = [
            "ROLE_ADMIN=ops",
            "shop=cn=shop\\2C 商店 (dev), ou=Teams, dc=corp, dc=example, dc=com",
            f"primary=CN=Domain Users,CN=Users,{DOMAIN}",
            *(f"missing=missing{number}" for number in range(3)),
        ]
        second = manual | {"RNACOS_LDAP_URL": "ldap://dc2.corp.example.com", "RNACOS_LDAP_STARTTLS": "true"}
        more = {"RNACOS_LDAP_GROUP_BASE_DN": GROUPS, "RNACOS_LDAP_ROLES": ";".join(named)}
        with Node(binary, folder, second | more) as node:
            check_user_logins(node, {"ann": ["ROLE_ADMIN", "shop"], "bob": ["shop"], "alone": []})
        print(f"Samba, StartTLS: groups by their names, outside the base, and among {MANY} others")

        with Node(binary, folder, second | SHORT_TIMERS | {"RNACOS_LDAP_USER_DEFAULT_ROLE": "MANAGER"}) as node:
            check_account_lookups(node, authority)
        print("Samba: a disabled or expired account loses its token until it is enabled")

        with Node(binary, folder, second | {"RNACOS_LDAP_USER_BASE_DN": f"OU=People,{DOMAIN}"}) as node:
            node.expect_login("ann", SECRET, 503)
            node.until_logged("RNACOS_LDAP_USER_BASE_DN is OU=People")
        print("Samba: the log reports a wrong base")
