"""Applications get temporary rejections, and must recover without another call (`--refusals`).

Each refusal has its own cluster, with one application for each SDK. An application registers an instance, subscribes to
a service and listens to a config. It ignores errors, and never repeats a call.
"""

import concurrent.futures
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from client import Client, SdkError
from cluster import Cluster, Node
from harness import CheckFailed, check
from naming import Service, instance, listed, names, where

USUAL = ("java2", "go", "python3", "node")
# In seconds: the duration of the rejections, the recovery timeout, and the delay before the second check.
LASTS, BACK_WITHIN, OBSERVED = 25, 60, 90
GROUP = "REFUSALS"
OWN, UPSTREAM = Service("own", GROUP), Service("upstream", GROUP)
LIMITS = "/v3/console/rnacos/limits"


class Application:
    def __init__(self, sdk: Any, number: int, node: Node, scratch: str) -> None:
        self.name = sdk.name
        self.instance = instance(number)
        self.process = Client(sdk.command(scratch), scratch)
        for domain in ("config", "naming"):
            fields = {"client": domain, "domain": domain, "servers": [node.address], "namespace": ""}
            self.process.call("connect", 60, timeoutMs=10000, **fields)

    def start(self) -> int:
        """Returns the number of calls that reported a failure."""
        naming = {"client": "naming", "group": GROUP, "clusters": []}
        calls = [
            self.process.begin("register", service=OWN.name, instance=self.instance, **naming),
            self.process.begin("subscribe", service=UPSTREAM.name, listener="subscriber", **naming),
            self.process.begin("listen", client="config", dataId="config", group=GROUP, listener="listener"),
        ]
        failed = 0
        for call in calls:
            try:
                failed += self.process.finish(call, 90) is False
            except SdkError:
                failed += 1
        return failed

    def missing(self, node: Node, number: int) -> list[str]:
        """Lists the checks that fail after change `number`."""
        lists = [event["hosts"] for event in self.process.events("subscriber")]
        contents = [event["content"] for event in self.process.events("listener")]
        works = {
            "instance": where(self.instance) in (names(listed(node, OWN)) or []),
            "subscription": bool(lists) and where(instance(200 + number)) in names(lists[-1]),
            "listener": contents[-1:] == [f"version {number}"],
        }
        return [f"{self.name} {what}" for what, is_working in works.items() if not is_working]


