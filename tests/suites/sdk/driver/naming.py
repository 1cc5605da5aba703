"""Tools for cases with services: clients that register and subscribe, their notifications, and the nodes' lists."""

import collections
import time
from functools import partial

from client import SdkError
from harness import Listener, Session
from testkit import CheckFailed, check, equal, repeating, short

Service = collections.namedtuple("Service", "name group")


def registry(run, name, node=0, namespace="", servers=None, process=None):
    """Creates a client for services, optionally in another process than that of the case."""
    servers = servers or [run.node(node).address]
    client = Registry(run, name, servers, process, reads_in=run.child_of(namespace), namespace=namespace)
    if process is None:
        run.clients.append(client)
    return client


def service(run, prefix="", group=None):
    key = run.key(prefix)
    return Service(key.data_id, group or key.group)


def instance(number, **more):
    """An instance in the format of the line protocol. Its network is never routed (RFC 5737)."""
    return {
        "ip": f"198.51.100.{number}",
        "port": 8000 + number,
        "weight": 1.0,
        "healthy": True,
        "enabled": True,
        "ephemeral": True,
        "cluster": "DEFAULT",
        "metadata": {},
    } | more


def heartbeat_times(interval, unhealthy, removed):
    """Metadata with the interval of heartbeats and the timeouts of a silent instance, given in seconds."""
    times = {"heart.beat.interval": interval, "heart.beat.timeout": unhealthy, "ip.delete.timeout": removed}
    return {f"preserved.{name}": str(seconds * 1000) for name, seconds in times.items()}


def where(one):
    return f"{one['ip']}:{one['port']}"


def names(hosts):
    return None if hosts is None else sorted(where(one) for one in hosts)


def has(*wanted):
    """A condition for a list: it has exactly the addresses of these instances."""
    return lambda hosts: names(hosts) == names(wanted)


def mismatch(found, wanted):
    """Describes what is wrong with a list, if anything. `wanted`: instances in any order, or a condition."""
    if found is None:
        return "no list"
    if callable(wanted):
        return "" if wanted(found) else f"the unexpected list {short(found)}"
    if names(found) != names(wanted):
        return f"{short(names(found))}, wanted {short(names(wanted))}"
    pairs = zip(sorted(found, key=where), sorted(wanted, key=where))
    return "; ".join(f"{one}, wanted {other}" for one, other in pairs if one != other)


class Registry(Session):
    """A client for services."""

    kind = {"domain": "naming"}

    def call(self, op, service, within=30, **fields):
        fields = {"client": self.client_for(op), "clusters": [], **fields}
        return self.process.call(op, within * self.run.patience, service=service.name, group=service.group, **fields)

    def register(self, service, one):
        check(self.call("register", service, instance=one), "register failed")

    def deregister(self, service, one):
        check(self.call("deregister", service, instance=one), "deregister failed")

    def batch(self, service, all_):
        check(self.call("batch", service, instances=all_), "batch register failed")

    def instances(self, service, *clusters):
        return self.call("instances", service, clusters=list(clusters))

    def select(self, service, *clusters, healthy=True):
        return self.call("select", service, clusters=list(clusters), healthy=healthy)

    def eventually(self, service, wanted, *clusters, within=None, read=None):
        """Reads until the list is as expected, since other nodes may be slightly behind."""
        read = read or self.instances
        within = within or self.run.sdk.push_timeout
        self.run.eventually(f"{self.name} reads", lambda: mismatch(read(service, *clusters), wanted), "", within, 0.05)

    def retry(self, act, within=20):
        """Repeats `act` until it succeeds. After a restart of a node the SDK needs some time to connect again.
        Until then some SDKs answer queries from memory."""
        return self.run.eventually(f"{self.name} is answered", act, lambda _: True, within, 0.2, (SdkError,))

    def subscribe(self, service, *clusters):
        watch = Watch(self, f"{self.name}/{service.name}/{','.join(clusters)}")
        self.call("subscribe", service, clusters=list(clusters), listener=watch.name)
        watch.close = lambda: self.call("unsubscribe", service, clusters=list(clusters), listener=watch.name)
        return watch


