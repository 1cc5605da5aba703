"""Tests the documented HAProxy and nginx setups under load while instances are added, removed and disabled."""

import contextlib
import http.client
import http.server
import signal
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from resolvers import addresses, dnsmasq, for_nodes
from world import TTL, WITHIN, MissingProgram, World, assert_equal, wait


class Instance(http.server.BaseHTTPRequestHandler):
    """Answers with the address at which it was called, so one server stands for all instances."""

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.connection.getsockname()[0].encode())

    def log_message(self, format: str, *arguments: object) -> None:
        pass


class Traffic:
    """Requests to a proxy, some 50 a second."""

    def __init__(self, port: int, path: str = "/") -> None:
        self.port = port
        self.path = path
        # When each request began, how long it took, and the instance that has answered or the failure.
        self.seen: list[tuple[float, float, str]] = []

    def request(self) -> str:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        try:
            connection.request("GET", self.path)
            answer = connection.getresponse()
            return answer.read().decode() if answer.status == 200 else f"status {answer.status}"
        except (OSError, http.client.HTTPException) as error:
            return repr(error)
        finally:
            connection.close()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        done = threading.Event()

        def run() -> None:
            while not done.wait(0.02):
                began, result = time.monotonic(), self.request()
                self.seen.append((began, time.monotonic() - began, result))

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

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
        server = world.stack.enter_context(http.server.ThreadingHTTPServer(("", 8080), Instance))
        threading.Thread(target=server.serve_forever).start()
        world.stack.callback(server.shutdown)
        nodes = world.nodes(count)
        node, ips = nodes[-1], [f"10.0.1.{last}" for last in range(1, 6)]

        def change(method: str, ip: str, **fields: str) -> None:
            node.must(method, "/v1/ns/instance", serviceName="orders", ip=ip, port=8080, ephemeral="false", **fields)

        for ip in ips[:4]:
            change("POST", ip)
        traffic = Traffic(start(world, count))
        wait("the proxy", lambda: traffic.request() in ips, 30)
        with traffic.running():
            lates = [traffic.leave(ips[0], lambda: change("DELETE", ips[0]))]
            change("POST", ips[4])
            traffic.reach(*ips[1:])
            if count > 1:
                nodes[0].kill()
                wait("a leader", lambda: "leader node" in node.status())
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
            assert_equal(traffic.results(), set(ips))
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
        assert_equal({traffic.request() for _ in range(20)}, {"OK"})
        nodes[0].kill()


def tomcat_accepts_the_name(world: World) -> None:
    """Java's HttpClient calls Tomcat by the name of a service in the default group of another namespace."""
    jars = [Path(f"/usr/share/java/tomcat10-{name}.jar") for name in ("embed-core", "annotations-api")]
    if not all(jar.exists() for jar in jars):
        raise MissingProgram("libtomcat10-embed-java")
    node = world.node(RNACOS_DNS_NAMESPACES="*")
    node.register("orders", "10.0.1.1", namespaceId="dev")
    dnsmasq(world, 1)
    wait("the resolver", lambda: addresses("orders.default-group.dev.nacos") == ["10.0.1.1"], 30)
    program = str(Path(__file__).with_name("CallTomcat.java"))
    java = world.start("java", "-cp", ":".join(map(str, jars)), program, "orders.default-group.dev.nacos")
    assert_equal(java.wait(WITHIN), 0)


CASES: list[Callable[[World], str | None]] = [
    *(case(start, count) for start in (haproxy, nginx) for count in (1, 3)),
    haproxy_checks_the_nodes,
    tomcat_accepts_the_name,
]
