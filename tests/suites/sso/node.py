"""A node with authentication, and the settings from the manual."""

import json
import re
import tempfile
from pathlib import Path
from typing import Any, Self

import testkit

# Only a debug build has the short interval between LDAP lookups. A release build needs two minutes.
SHORT_TIMERS = {"SHORT_TIMERS_FOR_TESTS": "1"}
LOOKUP_S = 150


def documented_settings(heading: str, folder: Path, secret: str) -> dict[str, str]:
    """The first settings below a heading of the SSO and LDAP guides. Their secret file is created in `folder`."""
    lines = testkit.blocks(testkit.page("guides/sso", "guides/oidc-access-tokens", "guides/ldap"), "sh", heading)[0]
    file = folder / "secret"
    file.write_text(f"{secret}\n")
    pairs = (line.split("=", 1) for line in lines.splitlines())
    return {name: str(file) if name.endswith("_FILE") else value for name, value in pairs}


class Node(testkit.Node):
    """A node in a new directory below `parent`. It is ready within its `with` block."""

    def __init__(self, binary: Path, parent: Path, settings: dict[str, str]) -> None:
        super().__init__(binary, Path(tempfile.mkdtemp(dir=parent)), 1, testkit.HOST, 0, **testkit.LOGINS | settings)

    def __enter__(self) -> Self:
        try:
            self.start().wait_ready()
        except BaseException:
            self.kill()
            raise
        return self

    def expect_login(self, user: str, password: str, status: int) -> None:
        reply = testkit.send("POST", f"{self.url}/nacos/v1/auth/login", {"username": user, "password": password})
        testkit.equal(reply.status, status, f"status of the login of {user} with {password!r} ({reply.text})")

    def login_token(self, user: str, password: str) -> str:
        reply = testkit.send("POST", f"{self.url}/nacos/v1/auth/login", {"username": user, "password": password})
        return str(json.loads(reply.text)["accessToken"])

    def until_token_is(self, token: str, accepted: bool) -> None:
        """Waits for a round of LDAP lookups to change the status of an administrator's token."""
        url = f"{self.url}/nacos/v1/cs/configs?dataId=none&group=g&accessToken={token}"
        status = 404 if accepted else 403
        self.wait(f"the token gets status {status}", lambda: testkit.send("GET", url).status == status, LOOKUP_S)

    def listed_user(self, name: str) -> Any:
        """A user as the console lists it."""
        [listed] = [one for one in self.pages("/v3/console/rnacos/access/users") if one["username"] == name]
        return listed

    def roles_after_login(self, user: str, password: str) -> list[str]:
        self.expect_login(user, password, 200)
        return list(self.listed_user(user.lower())["mappedRoles"])

    def until_logged(self, text: str) -> None:
        self.wait(f"the log contains {text!r}", lambda: text in self.logged, 10)

    def hides(self, *secrets: str) -> None:
        found = re.search("|".join(map(re.escape, (testkit.PASSWORD, *secrets))), self.logged)
        assert found is None, f"{self.log}: {found}"
