"""Applications get temporary rejections, and must recover without another call (`--refusals`).

Each refusal has its own cluster, with one application for each SDK. An application registers an instance, subscribes to
a service and listens to a config. It ignores errors, and never repeats a call.
"""

import contextlib
import os
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from client import Client, SdkError
from cluster import Cluster
from naming import Service, instance, listed, names, where
from testkit import Case, Node, Process, Refused, Suite, check, eventually, execute, parallel

USUAL = ("java2", "go", "python3", "node")
# In seconds: the duration of the rejections, the recovery timeout, and the delay before the second check.
LASTS, BACK_WITHIN, OBSERVED = 25, 60, 90
GROUP = "REFUSALS"
OWN, UPSTREAM = Service("own", GROUP), Service("upstream", GROUP)
LIMITS = "/v3/console/rnacos/limits"


class Application:
    def __init__(self, name: str, process: Client, number: int, node: Node) -> None:
        self.name, self.process, self.instance = name, process, instance(number)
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

    def __init__(self, sdks: list[Any], server: Path, case: Case) -> None:
        self.sdks, self.server, self.case = sdks, server, case
        self.applications: list[Application] = []
        self.failed_calls = 0

    def open(self, count: int, **settings: str) -> None:
        self.cluster = self.case.enter_context(Cluster(self.server, self.case.folder, count, True, False, **settings))
        self.node = self.cluster.nodes[-1]
        self.change(0)
        for number, sdk in enumerate(self.sdks, 1):
            self.applications.append(Application(sdk.name, self.spawn(sdk, sdk.name), number, self.node))

    def spawn(self, sdk: Any, name: str) -> Client:
        process = Client(sdk.command(self.case.folder / name), self.case.folder / name)
        self.case.callback(process.kill)
        return process

    def start_applications(self) -> None:
        self.failed_calls = sum(parallel(Application.start, self.applications))

    def must(self, method: str, path: str, **fields: Any) -> Any:
        request = partial(self.cluster.nodes[0].json, method, path, **fields)
        return eventually(path, request, lambda _: True, 30, retried=(Refused,))

    def change(self, number: int) -> None:
        self.cluster.publish("config", GROUP, f"version {number}")
        one = instance(200 + number)
        fields = {"serviceName": UPSTREAM.name, "groupName": GROUP, "ip": one["ip"], "port": one["port"]}
        self.must("POST", "/v1/ns/instance", ephemeral="false", **fields)

    def wait_metric(self, pattern: str, load: Callable[[], object] = lambda: None, pause: float = 1) -> None:
        """Repeats `load` until the metric is above 0."""
        eventually(pattern, lambda: any(self.node.samples(pattern)) or load(), bool, 60, pause, (Refused,))

    @contextlib.contextmanager
    def limit(self) -> Iterator[None]:
        number = self.must("POST", LIMITS, address="127.0.0.1", requests=0)["number"]
        time.sleep(1)
        yield
        self.must("DELETE", LIMITS, number=number)

    def await_all(self, number: int, deadline: float) -> None:
        def missing() -> list[str]:
            return [what for one in self.applications for what in one.missing(self.node, number)]

        eventually(f"not working after change {number}", missing, [], deadline - time.monotonic(), 0.5)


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
    site.open(3)
    site.node.stop()
    volume = site.node.data
    volume.rename(f"{volume}.old")
    volume.mkdir()
    execute("mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", volume)
    site.case.callback(execute, "umount", "-l", volume)
    execute("cp", "-aT", "--sparse=always", f"{volume}.old", volume)
    site.cluster.heal()
    with open(volume / ".filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(volume).free - (24 << 20))
        site.wait_metric(
            'rnacos_replica_state{state="lagging"',
            lambda: site.cluster.publish("large", GROUP, os.urandom(100_000).hex(), site.cluster.nodes[:2]),
            pause=2,
        )
        site.start_applications()
        time.sleep(LASTS)
        filler.truncate(0)


def pressure(site: Site) -> None:
    """A flood from the address of the applications overloads the node while they start."""
    site.open(1, RNACOS_HTTP_WORKERS="1")
    with Process(
        [sys.executable, Path(__file__).with_name("flood.py"), site.node.address], site.case.folder / "flood.log"
    ):
        site.wait_metric('rnacos_requests_shed_total{reason="pressure"')
        site.start_applications()
        time.sleep(LASTS)


def registers(filler: Client, service: str, batch: list[dict[str, Any]]) -> bool:
    try:
        fields = {"client": "filler", "service": service, "group": GROUP, "clusters": []}
        return bool(filler.call("batch", 60, instances=batch, **fields))
    except SdkError:
        return False


def full_registry(site: Site) -> None:
    """The node has no memory for more instances while the applications start."""
    go = [sdk for sdk in site.sdks if sdk.name == "go"]
    check(go, "the Go SDK is needed to fill the registry")
    site.open(1, RNACOS_MEMORY="512MiB")
    filler = site.spawn(go[0], "filler")
    filler.call("connect", client="filler", domain="naming", servers=[site.node.address], timeoutMs=30000)
    # With metadata, the instances that one connection may have are enough. Smaller batches fill the rest.
    padding = {"padding": "x" * 500}
    for size, metadata in ((5_000, padding), (500, padding), (50, padding), (1, {})):
        batch = [instance(1, port=port) | {"metadata": metadata} for port in range(1, size + 1)]
        for number in range(40):
            if not registers(filler, f"filler-{size}-{number}", batch):
                break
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


def run(suite: Suite, sdks: list[Any], refusals: list[tuple[str, Refusal]], options: Any) -> None:
    def observe(name: str, refusal: Refusal) -> None:
        with suite.case(name) as case:
            site = Site(sdks, options.server, case)
            refusal(site)
            ended = time.monotonic()
            site.change(1)
            site.await_all(1, ended + BACK_WITHIN)
            case.note(f"{site.failed_calls} calls failed, recovered after {time.monotonic() - ended:.0f} s")
            # An instance that a node has restored from its disk disappears only after a minute.
            time.sleep(ended + OBSERVED - time.monotonic())
            site.change(2)
            site.await_all(2, time.monotonic() + 15)

    parallel(lambda refusal: observe(*refusal), refusals, options.jobs)
