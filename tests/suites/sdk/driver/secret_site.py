"""A cluster with a key for secrets, and the actions of its operator."""

import contextlib
import json
import os
import re
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

from cluster import Cluster, Node
from harness import CheckFailed, Key, Run, check, equal

KEY_FILE = "secrets.key"
SECRET = "shop-db"
REFERENCE = "${rnacos.secret." + SECRET + "}"
# Matches the counters of the requests with which SDKs log in, read and listen.
SDK_REQUESTS = (
    r'rnacos_grpc_requests_total\{type="Config'
    r'|rnacos_http_requests_total\{.*path="/v\d/(cs/config|client/|auth/.*login)'
)


class Site:
    """The cluster has the config `key`, and the user `shop`, who may read it."""

    def __init__(self, run: Run, cluster: Cluster) -> None:
        self.run, self.cluster = run, cluster
        # The name is unique, because some SDKs keep one snapshot of a config for all clusters.
        self.name = run.key().data_id
        self.key = Key(f"{self.name}.properties", "DEFAULT_GROUP")
        self.login = cluster.user("shop", "public:*:config/*", "r")

    def rnacos(self, *words: str, stdin: str = "") -> str:
        """Runs a command as the administrator, and returns its output."""
        node = self.cluster.nodes[0]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")}
        environment |= {"RNACOS_URL": f"http://{node.address}", "RNACOS_TOKEN": self.cluster.token(node)}
        done = subprocess.run(
            [self.cluster.server, *words],
            cwd=self.cluster.scratch,
            env=environment,
            input=stdin.encode(),
            capture_output=True,
            check=False,
        )
        check(done.returncode == 0, f"rnacos {' '.join(words)} failed: {(done.stdout + done.stderr).decode()}")
        return done.stdout.decode()

    def set_secret(self, value: str, *flags: str) -> Any:
        return json.loads(self.rnacos("secret", "set", SECRET, "--json", *flags, stdin=value))

    def publish(self, content: str) -> None:
        self.rnacos("config", "put", self.key.data_id, "-", stdin=content)

    def grant_secret(self) -> None:
        permission = {"role": "shop", "resource": f"public:*:secret/{SECRET}", "action": "r"}
        status, body, _ = self.cluster.nodes[0].request("POST", "/v1/auth/permissions", **permission)
        equal(status, 200, f"status of the grant ({body})")

    def wait_until(self, what: str, is_true: Callable[[], object], within: float = 20) -> None:
        deadline = time.monotonic() + within * self.run.patience
        while not is_true():
            if time.monotonic() > deadline:
                raise CheckFailed(f"timed out after {within * self.run.patience:.0f} s waiting until {what}")
            time.sleep(0.1)

    def listeners(self) -> Any:
        """The numbers of listeners of the config: `listening` counts all, and `current` those that are up to date."""
        path = "/v3/admin/cs/config/listener/clients"
        status, body, _ = self.cluster.nodes[0].request("GET", path, dataId=self.key.data_id, groupName=self.key.group)
        equal(status, 200, f"status of the list of listeners ({body})")
        return json.loads(body)["data"]

    def wait_listener_current(self) -> None:
        self.wait_until("the server lists an up-to-date listener", lambda: self.listeners()["current"])

    def sdk_requests(self) -> int:
        """The number of completed logins, reads and listen requests on all nodes."""
        return sum(metric(node, SDK_REQUESTS) for node in self.cluster.nodes)


def metric(node: Node, pattern: str) -> int:
    """The sum of the samples whose lines start with this regular expression."""
    with urllib.request.urlopen(f"http://{node.address}/metrics", timeout=30) as response:
        lines = [line for line in response.read().decode().splitlines() if re.match(pattern, line)]
    check(lines, f"node {node.number} has no metric that matches {pattern}")
    return sum(int(float(line.split()[-1])) for line in lines)


@contextlib.contextmanager
def start_site(run: Run, requires_login: bool = False, token_seconds: int = 3600, count: int = 1) -> Iterator[Site]:
    """Starts a separate cluster, because a key changes how a server handles all of its clients."""
    server = run.cluster.server
    key = subprocess.run([server, "secret", "new-key"], capture_output=True, text=True, check=True).stdout
    # The leading `-` makes the file optional, so a node drops its key when the file is removed.
    settings = {"RNACOS_SECRETS_KEY_FILE": f"-{KEY_FILE}", "RNACOS_API_LOGIN_TIMEOUT": str(token_seconds)}
    folder = os.path.abspath(run.folder("servers"))
    cluster = Cluster(server, folder, count, settings, login=True, required=requires_login, files={KEY_FILE: key})
    try:
        site = Site(run, cluster)
        for node in cluster.nodes:
            site.wait_until("the cluster supports secrets", lambda: metric(node, "rnacos_feature_level ") >= 5)  # noqa: B023
        yield site
    finally:
        # Some SDKs need many seconds to close a client whose server is gone.
        if run.process:
            run.process.kill()
        cluster.close()
