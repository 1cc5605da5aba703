"""The case for a subscription storm, in which the server delays and batches pushes."""

import concurrent.futures
import re

from client import SdkError
from harness import Run, check
from naming import Registry, Service, Watch, instance, registry, service

# A storm begins after a burst of 1,000 subscriptions.
SERVICES = 4_000
CONCURRENT_SUBSCRIPTIONS = 32
# One of this many services gets an instance during the storm, and another one after it.
PROVIDER_INTERVAL = 200


def push_count(run: Run) -> int:
    metrics = run.node(0).request("GET", "/actuator/prometheus")[1]
    return sum(int(count) for count in re.findall(r"^rnacos_grpc_pushes_total\S* (\d+)$", metrics, re.MULTILINE))


def connect_subscriber(run: Run, group: str) -> Registry:
    """With `--login`, the subscriber may only read the services of this group."""
    administrator = run.login
    if administrator:
        run.login = run.cluster.user("storm-reader", f"public:{group}:naming/*", "r")
    subscriber = registry(run, "subscriber", process=run.another("subscriber"))
    run.login = administrator
    return subscriber


def check_forbidden_service(run: Run, subscriber: Registry, forbidden: Service) -> None:
    try:
        found = subscriber.instances(forbidden)
    except SdkError as error:
        run.record_error(error)
    else:
        check(not found, "a user without permission received the instances of a service")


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
            check_forbidden_service(run, subscriber, forbidden)
        return watch

    with concurrent.futures.ThreadPoolExecutor(CONCURRENT_SUBSCRIPTIONS) as pool:
        watches = list(pool.map(subscribe, range(SERVICES)))
    run.note(f"{push_count(run) - pushes_before} pushes for {SERVICES} subscriptions so far")
    for watch in watches[::PROVIDER_INTERVAL]:
        watch.until([instance(1)], 5)
    for number in range(SERVICES - 1, 0, -PROVIDER_INTERVAL):
        provider.register(services[number], instance(3))
        watches[number].until([instance(3)], 5)


# Name, function, test tier, required number of nodes (0: any).
CASES = [("storm", storm, "long", 1)]
