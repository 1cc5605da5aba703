"""A cluster with a key for secrets, and the actions of its operator."""

import contextlib
import json
from collections.abc import Callable, Iterator
from typing import Any

from cluster import Cluster
from harness import Key, Run
from testkit import execute

KEY_FILE = "secrets.key"
SECRET = "shop-db"
REFERENCE = "${rnacos.secret." + SECRET + "}"
# Matches the counters of the requests with which SDKs log in, read and listen.
SDK_REQUESTS = (
    r'rnacos_grpc_requests_total\{type="Config'
    r'|rnacos_http_requests_total\{.*path="/v\d/(cs/config|client/|auth/.*login)'
)


class Site:
    """The cluster has the config `key`, and the user `shop`, who may read it.

    The config is plain text, because the server rejects a secret that the parser of another format would change.
    """

    def __init__(self, run: Run, cluster: Cluster) -> None:
        self.run, self.cluster = run, cluster
        # The name is unique, because some SDKs keep one snapshot of a config for all clusters.
        self.name = run.key().data_id
        self.key = Key(f"{self.name}.txt", "DEFAULT_GROUP")
        self.login = cluster.user("shop", "public:*:config/*", "r")

    def rnacos(self, *words: str, stdin: str = "") -> str:
        """Runs a command as the administrator, and returns its output."""
        return self.cluster.nodes[0].run_remotely(*words, stdin=stdin).out

    def set_secret(self, value: str, *flags: str) -> Any:
        return json.loads(self.rnacos("secret", "set", SECRET, "--json", *flags, stdin=value))

    def publish(self, content: str) -> None:
        self.rnacos("config", "put", self.key.data_id, "-", stdin=content)

    def grant_secret(self) -> None:
        permission = {"role": "shop", "resource": f"public:*:secret/{SECRET}", "action": "r"}
        self.cluster.nodes[0].request("POST", "/v1/auth/permissions", **permission)

    def wait_until(self, what: str, is_true: Callable[[], object]) -> None:
        self.run.eventually(what, is_true, within=20)

    def wait_listener_current(self) -> None:
        self.wait_until("the server lists an up-to-date listener", lambda: self.cluster.listeners(self.key)["current"])

    def sdk_requests(self) -> int:
        """The number of completed logins, reads and listen requests on all nodes."""
        return int(sum(node.metric(SDK_REQUESTS) for node in self.cluster.nodes))


@contextlib.contextmanager
def start_site(run: Run, requires_login: bool = False, token_seconds: int = 3600, count: int = 1) -> Iterator[Site]:
    """Starts a separate cluster, because a key changes how a server handles all of its clients."""
    key = execute(run.cluster.binary, "secret", "new-key").out
    # The leading `-` makes the file optional, so a node drops its key when the file is removed.
    settings = {"RNACOS_SECRETS_KEY_FILE": f"-{KEY_FILE}", "RNACOS_API_LOGIN_TIMEOUT": str(token_seconds)}
    cluster = Cluster(run.cluster.binary, run.folder("servers"), count, True, requires_login, **settings)
    for node in cluster.nodes:
        (node.folder / KEY_FILE).write_text(key)
    with cluster, contextlib.ExitStack() as cleanup:
        # Some SDKs need many seconds to close a client whose server is gone.
        if run.process:
            cleanup.callback(run.process.kill)
        for node in cluster.nodes:
            node.wait_features()
        yield Site(run, cluster)
