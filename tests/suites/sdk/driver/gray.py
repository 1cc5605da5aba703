"""Tests a gray release by percent on three nodes, with SDKs at one address and long polls at the others."""

import hashlib
import itertools
import math
import threading

from arrival import start_listeners
from testkit import Skipped, equal, send

TIMEOUT = 120


class Poller(threading.Thread):
    """A long-polling client with its own address. It moves to the next node after a failure."""

    def __init__(self, cluster, key, number):
        super().__init__(daemon=True)
        self.nodes, self.key, self.number = cluster.nodes, key, number
        self.seen, self.stopped = ["stable"], threading.Event()
        self.start()

    def contents(self):
        return self.seen

    def run(self):
        for node in itertools.islice(itertools.cycle(self.nodes), self.number, None):
            while self.poll(f"{node.url}/nacos/v1/cs/configs"):
                pass
            if self.stopped.wait(0.2):
                return

    def poll(self, url):
        name, group, md5 = self.key.data_id, self.key.group, hashlib.md5(self.seen[-1].encode()).hexdigest()
        options = {"source_address": (f"127.0.9.{self.number}", 0), "timeout": None}
        form = {"Listening-Configs": f"{name}\2{group}\2{md5}\1"}
        if not send("POST", f"{url}/listener", form, {"Long-Pulling-Timeout": "90000"}, **options).status:
            return False
        reply = send("GET", url, {"dataId": name, "group": group}, **options)
        if reply.status == 200:
            self.seen.append(reply.text)
        return reply.status == 200


def run(case, ready, size, options):
    """Releases to `size` addresses."""
    if not (sdks := [sdk for sdk in ready if not sdk.http]):
        raise Skipped("no chosen SDK uses gRPC")
    cluster, key, listeners = start_listeners(case, "gray", sdks, options, "stable")
    pollers = [Poller(cluster, key, number) for number in range(1, size)]
    for poller in pollers:
        case.callback(poller.stopped.set)
    # The listeners at each address.
    addresses = [listeners, *([it] for it in pollers)]

    def command(*words):
        cluster.nodes[1].run_remotely("config", *words, key.data_id, "-g", key.group, f"--wait={TIMEOUT}", stdin="gray")

    for percent, words in [(10, ["put"]), (50, ["gray", "expand"]), (100, ["gray", "expand"])]:
        cluster.wait_listening(key, sum(map(len, addresses)), TIMEOUT, node=1)
        command(*words, f"--percent={percent}")
        # One of them is the leader.
        for node in cluster.nodes:
            node.kill()
            cluster.heal()
        cluster.wait_listening(key, sum(map(len, addresses)), TIMEOUT, node=1)
        reached = sum(all("gray" in it.contents() for it in listeners) for listeners in addresses)
        equal(reached, math.ceil(size * percent / 100), f"addresses at {percent}%")
        case.note(f"{percent}% reached {reached}")
    command("gray", "promote")
    for seen in (it.contents() for listeners in addresses for it in listeners):
        equal(set(seen[seen.index("gray") :]), {"gray"}, "versions after the gray one")