class Watch(Listener):
    """A subscription. It keeps every received list with its time."""

    def lists(self):
        return [(event["at"], event["hosts"]) for event in self.events()]

    def latest(self):
        events = self.events()
        return events[-1]["hosts"] if events else None

    def until(self, wanted, within=None):
        """Waits until the last received list is as expected, by default for one push. Returns the time in seconds.

        Earlier lists do not matter, since the server may merge changes.
        """
        began, run = time.monotonic(), self.client.run
        within = (within or run.sdk.push_timeout) * run.patience
        if not self.client.process.wait_for(lambda: not mismatch(self.latest(), wanted), within):
            raise CheckFailed(
                f"subscriber {self.name} within {within:.0f} s received {mismatch(self.latest(), wanted)}; "
                f"{len(self.lists())} lists: {short([names(hosts) for _, hosts in self.lists()[-4:]])}"
            )
        return time.monotonic() - began

    def initially(self, wanted):
        """Waits for the first list. If the SDK does not report that one, this gives it time to read it."""
        if "initial" in self.client.run.sdk.quirks:
            time.sleep(3)
        else:
            self.until(wanted)
        return self

    def gaps(self, all_, since):
        """Longest time that one of the instances was missing since then, and the number of empty lists."""
        return gaps([(at, names(hosts)) for at, hosts in self.lists()], [where(one) for one in all_], since)


def gaps(lists, addresses, since):
    """Longest time that an address was missing from the lists, and the number of empty lists. Each list is valid until
    the next one. So the last list before `since` counts, too."""
    before = [entry for entry in lists if entry[0] < since][-1:]
    after = [entry for entry in lists if entry[0] >= since]
    longest, missing = 0, {}
    for at, hosts in before + after:
        for address in addresses:
            if address in hosts:
                longest = max(longest, at - missing.pop(address, at))
            else:
                missing.setdefault(address, at)
    for at in missing.values():
        longest = max(longest, time.monotonic() - at)
    return longest, sum(1 for _, hosts in after if not hosts)


def listed(node, service, namespace=None, clusters=None):
    """List from a node over HTTP, in the format of the line protocol; None if the node does not answer."""
    namespace = namespace or node.reads_in
    key = {"serviceName": service.name, "groupName": service.group, "namespaceId": namespace, "clusters": clusters}
    reply = node.exchange("GET", "/v1/ns/instance/list", key | {"healthyOnly": False}, timeout=3)
    if reply.status != 200:
        return None
    hosts = [host | {"cluster": host["clusterName"]} for host in reply.json()["hosts"]]
    return [{field: host[field] for field in instance(0)} for host in hosts]


def wait_on_all_nodes(run, service, wanted, within=10, **more):
    """Waits until the list of every running node is as expected."""

    def wrong_lists():
        running = [node for node in run.cluster.nodes if node.is_running]
        return {node.number: wrong for node in running if (wrong := mismatch(listed(node, service, **more), wanted))}

    run.eventually(f"wrong lists of {service.name}, by node", wrong_lists, {}, within)


def instance_request(node, method, service, one):
    """Registers, changes or removes an instance over HTTP, independently of the tested client. Sends no heartbeats."""
    fields = {name: one[name] for name in ("ip", "port", "weight", "enabled", "ephemeral", "metadata")}
    key = {"serviceName": service.name, "groupName": service.group, "clusterName": one["cluster"]}
    equal(node.request(method, "/v1/ns/instance", **key, **fields), "ok", f"{method} over HTTP")


class ServicePoller:
    """Queries a service from every node that answers until the case ends, like clients without a subscription."""

    def __init__(self, run, service):
        self.lists = {node: [] for node in run.cluster.nodes}
        for node in run.cluster.nodes:
            run.enter_context(repeating(partial(self._query, node, service), 0.1))

    def _query(self, node, service):
        if (hosts := listed(node, service)) is not None:
            self.lists[node].append((time.monotonic(), names(hosts)))

    def gaps(self, all_, since):
        """Longest time that an instance was missing, and number of empty answers, both of the worst node."""
        found = [gaps(lists, [where(one) for one in all_], since) for lists in self.lists.values() if lists]
        return max(longest for longest, _ in found), sum(empty for _, empty in found)
