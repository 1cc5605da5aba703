"""Logins of users and programs at Keycloak, directly and through tinyproxy."""

import html
import json
import os
import re
import shutil
import ssl
import urllib.parse
from pathlib import Path
from typing import Any

import testkit
from node import Node, documented_settings

VERSION = "26.4.7"
PROVIDER = "https://login.example.com"
CONSOLE = "nacos.example.com"
REALM = f"{PROVIDER}/admin/realms/example"
SECRET = "a+b/c~d= %41"
PASSWORD = "password of people"


def download(built: Path) -> None:
    if not (built / f"keycloak-{VERSION}").exists():
        artifact = f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{VERSION}:tar.gz"
        testkit.execute("mvn", "-q", "-B", "dependency:copy", artifact, f"-DoutputDirectory={built}")
        testkit.execute("tar", "xzf", f"keycloak-quarkus-dist-{VERSION}.tar.gz", cwd=built)


def start(built: Path, folder: Path) -> testkit.Process:
    home = built / f"keycloak-{VERSION}"
    if (home / "data").exists():
        shutil.rmtree(home / "data")
    command = [str(home / "bin/kc.sh"), "start-dev", f"--hostname={PROVIDER}", "--https-port=443"]
    command += [f"--https-certificate-file={folder}/tls.pem", f"--https-certificate-key-file={folder}/tls.key"]
    settings = {
        "KC_BOOTSTRAP_ADMIN_USERNAME": "admin",
        "KC_BOOTSTRAP_ADMIN_PASSWORD": PASSWORD,
        # For so short a run, the optimizing compiler takes more time than it saves.
        "JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1",
    }
    return testkit.Process(command, folder / "keycloak.log", os.environ | settings)


def realm(redirect_url: str) -> dict[str, Any]:
    """The realm configuration that the manual describes."""

    def mapper(kind: str, config: dict[str, str]) -> dict[str, Any]:
        return {"name": kind, "protocol": "openid-connect", "protocolMapper": kind, "config": config}

    def person(name: str, groups: list[str], roles: list[str]) -> dict[str, Any]:
        profile = {"username": name, "firstName": name, "lastName": "Lee", "email": f"{name}@example.com"}
        password = [{"type": "password", "value": PASSWORD}]
        return profile | {"enabled": True, "credentials": password, "groups": groups, "realmRoles": roles}

    groups = {"claim.name": "groups", "full.path": "true", "id.token.claim": "true"}
    audience = {"included.custom.audience": "rnacos-api", "access.token.claim": "true"}
    console = {"redirectUris": [redirect_url], "protocolMappers": [mapper("oidc-group-membership-mapper", groups)]}
    program = {"serviceAccountsEnabled": True, "directAccessGrantsEnabled": True}
    program_mappers = {"protocolMappers": [mapper("oidc-audience-mapper", audience)]}
    return {
        "realm": "example",
        "enabled": True,
        "roles": {"realm": [{"name": "operator"}]},
        "groups": [{"name": "ops"}, {"name": "shop", "subGroups": [{"name": "dev"}]}],
        "users": [person("ann", ["/ops"], []), person("bob", ["/shop/dev"], []), person("eve", [], ["operator"])],
        "clients": [
            {"clientId": "rnacos", "secret": SECRET} | console,
            {"clientId": "shop-ci", "secret": SECRET} | program | program_mappers,
        ],
    }


class Web:
    """Requests to Keycloak, as a browser and as its administrator."""

    def __init__(self, certificate: str) -> None:
        self.options: dict[str, Any] = {"context": ssl.create_default_context(cafile=certificate), "timeout": 120}

    def token(self, realm_name: str, **form: str) -> str:
        url = f"{PROVIDER}/realms/{realm_name}/protocol/openid-connect/token"
        return str(testkit.send("POST", url, form, **self.options).expect_ok(url).json()["access_token"])

    def administer(self, method: str, url: str, content: Any = None) -> Any:
        token = self.token("master", grant_type="password", client_id="admin-cli", username="admin", password=PASSWORD)
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        sent = json.dumps(content).encode() if content else b""
        status, body, _ = testkit.send(method, url, None, headers, sent, **self.options)
        assert status < 300, f"{url}: {status} {body}"
        return json.loads(body or "null")

    def log_in(self, node: Node, user: str) -> str:
        """Clicks the button and fills in the form. Returns `in`, or the error code that the login page gets."""
        url, form = f"https://{CONSOLE}/nacos/v3/auth/oidc/login", None
        cookies: dict[str, str] = {}
        for _ in range(10):
            cookie = {"Cookie": "; ".join(f"{name}={value}" for name, value in cookies.items())}
            if url.startswith(PROVIDER):
                status, body, headers = testkit.send("POST" if form else "GET", url, form, cookie, **self.options)
            else:
                # This acts as the load balancer in front of the node.
                forwarded = cookie | {"Host": CONSOLE, "X-Forwarded-Proto": "https"}
                target = url.replace(f"https://{CONSOLE}", node.url, 1)
                status, body, headers = testkit.send("GET", target, None, forwarded, timeout=60)
            assert status, f"{url}: {body}"
            cookies |= dict(line.split(";")[0].split("=", 1) for line in headers.get_all("Set-Cookie", []))
            if status == 200 and (action := re.search(r'<form[^>]* action="([^"]+)"', body)):
                url, form = html.unescape(action[1]), {"username": user, "password": PASSWORD}
                continue
            assert status == 302, f"{url}: {status} {body[:500]}"
            url, form = urllib.parse.urljoin(url, headers["Location"]), None
            if "#" in url:
                return url.partition("login=")[2] or "in"
        raise AssertionError(f"the login did not complete: {url}")

    def roles_after_login(self, node: Node, user: str) -> list[str]:
        assert self.log_in(node, user) == "in", node.logged
        return list(node.listed_user(user)["mappedRoles"])


