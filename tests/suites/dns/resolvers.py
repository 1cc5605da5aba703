"""Queries resolvers, configured as in the manual, with `dig` and `getaddrinfo`. They have no other upstream."""

import itertools
import signal
import socket
import time
from collections.abc import Callable
from pathlib import Path

from testkit import blocks, equal, page
from world import RESOLVER, TTL, Node, World, dig, wait

WIDE = 60
SERVICES = 226


def for_nodes(heading: str, count: int) -> str:
    """The example of the manual, without the nodes that do not exist."""
    text = blocks(page("guides/dns"), below=heading)[0]
    for number in range(count + 1, 4):
        lines = text.replace(f" 10.0.0.{number}:5353", "").splitlines(keepends=True)
        text = "".join(line for line in lines if f"10.0.0.{number}" not in line)
    return text


def unbound(world: World, count: int) -> None:
    own = f"""server:
    interface: {RESOLVER}
    access-control: 0.0.0.0/0 allow
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
    qname-minimisation: yes
    qname-minimisation-strict: yes
    harden-below-nxdomain: yes
    use-caps-for-id: yes
    private-address: 10.0.0.0/8
    local-zone: "." refuse
    local-zone: "nacos." transparent
stub-zone:
    name: "."
    stub-addr: 10.0.0.1@5353
"""
    world.start("unbound", "-d", "-c", world.file("unbound.conf", own + for_nodes("unbound", count)))


def dnsmasq(world: World, count: int) -> None:
    own = f"no-resolv\nno-hosts\nbind-interfaces\nlisten-address={RESOLVER}\nstop-dns-rebind\npid-file=\n"
    file = world.file("dnsmasq.conf", own + for_nodes("dnsmasq", count))
    world.start("dnsmasq", "--keep-in-foreground", "--log-facility=-", f"--conf-file={file}")


def coredns(world: World, count: int) -> None:
    text = for_nodes("CoreDNS", count).replace("{\n", f"{{\n    bind {RESOLVER}\n", 1)
    world.start("coredns", "-conf", world.file("Corefile", text))


def resolved(world: World, count: int) -> None:
    own = "[Resolve]\nDNS=\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\n"
    # These files are in the mount namespace's overlay. The last file in the directory overrides the host's.
    folder = Path("/etc/systemd/resolved.conf.d")
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "zz-nacos.conf").write_text(own + for_nodes("systemd-resolved", count))
    Path("/run/systemd").mkdir(exist_ok=True)
    world.start("systemd-resolved", SYSTEMD_LOG_TARGET="console")


def addresses(name: str) -> list[str] | int:
    """The addresses that `getaddrinfo` returns, or its error code."""
    try:
        return sorted(str(found[4][0]) for found in socket.getaddrinfo(name, 80, type=socket.SOCK_STREAM))
    except socket.gaierror as error:
        return error.errno or 0


def check_names(node: Node) -> None:
    equal(addresses("ORDERS.nacos"), ["10.0.1.1", "10.0.1.2", "fd00::7"])
    equal(addresses("pay.shop.eu.public.nacos"), ["10.0.1.3"])
    equal(addresses("10-0-1-9.addr.nacos"), ["10.0.1.9"])
    equal(addresses("later.nacos"), socket.EAI_NONAME)
    equal(dig(RESOLVER, 53, "ill.nacos").result, ("NOERROR", []))
    equal(dig(RESOLVER, 53, "_http._tcp.pay.shop.eu.nacos", "SRV").data, ["1 100 8080 10-0-1-3.addr.nacos."])
    equal(len(dig(RESOLVER, 53, "wide.nacos", "SRV").data), WIDE)
    some = addresses("wide.nacos")
    assert isinstance(some, list) and len(some) >= 29, some
    # A resolver that has seen the NS record must keep querying the configured port.
    equal(dig(RESOLVER, 53, "nacos", "NS").code, "NOERROR")
    node.register("later", "10.0.1.4")
    wait("expiry of the negative cache entry", lambda: addresses("later.nacos") == ["10.0.1.4"], 4)
    node.instance("DELETE", "orders", "10.0.1.2")
    wait("expiry of the cached address", lambda: addresses("orders.nacos") == ["10.0.1.1", "fd00::7"], TTL + 3)


def check_restarts(nodes: list[Node]) -> str:
    """The nodes restart in turn. Each lookup is for another service, so that no cache can answer it."""
    waits, numbers = [], iter(range(SERVICES - 1))

    def look_up(count: int) -> None:
        for number in itertools.islice(numbers, count):
            began = time.monotonic()
            equal((number, addresses(f"s{number}.nacos")), (number, [f"10.0.3.{number}"]))
            waits.append(time.monotonic() - began)
            time.sleep(0.05)

    for node, how in zip(nodes, (signal.SIGKILL, signal.SIGTERM, signal.SIGTERM), strict=True):
        node.end(how)
        look_up(15)
        node.start()
        look_up(60)
        node.wait_until_complete()
    return f"the slowest of {len(waits)} lookups during a rolling restart took {max(waits):.2f} s"


def case(start: Callable[[World, int], None], count: int) -> Callable[[World], str]:
    def run(world: World) -> str:
        nodes = world.nodes(count)
        for ip in ("10.0.1.1", "10.0.1.2", "fd00::7"):
            nodes[0].register("orders", ip)
        nodes[0].register("pay", "10.0.1.3", groupName="shop.eu")
        nodes[0].register("ill", "10.0.1.3", healthy="false")
        for number in range(WIDE):
            nodes[0].register("wide", f"10.0.2.{number}")
        for number in range(SERVICES):
            nodes[0].register(f"s{number}", f"10.0.3.{number}", ephemeral="false")
        wait("all nodes know all services", lambda: all(node.dig(f"s{SERVICES - 1}.nacos").data for node in nodes))
        start(world, count)
        wait("the resolver", lambda: dig(RESOLVER, 53, f"s{SERVICES - 1}.nacos").data, 30)
        check_names(nodes[-1])
        return check_restarts(nodes) if count > 1 else ""

    run.__name__ = f"{start.__name__}_with_{count}"
    return run


CASES = [case(start, count) for start in (unbound, dnsmasq, coredns, resolved) for count in (1, 3)]
