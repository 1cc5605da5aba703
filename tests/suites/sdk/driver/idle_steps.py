"""Operator actions while applications are idle. Each step gets a `Site`, and must not disturb its applications."""

import base64
import os
import secrets
import shutil
import socket
import ssl
import subprocess
import time

from harness import check, equal

# The setting that the last steps change.
TOKEN_SECRET = "RNACOS_TOKEN_SECRET_KEY"
# A second user, not used by the applications, with a role of the same name.
SOMEBODY = "somebody"


def require_logins(site):
    """Client authentication is enabled."""
    site.request("PUT", "/v3/console/rnacos/access/required", required="true")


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
    site.authority.issue("server")
    with open(site.authority.path("server.pem"), encoding="ascii") as file:
        wanted = ssl.PEM_cert_to_DER_cert(file.read())
    for node in site.cluster.nodes:
        for port in (node.http, node.grpc):
            site.until(
                lambda port=port: served_certificate(port) == wanted, f"port {port} does not use the new certificate"
            )


def served_certificate(port):
    """The certificate that a server shows on this port."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with socket.create_connection(("127.0.0.1", port), 5) as line, context.wrap_socket(line) as secured:
        return secured.getpeercert(binary_form=True)


def kill_node(site):
    """A node is killed and started again: with three nodes the one that has the most applications."""
    node = max(site.cluster.nodes, key=site.applications_at)
    node.kill()
    node.start()
    site.cluster.wait_ready()


def restore(site):
    """All nodes lose their data. The cluster is restored from a backup, as docs/operations/restore.md describes."""
    first, *others = site.cluster.nodes
    backup = os.path.join(site.cluster.scratch, "cluster.backup")
    command(first, "backup", backup)
    for node in site.cluster.nodes:
        equal(node.stop(), 0, f"exit code of node {node.number}")
        data = node.environment["RNACOS_DATA_DIR"]
        shutil.move(data, f"{data}.before")
    command(first, "restore", backup)
    site.cluster.forget_tokens()
    first.start()
    site.cluster.wait_ready([first])
    for node in others:
        node.start()
        site.cluster.wait_ready([first, node])


def command(node, *arguments):
    """Runs the command line on the machine of a node."""
    done = subprocess.run(
        [node.cluster.server, *arguments],
        env=node.environment,
        cwd=node.folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    check(done.returncode == 0, f"rnacos {' '.join(arguments)}: {done.returncode}, {done.stdout}{done.stderr}")


def change_secret(site):
    """A new secret signs tokens. The nodes are restarted one after the other. Tokens that were signed with the secret
    before it stay valid, also if the cluster had made that one by itself."""
    before = site.cluster.environment.get(TOKEN_SECRET, "").split(",")[0]
    new = base64.b64encode(secrets.token_bytes(32)).decode()
    site.cluster.environment[TOKEN_SECRET] = f"{new},{before}" if before else new
    site.cluster.forget_tokens()
    restart_in_turn(site)


def restart_in_turn(site):
    for node in site.cluster.nodes:
        equal(node.stop(), 0, f"exit code of node {node.number}")
        node.start()
        site.cluster.wait_ready()


# Name, function, and whether the applications lose connections.
STEPS = [
    ("logins", require_logins, False),
    ("user", add_user, False),
    ("role", change_roles, False),
    ("other-password", change_other_password, False),
    ("own-password", change_own_password, False),
    ("certificate", renew_certificate, False),
    ("kill-node", kill_node, True),
    ("restore", restore, True),
    ("first-secret", change_secret, True),
    ("next-secret", change_secret, True),
]
