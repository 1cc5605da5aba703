"""Cases for services in which clients and nodes die. Running instances stay listed, and dead ones are removed."""

import time

from naming import ServicePoller, heartbeat_times, instance, listed, names, registry, service, wait_on_all_nodes, where
from testkit import check, equal

# Timeouts for SDKs with heartbeats: a silent instance is unhealthy after 3 s and removed after 6 s. The server
# checks this every 5 s.
SOON = heartbeat_times(1, 3, 6)
# Longer timeouts: unhealthy after 8 s, removed after 12 s. The Node SDK uses one interval for the heartbeats of all
# instances, up to 5 s.
LATER = heartbeat_times(4, 8, 12)
# Grace period: the time for which the records of a lost node are kept, so that its clients can register elsewhere.
GRACE = 45
# Maximum time for which an instance may be missing while it moves to another node. SDKs register again every 3 s.
MOVING = 5
# For this time after its start, a single node does not take a service without instances for empty.
CLIENT_WAIT = 15
# A connection that closes at a lower age may have been replaced by a second reconnect.
SECOND_RECONNECT_WINDOW_S = 20


def short_lived_instance(run, number, **more):
    """An instance whose loss is noticed soon, whether its SDK uses heartbeats or a connection."""
    return instance(number, metadata=SOON if run.sdk.http else {}, **more)


def end(run):
    """Maximum time in seconds until an instance is removed after kill -9 of its process."""
    return 6 + 5 + 2 if run.sdk.http else 5


def resubscribe_timeout(run):
    """Maximum time in seconds until a subscriber is notified of a change after its connection broke."""
    return run.sdk.quirks.get("again", run.sdk.quirks.get("redo", run.sdk.push_timeout))


def wait_until_stable(run, shop, wanted):
    """Waits until every node lists the instances, also after the first heartbeat. The Node SDK sends it after 10 s."""
    wait_on_all_nodes(run, shop, wanted)
    if "late beat" in run.sdk.quirks:
        time.sleep(12)
        wait_on_all_nodes(run, shop, wanted)


def gone(run):
    """After kill -9 of a process every node soon removes its instance. Another instance stays listed throughout."""
    process = run.another("provider")
    victim, stays, shop = registry(run, "victim", 0, process=process), registry(run, "stays", 1), service(run)
    one, two = short_lived_instance(run, 1), short_lived_instance(run, 2)
    victim.register(shop, one)
    stays.register(shop, two)
    wait_until_stable(run, shop, [one, two])
    watch = registry(run, "watcher", 2).subscribe(shop).initially([one, two])
    process.kill()
    killed = time.monotonic()
    wait_on_all_nodes(run, shop, [two], within=end(run))
    run.note(f"gone after {time.monotonic() - killed:.1f} s")
    watch.until([two])
    missing, _ = watch.gaps([two], killed)
    equal(missing, 0, "seconds for which a subscriber missed the live instance")


def owners(run):
    """Two processes register the same instance. It stays listed as long as one of them runs, and is then removed."""
    processes = [run.another(name) for name in ("first", "second")]
    shop, one, other = service(run), short_lived_instance(run, 1), short_lived_instance(run, 2)
    for number, process in enumerate(processes):
        registry(run, f"owner{number}", number, process=process).register(shop, one)
    registry(run, "other", 2).register(shop, other)
    wait_until_stable(run, shop, [one, other])
    watch = registry(run, "watcher", 2).subscribe(shop).initially([one, other])
    poller = ServicePoller(run, shop)
    began = time.monotonic()
    processes[0].kill()
    time.sleep(end(run) + 5)
    wait_on_all_nodes(run, shop, [one, other])
    seen = {"subscriber": watch.gaps([one, other], began), "query": poller.gaps([one, other], began)}
    for who, (missing, _) in seen.items():
        equal(missing, 0, f"seconds for which the instance was missing after one of its owners died, by {who}")
    # Other clients have connected from the same address, so an earlier exit would look like a second reconnect.
    time.sleep(max(0, began + SECOND_RECONNECT_WINDOW_S - time.monotonic()))
    processes[1].kill()
    wait_on_all_nodes(run, shop, [other], within=end(run))
    watch.until([other])


