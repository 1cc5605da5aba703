"""Cases with applications: a consumer calls providers by name, and finds them only through the server."""

import json
import time

from client import Client, SdkError
from harness import check, equal


class AppGroup:
    """The application processes of one case."""

    def __init__(self, run, servers=None):
        self.run = run
        self.servers = servers or run.cluster.addresses
        # Dubbo registers applications by their interface. All cases use the same one, so they see each other's
        # providers.
        self.service = f"greeter-{run.key().data_id}"

    def start_app(self, role, name):
        scratch = self.run.folder(name)
        process = Client(self.run.sdk.start(scratch, role, name, self.service, self.servers), scratch)
        self.run.others.append(process)
        return process

    def answers(self, consumer, calls=8):
        """Sends this number of calls. Returns the number of answers by provider, and the number of failures."""
        found, failed = set(), 0
        for _ in range(calls):
            try:
                found.add(consumer.call("call", service=self.service, within=15))
            except SdkError as error:
                self.run.record_error(error)
                failed += 1
        return found, failed

    def until(self, consumer, wanted, within=15):
        """Calls until exactly these providers answer and no call fails. Returns the time in seconds."""
        began = time.monotonic()
        while True:
            found, failed = self.answers(consumer)
            if found == wanted and not failed:
                return time.monotonic() - began
            check(
                time.monotonic() < began + within * self.run.patience,
                f"answers are {sorted(found)}, {failed} of 8 calls failed, wanted {sorted(wanted)}; "
                f"{self.run.heard[-1:]}",
            )
            time.sleep(0.2)


def greeting(name, word="hello"):
    return f"{word} from {name}"


def meet(run):
    """A consumer finds one provider, then a second one. It notices when one is killed and the other is stopped."""
    group = AppGroup(run)
    word = "hello"
    if run.sdk.configured:
        run.cluster.publish(f"{group.service}.properties", "DEFAULT_GROUP", "greeting=hello", type="properties")
    first, consumer = group.start_app("provider", "first"), group.start_app("consumer", "consumer")
    took = group.until(consumer, {greeting("first")})
    run.note(f"found {took:.1f} s after the start")
    second = group.start_app("provider", "second")
    run.note(f"second {group.until(consumer, {greeting('first'), greeting('second')}):.1f} s")
    if run.sdk.configured:
        word = "good morning"
        run.cluster.publish(f"{group.service}.properties", "DEFAULT_GROUP", f"greeting={word}", type="properties")
        group.until(consumer, {greeting("first", word), greeting("second", word)})
    first.kill()
    run.note(f"one killed {group.until(consumer, {greeting('second', word)}):.1f} s")
    second.close()
    group.start_app("provider", "third")
    run.note(f"exchanged {group.until(consumer, {greeting('third', word)}):.1f} s")


def lose(run):
    """Three nodes are killed and started in turn. Meanwhile the consumer must always find the providers."""
    group = AppGroup(run)
    if run.sdk.configured:
        run.cluster.publish(f"{group.service}.properties", "DEFAULT_GROUP", "greeting=hello", type="properties")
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
                node.start()
                run.cluster.wait_ready()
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
    restart_all(run)
    allow(12)
    run.note(f"after a restart {group.until(consumer, {12}, 45):.1f} s")


def transactions(run):
    """A Seata server registers itself. A client reads from a config which cluster to use, finds it, and commits."""
    group = AppGroup(run)
    run.cluster.publish("seata.properties", "SEATA_GROUP", "service.vgroupMapping.shop=default", type="properties")
    coordinator = group.start_app("provider", "coordinator")
    consumer = group.start_app("consumer", "consumer")
    group.until(consumer, {"Committed"}, 30)
    restart_all(run)
    # The next server has another port, which the client can only learn from the registry.
    coordinator.kill()
    group.start_app("provider", "successor")
    run.note(f"successor found {group.until(consumer, {'Committed'}, 60):.1f} s")


def restart_all(run):
    for node in run.cluster.nodes:
        node.stop()
        node.start()
        run.cluster.wait_ready()


# Name, function, test tier, required number of nodes (0: any).
CASES = [
    ("meet", meet, "full", 0),
    ("lose", lose, "full", 3),
]
SENTINEL = [("rules", rules, "full", 0)]
SEATA = [("transactions", transactions, "full", 0)]