class Site:
    """A cluster whose last node serves the applications. The test is an administrator, to whom no limit applies."""

    def __init__(self, sdks: list[Any], scratch: str, server: str, stack: contextlib.ExitStack) -> None:
        self.sdks, self.scratch, self.server, self.stack = sdks, scratch, server, stack
        self.applications: list[Application] = []
        self.failed_calls = 0

    def open(self, count: int, **settings: str) -> None:
        self.cluster = Cluster(self.server, os.path.join(self.scratch, "servers"), count, settings, True, False)
        self.stack.callback(self.cluster.close)
        self.node = self.cluster.nodes[-1]
        self.change(0)
        for number, sdk in enumerate(self.sdks, 1):
            self.applications.append(Application(sdk, number, self.node, os.path.join(self.scratch, sdk.name)))
            self.stack.callback(self.applications[-1].process.kill)

    def start_applications(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(len(self.applications)) as pool:
            self.failed_calls = sum(pool.map(Application.start, self.applications))

    def must(self, method: str, path: str, **fields: Any) -> str:
        deadline = time.monotonic() + 30
        while (answer := self.cluster.nodes[0].request(method, path, within=20, **fields))[0] != 200:
            check(time.monotonic() < deadline, f"{method} {path}: {answer[:2]}")
            time.sleep(0.2)
        return str(answer[1])

    def change(self, number: int) -> None:
        self.cluster.publish("config", GROUP, f"version {number}")
        one = instance(200 + number)
        fields = {"serviceName": UPSTREAM.name, "groupName": GROUP, "ip": one["ip"], "port": one["port"]}
        self.must("POST", "/v1/ns/instance", ephemeral="false", **fields)

    def metric(self, pattern: str) -> float:
        page = self.node.request("GET", "/actuator/prometheus", within=20)[1]
        return sum(float(value) for value in re.findall(rf"^{pattern}\S* (\S+)$", page, re.M))

    @contextlib.contextmanager
    def limit(self) -> Iterator[None]:
        number = json.loads(self.must("POST", LIMITS, address="127.0.0.1", requests=0))["data"]["number"]
        time.sleep(1)
        yield
        self.must("DELETE", LIMITS, number=number)

    def await_all(self, number: int, deadline: float) -> None:
        while missing := [what for one in self.applications for what in one.missing(self.node, number)]:
            check(time.monotonic() < deadline, f"not working after change {number}: {', '.join(missing)}")
            time.sleep(0.5)


def limit_at_start(site: Site) -> None:
    """A limit refuses everything while the applications start."""
    site.open(1)
    with site.limit():
        site.start_applications()
        time.sleep(LASTS)
    check(site.failed_calls, "no call was refused")


def limit_at_restart(site: Site) -> None:
    """The node restarts under that limit, so the SDKs repeat their requests."""
    site.open(1)
    site.start_applications()
    with site.limit():
        site.node.stop()
        site.node.start()
        time.sleep(LASTS)


def starting(site: Site) -> None:
    """All nodes are killed. One starts without a majority, and the applications start meanwhile."""
    site.open(3)
    for node in site.cluster.nodes:
        node.kill()
    site.node.start()
    time.sleep(2)
    site.start_applications()
    time.sleep(LASTS)
    for node in site.cluster.nodes[:-1]:
        node.start()


def lagging(site: Site) -> None:
    """The node is low on disk space, and lags while the applications start."""
    check(os.geteuid() == 0, "only root can mount a volume")
    volume = os.path.join(site.scratch, "servers", "node3", "db")
    site.open(3)
    site.node.stop()
    os.rename(volume, volume + ".old")
    os.mkdir(volume)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", volume], check=True)
    site.stack.callback(subprocess.run, ["umount", "-l", volume], check=True)
    subprocess.run(["cp", "-aT", "--sparse=always", volume + ".old", volume], check=True)
    site.node.start()
    site.cluster.wait_ready()
    with open(os.path.join(volume, ".filler"), "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(volume).free - (24 << 20))
        deadline = time.monotonic() + 60
        while not site.metric('rnacos_replica_state{state="lagging"'):
            check(time.monotonic() < deadline, "the node does not lag")
            site.cluster.publish("large", GROUP, os.urandom(100_000).hex(), site.cluster.nodes[:2])
            time.sleep(2)
        site.start_applications()
        time.sleep(LASTS)
        filler.truncate(0)


def pressure(site: Site) -> None:
    """A flood from the address of the applications overloads the node while they start."""
    site.open(1, RNACOS_HTTP_WORKERS="1")
    flood = subprocess.Popen([sys.executable, os.path.join(os.path.dirname(__file__), "flood.py"), site.node.address])
    site.stack.callback(flood.kill)
    deadline = time.monotonic() + 60
    while not site.metric('rnacos_requests_shed_total{reason="pressure"'):
        check(time.monotonic() < deadline, "the flood causes no refusals")
        time.sleep(1)
    site.start_applications()
    time.sleep(LASTS)
    flood.kill()
    flood.wait()


def full_registry(site: Site) -> None:
    """The node has a million instances, and no memory for more, while the applications start."""
    go = [sdk for sdk in site.sdks if sdk.name == "go"]
    check(go, "the Go SDK is needed to fill the registry")
    site.open(1, RNACOS_MEMORY="512MiB")
    scratch = os.path.join(site.scratch, "filler")
    filler = Client(go[0].command(scratch), scratch)
    site.stack.callback(filler.kill)
    batch = [instance(1, port=port) for port in range(1, 10_001)]
    for number in range(100):
        client = f"filler-{number // 10}"
        if number % 10 == 0:
            filler.call("connect", client=client, domain="naming", servers=[site.node.address], timeoutMs=30000)
        fields = {"client": client, "service": f"filler-{number}", "group": GROUP, "clusters": []}
        check(filler.call("batch", 60, instances=batch, **fields), f"batch {number} was refused")
    site.start_applications()
    time.sleep(LASTS)
    filler.kill()
    check(site.failed_calls, "no call was refused")


Refusal = Callable[[Site], None]
REFUSALS: list[tuple[str, Refusal]] = [
    ("limit-start", limit_at_start),
    ("limit-restart", limit_at_restart),
    ("starting", starting),
    ("lagging", lagging),
    ("pressure", pressure),
    ("full", full_registry),
]


def observe(name: str, refusal: Refusal, sdks: list[Any], scratch: str, server: str) -> bool:
    """Prints the result. Returns whether it failed."""
    try:
        with contextlib.ExitStack() as stack:
            site = Site(sdks, os.path.join(scratch, name), server, stack)
            refusal(site)
            ended = time.monotonic()
            site.change(1)
            site.await_all(1, ended + BACK_WITHIN)
            back = time.monotonic() - ended
            # An instance that a node has restored from its disk disappears only after a minute.
            time.sleep(ended + OBSERVED - time.monotonic())
            site.change(2)
            site.await_all(2, time.monotonic() + 15)
    except (CheckFailed, SdkError, RuntimeError) as error:
        print(f"{name:14} FAILED {error}; logs: {scratch}", flush=True)
        return True
    print(f"{name:14} ok     {site.failed_calls} calls failed, recovered after {back:.0f} s", flush=True)
    return False


def run(sdks: list[Any], refusals: list[tuple[str, Refusal]], scratch: str, options: Any) -> bool:
    """Returns whether any scenario failed."""
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = [pool.submit(observe, *refusal, sdks, scratch, options.server) for refusal in refusals]
    return any(result.result() for result in results)
