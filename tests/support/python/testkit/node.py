"""Server processes: one node, or a cluster."""

import os
import random
from pathlib import Path
from typing import Any, Self

from .api import NO_TOKEN, Api
from .checks import equal, wait
from .ports import GRPC_OFFSET, HOST, free_port
from .process import Output, Process, execute

PASSWORD = "correct horse"
# The setting that decides whether applications must log in.
AUTHENTICATION = "RNACOS_ENABLE_OPEN_API_AUTH"
# Settings for an administrator, for one whose login all clients need, and for nodes that authenticate each other.
ADMIN = {"RNACOS_INIT_ADMIN_PASSWORD": PASSWORD}
LOGINS = ADMIN | {AUTHENTICATION: "true"}
CLUSTER_TOKEN = {"RNACOS_CLUSTER_TOKEN": "a secret of this test alone"}


class Node(Process, Api):
    """A node in its own directory, which survives restarts. It runs only after `start`.

    If its settings create an administrator, requests have that login.
    """

    def __init__(
        self, binary: Path, folder: Path, number: int = 1, host: str = HOST, port: int = 0, **settings: str
    ) -> None:
        password = settings.get("RNACOS_INIT_ADMIN_PASSWORD", "")
        user = settings.get("RNACOS_INIT_ADMIN_USERNAME", "nacos") if password else ""
        Api.__init__(self, f"http://{host}:{port or free_port()}", user, password)
        self.binary, self.folder, self.number = binary.absolute(), folder.absolute(), number
        self.log, self.grpc_port = self.folder / "server.log", self.port + GRPC_OFFSET
        self.address, self.peer_address = f"{host}:{self.port}", f"{host}:{self.grpc_port}"
        self.settings = {
            # Without a choice, a node would serve no other address, host name or proxy.
            AUTHENTICATION: "observe",
            # No suite registers this port, so health checks connect to none of the made-up addresses.
            "RNACOS_NAMING_HEALTH_CHECK_PORTS": "65535",
            "RNACOS_SDK_HOST": host,
            "RNACOS_HTTP_PORT": str(self.port),
            "RNACOS_GRPC_PORT": str(self.grpc_port),
            "RNACOS_HTTP_CONSOLE_PORT": "0",
            "RNACOS_DATA_DIR": str(self.folder / "db"),
        } | settings
        folder.mkdir(parents=True, exist_ok=True)

    def __str__(self) -> str:
        return str(self.number)

    def join(self, first: "Node") -> None:
        """Adds the settings for a member of the cluster that `first` bootstraps."""
        self.settings |= {"RNACOS_RAFT_NODE_ID": str(self.number), "RNACOS_RAFT_NODE_ADDR": self.peer_address}
        if first is not self:
            self.settings["RNACOS_RAFT_JOIN_ADDR"] = first.peer_address

    @property
    def data(self) -> Path:
        return Path(self.settings["RNACOS_DATA_DIR"])

    @property
    def environment(self) -> dict[str, str]:
        """The environment of the server, and of commands on its machine."""
        return {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")} | self.settings

    def start(self) -> Self:
        assert not self.is_running, f"node {self} is already running"
        Process.__init__(self, [self.binary], self.log, self.environment, self.folder)
        return self

    def wait_ready(self) -> None:
        self.wait(f"node {self} is ready", lambda: self.request("GET", "/v2/console/health/readiness"))
        self.wait(f"node {self} accepts the login", lambda: self.token() != NO_TOKEN)

    def wait_writable(self, within: float = 90) -> None:
        """Waits until the node returns a config that was just written through it. This also works with r-nacos."""
        key, stamp = {"dataId": f"ready-{self}", "group": "READY"}, str(random.random())

        def serves() -> bool:
            is_written = self.token(5) != NO_TOKEN and self.try_publish(key["dataId"], key["group"], stamp)
            is_read = is_written and self.request("GET", "/v1/cs/configs", **key) == stamp
            return is_read and bool(self.request("DELETE", "/v1/cs/configs", **key))

        self.wait(f"node {self} accepts writes", serves, within)

    def wait_features(self) -> None:
        """A new cluster raises its feature level shortly after it is ready."""
        self.wait("the highest feature level", lambda: len(set(self.samples("rnacos_feature_level(_known)? "))) == 1)

    def try_publish(self, data_id: str, group: str, content: str, **more: object) -> bool:
        fields = {"dataId": data_id, "group": group, "content": content, **more}
        return self.exchange("POST", "/v1/cs/configs", fields, timeout=5)[:2] == (200, "true")

    def run_locally(self, *words: str | Path, **options: Any) -> Output:
        """Runs the command line on the machine of this node."""
        return execute(self.binary, *words, env=options.pop("env", self.environment), cwd=self.folder, **options)

    def run_remotely(self, *words: str | Path, **options: Any) -> Output:
        """Runs the command line as on another machine, with the URL and the administrator's token."""
        token = {"RNACOS_TOKEN": self.token()} if self.user else {}
        return self.run_locally(*words, env={"HOME": str(self.folder), "RNACOS_URL": self.url} | token, **options)

    def cluster(self, *words: str, code: int | None = None) -> Output:
        """Runs `rnacos cluster` as on another machine, with only the cluster token."""
        token = {name: self.settings[name] for name in CLUSTER_TOKEN if name in self.settings}
        at = f"{self.host}:{self.grpc_port}"
        return self.run_locally("cluster", *words, "--at", at, env={"HOME": str(self.folder)} | token, code=code)

    def is_healthy(self) -> bool:
        """True if this node sees a leader and all members are healthy, so the next node may be restarted."""
        return self.cluster("status").code == 0


class Server(Node):
    """A started single node. Either all routes require a login, or none."""

    def __init__(self, binary: Path, folder: Path, login: bool) -> None:
        # By default /v3/console requires a login even if no other route does.
        super().__init__(binary, folder, 1, HOST, 0, **(LOGINS if login else {"RNACOS_ENABLE_CONSOLE_AUTH": "false"}))
        self.start()

    def wait_ready(self) -> None:
        super().wait_ready()
        self.wait_writable()


class Cluster:
    """New nodes. The `with` block starts them, and kills them when it exits."""

    node_class = Node

    def __init__(self, binary: Path, folder: Path, count: int, **settings: str) -> None:
        self.binary, self.folder, self.settings = binary, folder, settings
        self.nodes = [self.new_node(number) for number in range(1, count + 1)]

    def new_node(self, number: int) -> Node:
        return self.node_class(self.binary, self.folder / f"node{number}", number, HOST, 0, **self.settings)

    def start(self) -> None:
        # r-nacos can only join a cluster that has a leader, and no node can be joined over TLS before it is ready.
        for node in self.nodes:
            if len(self.nodes) > 1:
                node.join(self.nodes[0])
            node.start().wait_ready()

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.kill()

    def wait_healthy(self) -> None:
        wait("a healthy cluster", lambda: all(node.is_healthy() for node in self.nodes))

    def heal(self) -> None:
        """Starts the nodes that are down, and then waits until all are ready."""
        if [node.start() for node in self.nodes if not node.is_running]:
            for node in self.nodes:
                node.wait_ready()

    def restart(self, *nodes: Node) -> None:
        """Restarts these nodes in turn. Each must exit with code 0."""
        for node in nodes:
            equal(node.stop(), 0, f"exit code of node {node}")
            self.heal()

    def leader(self) -> Node | None:
        def leads(node: Node) -> bool:
            return 'rnacos_raft_role{role="leader"} 1' in node.exchange("GET", f"{node.url}/metrics", timeout=5).text

        return next((node for node in self.nodes if node.is_running and leads(node)), None)
