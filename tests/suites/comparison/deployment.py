"""The workload: providers are replaced and configs are published, while consumers watch."""

import collections
import enum
import itertools
import random
import time
from collections.abc import Callable
from functools import partial

from applications import CONSUMER_SDKS, GROUP, PROVIDER_PORT, SDK_NAMES, Application, Consumer, Provider
from client import Client
from network import JVM_ADDRESS
from scoring import Expectation, Period, Score, duration, stale_periods, wrong_seconds
from servers import Servers
from testkit import WaitTimeout, check, parallel, wait

SERVICES = [f"service-{number}" for number in range(6)]
DATA_IDS = [f"config-{number}" for number in range(68)]
UNCHANGED_DATA_ID = "unchanged"
NEW_CONTENT = "new"
# Numbers of providers for each SDK. Two more stay disabled.
REPLACED_COUNT = 15
STEADY_COUNT = 6
# Each SDK goes through every kind of replacement this many times.
REPLACEMENT_ROUNDS = 6
DURATION_S = 135
READ_INTERVAL_S = 5
DRAIN_S = 10
RESTART_DELAY_S = 4

Step = tuple[float, Callable[[], object]]


class Exit(enum.Enum):
    """The ways in which a provider ends."""

    DEREGISTERS = enum.auto()
    IS_KILLED = enum.auto()
    DISABLES_ITSELF = enum.auto()
    IS_DISABLED_BY_OPERATOR = enum.auto()
    RESTARTS_IN_PLACE = enum.auto()


