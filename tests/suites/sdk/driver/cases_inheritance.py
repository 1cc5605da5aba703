"""Cases for `--inherited`, in which a child namespace has configs and instances of its own."""

from functools import partial

from cases_apps import AppGroup, greeting
from cases_naming_faults import end, short_lived_instance
from harness import ConfigClient, Run
from naming import Registry, Watch, instance, listed, names, registry, service, wait_on_all_nodes, where
from testkit import check, equal

# How often a local provider starts and stops.
SWITCHES = 20
# The config in which Dubbo lists the applications that provide an interface.
MAPPING = {"dataId": "app.Greeter", "group": "mapping"}
# With these options, a Dubbo consumer finds providers only through the mapping.
APPLICATION_DISCOVERY = [
    "-Ddubbo.application.register-mode=instance",
    "-Ddubbo.application.service-discovery.migration=FORCE_APPLICATION",
]

# The cases of other domains that `--inherited` skips, with the reasons.
NOT_INHERITED = {
    "fuzzy": "a fuzzy watch reports own configs only",
    "watch": "a fuzzy watch reports own services only",
    "lock": "locks are not inherited",
    "waiting": "locks are not inherited",
    "endpoint": "the case starts a cluster without a child",
}


def override(run: Run) -> None:
    """A listener in the child follows an override and its deletion. The parent's listener never gets it."""
    key = run.key()
    parent = ConfigClient(run, "parent", [run.node(0).address])
    run.clients.append(parent)
    developer = run.client("developer", 1, namespace=run.cluster.child)
    parent.publish(key, "shared 0")
    developer.eventually(key, "shared 0")
    in_parent = parent.watch(key)
    in_child = run.client("application", 2).watch(key)
    # After this notification the server certainly knows both listeners.
    parent.publish(key, "shared 1")
    in_parent.wait_notified("shared 1")
    in_child.wait_notified("shared 1")

    developer.publish(key, "own")
    in_child.wait_notified("own")
    parent.publish(key, "shared 2")
    in_parent.wait_notified("shared 2")
    equal(developer.get(key), "own", "read of the override after a change in the parent")
    equal(in_child.contents()[-1], "own", "last notification after a change in the parent")

    developer.remove(key)
    in_child.wait_notified("shared 2")
    # Deleting an inherited config succeeds without effect.
    developer.remove(key)
    equal(developer.get(key), "shared 2", "read after the deletion of an inherited config")
    check(all(in_child.contents()), f"the listener in the child got an empty config: {in_child.contents()}")
    check("own" not in in_parent.contents(), "the listener in the parent got the override")


def received_lists(watch: Watch) -> set[tuple[str, ...]]:
    return {tuple(names(hosts)) for _, hosts in watch.lists()}


def switch(run: Run) -> None:
    """A local provider starts and stops 20 times. Only the consumer in the child follows, and no list is merged."""
    shop = service(run)
    shared = instance(1)
    local = short_lived_instance(run, 2)
    registry(run, "shared").register(shop, shared)
    wait_on_all_nodes(run, shop, [shared])
    parent = Registry(run, "parent", [run.node(0).address])
    run.clients.append(parent)
    in_parent = parent.subscribe(shop).initially([shared])
    # Some SDKs share listeners between the namespaces of a process.
    in_child = registry(run, "child", 1, process=run.another("consumer")).subscribe(shop).initially([shared])

    waits = []
    for number in range(SWITCHES):
        process = run.another("local")
        provider = registry(run, "local", number, namespace=run.cluster.child, process=process)
        provider.retry(partial(provider.register, shop, local))
        # An instance with short timeouts can expire before its first heartbeat, which registers it again.
        waits.append(in_child.until([local], run.sdk.quirks.get("first beat", 0) + run.sdk.push_timeout))
        equal(names(listed(run.node(number), shop, "public")), [where(shared)], "the list of the parent")
        if number % 2:
            provider.deregister(shop, local)
        process.kill()
        waits.append(in_child.until([shared], end(run) + run.sdk.push_timeout))

    run.note(f"{len(waits)} switches, {max(waits):.2f} s at most")
    equal(received_lists(in_child), {(where(shared),), (where(local),)}, "lists in the child")
    equal(received_lists(in_parent) - {(where(shared),)}, set(), "other lists in the parent")


def laptop(run: Run) -> None:
    """A provider starts and stops 20 times in the child. The consumer there follows; the parent's never calls it."""
    group = AppGroup(run)
    word = "good morning" if run.sdk.configured else "hello"
    group.set_greeting(word)
    shared = {greeting("shared", word)}
    group.start_app("provider", "shared")
    in_parent = group.start_app("consumer", "parent-consumer", namespace="")
    in_child = group.start_app("consumer", "child-consumer")
    group.until(in_parent, shared)
    group.until(in_child, shared)

    waits = []
    for number in range(SWITCHES):
        local = group.start_app("provider", f"local-{number}", run.cluster.child)
        # The local provider has read its word from the parent's config.
        waits.append(group.until(in_child, {greeting(f"local-{number}", word)}))
        equal(group.answers(in_parent), (shared, 0), "answers and failed calls in the parent")
        if number % 2:
            local.close()
        else:
            local.kill()
        waits.append(group.until(in_child, shared))
    run.note(f"{len(waits)} switches, {max(waits):.2f} s at most")


def stored_mapping(run: Run, namespace: str) -> list[str]:
    """The applications in the mapping that this namespace stores itself."""
    reply = run.node(0).exchange("GET", "/v1/cs/configs", MAPPING | {"tenant": namespace, "show": "all"})
    check(reply.status in (200, 404), f"reading the mapping of {namespace}: {reply}")
    return sorted(reply.json()["content"].split(",")) if reply.status == 200 and reply.text else []


def mapping(run: Run) -> None:
    """Dubbo writes no mapping that the inherited one has, so ending the link needs a copy. A new name overrides."""
    group = AppGroup(run)
    child = f"laptop-{run.key().data_id}"
    run.cluster.add_child(child)
    shared = group.start_app("provider", "shared", options=APPLICATION_DISCOVERY)
    run.eventually("the parent's mapping", lambda: stored_mapping(run, "public"), ["greeter"], 15)

    local = group.start_app("provider", "local", child, APPLICATION_DISCOVERY)
    consumer = group.start_app("consumer", "linked", child, APPLICATION_DISCOVERY)
    group.until(consumer, {greeting("local")})
    equal(stored_mapping(run, child), [], "the child's own mapping while it is linked")
    consumer.close()

    run.node(0).request("DELETE", "/v3/console/rnacos/namespaces/parent", namespaceId=child, copy=True)
    equal(stored_mapping(run, child), ["greeter"], "the copied mapping")
    consumer = group.start_app("consumer", "unlinked", child, APPLICATION_DISCOVERY)
    group.until(consumer, {greeting("local")})
    consumer.close()
    local.close()

    other = f"laptop-{run.key().data_id}"
    run.cluster.add_child(other)
    renamed = [*APPLICATION_DISCOVERY, "-Ddubbo.application.name=experiment"]
    group.start_app("provider", "experiment", other, renamed)
    run.eventually("the override", lambda: stored_mapping(run, other), ["experiment", "greeter"], 15)
    equal(stored_mapping(run, "public"), ["greeter"], "the parent's mapping after the override")
    shared.close()


# Name, function, test tier, required number of nodes (0: any).
CASES = [("override", override, "fast", 0), ("switch", switch, "full", 0)]
APPLICATIONS = [("laptop", laptop, "full", 3)]
DUBBO = [("mapping", mapping, "full", 1)]
