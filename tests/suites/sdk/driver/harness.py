"""Tools for the cases: clients of an SDK on a cluster, listeners with timeouts, and checks with explanations."""

import collections
import itertools
import os
import random
import socket
import subprocess
import time

from client import Client, ClientUnavailable, SdkError

Key = collections.namedtuple("Key", "data_id group")


class CheckFailed(Exception):
    """The server did something wrong; the text describes it."""


def check(held, message):
    if not held:
        raise CheckFailed(message)


def equal(found, wanted, what):
    if found != wanted:
        raise CheckFailed(f"{what}: {short(found)}, wanted {short(wanted)}")


def short(value):
    text = repr(value)
    return text if len(text) <= 160 else f"{text[:120]}... ({len(text):,} characters)"


class Run:
    """Execution of a case with an SDK. Its keys are unique, so that cases can share a cluster."""

    _numbers = itertools.count(1)

    def __init__(self, name, sdk, cluster, process, patience, seed):
        self.name = name
        self.sdk = sdk
        self.cluster = cluster
        self.process = process
        # Login of the clients, and the certificate authority if they use TLS: fields of `connect`.
        self.login = cluster.login
        # Factor for all timeouts, for slow or busy machines.
        self.patience = patience
        self.random = random.Random(f"{seed} {sdk.name} {name}")
        self.notes = []
        self.heard = []
        self.clients = []
        self.others = []

    def node(self, number):
        return self.cluster.nodes[number % len(self.cluster.nodes)]

    def key(self, prefix=""):
        return Key(f"{prefix}{self.name}-{next(self._numbers)}", f"G_{self.sdk.name}")

    def client(self, name, node=0, namespace="", servers=None, login=None):
        client = ConfigClient(self, f"{self.name}-{name}")
        client.connect(servers or [self.node(node).address], namespace, login or self.login)
        self.clients.append(client)
        return client

    def folder(self, name):
        """Directory for an additional process of this case."""
        return os.path.join(self.cluster.scratch, "..", f"{self.name}-{name}-{next(self._numbers)}")

    def another(self, name):
        """Starts another process of the same SDK, which the case may kill."""
        scratch = self.folder(name)
        process = Client(self.sdk.command(scratch), scratch)
        self.others.append(process)
        return process

    def settle(self, *clients, keys=0):
        """Waits until the server knows the listeners that were just added.

        No SDK reports this. Most send the request at once, some only every 5 s. The Go SDK forgets a notification that
        arrives while it handles the answer to a listen request. With thousands of keys that can take long, so the quirk
        `bulk` adds time. For a few keys a first change is a faster way to make sure.
        """
        bulk = self.sdk.quirks.get("bulk", 0) + keys / 1000 if keys else 0
        time.sleep(0.5 + bulk * self.patience)

    def fill(self, keys, content):
        for key in keys:
            self.cluster.publish(key.data_id, key.group, content)

    def connected_node(self, client, process=None):
        """The node to which the client is connected. If there are several, the one with the most connections."""
        found = collections.Counter()
        ports = {}
        for node in self.cluster.nodes:
            ports[node.http] = ports[node.grpc] = node
        for port in (process or self.process).ports():
            if port in ports:
                found[ports[port].number] += 1
        check(found, "the client is connected to no node")
        return self.cluster.nodes[found.most_common(1)[0][0] - 1]

    def own_addresses(self):
        """All addresses of this machine that an SDK may report as its own."""
        found = {"127.0.0.1"}
        try:
            found.update(subprocess.run(["hostname", "-I"], capture_output=True, text=True, check=True).stdout.split())
        except (OSError, subprocess.CalledProcessError):
            pass
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            try:
                # This sends nothing, but selects the local address for outgoing traffic.
                probe.connect(("192.0.2.1", 9))
                found.add(probe.getsockname()[0])
            except OSError:
                pass
        return sorted(address for address in found if ":" not in address)

    def note(self, text):
        self.notes.append(text)

    def record_error(self, error):
        """Keeps the text of an expected error. It is shown if the case fails later."""
        self.heard.append(str(error)[:200])

    def close(self):
        """Closes all clients at the same time, since the Python SDK needs up to 5 s for each."""
        for process in self.others:
            process.kill()
            process.close()
        if self.process is None:
            return
        try:
            calls = [self.process.begin("close", client=client.name) for client in self.clients]
        except ClientUnavailable:
            return
        for call in calls:
            try:
                self.process.finish(call)
            except (SdkError, ClientUnavailable):
                pass


class ConfigClient:
    """A client object within the SDK's process, with the calls of the line protocol as methods."""

    def __init__(self, run, name):
        self.run = run
        self.name = name
        self.process = run.process

    def connect(self, servers, namespace, login):
        self.process.call(
            "connect", 60, client=self.name, servers=servers, namespace=namespace, timeoutMs=10000, **login
        )

    def begin(self, op, key, **fields):
        return self.process.begin(op, client=self.name, dataId=key.data_id, group=key.group, timeoutMs=10000, **fields)

    def finish(self, call, within=30):
        return self.process.finish(call, within * self.run.patience)

    def call(self, op, key, within=30, **fields):
        return self.finish(self.begin(op, key, **fields), within)

    def get(self, key, within=30):
        return self.call("get", key, within)

    def publish(self, key, content, within=30):
        return self.call("publish", key, within, content=content, type="text")

    def remove(self, key):
        return self.call("remove", key)

    def begin_cas(self, key, content, md5):
        return self.begin("cas", key, content=content, md5=md5, type="text")

    def eventually(self, key, wanted, within=5):
        """Reads until the content is as expected, since nodes may be slightly behind. Returns the last content."""
        deadline = time.monotonic() + within * self.run.patience
        while True:
            found = self.get(key, within=60)
            if found == wanted or time.monotonic() > deadline:
                return found
            time.sleep(0.05)

    def listen(self, key, op="listen"):
        listener = Listener(self, f"{self.name}/{key.data_id}")
        self.call(op, key, listener=listener.name)
        return listener

    def listen_all(self, keys, known):
        listeners, calls = [], []
        for key in keys:
            listener = Listener(self, f"{self.name}/{key.data_id}")
            listeners.append(listener)
            calls.append(self.begin("listen", key, listener=listener.name, known=known.get(key)))
        for call in calls:
            self.finish(call, 120)
        return listeners


class Listener:
    def __init__(self, client, name):
        self.client = client
        self.name = name

    def wait_notified(self, content, within=10):
        """Waits for a change to this content (None: a removal). Returns the seconds waited, or raises CheckFailed."""
        began = time.monotonic()
        if self.wait(lambda event: (event["content"] or None) == content, within) is None:
            raise CheckFailed(
                f"listener {self.name} did not get {short(content)} within {within * self.client.run.patience:.0f} s, "
                f"only {', '.join(map(short, self.contents()[-5:])) or 'nothing'}"
            )
        return time.monotonic() - began

    def wait(self, wanted, within=10):
        within *= self.client.run.patience
        return self.client.process.wait_event(
            lambda event: event.get("listener") == self.name and wanted(event), within
        )

    def events(self):
        return self.client.process.events(self.name)

    def contents(self):
        return [event["content"] for event in self.events()]
