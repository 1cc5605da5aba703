"""Each function injects a fault into a new cluster and lists exactly the alerts that must fire."""

import contextlib
import fcntl
import os
import resource
import shutil
import signal
import socket
import struct
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from monitor import Monitor
from relay import Relays
from testkit import CLUSTER_TOKEN, HOST, Case, Cluster, Node, WaitTimeout, certificate, check, execute, wait

# As in jepsen/src/disk.rs.
FS_IOC_SHUTDOWN = 0x8004587D
NO_LOG_FLUSH = 2

# Durations for the unscaled rules. Only the unit tests cover alerts that take longer.
FIRES_WITHIN_S = 1200
# After this time, a fault causes no more alerts.
SETTLED_AFTER_S = 450
# The longest range is half an hour.
ENDS_WITHIN_S = 2400


class Testbed:
    """Three nodes and a Prometheus, for one fault."""

    def __init__(self, binary: Path, programs: Path, case: Case, faster: float) -> None:
        self.programs, self.case, self.folder, self.faster = programs, case, case.folder, faster
        self.cluster = Cluster(binary, case.folder, 3, **CLUSTER_TOKEN)
        self.nodes = self.cluster.nodes
        self.expected: set[str] = set()

    def start(self, **settings: str) -> list[Node]:
        """Returns the nodes, the leader first. Their own settings take precedence."""
        for node in self.nodes:
            node.settings = settings | node.settings
        self.case.enter_context(self.cluster).wait_healthy()
        self.monitor = self.case.enter_context(Monitor(self.programs, self.folder, self.nodes, self.faster, 1))
        self.monitor.wait_scraped(len(self.nodes))
        leads = 'rnacos_raft_role{role="leader"} == 1'
        wait("a leader", lambda: len(self.monitor.query(leads)) == 1)
        leader = self.monitor.query(leads)[0]["metric"]["instance"]
        return sorted(self.nodes, key=lambda node: str(node) != leader)

    def expect(self, *alarms: str) -> None:
        """Waits until these alerts have fired, and checks that no others do."""
        self.expected |= set(alarms)
        begun = time.monotonic()
        with contextlib.suppress(WaitTimeout):
            wait("the alarms", lambda: self.monitor.fired() >= self.expected, FIRES_WITHIN_S / self.faster)
        settled = begun + SETTLED_AFTER_S / self.faster
        wait("the end of the watch", lambda: time.monotonic() > settled)
        self.compare()

    def expect_resolved(self) -> None:
        """Waits until all alerts have resolved."""
        wait("the end of the alarms", lambda: not self.monitor.firing(), ENDS_WITHIN_S / self.faster)
        self.compare()

    def compare(self) -> None:
        fired = self.monitor.fired()
        lists = {"missing": self.expected - fired, "not expected": fired - self.expected}
        problems = [f"{what}: {', '.join(sorted(alarms))}" for what, alarms in lists.items() if alarms]
        check(not problems, "; ".join(problems))


def node_down_alerts(lab: Testbed, *gone: Node) -> list[str]:
    """Alerts for nodes that do not answer: from Prometheus and from the other nodes."""
    others = [node for node in lab.nodes if node not in gone]
    return [f"NodeDown {node}" for node in gone] + [
        f"MemberUnreachable {other} to {node}" for node in gone for other in others
    ]


def killed(lab: Testbed) -> None:
    """The leader is killed."""
    leader, *_ = lab.start()
    leader.kill()
    lab.expect(*node_down_alerts(lab, leader))
    leader.start()
    lab.expect_resolved()


def paused(lab: Testbed) -> None:
    """The leader is paused."""
    leader, *_ = lab.start()
    leader.child.send_signal(signal.SIGSTOP)
    lab.expect(*node_down_alerts(lab, leader))
    leader.child.send_signal(signal.SIGCONT)
    lab.expect_resolved()


def majority_killed(lab: Testbed) -> None:
    """Two of three nodes are killed."""
    leader, one, two = lab.start()
    for node in (leader, one):
        node.kill()
    # The third node has no other node to compare its data with.
    lab.expect(*node_down_alerts(lab, leader, one), f"NodeWithoutLeader {two}", "NoLeader", f"DataNotCompared {two}")
    for node in (leader, one):
        node.start()
    lab.expect_resolved()


def link_cut(lab: Testbed) -> None:
    """The link between the leader and another node is cut."""
    relays = Relays(lab.case, lab.nodes)
    leader, one, _ = lab.start()
    relays.cut = {frozenset([leader, one])}
    # The third node still hears the leader, so it does not vote for another one.
    lab.expect(
        f"MemberUnreachable {leader} to {one}", f"MemberUnreachable {one} to {leader}", f"NodeWithoutLeader {one}"
    )
    relays.cut = set()
    lab.expect_resolved()


