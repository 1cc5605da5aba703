"""Cases for a cluster that grows: services with long lists, and nodes that replace others."""

import time
from typing import Any

from cluster import Cluster
from harness import Run
from naming import Registry, Service, instance, registry, service
from testkit import Refused, Reply, Request, Web, check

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
    return f'service="{shop.group}@@{shop.name}"' in run.node(0).request("GET", "/actuator/prometheus")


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
            with run.tolerating():
                got = registry(run, f"{shop.name}-reader", process=run.another("reader")).instances(shop)
                check(not got, f"{len(got)} instances of a list of {list_bytes} bytes: the SDK has another limit")
            registry(run, f"{small.name}-first").register(small, instance(1))
            follows(run, small, [instance(1)])
        check(is_reported_oversized(run, shop), "the metrics do not report the oversized list")


class Endpoint(Web):
    """A load balancer in front of the nodes. It proxies the server list of the newest node."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(self.forward)
        self.cluster = cluster
        self.last_list = ""

    def forward(self, request: Request) -> Reply:
        status, body, _ = self.cluster.nodes[-1].exchange("GET", request.path.split("?")[0].removeprefix("/nacos"))
        if status == 200:
            self.last_list = body
        return Reply(status or 502, body)


def replace_oldest(run: Run, cluster: Cluster, balancer: Endpoint) -> None:
    old, new = cluster.nodes[0], cluster.new_node(cluster.nodes[-1].number + 1)
    new.join(old)
    cluster.nodes.append(new.start())
    new.wait_ready()
    run.eventually("the list that the SDK has", lambda: balancer.last_list.split(), lambda it: new.address in it, 70)
    new.cluster("remove", str(old), code=0)
    old.stop()
    cluster.nodes.remove(old)


def endpoint(run: Run) -> None:
    """A client that only knows an endpoint keeps its instance and its subscription while all nodes are replaced."""
    with Cluster(run.cluster.binary, run.folder("cluster"), 3) as cluster, Endpoint(cluster) as balancer:
        shop, own = service(run), instance(1)
        # A new cluster answers 503 for a moment. The Go SDK would not ask again soon.
        run.eventually("servers", lambda: cluster.nodes[-1].request("GET", "/serverlist"), bool, 20, retried=(Refused,))
        client = Registry(run, "application", [], run.another("application"), endpoint=balancer.address)
        client.retry(lambda: client.register(shop, own))
        watch = client.subscribe(shop)
        watch.until([own], 10)
        since = time.monotonic()
        for weight in (2.0, 3.0, 4.0):
            replace_oldest(run, cluster, balancer)
            changed = instance(1, weight=weight)
            client.retry(lambda changed=changed: client.register(shop, changed))
            watch.until([changed], 20)
        missing, empty = watch.gaps([own], since)
        check(not empty, f"{empty} empty lists, and the instance was missing for {missing:.1f} s")


# Name, function, test tier, required number of nodes (0: any).
CASES = [
    ("wide", wide, "full", 1),
    ("too-wide", too_wide, "long", 1),
    ("endpoint", endpoint, "long", 1),
]
