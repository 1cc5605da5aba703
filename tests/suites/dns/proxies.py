"""Tests the documented HAProxy and nginx setups under load while instances are added, removed and disabled."""

import signal
import time
from collections.abc import Callable
from pathlib import Path

from resolvers import addresses, dnsmasq, for_nodes
from testkit import Reply, Web, check, equal, repeating, send
from world import TTL, WITHIN, World, wait


class Traffic:
    """Requests to a proxy."""

    def __init__(self, port: int, path: str = "/") -> None:
        self.url = f"http://127.0.0.1:{port}{path}"
        # When each request began, how long it took, and the instance that has answered or the failure.
        self.seen: list[tuple[float, float, str]] = []

    def request(self) -> str:
        reply = send("GET", self.url)
        return reply.text if reply.status == 200 else f"status {reply.status}: {reply.text[:100]}"

    def record(self) -> None:
        began, result = time.monotonic(), self.request()
        self.seen.append((began, time.monotonic() - began, result))

    def results(self, since: float = 0) -> set[str]:
        return {result for began, _, result in list(self.seen) if began >= since}

    def reach(self, *ips: str) -> None:
        since = time.monotonic()
        wait(f"requests reach {ips}", lambda: self.results(since) >= set(ips), 30)

    def leave(self, ip: str, remove: Callable[[], None]) -> float:
        """Removes an instance. Returns how much later the last request to it began."""
        self.reach(ip)
        remove()
        removed = time.monotonic()
        wait("requests after the TTL", lambda: self.seen[-1][0] > removed + TTL + 2)
        late = max(began for began, _, result in self.seen if result == ip) - removed
        assert late <= TTL, f"a request reached {ip} {late:.1f} s after its removal"
        return late


def haproxy(world: World, count: int) -> int:
    world.start(
        "haproxy", "-db", "-f", world.file("haproxy.cfg", "global\n    maxconn 100\n" + for_nodes("HAProxy", count))
    )
    return 8000


def nginx(world: World, count: int) -> int:
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    folders = "".join(f"{kind}_temp_path {world.folder};\n" for kind in kinds)
    own = "daemon off;\nmaster_process off;\npid nginx.pid;\nerror_log stderr;\nuser root root;\nevents {}\n"
    text = f"{own}http {{\naccess_log off;\n{folders}{for_nodes('nginx', count)}}}\n"
    world.start("nginx", "-e", "stderr", "-p", str(world.folder), "-c", world.file("nginx.conf", text))
    return 8001


def case(start: Callable[[World, int], int], count: int) -> Callable[[World], str]:
    def run(world: World) -> str:
        # It answers with the address at which it was called, so one server stands for all instances.
        world.case.enter_context(Web(lambda request: Reply(200, request.connection.getsockname()[0]), 8080, ""))
        nodes = world.nodes(count)
        node, ips = nodes[-1], [f"10.0.1.{last}" for last in range(1, 6)]

        def change(method: str, ip: str, **fields: str) -> None:
            node.instance(method, "orders", ip, 8080, ephemeral="false", **fields)

        for ip in ips[:4]:
            change("POST", ip)
        traffic = Traffic(start(world, count))
        wait("the proxy", lambda: traffic.request() in ips, 30)
        with repeating(traffic.record, 0.02):
            lates = [traffic.leave(ips[0], lambda: change("DELETE", ips[0]))]
            change("POST", ips[4])
            traffic.reach(*ips[1:])
            if count > 1:
                nodes[0].kill()
                wait("a leader", lambda: "leader node" in node.cluster("status").out)
            lates.append(traffic.leave(ips[1], lambda: change("PUT", ips[1], enabled="false")))
            if count > 1:
                nodes[0].start()
            lates.append(traffic.leave(ips[2], lambda: change("PUT", ips[2], weight="0")))
            lates.append(traffic.leave(ips[3], lambda: change("DELETE", ips[3])))
            if count > 1:
                for restarted in nodes:
                    restarted.wait_until_complete()
                    restarted.end(signal.SIGTERM)
                    restarted.start()
                    restarted.wait_until_complete()
                    traffic.reach(ips[4])
            equal(traffic.results(), set(ips))
            served = list(traffic.seen)
            # Without the last instance, requests fail.
            lates.append(traffic.leave(ips[4], lambda: change("DELETE", ips[4])))
            change("PUT", ips[1], enabled="true")
            traffic.reach(ips[1])
        slowest = max(took for _, took, _ in served)
        last = ", ".join(f"{late:.1f}" for late in lates)
        return f"{len(served)} requests within {slowest:.2f} s each; the last came {last} s after a removal"

    run.__name__ = f"{start.__name__}_with_{count}"
    return run


def haproxy_checks_the_nodes(world: World) -> None:
    """HAProxy in front of the HTTP port, with its default method for health checks."""
    nodes = world.nodes(3)
    servers = "".join(f"    server {node.host} {node.host}:8848 check inter 200ms\n" for node in nodes)
    timeouts = "".join(f"    timeout {kind} 5s\n" for kind in ("connect", "client", "server"))
    check = "    option httpchk /nacos/v2/console/health/readiness\n"
    text = f"global\n    maxconn 100\nlisten nacos\n    mode http\n    bind :8000\n{timeouts}{check}{servers}"
    world.start("haproxy", "-db", "-f", world.file("haproxy.cfg", text))
    traffic = Traffic(8000, "/nacos/v1/console/health/liveness")
    for _ in range(2):
        time.sleep(3)
        equal({traffic.request() for _ in range(20)}, {"OK"})
        nodes[0].kill()


def tomcat_accepts_the_name(world: World) -> None:
    """Java's HttpClient calls Tomcat by the name of a service in the default group of another namespace."""
    jars = [Path(f"/usr/share/java/tomcat10-{name}.jar") for name in ("embed-core", "annotations-api")]
    check(all(jar.exists() for jar in jars), "libtomcat10-embed-java is missing")
    node = world.node(RNACOS_DNS_NAMESPACES="*")
    node.register("orders", "10.0.1.1", namespaceId="dev")
    dnsmasq(world, 1)
    wait("the resolver", lambda: addresses("orders.default-group.dev.nacos") == ["10.0.1.1"], 30)
    program = str(Path(__file__).with_name("CallTomcat.java"))
    java = world.start("java", "-cp", ":".join(map(str, jars)), program, "orders.default-group.dev.nacos")
    equal(java.child.wait(WITHIN), 0)


CASES: list[Callable[[World], str | None]] = [
    *(case(start, count) for start in (haproxy, nginx) for count in (1, 3)),
    haproxy_checks_the_nodes,
    tomcat_accepts_the_name,
]
