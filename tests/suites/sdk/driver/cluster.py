"""Server processes under test: one node or three, on loopback, with data in a scratch directory."""

import json
import os
import random
import signal
import socket
import subprocess
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

_taken: set[int] = set()
_taking = threading.Lock()

# These ports are below the kernel's range for outgoing connections.
PORTS = range(12000, 31000)
# SDKs compute the gRPC port from the HTTP port. The console port of r-nacos is chosen so that it does not collide.
GRPC_OFFSET = 1000
CONSOLE_OFFSET = 500


def take_port():
    """A free HTTP port whose gRPC and console ports are also free and not yet used in this run."""
    with _taking:
        while True:
            port = random.choice(PORTS)
            wanted = [port, port + CONSOLE_OFFSET, port + GRPC_OFFSET]
            if not _taken.intersection(wanted) and all(map(is_free, wanted)):
                _taken.update(wanted)
                return port


def is_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


class Node:
    """One server process and its directory; the directory survives restarts."""

    def __init__(self, cluster, number):
        self.cluster = cluster
        self.number = number
        self.http = take_port()
        self.grpc = self.http + GRPC_OFFSET
        self.folder = os.path.join(cluster.scratch, f"node{number}")
        os.makedirs(self.folder)
        for name, content in cluster.files.items():
            with open(os.path.join(self.folder, name), "w", encoding="utf-8") as file:
                file.write(content)
        self.process = None

    @property
    def address(self):
        return f"127.0.0.1:{self.http}"

    def settings(self):
        """The environment of the server, and of commands on the machine of this node."""
        founder = self.cluster.nodes[0] if self.cluster.nodes else self
        settings = {
            "RNACOS_HTTP_PORT": self.http,
            "RNACOS_GRPC_PORT": self.grpc,
            "RNACOS_HTTP_CONSOLE_PORT": self.http + CONSOLE_OFFSET,
            "RNACOS_SDK_HOST": "127.0.0.1",
            "RNACOS_CONSOLE_HOST": "127.0.0.1",
            "RNACOS_RAFT_NODE_ID": self.number,
            "RNACOS_RAFT_NODE_ADDR": f"127.0.0.1:{self.grpc}",
            "RNACOS_CLIENT_ADDR": self.address,
            "RNACOS_DATA_DIR": os.path.join(self.folder, "db"),
            "RUST_LOG": os.environ.get("RUST_LOG", "info"),
        }
        if founder is self:
            settings["RNACOS_RAFT_AUTO_INIT"] = "true"
        else:
            settings["RNACOS_RAFT_JOIN_ADDR"] = f"127.0.0.1:{founder.grpc}"
        environment = {key: value for key, value in os.environ.items() if not key.startswith("RNACOS_")}
        environment.update({key: str(value) for key, value in settings.items()})
        environment.update(self.cluster.environment)
        return environment

    def start(self):
        with open(os.path.join(self.folder, "server.log"), "ab") as log:
            self.process = subprocess.Popen(
                [self.cluster.server],
                cwd=self.folder,
                env=self.settings(),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self, within=20):
        """Sends SIGTERM. Returns the exit code, or None if the process had to be killed."""
        self.process.send_signal(signal.SIGTERM)
        try:
            return self.process.wait(within)
        except subprocess.TimeoutExpired:
            self.kill()
            return None

    def request(self, method, path, within=5, **parameters):
        """Sends a request. Returns status, body and headers, or status 0 and the reason if there is no answer."""
        if self.cluster.login and "accessToken" not in parameters:
            parameters["accessToken"] = self.cluster.token(self)
        parameters = urllib.parse.urlencode({key: value for key, value in parameters.items() if value is not None})
        url = f"http://{self.address}/nacos{path}"
        body = None
        if method == "POST":
            body = parameters.encode()
        else:
            url += "?" + parameters
        try:
            with urllib.request.urlopen(urllib.request.Request(url, body, method=method), timeout=within) as answer:
                return answer.status, answer.read().decode(), dict(answer.headers)
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode(errors="replace"), dict(error.headers)
        except OSError as error:
            return 0, str(error), {}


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
        deadline = time.monotonic() + within
        for node in nodes or self.nodes:
            while not self._serves(node):
                if time.monotonic() > deadline:
                    raise RuntimeError(
                        f"node {node.number} is not ready within {within} s, see {node.folder}/server.log"
                    )
                time.sleep(0.1)

    def _serves(self, node):
        if node.process.poll() is not None:
            raise RuntimeError(f"node {node.number} ended ({node.process.returncode}), see {node.folder}/server.log")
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
                if node.process.poll() is None:
                    said = node.request("POST", "/v1/cs/configs", dataId=data_id, group=group, content=content, **more)
                    if said[:2] == (200, "true"):
                        return
            time.sleep(0.05)
        raise RuntimeError(f"no node accepts a write: {said}")

    def close(self):
        for node in self.nodes:
            if node.process and node.process.poll() is None:
                node.kill()
