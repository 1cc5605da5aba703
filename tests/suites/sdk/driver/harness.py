"""Tools for the cases: clients of an SDK on a cluster, listeners with timeouts, and checks with explanations."""

import collections
import contextlib
import itertools
import random
import socket
import time

from client import Client, ClientUnavailable, SdkError
from testkit import CheckFailed, check, eventually, execute, short

Key = collections.namedtuple("Key", "data_id group")
# The operations that a client with `reads_in` sends to that namespace.
READS = {"get", "listen", "instances", "select", "pick", "subscribe", "unsubscribe", "services"}


class Run(contextlib.ExitStack):
    """Execution of a case with an SDK. Its keys are unique, so that cases can share a cluster."""

    _numbers = itertools.count(1)

    def __init__(self, name, sdk, cluster, process, patience, seed):
        super().__init__()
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
        self.callback(self.close_clients)

    def node(self, number):
        return self.cluster.nodes[number % len(self.cluster.nodes)]

    def key(self, prefix=""):
        return Key(f"{prefix}{self.name}-{next(self._numbers)}", f"G_{self.sdk.name}")

    def client(self, name, node=0, namespace="", servers=None, login=None):
        servers = servers or [self.node(node).address]
        reads_in = self.child_of(namespace)
        self.clients.append(ConfigClient(self, name, servers, None, login, reads_in, namespace=namespace))
        return self.clients[-1]

    def child_of(self, namespace: str) -> str | None:
        """With `--inherited`, the namespace in which a client of `public` reads."""
        return self.cluster.child if namespace in ("", "public") else None

    def pair(self):
        """Two clients for configs, on different nodes if there are several."""
        return self.client("a", 0), self.client("b", 1)

    def folder(self, name):
        """Directory for an additional process of this case."""
        return self.cluster.folder.parent / f"{self.name}-{name}-{next(self._numbers)}"

    def another(self, name, command=None):
        """Starts another process, by default of the same SDK, which the case may kill. `command` gets its directory."""
        scratch = self.folder(name)
        process = Client((command or self.sdk.command)(scratch), scratch, within=60 * self.patience)
        self.callback(process.kill)
        return process

    def eventually(self, what, read, wanted=bool, within=5, pause=0.1, retried=()):
        """Reads until the result is as expected, since nodes may be slightly behind."""
        return eventually(what, read, wanted, within * self.patience, pause, retried)

    def settle(self, keys=0):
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

    def connected_node(self, process):
        """The node to which the process is connected. If there are several, the one with the most connections."""
        nodes = {port: node for node in self.cluster.nodes for port in (node.port, node.grpc_port)}
        found = collections.Counter(nodes[port] for port in process.ports() if port in nodes)
        check(found, "the client is connected to no node")
        return found.most_common(1)[0][0]

    def own_addresses(self):
        """All addresses of this machine that an SDK may report as its own."""
        found = {"127.0.0.1", *execute("hostname", "-I", code=None).out.split()}
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe, contextlib.suppress(OSError):
            # This sends nothing, but selects the local address for outgoing traffic.
            probe.connect(("192.0.2.1", 9))
            found.add(probe.getsockname()[0])
        return sorted(address for address in found if ":" not in address)

    def note(self, text):
        self.notes.append(text)

    @contextlib.contextmanager
    def tolerating(self, *errors):
        """Ends the block at an SdkError or one of these. Its text is shown if the case fails later."""
        try:
            yield
        except (SdkError, *errors) as error:
            self.heard.append(str(error)[:200])

    def close_clients(self):
        """Closes all clients at the same time, since the Python SDK needs up to 5 s for each."""
        with contextlib.suppress(ClientUnavailable):
            names = [name for client in self.clients for name in client.connected]
            for call in [self.process.begin("close", client=name) for name in names]:
                with contextlib.suppress(SdkError):
                    self.process.finish(call)


class Session:
    """A client object within an SDK's process. Subclasses have the calls of the line protocol as methods.

    With `reads_in`, it is two client objects: one writes, and the other reads in that namespace. With several servers,
    each connects when it is first used, so that a case can find the node of a reader.
    """

    # Additional fields of `connect`.
    kind: dict[str, str] = {}

    def __init__(self, run, name, servers, process=None, login=None, reads_in=None, **more):
        self.run, self.name, self.process = run, f"{run.name}-{name}", process or run.process
        self.options = {"servers": servers, "namespace": "", "timeoutMs": 10000, **self.kind}
        self.options |= (login or run.login) | more
        self.reads_in = reads_in
        self.connected = []
        if reads_in is None or len(servers) == 1:
            self.client_for("publish")
            self.client_for("get")

    def connect(self, name: str, **options: str) -> str:
        if name not in self.connected:
            self.process.call("connect", 60 * self.run.patience, client=name, **(self.options | options))
            self.connected.append(name)
        return name

    def client_for(self, op: str) -> str:
        """The name of the client object that runs this operation."""
        if self.reads_in and op in READS:
            return self.connect(f"{self.name}-in-child", namespace=self.reads_in)
        return self.connect(self.name)


class ConfigClient(Session):
    def begin(self, op, key, **fields):
        client = self.client_for(op)
        return self.process.begin(op, client=client, dataId=key.data_id, group=key.group, timeoutMs=10000, **fields)

    def finish(self, call, within=30):
        return self.process.finish(call, within * self.run.patience)

    def call(self, op, key, within=30, **fields):
        return self.finish(self.begin(op, key, **fields), within)

    def get(self, key, within=30):
        return self.call("get", key, within)

    def try_publish(self, key, content, within=30):
        return self.call("publish", key, within, content=content, type="text")

    def publish(self, key, content, within=30):
        check(self.try_publish(key, content, within), f"{self.name} could not publish {short(content)}")

    def remove(self, key):
        check(self.call("remove", key), f"{self.name} could not remove {key.data_id}")

    def begin_cas(self, key, content, md5):
        return self.begin("cas", key, content=content, md5=md5, type="text")

    def eventually(self, key, wanted, what="content", within=5):
        self.run.eventually(f"{self.name}: {what}", lambda: self.get(key, within=60), wanted, within, 0.05)

    def listen(self, key, op="listen"):
        listener = Listener(self, f"{self.name}/{key.data_id}")
        self.call(op, key, listener=listener.name)
        return listener

    def watch(self, key):
        """Adds a listener, and waits until the server knows it."""
        listener = self.listen(key)
        self.run.settle()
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
        if not self.wait(lambda event: (event["content"] or None) == content, within):
            raise CheckFailed(
                f"listener {self.name} did not get {short(content)} within {within * self.client.run.patience:.0f} s, "
                f"only {', '.join(map(short, self.contents()[-5:])) or 'nothing'}"
            )
        return time.monotonic() - began

    def expect_event(self, **fields):
        check(self.wait(lambda event: fields.items() <= event.items()), f"no event with {fields}: {self.events()}")

    def wait(self, wanted, within=10):
        within *= self.client.run.patience
        return self.client.process.wait_event(
            lambda event: event.get("listener") == self.name and wanted(event), within
        )

    def events(self):
        return self.client.process.events(self.name)

    def contents(self):
        return [event["content"] for event in self.events()]