def check_client_tokens(web: Web, node: Node) -> None:
    """A client's own token has the client's role; a user's token for that client does not."""
    node.request("POST", "/v1/auth/permissions", role="shop", resource="public:*:config/*", action="rw")
    of_person = {"grant_type": "password", "username": "eve", "password": PASSWORD}
    for grant, expected in (({"grant_type": "client_credentials"}, 200), (of_person, 403)):
        token = web.token("example", client_id="shop-ci", client_secret=SECRET, **grant)
        config = {"dataId": "a", "group": "g", "content": "1"}
        status, told, _ = testkit.send("POST", f"{node.url}/nacos/v1/cs/configs?accessToken={token}", config)
        assert status == expected, f"{grant}: {status} {told}"


def through_proxy(web: Web, binary: Path, folder: Path, manual: dict[str, str]) -> None:
    port, conf = testkit.free_port(), folder / "tinyproxy.conf"
    conf.write_text(f"Listen {testkit.HOST}\nPort {port}\nBasicAuth rnacos proxy-secret\nLogLevel Connect\n")
    proxied = manual | {"RNACOS_HTTP_PROXY": f"http://rnacos:proxy%2Dsecret@{testkit.HOST}:{port}"}
    strict = proxied | {"RNACOS_NO_PROXY": "corp.example.com"}
    with testkit.Process(["/usr/bin/tinyproxy", "-d", "-c", str(conf)], folder / "proxy.log", {}) as proxy:
        proxy.wait_listening(port)
        with Node(binary, folder, strict) as node:
            assert web.roles_after_login(node, "ann") == ["ROLE_ADMIN"]
            check_client_tokens(web, node)
            node.hides(SECRET, "proxy%2Dsecret", "proxy-secret")
    assert "CONNECT login.example.com:443" in proxy.logged
    # The proxy has ended.
    for settings, expected in (
        (strict, "silent"),
        (proxied, "silent"),
        (proxied | {"RNACOS_NO_PROXY": "example.com"}, "in"),
    ):
        with Node(binary, folder, settings) as node:
            assert web.log_in(node, "ann") == expected, node.logged


def add_realm_roles_to_id_tokens(web: Web) -> None:
    [scope] = [scope for scope in web.administer("GET", f"{REALM}/client-scopes") if scope["name"] == "roles"]
    [mapper] = [mapper for mapper in scope["protocolMappers"] if mapper["name"] == "realm roles"]
    mapper["config"]["id.token.claim"] = "true"
    web.administer("PUT", f"{REALM}/client-scopes/{scope['id']}/protocol-mappers/models/{mapper['id']}", mapper)


def run(binary: Path, folder: Path, built: Path) -> None:
    certificate, _ = testkit.certificate(folder, "tls", "DNS:login.example.com")
    manual = documented_settings("Identity provider", folder, SECRET) | {"SSL_CERT_FILE": certificate}
    with_programs = manual | documented_settings("Programs", folder, SECRET)
    web = Web(certificate)
    with start(built, folder) as keycloak:
        keycloak.wait_listening(443)
        web.administer("POST", f"{PROVIDER}/admin/realms", realm(manual["RNACOS_OIDC_REDIRECT_URL"]))
        with Node(binary, folder, manual) as node:
            for user, roles in (("ann", ["ROLE_ADMIN"]), ("bob", ["shop"]), ("eve", [])):
                assert web.roles_after_login(node, user) == roles, user
            (folder / "secret").write_text("a wrong one")
            assert web.log_in(node, "ann") == "silent"
            node.until_logged("rejected this server's client ID or client secret")
            (folder / "secret").write_text(SECRET)
            node.hides(SECRET, "a wrong one")
        print(f"Keycloak {VERSION}, as in the manual: users log in, and the log reports a wrong secret")
        with Node(binary, folder, with_programs) as node:
            check_client_tokens(web, node)
        print("Keycloak: a program has the roles of its client, a person does not")
        through_proxy(web, binary, folder, with_programs)
        print("Keycloak: people and programs log in through a proxy, and directly where the settings allow it")
        add_realm_roles_to_id_tokens(web)
        by_roles = {"RNACOS_OIDC_GROUPS_CLAIM": "realm_access.roles", "RNACOS_OIDC_ROLES": "shop=operator"}
        with Node(binary, folder, manual | by_roles) as node:
            assert web.roles_after_login(node, "eve") == ["shop"]
        print("Keycloak: realm roles can replace groups")