def mount(lab: Testbed, node: Node, *words: str) -> Path:
    """Puts the data of a node on its own volume."""
    check(os.geteuid() == 0, "only root can mount a volume")
    volume = lab.folder / "volume"
    volume.mkdir()
    execute("mount", *words, volume)
    lab.case.callback(execute, "umount", "-l", volume)
    node.settings["RNACOS_DATA_DIR"] = str(volume / "db")
    return volume


def disk_full(lab: Testbed) -> None:
    """The volume of a node is filled."""
    ill = lab.nodes[2]
    volume = mount(lab, ill, "-t", "tmpfs", "-o", "size=1G", "tmpfs")
    lab.start()
    with (volume / "filler").open("wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(volume).free - (24 << 20))
    lab.expect(f"DiskFull {ill}")
    (volume / "filler").unlink()
    lab.expect_resolved()


def disk_failed(lab: Testbed) -> None:
    """The disk of a node fails: each write and sync returns an error. The node exits at the next write."""
    ill = lab.nodes[2]
    image = lab.folder / "image"
    with image.open("wb") as file:
        file.truncate(2 << 30)
    execute("mkfs.ext4", "-q", "-F", image)
    volume = mount(lab, ill, "-o", "loop", str(image))
    leader, *_ = lab.start()
    root = os.open(volume, os.O_RDONLY)
    fcntl.ioctl(root, FS_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
    os.close(root)
    leader.try_publish("a", "alarms", "b")
    lab.expect(*node_down_alerts(lab, ill))


def old_copy(lab: Testbed) -> None:
    """The directory of a node is replaced by an older copy. The leader restores the node, so no alert fires."""
    leader, one, _ = lab.start()
    restore_stale_copy(lab, one, leader)
    one.start()
    lab.expect()


def write(node: Node, count: int) -> None:
    for number in range(count):
        wait("a write", partial(node.try_publish, f"config{number}", "alarms", str(node)))


def replace(folder: Path, copy: Path) -> None:
    shutil.rmtree(folder)
    shutil.copytree(copy, folder)


def restore_stale_copy(lab: Testbed, node: Node, writer: Node) -> None:
    """Leaves the node stopped, with a directory that lacks acknowledged writes."""
    copy = lab.folder / "copy"
    node.end()
    shutil.copytree(node.data, copy)
    node.start()
    wait("the node is back", node.is_healthy)
    write(writer, 20)
    node.end()
    replace(node.data, copy)


def old_copy_without_majority(lab: Testbed) -> None:
    """Like `old_copy`, but the leader is down too. The stale node does not count towards a quorum."""
    leader, one, two = lab.start()
    restore_stale_copy(lab, one, two)
    leader.end()
    one.start()
    lab.expect(
        *node_down_alerts(lab, leader),
        "NoLeader",
        f"NodeWithoutLeader {one}",
        f"NodeWithoutLeader {two}",
        f"NodeSuspect {one}",
    )
    leader.start()
    lab.expect_resolved()


def majority_put_back(lab: Testbed) -> None:
    """Two of three directories are replaced by older copies, and the two nodes accept writes without the third."""
    newest, *others = lab.start()
    for node in lab.nodes:
        node.end()
    for node in others:
        shutil.copytree(node.data, lab.folder / f"copy{node}")
    for node in lab.nodes:
        node.start()
    lab.cluster.wait_healthy()
    write(newest, 20)
    for node in lab.nodes:
        node.end()
    for node in others:
        replace(node.data, lab.folder / f"copy{node}")
    # Without higher boot numbers, the third node would detect the stale copies.
    for _ in range(3):
        for node in others:
            node.end()
            node.start()
        write(others[0], 20)
    newest.start()
    # It cannot follow the new leader, so it does not load the service registry after its restart.
    lab.expect(f"LogConflict {newest}", f"DataDiffer {newest}", f"NodeLagging {newest}", f"RegistryNotReady {newest}")


def certificates(lab: Testbed, **settings: str) -> Callable[[str], None]:
    """Starts nodes with TLS. The returned function gives the last node another certificate."""
    for name, authority, days in ("good", "ours", 30), ("foreign", "theirs", 30), ("expired", "ours", -1):
        certificate(lab.folder, name, "DNS:rnacos", authority, days)
    ill = lab.nodes[2]

    def use(name: str) -> None:
        ill.end()
        ill.settings |= files(name)
        ill.start()

    def files(name: str) -> dict[str, str]:
        return {
            "RNACOS_GRPC_TLS_CERT_FILE": f"{lab.folder}/{name}.pem",
            "RNACOS_GRPC_TLS_KEY_FILE": f"{lab.folder}/{name}.key",
        }

    lab.start(RNACOS_PEER_TLS="require", **files("good"), **settings)
    return use


def certificate_unchecked(lab: Testbed) -> None:
    """Nodes do not check each other's certificates, even with a CA for clients. Only the expiry is reported."""
    # The test and Prometheus have no client certificate, so they use plaintext.
    plaintext = {"RNACOS_HTTP_TLS_REQUIRED": "false", "RNACOS_GRPC_TLS_REQUIRED": "false"}
    use = certificates(lab, RNACOS_TLS_CLIENT_CA_FILE=str(lab.folder / "ours.pem"), **plaintext)
    use("foreign")
    lab.cluster.wait_healthy()
    lab.expect()
    use("expired")
    lab.expect(f"CertificateEnded {lab.nodes[2]}")
    use("good")
    lab.expect_resolved()


def secrets_key_missing(lab: Testbed) -> None:
    """One node loses the key for secrets, and gets it back without a restart."""
    node, key, copy = lab.nodes[2], lab.folder / "secrets.key", lab.folder / "copy.key"
    key.write_text(node.run_remotely("secret", "new-key").out)
    shutil.copy(key, copy)
    node.settings["RNACOS_SECRETS_KEY_FILE"] = f"-{copy}"
    lab.start(RNACOS_SECRETS_KEY_FILE=str(key))
    node.run_remotely("secret", "set", "db", stdin="a password")
    node.run_remotely("config", "put", "app.yaml", stdin="password: ${rnacos.secret.db}")
    copy.unlink()
    lab.expect(f"SecretsUnresolvable {node}")
    shutil.copy(key, copy)
    lab.expect_resolved()


def backup_missing(lab: Testbed) -> None:
    """Backups fail because a parent of the backup directory is a file."""
    (lab.folder / "file").touch()
    lab.nodes[2].settings["RNACOS_BACKUP_DIR"] = str(lab.folder / "file/backups")
    lab.start(RNACOS_BACKUP_DIR=str(lab.folder / "backups"))
    lab.expect(f"BackupMissing {lab.nodes[2]}")


def many_connections(lab: Testbed) -> None:
    """Clients open more connections than a node accepts."""
    ill = lab.nodes[2]
    ill.settings["RNACOS_HTTP_CONNECTIONS_MAX"] = "20"
    lab.start()
    # Port scanners and load balancers speak no HTTP/2 to the gRPC port. The alert is not about them.
    for _ in range(5):
        with socket.create_connection((HOST, ill.grpc_port)) as probe:
            probe.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
            with contextlib.suppress(ConnectionResetError):
                probe.recv(1)
    lab.expect()
    with contextlib.ExitStack() as clients:
        for _ in range(30):
            clients.enter_context(socket.create_connection((HOST, ill.port)))
        lab.expect(f"ConnectionsRefused {ill}")
    lab.expect_resolved()


def files_run_out(lab: Testbed) -> None:
    """A node is close to its open file limit."""
    ill = lab.start()[1]
    limits = resource.prlimit(ill.child.pid, resource.RLIMIT_NOFILE)
    opened = len(os.listdir(f"/proc/{ill.child.pid}/fd"))
    resource.prlimit(ill.child.pid, resource.RLIMIT_NOFILE, (opened + 4, limits[1]))
    lab.expect(f"FilesRunOut {ill}")
    resource.prlimit(ill.child.pid, resource.RLIMIT_NOFILE, limits)
    lab.expect_resolved()


def leader_changes(lab: Testbed) -> None:
    """The leader changes fifteen times in a row."""
    nodes = lab.start()

    def transfer(target: Node) -> bool:
        return nodes[0].cluster("transfer", str(target)).code == 0

    for number in range(15):
        wait("a new leader", partial(transfer, nodes[(number + 1) % 3]))
    lab.expect(*(f"LeaderChangesOften {node}" for node in nodes))
    lab.expect_resolved()


def node_removed(lab: Testbed) -> None:
    """A node is removed from the cluster. Only Prometheus reports it as down, until its target is removed."""
    leader, _, gone = lab.start()
    leader.cluster("remove", str(gone), code=0)
    lab.expect(f"NodeDown {gone}")


FAULTS: list[Callable[[Testbed], None]] = [
    killed,
    paused,
    majority_killed,
    link_cut,
    disk_full,
    disk_failed,
    old_copy,
    old_copy_without_majority,
    majority_put_back,
    certificate_unchecked,
    secrets_key_missing,
    backup_missing,
    many_connections,
    files_run_out,
    leader_changes,
    node_removed,
]