class Deployment:
    def __init__(self, servers: Servers, processes: dict[str, Client]) -> None:
        self.nodes = list(servers.nodes.values())
        self.network = servers.network
        self.processes = processes
        self.providers: list[Provider] = []
        self.consumers: list[Consumer] = []
        self.replaceable = {sdk: collections.deque[Provider]() for sdk in SDK_NAMES}
        self.published_at: dict[str, float] = {}
        self.call_results: list[bool] = []

    def prepare(self) -> None:
        """Starts the applications, evenly spread over the nodes."""
        for data_id in [*DATA_IDS, UNCHANGED_DATA_ID]:
            wait("the first publish", partial(self.nodes[0].try_publish, data_id, GROUP, "old"))
        parallel(self.start_providers, SDK_NAMES)
        self.consumers = parallel(self.start_consumer, list(itertools.product(CONSUMER_SDKS, range(3))))
        wait("correct lists before the fault", partial(self.are_lists_correct, set(Expectation)), 120, 1)
        self.network.unpin_all()

    def start_providers(self, sdk: str) -> None:
        serving_count = REPLACED_COUNT + STEADY_COUNT
        for index in range(serving_count + 2):
            provider = self.new_provider(sdk, SERVICES[index % len(SERVICES)])
            self.pin(provider.address, index + index // len(SERVICES))
            check(provider.application.connect("naming"), "a provider cannot connect")
            wait("the first registration", partial(provider.send, "register", index != serving_count))
            if index > serving_count:
                wait("the operator's update", partial(self.disable_as_operator, provider))
            provider.expect(Expectation.LISTED if index < serving_count else Expectation.DISABLED)
            if index < REPLACED_COUNT:
                self.replaceable[sdk].append(provider)

    def start_consumer(self, placement: tuple[str, int]) -> Consumer:
        sdk, index = placement
        address = JVM_ADDRESS if sdk == "java1" else self.network.new_address()
        self.pin(address, index)
        consumer = Consumer(sdk, self.processes[sdk], self.network, address)
        check(consumer.connect("naming") and consumer.connect("config"), "a consumer cannot connect")
        for service in SERVICES:
            wait("a subscription", partial(consumer.subscribe, service))
        wait("the first read", partial(consumer.call, "config", "get", dataId=UNCHANGED_DATA_ID))
        check(all(map(consumer.listen, DATA_IDS)), "a consumer cannot listen")
        return consumer

    def pin(self, address: str, index: int) -> None:
        self.network.pin(address, self.nodes[index % len(self.nodes)].number)

    def new_application(self, sdk: str, address: str) -> Application:
        return Application(sdk, self.processes[sdk], self.network, address)

    def new_provider(self, sdk: str, service: str) -> Provider:
        provider = Provider(self.new_application(sdk, self.network.new_address()), service)
        provider.expect(Expectation.UNKNOWN)
        self.providers.append(provider)
        return provider

    def plan(self, seed: int) -> list[Step]:
        """All steps, each with the second at which it starts."""
        shuffler = random.Random(seed)
        kinds = list(itertools.product(SDK_NAMES, Exit))
        order = [kind for _ in range(REPLACEMENT_ROUNDS) for kind in shuffler.sample(kinds, len(kinds))]
        publishes = zip(itertools.cycle(self.consumers), DATA_IDS)
        reads = zip(self.consumers * (DURATION_S // READ_INTERVAL_S), itertools.cycle(SERVICES))
        return [
            *spread([partial(self.replace, sdk, how) for sdk, how in order]),
            *spread([partial(self.publish, consumer, data_id) for consumer, data_id in publishes]),
            *spread([partial(self.read, consumer, service) for consumer, service in reads]),
        ]

    def count(self, has_succeeded: bool) -> bool:
        self.call_results.append(has_succeeded)
        return has_succeeded

    def replace(self, sdk: str, how: Exit) -> None:
        # During a long outage, all replaceable providers may be waiting to register.
        if not self.replaceable[sdk]:
            return
        provider = self.replaceable[sdk].popleft()
        provider.expect(Expectation.UNKNOWN)
        if how is Exit.RESTARTS_IN_PLACE:
            self.restart(provider)
            self.deploy(provider)
            return
        successor = self.new_provider(sdk, provider.service)
        parallel(lambda step: step(), [partial(self.deploy, successor), partial(self.retire, provider, how)])

    def deploy(self, provider: Provider) -> None:
        """Like a Spring application, the provider exits if it cannot register, and is started again."""

        def starts() -> bool:
            if self.count(provider.application.connect("naming") and provider.send("register")):
                return True
            self.restart(provider)
            return False

        wait("a new provider registers", starts, 600)
        provider.expect(Expectation.LISTED)
        self.replaceable[provider.application.sdk].append(provider)

    def restart(self, provider: Provider) -> None:
        provider.kill()
        time.sleep(RESTART_DELAY_S)
        provider.application = self.new_application(provider.application.sdk, provider.address)

    def retire(self, provider: Provider, how: Exit) -> None:
        withdrawals: dict[Exit, Callable[[], bool]] = {
            Exit.DEREGISTERS: partial(provider.send, "deregister"),
            Exit.DISABLES_ITSELF: partial(provider.send, "register", enabled=False),
            Exit.IS_DISABLED_BY_OPERATOR: partial(self.disable_as_operator, provider),
        }
        is_withdrawn = how in withdrawals and self.count(withdrawals[how]())
        if is_withdrawn:
            provider.expect(Expectation.GONE)
        if how in (Exit.DISABLES_ITSELF, Exit.IS_DISABLED_BY_OPERATOR):
            time.sleep(DRAIN_S)
        if not is_withdrawn:
            provider.expect(Expectation.GONE)
        provider.kill()

    def disable_as_operator(self, provider: Provider) -> bool:
        fields = {"serviceName": provider.service, "ip": provider.address, "port": PROVIDER_PORT, "enabled": False}
        nodes = random.Random(provider.address).sample(self.nodes, len(self.nodes))
        return any(node.exchange("PUT", "/v1/ns/instance", fields, timeout=3).status == 200 for node in nodes)

    def publish(self, consumer: Consumer, data_id: str) -> None:
        if self.count(consumer.call("config", "publish", dataId=data_id, content=NEW_CONTENT, type="text")):
            self.published_at[data_id] = time.monotonic()

    def read(self, consumer: Consumer, service: str) -> None:
        self.count(consumer.call("config", "get", dataId=UNCHANGED_DATA_ID))
        # The Go SDK answers every lookup from its cache.
        if consumer.sdk != "go":
            self.count(consumer.call("naming", "select", service=service, healthy=True))

    def are_lists_correct(self, checked: set[Expectation]) -> bool:
        for consumer, service in itertools.product(self.consumers, SERVICES):
            lists = consumer.lists(service)
            listed = lists[-1][1] if lists else set()
            for provider in self.providers:
                expectation = provider.history[-1][1]
                is_checked = provider.service == service and expectation in checked
                if is_checked and (provider.address in listed) != (expectation is Expectation.LISTED):
                    return False
        return True

    def has_converged(self) -> bool:
        """Ignores disabled providers that a server has enabled, because waiting does not repair them."""
        if not self.are_lists_correct({Expectation.LISTED, Expectation.GONE}):
            return False
        received = (consumer.contents(data_id) for consumer in self.consumers for data_id in self.published_at)
        return all(contents and contents[-1][1] == NEW_CONTENT for contents in received)

    def score(self, window: Period) -> Score:
        wrong: dict[Expectation, list[float]] = {expected: [] for expected in set(Expectation) - {Expectation.UNKNOWN}}
        stale_s = 0.0
        for consumer in self.consumers:
            lists = {service: consumer.lists(service) for service in SERVICES}
            for provider, expected in itertools.product(self.providers, wrong):
                seconds = wrong_seconds(provider.address, provider.history, expected, lists[provider.service], window)
                wrong[expected].append(seconds)
                if seconds > 0:
                    print(f"{consumer.name}: {provider.application.name} was not {expected.name} for {seconds:.1f} s")
            stale = [
                stale_periods(consumer.contents(data_id), published_at, NEW_CONTENT)
                for data_id, published_at in self.published_at.items()
            ]
            stale_s += duration(itertools.chain(*stale), window)
        return Score(
            missing_s=sum(wrong[Expectation.LISTED]),
            dead_s=sum(wrong[Expectation.GONE]),
            disabled_s=sum(wrong[Expectation.DISABLED]),
            longest_missing_s=max(wrong[Expectation.LISTED]),
            longest_dead_s=max(wrong[Expectation.GONE]),
            stale_s=stale_s,
            failed_calls=self.call_results.count(False),
            lost_publishes=sum(map(self.is_lost, self.published_at)),
        )

    def is_lost(self, data_id: str) -> bool:
        def is_on_all_nodes() -> bool:
            fields = {"dataId": data_id, "group": GROUP}
            return all(node.exchange("GET", "/v1/cs/configs", fields).text == NEW_CONTENT for node in self.nodes)

        try:
            return not wait("an acknowledged publish", is_on_all_nodes, 20)
        except WaitTimeout:
            return True


def spread(actions: list[Callable[[], object]]) -> list[Step]:
    """Distributes actions evenly over the duration of the workload."""
    return [(index * DURATION_S / len(actions), action) for index, action in enumerate(actions)]