def beats(run):
    """SDKs of 1.x keep instances alive by heartbeats. Without them an instance becomes unhealthy and then expires."""
    process = run.another("provider")
    provider, shop = registry(run, "provider", 0, process=process), service(run)
    usual, quick = instance(1), instance(2, metadata=LATER)
    provider.register(shop, usual)
    provider.register(shop, quick)
    wait_on_all_nodes(run, shop, [usual, quick])
    watch = registry(run, "watcher", 1).subscribe(shop)
    # This is longer than the default timeouts of 15 s and 30 s. The Node SDK sends its first heartbeat after 10 s.
    began = time.monotonic()
    while time.monotonic() < began + 38:
        time.sleep(0.5)
        late = time.monotonic() > began + 15
        for node in run.cluster.nodes:
            hosts = listed(node, shop)
            healthy = names(one for one in hosts or [] if one["healthy"])
            wanted = [where(usual), where(quick)] if late else [where(usual)]
            check(
                set(wanted) <= set(healthy),
                f"node {node.number} after {time.monotonic() - began:.0f} s of beats: healthy are {healthy}",
            )

    def is_unhealthy(hosts):
        return names(hosts) == [where(usual)] and not hosts[0]["healthy"]

    process.kill()
    killed = time.monotonic()
    wait_on_all_nodes(run, shop, [usual, {**quick, "healthy": False}], within=8 + 5 + 2)
    run.note(f"unhealthy after {time.monotonic() - killed:.1f} s")
    wait_on_all_nodes(run, shop, [usual], within=12 + 5 + 2)
    run.note(f"gone after {time.monotonic() - killed:.1f} s")
    wait_on_all_nodes(run, shop, is_unhealthy, within=15 + 5 + 2)
    watch.until(is_unhealthy)


def udp(run):
    """SDKs of 1.x with a UDP port are notified of three changes within 2 s each. Their polls come only every 10 s."""
    a, b, shop = registry(run, "a", 0), registry(run, "b", 1), service(run)
    stays = instance(1)
    a.register(shop, stays)
    wait_on_all_nodes(run, shop, [stays])
    watch = b.subscribe(shop)
    watch.until([stays])
    took = []
    for number in range(2, 5):
        a.register(shop, instance(number))
        everyone = [stays, *(instance(each) for each in range(2, number + 1))]
        took.append(watch.until(everyone, within=2))
    run.note(f"{max(took):.2f} s at most")


def restart(run):
    """A single node is stopped or killed, and started again. All instances return, and no pushed list is empty."""
    provider, watcher, shop, node = registry(run, "provider"), registry(run, "watcher"), service(run), run.node(0)
    one = instance(1)
    provider.register(shop, one)
    wait_until_stable(run, shop, [one])
    watch = watcher.subscribe(shop).initially([one])
    poller = ServicePoller(run, shop)
    for end_ in (node.stop, node.kill):
        began = time.monotonic()
        end_()
        run.cluster.heal()
        ready = time.monotonic()
        # The child's own service is empty, so the node cannot know yet whether the parent's list applies.
        wait_on_all_nodes(run, shop, [one], within=MOVING + (CLIENT_WAIT if run.cluster.child else 0))
        run.note(f"listed {time.monotonic() - ready:.1f} s after it serves again")
        time.sleep(3)
        judge(run, watch, poller, [one], began)
    # The subscription must work again, too.
    second = instance(2)
    registry(run, "late").register(shop, second)
    watch.until([one, second], resubscribe_timeout(run))
    # For 15 s after its start, the node rejects queries of unknown services, which later cases send.
    unknown = service(run, "unknown")
    run.eventually("the list of an unknown service", lambda: listed(node, unknown), [], within=20)


def kill(run):
    """After kill -9 of a provider's node no list is empty. The instance stays listed, also after the grace period."""
    shop, process = service(run), run.another("provider")
    provider = registry(run, "provider", servers=run.cluster.addresses, process=process)
    one, two, three, four = (instance(number) for number in range(1, 5))
    provider.register(shop, one)
    victim = run.node(1) if run.sdk.http else run.connected_node(process)
    rest = [node for node in run.cluster.nodes if node is not victim]
    registry(run, "second", servers=[node.address for node in rest]).register(shop, two)
    other = registry(run, "other", servers=[node.address for node in rest])
    wait_until_stable(run, shop, [one, two])
    watches = [provider.subscribe(shop), registry(run, "watcher", servers=[rest[0].address]).subscribe(shop)]
    for watch in watches:
        watch.initially([one, two])
    poller = ServicePoller(run, shop)
    began = time.monotonic()
    victim.kill()
    # This change comes before the clients of the killed node have subscribed again. They must still learn of it.
    other.register(shop, three)
    for watch in watches:
        watch.until([one, two, three], resubscribe_timeout(run) + 5)
    run.note(f"concurrent change notified after {time.monotonic() - began:.1f} s")
    wait_on_all_nodes(run, shop, [one, two, three], within=run.sdk.quirks.get("redo", 10))
    time.sleep(max(0, began + GRACE + 8 - time.monotonic()))
    wait_on_all_nodes(run, shop, [one, two, three])
    for watch in watches:
        judge(run, watch, poller, [one, two], began)
    run.cluster.heal()
    wait_on_all_nodes(run, shop, [one, two, three])
    time.sleep(3)
    judge(run, watches[0], poller, [one, two], began)
    registry(run, "fourth", servers=[victim.address]).register(shop, four)
    for watch in watches:
        watch.until([one, two, three, four], resubscribe_timeout(run))


