"""Tests the webhooks of a real cluster with several kinds of receivers. See `run` for usage."""

import io
import json
import statistics
import threading
import time
import zipfile
from functools import partial

from standardwebhooks.webhooks import Webhook

import testkit
from testkit import Case, Cluster, Node, Refused, Reply, check

IMPORTED = 10_000
PUBLISHED = 300
ROUNDS = 3
WEBHOOKS = "/v3/console/rnacos/webhooks"
# What a receiver does at first.
MOODS = ["accepts", "slow", "silent", "refuses", "talks"]

until = partial(testkit.wait, within=120, retried=(Refused,))


class Receiver(testkit.Web):
    """Keeps each change in the order of its first arrival."""

    def __init__(self, mood: str) -> None:
        super().__init__(self.take)
        self.mood, self.secret, self.lock = mood, "", threading.Lock()
        self.messages = self.requests = 0
        # By the number of the change.
        self.targets: dict[int, str] = {}
        self.mistakes: list[str] = []

    def take(self, request: testkit.Request) -> Reply:
        mood = self.mood
        with self.lock:
            self.requests += 1
        try:
            Webhook(self.secret).verify(request.body, dict(request.headers.items()))
        except Exception as error:
            self.mistakes.append(repr(error))
        time.sleep({"silent": 60, "slow": 5}.get(mood, 0))
        if mood in ("silent", "refuses"):
            return Reply(0 if mood == "silent" else 500, "xx")
        with self.lock:
            self.messages += 1
            for change in json.loads(request.body)["changes"]:
                self.targets.setdefault(change["number"], change["target"])
        return Reply(200, "x" * (10 << 20 if mood == "talks" else 2))

    def check(self, mood: str, wanted: set[str]) -> str:
        """Checks that each change is delivered at least once, and in order for each config."""
        until(f"all changes at the receiver that {mood}", lambda: wanted <= set(self.targets.values()), within=180)
        last: dict[str, int] = {}
        for number, target in list(self.targets.items()):
            check(last.get(target, -1) < number, f"{mood}: {target} arrived out of order")
            last[target] = number
        check(not self.mistakes, f"{mood}: signatures {self.mistakes[:3]}")
        if mood in ("silent", "refuses"):
            check(self.requests != self.messages, f"{mood}: it got no message before it accepted them")
        return f"{mood}: {len(last)} configs in {self.messages} messages, {self.requests} requests"


def publish(node: Node, name: str, text: str) -> float:
    begun = time.monotonic()
    node.request("POST", "/v3/admin/cs/config", dataId=name, groupName="g", content=text)
    return time.monotonic() - begun


def latency_ms(node: Node, prefix: str) -> tuple[float, float]:
    times = []
    for number in range(PUBLISHED):
        if number % 50 == 0:
            # Deliveries are debounced, so some are in flight during the next writes.
            time.sleep(1.2)
        times.append(publish(node, f"{prefix}{number % 50}", f"{number}"))
    times.sort()
    return statistics.median(times) * 1_000, times[int(len(times) * 0.95)] * 1_000


def import_configs(node: Node) -> None:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for number in range(IMPORTED):
            archive.writestr(f"g/imported{number}", f"text {number}")
    node.upload("/nacos/v3/admin/cs/config/import?namespaceId=public", "a.zip", file.getvalue())


def compare_writers(suite: testkit.Suite, case: Case, node: Node) -> dict[str, Receiver]:
    """Measures writers with and without webhooks in turn. Returns the last receivers."""
    without, with_hooks = [], []
    receivers: dict[str, Receiver] = {}
    for _ in range(ROUNDS):
        for number in range(1, len(receivers) + 1):
            node.request("DELETE", WEBHOOKS, number=number)
        without.append(latency_ms(node, "alone"))
        receivers = {mood: case.enter_context(Receiver(mood)) for mood in MOODS}
        for mood, receiver in receivers.items():
            # The secret is known only after the hook was added, and nothing is sent before that.
            url = f"http://{receiver.address}/hook?token=hidden"
            receiver.secret = node.json("POST", WEBHOOKS, url=url, name=mood)["secret"]
        with_hooks.append(latency_ms(node, "told"))
    # Filters out noise from other processes.
    alone, told = min(without), min(with_hooks)
    print(f"publishing without webhooks: median {alone[0]:.1f} ms, p95 {alone[1]:.1f} ms")
    print(f"with five receivers:         median {told[0]:.1f} ms, p95 {told[1]:.1f} ms")
    suite.expect(told[0] <= alone[0] * 1.3 + 1, "writers are slower")
    return receivers


def run(suite: testkit.Suite, case: Case, cluster: Cluster) -> None:
    first = cluster.nodes[0]
    cluster.wait_healthy()
    first.wait_features()
    latency_ms(first, "warm")
    receivers = compare_writers(suite, case, first)
    until("a message to each receiver", lambda: all(receiver.requests for receiver in receivers.values()))
    import_configs(first)
    leader = until("a leader", cluster.leader)
    assert leader
    leader.kill()
    other = next(node for node in cluster.nodes if node is not leader)
    until("a write after the kill", lambda: publish(other, "after", "x"))
    leader.start()
    wanted = {f"public:g:config/imported{number}" for number in range(IMPORTED)} | {"public:g:config/after"}
    wanted |= {f"public:g:config/told{number}" for number in range(50)}
    for receiver in receivers.values():
        receiver.mood = "accepts"
    # Avoids waiting for the next retry.
    for number in range(1, len(MOODS) + 1):
        until("sending again", partial(other.request, "POST", f"{WEBHOOKS}/resume", number=number))
    for mood, receiver in receivers.items():
        print(receiver.check(mood, wanted))


if __name__ == "__main__":
    binary = testkit.parser(__doc__, "debug").parse_args().server
    settings = {"RNACOS_ENABLE_CONSOLE_AUTH": "false", "RNACOS_WEBHOOK_NETWORKS": "127.0.0.0/8"}
    with testkit.Suite("webhooks") as suite, suite.case("deliveries") as case:
        run(suite, case, case.enter_context(Cluster(binary, case.folder, 3, **settings)))
