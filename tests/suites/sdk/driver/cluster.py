"""Server processes under test: one node or three, on loopback, with data in a scratch directory."""

import json
import os
import random
import time
from pathlib import Path

import testkit_old as testkit


class Node(testkit.Node):
    """A node of rnacos or of r-nacos."""

    def __init__(self, cluster, number):
        super().__init__(Path(cluster.server), Path(cluster.scratch, f"node{number}"), number)
        self.cluster, self.address = cluster, f"{self.host}:{self.port}"
        self.http, self.grpc = self.port, self.port + testkit.GRPC_OFFSET
        for name, content in cluster.files.items():
            (self.folder / name).write_text(content, encoding="utf-8")
        self.join(cluster.nodes[0] if cluster.nodes else self)
        self.settings |= {
            "RNACOS_HTTP_CONSOLE_PORT": str(testkit.free_port()),
            "RNACOS_CONSOLE_HOST": self.host,
            "RNACOS_CLIENT_ADDR": self.address,
            "RUST_LOG": os.environ.get("RUST_LOG", "info"),
        } | ({} if cluster.nodes else {"RNACOS_RAFT_AUTO_INIT": "true"})

    @property
    def environment(self):
        return super().environment | self.cluster.environment

    def request(self, method, path, within=5, **parameters):
        if self.cluster.login and "accessToken" not in parameters:
            parameters["accessToken"] = self.cluster.token(self)
        return self.exchange(method, path, parameters, within)


# Lifetime of login tokens. It is so short that every SDK has to renew its token within a run. The Java SDK checks this
# every 5 s, and renews the token in the last tenth of its lifetime.
TOKEN_SECONDS = 120


class Cluster:
    """With `login` there is an administrator, and with `required` every client needs a login.

    `files` has the contents of files in the working directory of each node, by name.
    """

    def __init__(self, server, scratch, count, environment=None, login=False, required=True, files=None):
        self.files = files or {}
        self.server = server
        self.scratch = scratch
        self.environment = dict(environment or {})
        # Login of the administrator, with which clients connect unless a case gives them another; empty if none.
        self.login = {"username": "nacos", "password": "correct horse"} if login else {}
        # Token of the administrator and its expiry by node, since nodes may sign with different secrets.
        self._tokens = {}
        if login:
            self.environment.update(
                RNACOS_INIT_ADMIN_PASSWORD=self.login["password"],
                RNACOS_CLUSTER_TOKEN="sdk-tests-sdk-tests",
            )
        if login and required:
            self.environment["RNACOS_ENABLE_OPEN_API_AUTH"] = "true"
            self.environment.setdefault("RNACOS_API_LOGIN_TIMEOUT", str(TOKEN_SECONDS))
        self.nodes = []
        os.makedirs(scratch, exist_ok=True)
        try:
            for number in range(1, count + 1):
                node = Node(self, number)
                node.start()
                self.nodes.append(node)
                # r-nacos can only join a cluster that already has a leader, so scripts start the nodes in this order.
                self.wait_ready([self.nodes[0]] if number == 1 else self.nodes)
        except BaseException:
            # The caller does not know these nodes yet, so it cannot stop them.
            self.close()
            raise

    @property
    def addresses(self):
        return [node.address for node in self.nodes]

    def token(self, node):
        """Token of the administrator; None as long as a starting cluster does not accept the login."""
        token, ends = self._tokens.get(node.number, (None, 0))
        if time.monotonic() > ends:
            token = None
            said = node.request("POST", "/v1/auth/login", accessToken=None, **self.login)
            # Without an administrator, a server that requires no login answers with this token, which grants nothing.
            if said[0] == 200 and "AUTH_DISABLED" not in said[1]:
                grant = json.loads(said[1])
                token = grant["accessToken"]
                self._tokens[node.number] = token, time.monotonic() + min(grant["tokenTtl"], TOKEN_SECONDS) / 2
        return token

    def forget_tokens(self):
        """The next request to each node begins with a login."""
        self._tokens = {}

    def user(self, name, resource, action):
        """Creates a user with one permission, and returns its login."""
        login = {"username": name, "password": "correct horse"}
        for path, fields in (
            ("users", login),
            ("roles", {"username": name, "role": name}),
            ("permissions", {"role": name, "resource": resource, "action": action}),
        ):
            said = self.nodes[0].request("POST", f"/v1/auth/{path}", **fields)
            if said[0] != 200:
                raise RuntimeError(f"{path} of {name}: {said}")
        return login

    def wait_ready(self, nodes=None, within=90):
        """Waits until each of the nodes returns a config that was just written through it."""
        for node in nodes or self.nodes:
            testkit.wait(f"node {node} is ready, see {node.log}", lambda node=node: self._serves(node), within, 0.1)

    def _serves(self, node):
        node.must_run()
        if self.login and not self.token(node):
            return False
        stamp = f"{node.number}-{random.random()}"
        key = {"dataId": f"ready-{node.number}", "group": "SDK_TESTS"}
        status, body, _ = node.request("POST", "/v1/cs/configs", content=stamp, **key)
        if (status, body) != (200, "true"):
            return False
        return node.request("GET", "/v1/cs/configs", **key)[:2] == (200, stamp)

    def publish(self, data_id, group, content, nodes=None, within=30, **more):
        """Publishes a config over HTTP, independently of the tested client, through the first node that accepts it."""
        deadline = time.monotonic() + within
        said = None
        while time.monotonic() < deadline:
            for node in nodes or self.nodes:
                if node.is_running:
                    said = node.request("POST", "/v1/cs/configs", dataId=data_id, group=group, content=content, **more)
                    if said[:2] == (200, "true"):
                        return
            time.sleep(0.05)
        raise RuntimeError(f"no node accepts a write: {said}")

    def close(self):
        for node in self.nodes:
            node.kill()
