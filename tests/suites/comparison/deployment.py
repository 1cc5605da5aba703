"""The workload: providers are replaced and configs are published, while consumers watch."""

import collections
import dataclasses
import enum
import itertools
import random
import time
from collections.abc import Callable
from functools import partial

from applications import (
    GROUP,
    KILLABLE_SDKS,
    PROVIDER_PORT,
    PYTHON_SDK,
    SDK_NAMES,
    STICKY_SDK,
    Application,
    Consumer,
    Provider,
)
from client import Client
from network import JVM_ADDRESS
from scoring import Expectation, PairScore, Period, Score, duration, score_pair, stale_periods, summarize
from servers import AFFECTED, Servers
from testkit import WaitTimeout, check, parallel, wait

SERVICES = [f"service-{number}" for number in range(6)]
DATA_IDS = [f"config-{number}" for number in range(68)]
UNCHANGED_DATA_ID = "unchanged"
NEW_CONTENT = "new"
# Numbers of providers for each SDK. Two more stay disabled.
REPLACED_COUNT = 15
STEADY_COUNT = 6
# In this time, each SDK goes through every kind of replacement once.
REPLACEMENT_ROUND_S = 22.5
READ_INTERVAL_S = 5
DRAIN_S = 10
RESTART_DELAY_S = 4
# A provider registers here to show that it has a working connection. No consumer subscribes to it.
WITNESS_SERVICE = "witness"
RETURN_TIMEOUT_S = 120
# The time from the second registration of a provider to its death.
RETURNED_LIFETIME_S = 1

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
        self.servers = servers
        self.nodes = list(servers.nodes.values())
        self.network = servers.network
        self.processes = processes
        self.providers: list[Provider] = []
        # The providers on the affected node that are killed after they have registered again.
        self.returning: list[Provider] = []
        self.listed_after_return_s: list[float] = []
        self.consumers: list[Consumer] = []
        # The consumers that also use configs.
        self.listeners: list[Consumer] = []
        self.replaceable = {sdk: collections.deque[Provider]() for sdk in SDK_NAMES}
        self.published_at: dict[str, float] = {}
        self.call_results: list[bool] = []

    def prepare(self) -> None:
        """Starts the applications, evenly spread over the nodes."""
        for data_id in [*DATA_IDS, UNCHANGED_DATA_ID]:
            wait("the first publish", partial(self.nodes[0].try_publish, data_id, GROUP, "old"))
        parallel(self.start_providers, SDK_NAMES)
        for service in SERVICES:
            self.start_on_affected_node(STICKY_SDK, service)
        self.returning = [self.start_on_affected_node(sdk, service) for sdk, service in zip(KILLABLE_SDKS, SERVICES)]
        self.consumers = parallel(self.start_consumer, list(itertools.product(SDK_NAMES, range(3))))
        self.listeners = [consumer for consumer in self.consumers if consumer.sdk != PYTHON_SDK]
        parallel(self.start_listening, self.listeners)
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

    def start_on_affected_node(self, sdk: str, service: str) -> Provider:
        provider = self.new_provider(sdk, service)
        self.network.pin(provider.address, AFFECTED)
        check(provider.application.connect("naming"), "a provider cannot connect")
        wait("the first registration", partial(provider.send, "register"))
        provider.expect(Expectation.LISTED)
        return provider

    def start_consumer(self, placement: tuple[str, int]) -> Consumer:
        sdk, index = placement
        address = JVM_ADDRESS if sdk == "java1" else self.network.new_address()
        self.pin(address, index)
        consumer = Consumer(sdk, self.processes[sdk], self.network, address)
        check(consumer.connect("naming"), "a consumer cannot connect")
        for service in SERVICES:
            wait("a subscription", partial(consumer.subscribe, service))
        return consumer

    def start_listening(self, consumer: Consumer) -> None:
        check(consumer.connect("config"), "a consumer cannot connect")
        wait("the first read", partial(consumer.call, "config", "get", dataId=UNCHANGED_DATA_ID))
        check(all(map(consumer.listen, DATA_IDS)), "a consumer cannot listen")

    def pin(self, address: str, index: int) -> None:
        self.network.pin(address, self.nodes[index % len(self.nodes)].number)

    def new_application(self, sdk: str, address: str) -> Application:
        return Application(sdk, self.processes[sdk], self.network, address)

    def new_provider(self, sdk: str, service: str) -> Provider:
        provider = Provider(self.new_application(sdk, self.network.new_address()), service)
        provider.expect(Expectation.UNKNOWN)
        self.providers.append(provider)
        return provider

    def plan(self, seed: int, duration_s: int) -> list[Step]:
        """All steps, each with the second at which it starts."""
        shuffler = random.Random(seed)
        kinds = list(itertools.product(SDK_NAMES, Exit))
        rounds = max(1, round(duration_s / REPLACEMENT_ROUND_S))
        order = [kind for _ in range(rounds) for kind in shuffler.sample(kinds, len(kinds))]
        publishes = zip(itertools.cycle(self.listeners), DATA_IDS)
        reads = zip(self.listeners * (duration_s // READ_INTERVAL_S), itertools.cycle(SERVICES))
        return [
            *spread([partial(self.replace, sdk, how) for sdk, how in order], duration_s),
            *spread([partial(self.publish, consumer, data_id) for consumer, data_id in publishes], duration_s),
            *spread([partial(self.read, consumer, service) for consumer, service in reads], duration_s),
        ]

    def kill_returning_providers(self) -> None:
        check(self.servers.affected_has_ended.wait(RETURN_TIMEOUT_S), "the affected node has not ended")
        self.listed_after_return_s = parallel(self.kill_after_return, self.returning)

    def kill_after_return(self, provider: Provider) -> float:
        """Kills a provider after it has registered again. Returns for how long the servers then list it."""
        witness = Provider(provider.application, WITNESS_SERVICE)

        def has_returned() -> bool:
            # The result of the call is no proof, because the Go SDK reports some rejections as success.
            return witness.send("register") and self.servers.lists(WITNESS_SERVICE, provider.address)

        wait("a provider reconnects", has_returned, RETURN_TIMEOUT_S, 1)
        wait("a provider registers again", partial(provider.send, "register"), RETURN_TIMEOUT_S, 1)
        time.sleep(RETURNED_LIFETIME_S)

        provider.expect(Expectation.GONE)
        provider.kill()
        killed = time.monotonic()
        while self.servers.lists(provider.service, provider.address) and time.monotonic() < killed + RETURN_TIMEOUT_S:
            time.sleep(0.5)
        seconds = time.monotonic() - killed
        print(f"{provider.application.name} had registered again, and was listed for {seconds:.1f} s after its death")
        return seconds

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
        received = (consumer.contents(data_id) for consumer in self.listeners for data_id in self.published_at)
        return all(contents and contents[-1][1] == NEW_CONTENT for contents in received)

    def score(self, window: Period) -> Score:
        pairs = [pair for consumer in self.listeners for pair in self.score_consumer(consumer, window)]
        python_consumers = [consumer for consumer in self.consumers if consumer.sdk == PYTHON_SDK]
        python_pairs = [pair for consumer in python_consumers for pair in self.score_consumer(consumer, window)]

        score = summarize(pairs) | {f"python_{name}": value for name, value in summarize(python_pairs).items()}
        score["stale_s"] = sum(self.stale_seconds(consumer, window) for consumer in self.listeners)
        score["failed_calls"] = self.call_results.count(False)
        score["lost_publishes"] = sum(map(self.is_lost, self.published_at))
        if self.listed_after_return_s:
            score["listed_after_return_s"] = max(self.listed_after_return_s)
        return score

    def score_consumer(self, consumer: Consumer, window: Period) -> list[PairScore]:
        lists = {service: consumer.lists(service) for service in SERVICES}
        pairs = []
        for provider in self.providers:
            pair = score_pair(provider.address, provider.history, lists[provider.service], window)
            pairs.append(pair)
            if wrong := [f"{name} {seconds:.1f}" for name, seconds in dataclasses.asdict(pair).items() if seconds > 0]:
                print(f"{consumer.name} about {provider.application.name}: {', '.join(wrong)}")
        return pairs

    def stale_seconds(self, consumer: Consumer, window: Period) -> float:
        stale = [
            stale_periods(consumer.contents(data_id), published_at, NEW_CONTENT)
            for data_id, published_at in self.published_at.items()
        ]
        return duration(itertools.chain(*stale), window)

    def is_lost(self, data_id: str) -> bool:
        def is_on_all_nodes() -> bool:
            fields = {"dataId": data_id, "group": GROUP}
            return all(node.exchange("GET", "/v1/cs/configs", fields).text == NEW_CONTENT for node in self.nodes)

        try:
            return not wait("an acknowledged publish", is_on_all_nodes, 20)
        except WaitTimeout:
            return True


def spread(actions: list[Callable[[], object]], duration_s: int) -> list[Step]:
    """Distributes actions evenly over the duration of the workload."""
    return [(index * duration_s / len(actions), action) for index, action in enumerate(actions)]
