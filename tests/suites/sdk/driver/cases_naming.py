"""Cases for services, common to all SDKs. Those in which processes die are in `cases_naming_faults.py`."""

import time

from naming import (
    Watch,
    has,
    heartbeat_times,
    instance,
    instance_request,
    names,
    registry,
    service,
    wait_on_all_nodes,
    where,
)
from testkit import CheckFailed, check, equal


def register(run):
    """Every node lists a registered instance with all its properties, and no longer after its deregistration."""
    a, b, shop = registry(run, "a", 0), registry(run, "b", 1), service(run)
    one = instance(1, weight=2.5, metadata={"zone": "a b", "emoji": "😀", "quote": "\"'\\"})
    a.register(shop, one)
    a.eventually(shop, [one], within=5)
    b.eventually(shop, [one], within=5)
    wait_on_all_nodes(run, shop, [one])
    changed = instance(1, weight=0.5, metadata={"zone": "c"})
    a.register(shop, changed)
    a.eventually(shop, [changed], within=5)
    b.eventually(shop, [changed])
    wait_on_all_nodes(run, shop, [changed])
    a.deregister(shop, one)
    wait_on_all_nodes(run, shop, [])
    if "empties" not in run.sdk.quirks:
        b.eventually(shop, [])
    # Deregistering an instance that does not exist succeeds.
    a.deregister(shop, one)


def batch(run):
    """A client registers several instances at once. The next batch replaces them. Single ones can be deregistered."""
    a, b, shop = registry(run, "a", 0), registry(run, "b", 1), service(run)
    all_ = [instance(number, weight=float(number), metadata={"n": str(number)}) for number in range(1, 6)]
    watch = b.subscribe(shop)
    a.batch(shop, all_)
    wait_on_all_nodes(run, shop, all_)
    watch.until(all_)
    fewer = [all_[1], all_[3]]
    a.batch(shop, fewer)
    wait_on_all_nodes(run, shop, fewer)
    watch.until(fewer)
    if "unbatch" not in run.sdk.quirks:
        check(a.call("unbatch", shop, instances=[all_[3]]), "deregistering one instance of a batch failed")
        wait_on_all_nodes(run, shop, [all_[1]])
        watch.until([all_[1]])
    # A single registration replaces the batch, since a client has one set of instances per service.
    alone = instance(9)
    a.batch(shop, [alone])
    wait_on_all_nodes(run, shop, [alone])
    b.eventually(shop, [alone])


def subscribe(run):
    """A subscriber is notified of existing, new, changed and removed instances of its service, and of nothing else."""
    a, b, shop, other = registry(run, "a", 0), registry(run, "b", 1), service(run), service(run)
    first, second = instance(1), instance(2)
    nothing_yet = b.subscribe(other)
    a.register(shop, first)
    wait_on_all_nodes(run, shop, [first])
    watch = b.subscribe(shop).initially([first])
    c = registry(run, "c", 2)
    c.register(shop, second)
    took = [watch.until([first, second])]
    changed = instance(2, metadata={"color": "blue"}, weight=3.0)
    c.register(shop, changed)
    took.append(watch.until([first, changed]))
    c.deregister(shop, changed)
    took.append(watch.until([first]))
    if "empties" not in run.sdk.quirks:
        a.deregister(shop, first)
        took.append(watch.until([]))
        a.register(shop, first)
        took.append(watch.until([first]))
    run.note(f"{max(took) * 1000:.0f} ms at most")
    check(not any(hosts for _, hosts in nothing_yet.lists()), "notifications for another service")
    told = len(watch.lists())
    watch.close()
    c.register(shop, second)
    wait_on_all_nodes(run, shop, [first, second])
    time.sleep(2)
    equal(len(watch.lists()), told, "lists pushed after the subscription ended")


def idle(run):
    """Registering the same instance again causes no notification."""
    a, b, shop = registry(run, "a", 0), registry(run, "b", 1), service(run)
    one = instance(1)
    a.register(shop, one)
    watch = b.subscribe(shop)
    wait_on_all_nodes(run, shop, [one])
    watch.initially([one])
    time.sleep(2)
    told = len(watch.lists())
    for _ in range(5):
        a.register(shop, one)
    # The Node SDK would learn of a change with its next poll.
    time.sleep(run.sdk.push_timeout)
    equal(len(watch.lists()), told, "lists pushed while nothing changed")


