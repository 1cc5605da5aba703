"""Cases with applications: a consumer calls providers by name, and finds them only through the server."""

import json
import time
from collections.abc import Sequence
from pathlib import Path

from client import Client
from testkit import equal


class AppGroup:
    """The application processes of one case."""

    def __init__(self, run):
        self.run = run
        # Dubbo registers applications by their interface. All cases use the same one, so they see each other's
        # providers.
        self.service = f"greeter-{run.key().data_id}"

    def start_app(self, role: str, name: str, namespace: str | None = None, options: Sequence[str] = ()) -> Client:
        """With `--inherited`, a consumer runs in the child by default. `options` are those of the JVM."""
        run = self.run
        if namespace is None and role == "consumer":
            namespace = run.cluster.child

        def command(scratch: Path) -> list[str]:
            java, *arguments = run.sdk.start(scratch, role, name, self.service, run.cluster.addresses)
            words = [java, *options, *arguments]
            return run.sdk.in_namespace(words, namespace) if namespace else words

        return run.another(name, command)

    def set_greeting(self, word):
        if self.run.sdk.configured:
            self.run.cluster.publish(
                f"{self.service}.properties", "DEFAULT_GROUP", f"greeting={word}", type="properties"
            )

    def answers(self, consumer, calls=8):
        """Sends this number of calls. Returns the number of answers by provider, and the number of failures."""
        found = []
        for _ in range(calls):
            with self.run.tolerating():
                found.append(consumer.call("call", service=self.service, within=15))
        return set(found), calls - len(found)

    def until(self, consumer, wanted, within=15):
        """Calls until exactly these providers answer and no call fails. Returns the time in seconds."""
        began = time.monotonic()
        what = "answers, failed calls and the last error"
        self.run.eventually(
            what, lambda: (*self.answers(consumer), self.run.heard[-1:]), lambda it: it[:2] == (wanted, 0), within, 0.2
        )
        return time.monotonic() - began


def greeting(name, word="hello"):
    return f"{word} from {name}"


def meet(run):
    """A consumer finds one provider, then a second one. It notices when one is killed and the other is stopped."""
    group = AppGroup(run)
    word = "hello"
    group.set_greeting("hello")
    first, consumer = group.start_app("provider", "first"), group.start_app("consumer", "consumer")
    took = group.until(consumer, {greeting("first")})
    run.note(f"found {took:.1f} s after the start")
    second = group.start_app("provider", "second")
    run.note(f"second {group.until(consumer, {greeting('first'), greeting('second')}):.1f} s")
    if run.sdk.configured:
        word = "good morning"
        group.set_greeting(word)
        group.until(consumer, {greeting("first", word), greeting("second", word)})
    first.kill()
    run.note(f"one killed {group.until(consumer, {greeting('second', word)}):.1f} s")
    second.close()
    group.start_app("provider", "third")
    run.note(f"exchanged {group.until(consumer, {greeting('third', word)}):.1f} s")


def many_services(run):
    """The gateway routes to the last of 2,000 services. It requests all their names as one page."""
    group = AppGroup(run)
    long_lived = json.dumps({"preserved.heart.beat.timeout": "600000", "preserved.ip.delete.timeout": "600000"})
    for number in range(1999):
        instance = {"serviceName": f"api-{number:04}", "ip": "127.0.0.1", "port": 9, "metadata": long_lived}
        run.cluster.nodes[0].request("POST", "/v1/ns/instance", **instance)
    group.start_app("provider", "last")
    consumer = group.start_app("consumer", "consumer")
    run.note(f"routed {group.until(consumer, {greeting('last')}, 60):.1f} s after the start")


def lose(run):
    """Three nodes are killed and started in turn. Meanwhile the consumer must always find the providers."""
    group = AppGroup(run)
    group.set_greeting("hello")
    group.start_app("provider", "first")
    group.start_app("provider", "second")
    consumer = group.start_app("consumer", "consumer")
    wanted = {greeting("first"), greeting("second")}
    group.until(consumer, wanted)
    calls = 0
    for node in run.cluster.nodes:
        node.kill()
        until = time.monotonic() + 8
        started = False
        while time.monotonic() < until or not started:
            found, failed = group.answers(consumer, 20)
            calls += 20
            equal((found, failed), (wanted, 0), f"answers while node {node.number} was gone or new; {run.heard[-1:]}")
            time.sleep(0.1)
            if not started and time.monotonic() > until:
                run.cluster.heal()
                started, until = True, time.monotonic() + 5
    run.note(f"{calls} calls")
    # A provider that starts now must be found, too.
    group.start_app("provider", "third")
    group.until(consumer, {*wanted, greeting("third")})


def rules(run):
    """Sentinel takes its flow rules from a config, and follows changes, also after a restart of all nodes."""
    group = AppGroup(run)

    def allow(count):
        rule = {"resource": "greet", "count": count, "grade": 1}
        run.cluster.publish(group.service, "DEFAULT_GROUP", json.dumps([rule]), type="json")

    allow(5)
    consumer = group.start_app("consumer", "consumer")
    group.until(consumer, {5})
    allow(0)
    group.until(consumer, {0})
    run.cluster.restart(*run.cluster.nodes)
    allow(12)
    run.note(f"after a restart {group.until(consumer, {12}, 45):.1f} s")


def transactions(run):
    """A Seata server registers itself. A client reads from a config which cluster to use, finds it, and commits."""
    group = AppGroup(run)
    run.cluster.publish("seata.properties", "SEATA_GROUP", "service.vgroupMapping.shop=default", type="properties")
    coordinator = group.start_app("provider", "coordinator")
    consumer = group.start_app("consumer", "consumer")
    group.until(consumer, {"Committed"}, 30)
    run.cluster.restart(*run.cluster.nodes)
    # The next server has another port, which the client can only learn from the registry.
    coordinator.kill()
    group.start_app("provider", "successor")
    run.note(f"successor found {group.until(consumer, {'Committed'}, 60):.1f} s")


# Name, function, test tier, required number of nodes (0: any).
CASES = [
    ("meet", meet, "full", 0),
    ("lose", lose, "full", 3),
]
GATEWAY = [("many-services", many_services, "full", 1)]
SENTINEL = [("rules", rules, "full", 0)]
SEATA = [("transactions", transactions, "full", 0)]
