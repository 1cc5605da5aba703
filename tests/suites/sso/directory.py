"""Debian's slapd with 10,000 users in its own directory."""

import base64
import re
from pathlib import Path

import testkit

BASE = "dc=example,dc=com"
PEOPLE = f"ou=people,{BASE}"
GROUPS = f"ou=groups,{BASE}"
ACCOUNT = f"cn=rnacos,ou=services,{BASE}"
SECRET = "secret-of-the-account"
ADMIN = f"cn=admin,{BASE}"
URL = f"ldap://{testkit.HOST}"
USERS = 10_000
# Users in the group `shop-developers`.
SHOP = range(2, 1000, 7)
# Names with special characters of filters and DNs, or in Chinese. The server keeps names in lower case.
ODD = ["a*(b)\\,+c", "#first", 'quoted "x"', "<x>;y=z", "张伟", "o'neil"]

CONF = """
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload memberof
pidfile {folder}/slapd.pid
TLSCACertificateFile {folder}/ca.pem
TLSCertificateFile {folder}/tls.pem
TLSCertificateKeyFile {folder}/tls.key
database mdb
suffix "{base}"
rootdn "{admin}"
rootpw {secret}
directory {folder}/entries
maxsize 268435456
dbnosync
index objectClass,uid,member eq
overlay memberof
access to attrs=userPassword by anonymous auth by * none
access to * by dn.exact="{account}" read by self read by * none
"""


def password(user: str) -> str:
    return f"password of {user}"


def name(user: str) -> str:
    """The DN of a user (RFC 4514)."""
    escaped = "".join(f"\\{sign}" if sign in '\\,+"<>;=#' else sign for sign in user)
    return f"uid={escaped},{PEOPLE}"


def entry(dn: str, classes: str, **attributes: str | list[str]) -> str:
    """An entry as LDIF. All values are base64, so that any character is possible."""
    lines = [("dn", dn), *(("objectClass", one) for one in classes.split())]
    for attribute, values in attributes.items():
        lines += [(attribute, value) for value in ([values] if isinstance(values, str) else values)]
    return "".join(f"{key}:: {base64.b64encode(value.encode()).decode()}\n" for key, value in lines) + "\n"


def person(user: str) -> str:
    return entry(name(user), "inetOrgPerson", uid=user, cn=f"Name of {user}", sn="x", userPassword=password(user))


def group(cn: str, members: list[str]) -> str:
    return entry(f"cn={cn},{GROUPS}", "groupOfNames", cn=cn, member=members)


class Slapd(testkit.Process):
    """The LDAP server. It stops when the `with` block exits."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        testkit.certificate(folder, "tls", "DNS:ldap.example.com,IP:::1", "ca")
        self.authority = folder / "ca.pem"
        conf = folder / "slapd.conf"
        conf.write_text(CONF.format(folder=folder, base=BASE, admin=ADMIN, account=ACCOUNT, secret=SECRET))
        (folder / "entries").mkdir()
        entries = [
            entry(BASE, "dcObject organization", dc="example", o="Example"),
            entry(PEOPLE, "organizationalUnit", ou="people"),
            entry(GROUPS, "organizationalUnit", ou="groups"),
            entry(f"ou=services,{BASE}", "organizationalUnit", ou="services"),
            entry(ACCOUNT, "organizationalRole simpleSecurityObject", cn="rnacos", userPassword=SECRET),
            *(person(f"u{number:05}") for number in range(USERS)),
            *(person(user) for user in ODD),
        ]
        testkit.execute("slapadd", "-q", "-f", conf, stdin="".join(entries))
        # 256: connections and requests.
        command = ["slapd", "-d", "256", "-f", str(conf), "-h", f"{URL} ldaps://{testkit.HOST} ldaps://[::1]"]
        super().__init__(command, folder / "slapd.log", {})

    def add_groups(self) -> None:
        """Adds the groups while slapd is running, so that it maintains `memberOf`."""
        groups = [
            group("innermost", [name("u00001")]),
            group("inner", [f"cn=innermost,{GROUPS}"]),
            group("ops", [f"cn=inner,{GROUPS}"]),
            group("shop-developers", [name(f"u{number:05}") for number in SHOP]),
        ]
        self.wait_listening(389, 30)
        testkit.execute("ldapadd", "-x", "-H", URL, "-D", ADMIN, "-w", SECRET, stdin="".join(groups))

    def move_user(self, dn: str, parent: str) -> None:
        """Moves an entry, which keeps its ID."""
        name_in_parent = dn.split(",")[0]
        testkit.execute("ldapmodrdn", "-x", "-H", URL, "-D", ADMIN, "-w", SECRET, "-s", parent, dn, name_in_parent)

    def request_count(self) -> int:
        """Number of binds and searches so far."""
        return len(re.findall('" method=| SRCH base=', self.logged))
