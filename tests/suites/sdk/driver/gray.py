"""Tests a gray release by percent on three nodes, with SDKs at one address and long polls at the others."""

import contextlib
import hashlib
import http.client
import itertools
import json
import math
import os
import subprocess
import threading
import urllib.parse

import testkit_old as testkit
from client import Client
from cluster import Cluster
from harness import Run, check, equal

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
            connection = http.client.HTTPConnection(node.address, source_address=(f"127.0.9.{self.number}", 0))
            with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
                while self.poll(connection):
                    pass
            if self.stopped.wait(0.2):
                return

    def poll(self, connection):
        name, group, md5 = self.key.data_id, self.key.group, hashlib.md5(self.seen[-1].encode()).hexdigest()
        form = urllib.parse.urlencode({"Listening-Configs": f"{name}\2{group}\2{md5}\1"})
        headers = {"Long-Pulling-Timeout": "90000", "Content-Type": "application/x-www-form-urlencoded"}
        connection.request("POST", "/nacos/v1/cs/configs/listener", form, headers)
        connection.getresponse().read()
        connection.request("GET", f"/nacos/v1/cs/configs?dataId={name}&group={group}")
        response = connection.getresponse()
        if response.status == 200:
            self.seen.append(response.read().decode())
        return response.status == 200


def release(options, cluster, key, addresses):
    """`addresses` has the listeners at each address."""

    def command(*words):
        line = [options.server, "config", *words, key.data_id, "-g", key.group, f"--url=http://{cluster.addresses[1]}"]
        done = subprocess.run([*line, f"--wait={TIMEOUT}"], input="gray", capture_output=True, text=True, check=False)
        check(done.returncode == 0, done.stdout + done.stderr)

    def all_listen():
        path = "/v3/admin/cs/config/listener/clients"
        status, body, _ = cluster.nodes[1].request("GET", path, dataId=key.data_id, groupName=key.group)
        return status == 200 and json.loads(body)["data"]["listening"] == sum(map(len, addresses))

    def reached():
        return sum(all("gray" in it.contents() for it in listeners) for listeners in addresses)

    for percent, words in [(10, ["put"]), (50, ["gray", "expand"]), (100, ["gray", "expand"])]:
        testkit.wait("all clients listen", all_listen, TIMEOUT)
        command(*words, f"--percent={percent}")
        # One of them is the leader.
        for node in cluster.nodes:
            node.kill()
            node.start()
            cluster.wait_ready()
        testkit.wait("all clients listen again", all_listen, TIMEOUT)
        equal(reached(), math.ceil(len(addresses) * percent / 100), f"addresses at {percent}%")
        print(f"{percent}% reached {reached()} of {len(addresses)} addresses", flush=True)
    command("gray", "promote")
    for seen in (it.contents() for listeners in addresses for it in listeners):
        equal(set(seen[seen.index("gray") :]), {"gray"}, "versions after the gray one")


def run(ready, scratch, options):
    for size in (3, 10, 200):
        with contextlib.ExitStack() as cleanup:
            cluster = Cluster(options.server, os.path.join(scratch, f"gray-{size}"), 3)
            cleanup.callback(cluster.close)
            key, listeners = None, []
            for number, sdk in enumerate(it for it in ready if not it.http):
                folder = os.path.join(scratch, f"{sdk.name}-{size}")
                process = Client(sdk.command(folder), folder)
                cleanup.callback(process.close)
                case = Run("gray", sdk, cluster, process, options.patience, options.seed)
                key = key or case.key()
                cluster.publish(key.data_id, key.group, "stable")
                listeners.append(case.client("a", node=number).listen(key))
            if key:
                pollers = [Poller(cluster, key, number) for number in range(1, size)]
                for poller in pollers:
                    cleanup.callback(poller.stopped.set)
                release(options, cluster, key, [listeners, *([it] for it in pollers)])
