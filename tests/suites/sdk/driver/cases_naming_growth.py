"""Cases for a cluster that grows: services with long lists, and nodes that replace others."""

import http.server
import subprocess
import threading
import time
from typing import Any

from client import SdkError
from cluster import Cluster, Node
from harness import CheckFailed, Run, check
from naming import Registry, Service, instance, registry, service

# Size of one instance of `fill` in a list, and the instances in one batch.
INSTANCE_BYTES = 1_360
BATCH = 2_400
# Largest message that an SDK accepts by default.
LIMIT_BYTES = {"python2": 4 << 20, "python3": 4 << 20, "rust": 4 << 20}
USUAL_LIMIT_BYTES = 10 << 20


def fill(run: Run, shop: Service, list_bytes: int) -> list[dict[str, Any]]:
    """Registers instances with long metadata until their list has about this size."""
    all_ = [
        instance(1 + number % 200, port=1 + number, metadata={"methods": (f"find{number},order," * 200)[:1000]})
        for number in range(list_bytes // INSTANCE_BYTES)
    ]
    for first in range(0, len(all_), BATCH):
        registry(run, f"{shop.name}-{first}").batch(shop, all_[first : first + BATCH])
    return all_


def is_reported_oversized(run: Run, shop: Service) -> bool:
    """Whether the node reports the list as too long."""
    return f'service="{shop.group}@@{shop.name}"' in run.node(0).request("GET", "/actuator/prometheus")[1]


def follows(run: Run, shop: Service, all_: list[dict[str, Any]]) -> None:
    """A new subscriber gets the whole list, and then a change of it."""
    watch = registry(run, f"{shop.name}-reader").subscribe(shop)
    watch.until(all_, 30)
    newcomer = instance(250)
    registry(run, f"{shop.name}-newcomer").register(shop, newcomer)
    watch.until([*all_, newcomer], 30)
    watch.close()


def wide(run: Run) -> None:
    """A 3.5 MB list is delivered in full, with or without gzip, and is reported as oversized."""
    shop = service(run)
    follows(run, shop, fill(run, shop, 3_500_000))
    check(is_reported_oversized(run, shop), "the metrics do not report the oversized list")


def too_wide(run: Run) -> None:
    """Lists of 5 MB and 12 MB are delivered if the SDK's limit allows. Otherwise, other clients are still served."""
    limit_bytes = LIMIT_BYTES.get(run.sdk.name, USUAL_LIMIT_BYTES)
    for list_bytes in (5_000_000, 12_000_000):
        shop, small = service(run), service(run)
        all_ = fill(run, shop, list_bytes)
        if list_bytes < limit_bytes:
            follows(run, shop, all_)
        else:
            try:
                got = registry(run, f"{shop.name}-reader", process=run.another("reader")).instances(shop)
                check(not got, f"{len(got)} instances of a list of {list_bytes} bytes: the SDK has another limit")
            except SdkError as error:
                run.record_error(error)
            registry(run, f"{small.name}-first").register(small, instance(1))
            follows(run, small, [instance(1)])
        check(is_reported_oversized(run, shop), "the metrics do not report the oversized list")


class Endpoint(http.server.ThreadingHTTPServer):
    """A load balancer in front of the nodes. It proxies the server list of the newest node."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(("127.0.0.1", 0), ProxyHandler)
        self.cluster = cluster
        self.last_list = ""
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def wait_until_served(self, within: float) -> None:
        """A new cluster answers 503 for a moment. The Go SDK would not ask again soon."""
        deadline = time.monotonic() + within
        while self.cluster.nodes[-1].request("GET", "/serverlist")[0] != 200:
            if time.monotonic() > deadline:
                raise CheckFailed("the cluster serves no list of servers")
            time.sleep(0.1)

    def wait_until_fetched(self, node: Node, within: float) -> None:
        deadline = time.monotonic() + within
        while node.address not in self.last_list.split():
            if time.monotonic() > deadline:
                raise CheckFailed(f"the SDK has not fetched a list with {node.address}, only {self.last_list!r}")
            time.sleep(0.1)


class ProxyHandler(http.server.BaseHTTPRequestHandler):
    server: Endpoint

    def do_GET(self) -> None:
        path = self.path.split("?")[0].removeprefix("/nacos")
        status, body, _ = self.server.cluster.nodes[-1].request("GET", path)
        self.send_response(status or 502)
        self.send_header("Content-Length", str(len(body.encode())))
        self.end_headers()
        self.wfile.write(body.encode())
        if status == 200:
            self.server.last_list = body

    def log_message(self, *_: Any) -> None:
        """Logs nothing."""


def replace_oldest(run: Run, cluster: Cluster, balancer: Endpoint) -> None:
    new = Node(cluster, cluster.nodes[-1].number + 1)
    new.start()
    cluster.nodes.append(new)
    cluster.wait_ready([new])
    balancer.wait_until_fetched(new, 70 * run.patience)
    old = cluster.nodes[0]
    command = [cluster.server, "cluster", "remove", str(old.number), "--at", f"127.0.0.1:{new.grpc}"]
    removed = subprocess.run(command, capture_output=True, text=True, check=False)
    check(removed.returncode == 0, f"node {old.number} was not removed: {removed.stdout}{removed.stderr}")
    old.stop()
    cluster.nodes.remove(old)


def endpoint(run: Run) -> None:
    """A client that only knows an endpoint keeps its instance and its subscription while all nodes are replaced."""
    cluster = Cluster(run.cluster.server, run.folder("cluster"), 3)
    balancer = Endpoint(cluster)
    try:
        shop, own = service(run), instance(1)
        address = f"127.0.0.1:{balancer.server_port}"
        balancer.wait_until_served(20 * run.patience)
        client = Registry(run, "application", run.another("application"), [], "", endpoint=address)
        client.retry(lambda: client.register(shop, own))
        watch = client.subscribe(shop)
        watch.until([own])
        since = time.monotonic()
        for weight in (2.0, 3.0, 4.0):
            replace_oldest(run, cluster, balancer)
            changed = instance(1, weight=weight)
            client.retry(lambda changed=changed: client.register(shop, changed))
            watch.until([changed], 20)
        missing, empty = watch.gaps([own], since)
        check(not empty, f"{empty} empty lists, and the instance was missing for {missing:.1f} s")
    finally:
        balancer.shutdown()
        cluster.close()


# Name, function, test tier, required number of nodes (0: any).
CASES = [
    ("wide", wide, "full", 1),
    ("too-wide", too_wide, "long", 1),
    ("endpoint", endpoint, "long", 1),
]