def both(run):
    """If a client dies together with its node, its instance is kept for the grace period and then removed."""
    shop, process = service(run), run.another("provider")
    victim, lost, stays = run.node(2), short_lived_instance(run, 1), short_lived_instance(run, 2)
    registry(run, "provider", servers=[victim.address], process=process).register(shop, lost)
    registry(run, "other", servers=[run.node(0).address]).register(shop, stays)
    wait_until_stable(run, shop, [lost, stays])
    watch = registry(run, "watcher", servers=[run.node(1).address]).subscribe(shop).initially([lost, stays])
    # This simulates a power failure of a machine with both: neither notices the end of the other.
    process.freeze()
    began = time.monotonic()
    victim.kill()
    process.kill()
    if not run.sdk.http:
        time.sleep(GRACE - 10)
        wait_on_all_nodes(run, shop, [lost, stays], within=0)
    wait_on_all_nodes(run, shop, [stays], within=GRACE + 20)
    run.note(f"gone after {time.monotonic() - began:.1f} s")
    watch.until([stays])
    run.cluster.heal()
    wait_on_all_nodes(run, shop, [stays])
    time.sleep(3)
    wait_on_all_nodes(run, shop, [stays])
    missing, _ = watch.gaps([stays], began)
    equal(missing, 0, "seconds for which a subscriber missed the live instance")


def rolling(run):
    """Three nodes are restarted in turn. No subscriber gets an empty list, or misses an instance for long."""
    shop, process = service(run), run.another("providers")
    all_ = [instance(number) for number in (1, 2, 3)]
    providers = [registry(run, f"of-{where(one)}", servers=run.cluster.addresses, process=process) for one in all_]
    for provider, one in zip(providers, all_):
        provider.register(shop, one)
    wait_until_stable(run, shop, all_)
    watchers = [registry(run, f"watcher{number}", servers=run.cluster.addresses) for number in range(2)]
    watches = [watcher.subscribe(shop) for watcher in watchers]
    for watch in watches:
        watch.initially(all_)
    poller = ServicePoller(run, shop)
    began = time.monotonic()
    for node in run.cluster.nodes:
        run.cluster.restart(node)
        wait_on_all_nodes(run, shop, all_, within=run.sdk.quirks.get("redo", 10))
        time.sleep(2)
    time.sleep(5)
    for watch in watches:
        judge(run, watch, poller, all_, began)
    late = instance(4)
    registry(run, "late").register(shop, late)
    for watch in watches:
        watch.until([*all_, late], resubscribe_timeout(run))


def judge(run, watch, poller, all_, since):
    """Checks that no pushed or queried list was empty, and that no instance was missing for long."""
    told, asked = watch.gaps(all_, since), poller.gaps(all_, since)
    run.note(f"missing {told[0]:.1f} s in pushes, {asked[0]:.1f} s in queries")
    wrong = []
    for who, (missing, empty) in (("pushed to a subscriber", told), ("answered to queries", asked)):
        if empty:
            wrong.append(f"{empty} empty lists {who}")
        if missing > MOVING * run.patience:
            wrong.append(f"an instance was missing for {missing:.1f} s in lists {who}")
    check(not wrong, f"{'; '.join(wrong)}; pushed lists: {[names(it) for at, it in watch.lists() if at >= since][-6:]}")


# Name, function, test tier, required number of nodes (0: any).
CASES = [
    ("gone", gone, "full", 0),
    ("owners", owners, "full", 0),
    ("beats", beats, "full", 0),
    ("udp", udp, "full", 0),
    ("n-restart", restart, "full", 1),
    ("n-kill", kill, "full", 3),
    ("n-both", both, "full", 3),
    ("n-rolling", rolling, "full", 3),
]
