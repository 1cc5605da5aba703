"""The servers of `--idle`: up to three machines in a network namespace, whose addresses are not loopback."""

import ctypes
import glob
import os
import shutil

import testkit
from cluster import Cluster
from testkit import check, equal, execute

# The address of each node, by its number. Servers trust loopback in several ways, which would hide bugs.
HOSTS = {number: f"10.0.0.{number}" for number in (1, 2, 3)}
CLONE_NEWNET = 0x40000000
DAY_S = 86_400


def unshare_network():
    """Moves this thread, and the threads and processes that it starts, into a new network namespace."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNET) != 0:
        raise RuntimeError(f"a network namespace needs root: {os.strerror(ctypes.get_errno())}")


def enter_network():
    """Enters a new network namespace with `HOSTS`."""
    unshare_network()
    execute("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "peer0")
    for host in HOSTS.values():
        execute("ip", "address", "add", f"{host}/24", "dev", "eth0")
    for link in ("lo", "eth0", "peer0"):
        execute("ip", "link", "set", link, "up")


class Installation(Cluster):
    """A cluster that begins as a single node without an administrator. An origin starts that node."""

    def __init__(self, server, scratch, **settings):
        super().__init__(server, scratch, 0, **settings)
        self.first = self.add_node()
        self.requires_logins = False
        # How far the clock of the nodes is ahead of the real one, in seconds.
        self.clock_offset = 0
        # How far the list timestamps of older data may be ahead of that clock, in seconds.
        self.inherited_lead = 0

    def add_node(self):
        number = len(self.nodes) + 1
        node = self.node_class(self.binary, self.folder / f"node{number}", number, HOSTS[number], 0, **self.settings)
        # The default, with which local commands reach a node that has no cluster token.
        node.settings["RNACOS_SDK_HOST"] = "0.0.0.0"
        self.nodes.append(node)
        return node

    def configure(self, **settings):
        """Changes the settings of all nodes, including future ones, from their next start on."""
        self.settings |= settings
        for node in self.nodes:
            node.settings |= settings

    def start_first(self, **settings):
        """Starts the first node. Until `log_in`, requests to it have no login."""
        self.configure(**settings)
        self.first.start()
        testkit.Node.wait_ready(self.first)
        self.first.wait_features()

    def log_in(self, user, password):
        """Makes all further requests as this administrator."""
        self.login = {"username": user, "password": password}
        for node in self.nodes:
            node.use_login(user, password)
            node.wait_ready()

    def grow(self):
        """Adds two nodes to a single one, as docs/operations/cluster.md describes."""
        self.configure(**testkit.CLUSTER_TOKEN)
        self.restart(self.first)
        while len(self.nodes) < len(HOSTS):
            node = self.add_node()
            node.use_login(self.first.user, self.first.password)
            node.join(self.first)
            node.start().wait_ready()
        self.first.settings["RNACOS_RAFT_AUTO_INIT"] = "false"

    def stop_all(self):
        for node in self.nodes:
            equal(node.stop(), 0, f"exit code of node {node}")
        self.forget_tokens()

    def backup(self, name):
        file = self.folder / f"{name}.backup"
        self.first.run_locally("backup", file)
        return file

    def restore(self, backup):
        """Replaces all data, as docs/operations/restore.md describes."""
        self.stop_all()
        for node in self.nodes:
            shutil.rmtree(node.data)
        self.first.run_locally("restore", backup)
        for node in self.nodes:
            node.start().wait_ready()

    def skip_days(self, days):
        """Restarts all nodes with a later clock. They delete expired data every second."""
        libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
        check(libraries, "the package faketime is missing")
        self.stop_all()
        self.clock_offset += days * DAY_S
        self.configure(
            LD_PRELOAD=libraries[0],
            FAKETIME=f"+{self.clock_offset}",
            FAKETIME_DONT_FAKE_MONOTONIC="1",
            RNACOS_RETENTION_INTERVAL_MS="1000",
        )
        self.heal()
