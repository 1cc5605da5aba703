"""The case for a subscription storm, in which the server delays and batches pushes."""

from harness import Run
from naming import Registry, Watch, instance, registry, service
from testkit import check, parallel

# A storm begins after a burst of 1,000 subscriptions.
SERVICES = 4_000
CONCURRENT_SUBSCRIPTIONS = 32
# One of this many services gets an instance during the storm, and another one after it.
PROVIDER_INTERVAL = 200


def push_count(run: Run) -> int:
    return int(sum(run.node(0).samples("rnacos_grpc_pushes_total")))


def connect_subscriber(run: Run, group: str) -> Registry:
    """With `--login`, the subscriber may only read the services of this group."""
    resource = f"{run.cluster.child or 'public'}:{group}:naming/*"
    login = run.cluster.user("storm-reader", resource, "r") if run.login else None
    return Registry(run, "subscriber", [run.node(0).address], run.another("subscriber"), login, run.cluster.child)


def storm(run: Run) -> None:
    """A client subscribes to thousands of unknown services. It receives each instance, also after the storm."""
    services = [service(run) for _ in range(SERVICES)]
    forbidden = service(run, group="FORBIDDEN")
    subscriber, provider = connect_subscriber(run, services[0].group), registry(run, "provider")
    provider.register(forbidden, instance(2))
    pushes_before = push_count(run)

    def subscribe(number: int) -> Watch:
        watch = subscriber.subscribe(services[number])
        if number % PROVIDER_INTERVAL == 0:
            provider.register(services[number], instance(1))
        if run.login and number == SERVICES * 3 // 4:
            with run.tolerating():
                check(not subscriber.instances(forbidden), "a user without permission received the instances")
        return watch

    watches = parallel(subscribe, range(SERVICES), CONCURRENT_SUBSCRIPTIONS)
    run.note(f"{push_count(run) - pushes_before} pushes for {SERVICES} subscriptions so far")
    for watch in watches[::PROVIDER_INTERVAL]:
        watch.until([instance(1)], 5)
    for number in range(SERVICES - 1, 0, -PROVIDER_INTERVAL):
        provider.register(services[number], instance(3))
        watches[number].until([instance(3)], 5)


# Name, function, test tier, required number of nodes (0: any).
CASES = [("storm", storm, "long", 1)]
