"""The target rnacos cluster of a migration: on loopback, with authentication, and with CLI helpers."""

from pathlib import Path

import testkit
from registry import Registry

ADMIN = "operator"
# An import into such a cluster warns that persistent instances are no longer checked.
WITHOUT_HEALTH_CHECKS = {"RNACOS_NAMING_HEALTH_CHECKS": "off"}
# A debug build then hashes passwords with the lowest cost.
SHORT_TIMERS = {"SHORT_TIMERS_FOR_TESTS": "1"}


class Cluster(testkit.Cluster):
    def __init__(self, binary: Path, folder: Path, count: int, **settings: str) -> None:
        settings |= SHORT_TIMERS | testkit.LOGINS | (testkit.CLUSTER_TOKEN if count > 1 else {})
        super().__init__(binary, folder, count, RNACOS_INIT_ADMIN_USERNAME=ADMIN, **settings)
        self.apis = {node: Registry(node.url, node.user, node.password, major=3) for node in self.nodes}
        # A node that was killed, and is not ready again.
        self.down: testkit.Node | None = None

    def start(self) -> None:
        super().start()
        if len(self.nodes) > 1:
            self.wait_healthy()

    @property
    def node(self) -> testkit.Node:
        """A node that is serving requests."""
        return next(node for node in self.nodes if node is not self.down)

    @property
    def api(self) -> Registry:
        return self.apis[self.node]

    def kill_leader(self) -> None:
        self.down = self.leader()
        assert self.down, "the cluster has no leader"
        self.down.kill()

    def heal(self) -> None:
        super().heal()
        self.down = None

    def rnacos(self, *words: str, remote: Registry | None = None) -> testkit.Output:
        """Runs a command on the machine of a node, with the login of the other registry in its environment."""
        login = {"RNACOS_REMOTE_USER": remote.user, "RNACOS_REMOTE_PASSWORD": remote.password} if remote else {}
        environment = self.node.environment | {name: value for name, value in login.items() if value}
        said = self.node.run_locally(*words, env=environment, code=None, timeout=900)
        with (self.folder / "commands.log").open("a") as log:
            log.write(f"$ rnacos {' '.join(words)}\n{said.text}exit code {said.code}\n\n")
        return said
