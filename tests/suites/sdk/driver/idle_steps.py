"""Operator actions while applications are idle. Each step gets a `Site`, and must not disturb its applications."""

import base64
import random
import secrets
import ssl
import time
from functools import partial

from harness import Key
from testkit import equal, eventually

# The setting that the last steps change.
TOKEN_SECRET = "RNACOS_TOKEN_SECRET_KEY"
# A second user, not used by the applications, with a role of the same name.
SOMEBODY = "somebody"
# A config that is published at the beginning, and then left alone.
QUIET = Key("quiet.yaml", "IDLE")


def require_logins(site):
    """Client authentication is enabled, unless the origin has it. Then the first backup is created."""
    if not site.cluster.requires_logins:
        site.request("PUT", "/v3/console/rnacos/access/required", required="true")
        site.cluster.requires_logins = True
    site.first_backup = site.cluster.backup("first")


def add_user(site):
    """A user is created."""
    site.request("POST", "/v1/auth/users", username="newcomer", password="the newcomer's first")


def change_roles(site):
    """The roles of the applications and of another user get one more permission, and that user gets another role."""
    for role in (site.login["username"], SOMEBODY):
        site.request("POST", "/v1/auth/permissions", role=role, resource="archive:*:*", action="r")
    site.request("POST", "/v1/auth/roles", username=SOMEBODY, role="guests")


def change_other_password(site):
    """Another user gets a new password."""
    site.request("PUT", "/v1/auth/users", username=SOMEBODY, newPassword="a better horse")


def repeat_password(site):
    """The applications' user gets the password that it already has, as from a provisioning job."""
    site.request("PUT", "/v1/auth/users", username=site.login["username"], newPassword=site.login["password"])


def lock_briefly(site):
    """The applications' user is locked for five seconds. Its tokens then count only on open gRPC connections, so SDKs
    that send a token over HTTP are restarted, and no later step may close a connection."""
    lock = partial(site.request, "PUT", "/v3/console/rnacos/access/users/lock", username=site.login["username"])
    lock(locked="true")
    time.sleep(5)
    lock(locked="false")
    for application in site.applications:
        uses_http = "beats" not in application.sdk.cannot
        if uses_http and "password" not in application.sdk.quirks:
            application.start()


def change_own_password(site):
    """The applications' user gets a new password. Their tokens stay valid, so only SDKs that send their password with
    each request are restarted. Until then they send the old one, which must not end the logins of others."""
    password = "a better one than before"
    site.request("PUT", "/v1/auth/users", username=site.login["username"], newPassword=password, keepTokens="true")
    site.login["password"] = password
    time.sleep(site.options.idle / 4)
    for application in site.applications:
        if "password" in application.sdk.quirks:
            application.start()


def renew_certificate(site):
    """The nodes get a new certificate from the same CA, and use it without a restart."""
    with open(site.issue_certificate("server")[0], encoding="ascii") as file:
        wanted = file.read()
    for node in site.cluster.nodes:
        for port in (node.port, node.grpc_port):
            served = partial(ssl.get_server_certificate, (node.host, port), timeout=5)
            eventually(f"the certificate of port {port}", served, wanted, 30 * site.patience)


def kill_node(site):
    """A node is killed and started again: with three nodes the one that has the most applications."""
    max(site.cluster.nodes, key=site.applications_at).kill()
    site.cluster.heal()


def restore(site):
    """All nodes lose their data. The cluster is restored from a backup, as docs/operations/restore.md describes."""
    site.cluster.restore(site.cluster.backup("latest"))


def restore_first_backup(site):
    """The cluster is restored from its first backup. As the manual says, the operator then repeats the changes to
    passwords, and restarts the applications. They keep their caches, which are newer than the backup."""
    site.cluster.restore(site.first_backup)
    repeat_password(site)
    site.start_applications()


def grow(site):
    """A single node gets two more members."""
    if len(site.cluster.nodes) == 1:
        site.cluster.grow()


def skip_days(site):
    """Forty days pass, which is longer than the history lasts. Then a mistake in a quiet config is rolled back. The
    applications are restarted, because they had no time to renew their tokens."""
    site.cluster.skip_days(40)
    site.start_applications()
    site.cluster.publish(*QUIET, "bad")
    site.cluster.first.run_locally("config", "rollback", QUIET.data_id, "--group", QUIET.group)
    equal(site.request("GET", "/v1/cs/configs", dataId=QUIET.data_id, group=QUIET.group), "good", "the quiet config")


def change_secret(site):
    """A new secret signs tokens. The nodes are restarted one after the other. Tokens that were signed with the secret
    before it stay valid, also if the cluster had made that one by itself."""
    before = site.cluster.settings.get(TOKEN_SECRET, "").split(",")[0]
    new = base64.b64encode(secrets.token_bytes(32)).decode()
    site.cluster.configure(**{TOKEN_SECRET: f"{new},{before}" if before else new})
    site.cluster.forget_tokens()
    site.cluster.restart(*site.cluster.nodes)


# Name, function, and whether the applications lose connections.
STEPS = [
    ("logins", require_logins, False),
    ("user", add_user, False),
    ("role", change_roles, False),
    ("other-password", change_other_password, False),
    ("same-password", repeat_password, False),
    ("own-password", change_own_password, False),
    ("certificate", renew_certificate, False),
    ("kill-node", kill_node, True),
    ("restore", restore, True),
    ("earlier-backup", restore_first_backup, True),
    ("grow", grow, True),
    ("first-secret", change_secret, True),
    ("next-secret", change_secret, True),
    ("40-days", skip_days, True),
    ("short-lock", lock_briefly, False),
]


def shuffled(steps, seed):
    """The steps in random order. `logins` stays the first, and `short-lock` the last."""
    mixed = random.Random(seed).sample(steps, len(steps))
    return sorted(mixed, key=lambda step: {"logins": -1, "short-lock": 1}.get(step[0], 0))