def select(run):
    """Only healthy instances with a weight above 0 are selected, and those with a higher weight more often."""
    a, shop = registry(run, "a"), service(run)
    light, heavy, resting = instance(1), instance(2, weight=9.0), instance(3, weight=0.0)
    # This instance gets no heartbeats. It becomes unhealthy after 2 s and is removed after a minute.
    ill = instance(4, metadata=heartbeat_times(1, 2, 60))
    for one in (light, heavy):
        registry(run, f"of-{where(one)}").register(shop, one)
    instance_request(run.node(0), "POST", shop, resting)
    instance_request(run.node(1), "POST", shop, ill)
    ill = {**ill, "healthy": False}
    wait_on_all_nodes(run, shop, [light, heavy, resting, ill])
    wanted = [light, heavy, resting] if "weightless" in run.sdk.quirks else [light, heavy]
    a.eventually(shop, wanted, read=a.select)
    if "both healths" not in run.sdk.quirks:
        equal(names(a.select(shop, healthy=False)), [where(ill)], "selected unhealthy instances")
    if "pick" in run.sdk.quirks:
        return
    picked = a.call("pick", shop, count=300)
    equal(sorted(picked), [where(light), where(heavy)], "selected instances")
    # 270 expected, standard deviation 5.2.
    check(
        238 <= picked[where(heavy)] <= 299,
        f"of 300 picks the instance with nine times the weight got {picked[where(heavy)]}",
    )


def disabled(run):
    """Disabled instances are not listed. If an operator has disabled one, a new registration does not enable it."""
    a, b, shop = registry(run, "a", 0), registry(run, "b", 1), service(run)
    one, two, off = instance(1), instance(2), instance(3, enabled=False)
    a.register(shop, one)
    registry(run, "c").register(shop, off)
    registry(run, "d").register(shop, two)
    wait_on_all_nodes(run, shop, [one, two])
    b.eventually(shop, [one, two], within=5)
    # This must be a new client, since the Go and Python SDKs do not report a list that they already know.
    watch = registry(run, "watcher", 1).subscribe(shop).initially([one, two])
    instance_request(run.node(2), "PUT", shop, {**two, "enabled": False})
    wait_on_all_nodes(run, shop, [one])
    watch.until([one])
    a.register(shop, {**one, "metadata": {"again": "1"}})
    wait_on_all_nodes(run, shop, [{**one, "metadata": {"again": "1"}}])
    instance_request(run.node(1), "PUT", shop, two)
    wait_on_all_nodes(run, shop, has(one, two))
    watch.until(has(one, two))


def clusters(run):
    """The same address in two clusters is two instances. Queries and subscriptions can be limited to clusters."""
    a, b, c, shop = registry(run, "a", 0), registry(run, "b", 1), registry(run, "c", 2), service(run)
    east, west, both = instance(1, cluster="EAST"), instance(2, cluster="WEST"), instance(3, cluster="BOTH")
    a.register(shop, east)
    b.register(shop, west)
    c.register(shop, both)
    wait_on_all_nodes(run, shop, [east, west, both])
    wait_on_all_nodes(run, shop, [east], clusters="EAST")
    wait_on_all_nodes(run, shop, [east, both], clusters="EAST,BOTH")
    wait_on_all_nodes(run, shop, [], clusters="NORTH")
    reader = registry(run, "reader", 1)
    reader.eventually(shop, [east], "EAST")
    reader.eventually(shop, [east, both], "EAST", "BOTH")
    reader.eventually(shop, [west], "WEST", read=reader.select)
    watch = registry(run, "watcher", 2).subscribe(shop, "EAST").initially([east])
    changed = instance(1, cluster="EAST", metadata={"v": "2"})
    b.register(shop, instance(2, cluster="WEST", metadata={"v": "2"}))
    a.register(shop, changed)
    watch.until([changed])
    told = {where(one) for _, hosts in watch.lists() for one in hosts}
    equal(told, {where(east)}, "instances pushed to a subscriber of one cluster")


def groups(run):
    """Groups and namespaces separate services with the same name. "" and "public" are the same namespace."""
    shop, default = service(run), service(run, group="DEFAULT_GROUP")
    default = default._replace(name=shop.name)
    seats = {
        spelling: registry(run, f"of-{spelling or 'empty'}", number, namespace=spelling)
        for number, spelling in enumerate(("", "public", "sdk-own"))
    }
    mine, theirs, elsewhere = instance(1), instance(2), instance(3)
    watches = {spelling: seat.subscribe(shop) for spelling, seat in seats.items()}
    seats[""].register(shop, mine)
    seats["public"].register(default, theirs)
    seats["sdk-own"].register(shop, elsewhere)
    wait_on_all_nodes(run, shop, [mine])
    wait_on_all_nodes(run, shop, [mine], namespace="public")
    wait_on_all_nodes(run, default, [theirs])
    wait_on_all_nodes(run, shop, [elsewhere], namespace="sdk-own")
    for spelling in ("", "public"):
        seats[spelling].eventually(shop, [mine])
        seats[spelling].eventually(default, [theirs])
    seats["sdk-own"].eventually(shop, [elsewhere])
    equal(seats["sdk-own"].instances(default), [], "a group of another namespace")
    if "initial" in run.sdk.quirks or "one ear" in run.sdk.quirks:
        return
    for spelling, wanted in (("", mine), ("public", mine), ("sdk-own", elsewhere)):
        watches[spelling].until([wanted])
        told = {where(one) for _, hosts in watches[spelling].lists() for one in hosts}
        equal(told, {where(wanted)}, f"instances pushed to a subscriber in {spelling!r}")


def services(run):
    """The services of a group are listed in pages with their total number, without those of other groups."""
    a, b = registry(run, "a", 0), registry(run, "b", 1)
    group = f"LIST_{run.sdk.name}_{run.key().data_id}"
    shops = [service(run, f"list{number}-", group) for number in range(7)]
    a.register(service(run), instance(9))
    for number, shop in enumerate(shops):
        a.register(shop, instance(number + 1))
    for shop in shops:
        wait_on_all_nodes(run, shop, lambda hosts: len(hosts) == 1)
    found = []
    for page, wanted in ((1, 3), (2, 3), (3, 1), (4, 0)):
        answer = b.call("services", shops[0], pageNo=page, pageSize=3)
        equal(answer["count"], 7, f"services counted on page {page}")
        equal(len(answer["names"] or []), wanted, f"services on page {page}")
        found += answer["names"] or []
    equal(sorted(found), sorted(shop.name for shop in shops), "services of the group")


def watch(run):
    """A fuzzy watch reports existing, created and deleted services that match its pattern, and no others."""
    a, b = registry(run, "a", 0), registry(run, "b", 1)
    prefix = f"watched-{run.key().data_id}"
    there = [service(run, f"{prefix}-") for _ in range(3)]
    for number, shop in enumerate([*there, service(run, "unwatched-")]):
        a.register(shop, instance(number + 1))
        wait_on_all_nodes(run, shop, lambda hosts: len(hosts) == 1)
    listener = Watch(b, f"{b.name}/fuzzy")
    b.call("fuzzy", there[0]._replace(name=f"{prefix}*"), listener=listener.name)
    for shop in there:
        listener.expect_event(service=shop.name, change="ADD_SERVICE")
    late = service(run, f"{prefix}-")
    a.register(late, instance(8))
    listener.expect_event(service=late.name, change="ADD_SERVICE")
    a.deregister(late, instance(8))
    listener.expect_event(service=late.name, change="DELETE_SERVICE")
    wrong = [event for event in listener.events() if not event["service"].startswith(prefix)]
    equal(wrong, [], "notifications for services that do not match")


def kinds(run):
    """A persistent instance stays until it is deregistered, even if its process dies. A service has only one kind."""
    process = run.another("provider")
    a, b, shop = registry(run, "a", process=process), registry(run, "b", 1), service(run)
    one, two = instance(1, ephemeral=False, metadata={"kept": "yes"}), instance(2, ephemeral=False)
    a.register(shop, one)
    a.register(shop, two)
    wait_on_all_nodes(run, shop, has(one, two))
    watch = b.subscribe(shop)
    with run.tolerating(CheckFailed):
        a.register(shop, instance(3))
        # The server must refuse this. HTTP SDKs report the error; gRPC SDKs may ignore it and keep the instance
        # locally.
        wait_on_all_nodes(run, shop, has(one, two))
    process.kill()
    # An ephemeral instance of a gRPC client would have been removed long before.
    time.sleep(5)
    wait_on_all_nodes(run, shop, has(one, two))
    if len(run.cluster.nodes) == 1:
        run.node(0).kill()
        run.cluster.heal()
        wait_on_all_nodes(run, shop, has(one, two), within=20)
    kept = b.retry(lambda: b.instances(shop))
    check(any(one_["metadata"] == {"kept": "yes"} for one_ in kept), f"metadata was lost: {kept}")
    b.retry(lambda: b.deregister(shop, two))
    wait_on_all_nodes(run, shop, has(one))
    watch.until(has(one), run.sdk.quirks.get("again", run.sdk.quirks.get("redo", run.sdk.push_timeout + 5)))
    # For 15 s after a restart, a node does not list a service without instances.
    wait_on_all_nodes(run, service(run), [], within=20)
    b.deregister(shop, one)
    wait_on_all_nodes(run, shop, [])


# Name, function, test tier, required number of nodes (0: any).
CASES = [
    ("register", register, "fast", 0),
    ("batch", batch, "fast", 0),
    ("subscribe", subscribe, "fast", 0),
    ("idle", idle, "full", 0),
    ("select", select, "fast", 0),
    ("disabled", disabled, "fast", 0),
    ("clusters", clusters, "fast", 0),
    ("groups", groups, "fast", 0),
    ("services", services, "fast", 0),
    ("watch", watch, "fast", 0),
    ("persistent", kinds, "full", 0),
]
