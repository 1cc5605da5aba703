"""Tests DNS responses with `dig`: names, records, sizes and limits, also with authentication, IPv6 and sync."""

import contextlib
import ipaddress
import socket
import struct
import time

from testkit import ADMIN, equal
from world import PORT, World, wait

NOTHING: list[str] = []


def question(name: str, kind: int = 1) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, kind, 1)


def names(world: World) -> None:
    node = world.node(RNACOS_DNS_NAMESPACES="public,dev")
    node.register("Orders", "10.0.1.1")
    node.register("orders", "10.0.1.2", groupName="shop")
    node.register("orders.shop", "10.0.1.3")
    node.register("orders", "10.0.1.4", groupName="shop", namespaceId="dev")
    node.register("orders", "10.0.1.5", groupName="shop", namespaceId="prod")
    node.register("orders", "10.0.1.6", groupName="addr")
    for name, ip in (("pay", "10.0.1.7"), ("Pay", "10.0.1.8"), ("Bank", "10.0.1.9"), ("BANK", "10.0.1.10")):
        node.register(name, ip)
    for name, code, data in (
        ("oRdErS.NaCoS", "NOERROR", ["10.0.1.1"]),
        ("orders.shop.public.nacos", "NOERROR", ["10.0.1.2"]),
        *((f"{name}.nacos", "SERVFAIL", NOTHING) for name in ("orders.shop", "bank")),
        ("orders.shop.default_group.nacos", "NOERROR", ["10.0.1.3"]),
        ("orders.shop.dev.nacos", "NOERROR", ["10.0.1.4"]),
        ("Pay.nacos", "NOERROR", ["10.0.1.7"]),
        ("10-1-2-3.addr.nacos", "NOERROR", ["10.1.2.3"]),
        *((f"{above}nacos", "NOERROR", NOTHING) for above in ("", "shop.", "shop.dev.", "dev.", "addr.", "_tcp.pay.")),
        *((f"{name}.nacos", "NXDOMAIN", NOTHING) for name in ("orders.shop.prod", "prod", "orders.addr")),
        ("example.com", "REFUSED", NOTHING),
    ):
        for transport in ("+notcp", "+tcp"):
            answer = node.dig(name, transport)
            equal((name, *answer.result), (name, code, data))
            equal(answer.flags, {"qr", "rd"} if code in ("REFUSED", "SERVFAIL") else {"qr", "rd", "aa"})
            equal(answer.section("QUESTION")[0][0], f";{name}.")
    soa = ["nacos.", "1", "IN", "SOA", "nacos. hostmaster.nacos. 1 3600 600 86400 1"]
    equal(node.dig("prod.nacos").section("AUTHORITY"), [soa])
    equal(node.dig("nacos", "SOA").section("ANSWER"), [soa])
    equal(node.dig("nacos", "NS").data, ["10-0-0-1.addr.nacos."])
    assert "Transfer failed" in node.dig("nacos", "AXFR").text
    equal(node.dig("pay.nacos", "+edns=1", "+noednsnegotiation").code, "BADVERS")
    assert "node 1 serves DNS: *.nacos at 10.0.0.1:5353, for namespaces public, dev\n" in node.cluster("status").out


def records_over_ipv6(world: World) -> None:
    node = world.node(RNACOS_DNS_HOST="fd00::1", RNACOS_DNS_SUFFIX="svc.example", RNACOS_DNS_TTL="30")
    node.register("s", "10.0.1.1", 81, weight=2.5)
    node.register("s", "[fd00:0:0:0:0:0:0:7]", 82, weight=1000)
    node.register("s", "db.example", 83, weight=0.001)
    node.register("s", "10.0.1.2", weight=0)
    node.register("s", "10.0.1.3", enabled="false")
    node.register("s", "10.0.1.4", healthy="false")
    v4, v6 = "10-0-1-1.addr.svc.example.", "fd000000000000000000000000000007.addr.svc.example."
    equal(node.dig("s.svc.example").section("ANSWER"), [["s.svc.example.", "30", "IN", "A", "10.0.1.1"]])
    equal(node.dig("s.svc.example", "AAAA", "+tcp").data, ["fd00::7"])
    for name in ("s.svc.example", "_http._tcp.s.svc.example"):
        answer = node.dig(name, "SRV")
        equal(answer.data, ["1 1 83 db.example.", f"1 250 81 {v4}", f"1 65535 82 {v6}"])
        equal({(one[0], one[4]) for one in answer.section("ADDITIONAL")}, {(v4, "10.0.1.1"), (v6, "fd00::7")})
    equal(node.dig(v6, "AAAA").data, ["fd00::7"])
    node.request("PUT", "/v1/ns/service", serviceName="s", protectThreshold=0.9)
    equal(node.dig("s.svc.example").data, ["10.0.1.1", "10.0.1.4"])
    node.register("ill", "10.0.1.4", healthy="false")
    equal(node.dig("ill.svc.example").result, ("NOERROR", NOTHING))


def a_wide_service(world: World) -> str:
    node = world.node()
    for number in range(4_300):
        node.register("wide", str(ipaddress.ip_address("10.1.0.0") + number))
    for size, count in (("+noedns", 30), ("+bufsize=1232", 74), ("+bufsize=4096", 253)):
        first, second = (node.dig("wide.nacos", size, "+ignore") for _ in range(2))
        equal((len(set(first.data)), "tc" in first.flags), (count, False))
        assert first.data != second.data
    marked = node.dig("wide.nacos", "SRV", "+ignore")
    assert "tc" in marked.flags and marked.size <= 1_232 and marked.data
    equal(node.dig("wide.nacos", "SRV", "+ignore").data, marked.data)
    counts = []
    for kind in ("A", "SRV"):
        first, second, other = (node.dig("wide.nacos", kind, "+tcp", "-b", f"10.0.2.{last}") for last in (1, 1, 2))
        assert first.data == second.data != other.data and "tc" not in first.flags
        counts.append(len(set(first.data)))
    assert counts[0] > 4_000 and counts[1] > 950, counts
    return f"{counts[0]} addresses and {counts[1]} SRV records over TCP"


def large_answers_are_limited(world: World) -> str:
    node = world.node()
    for number in range(40):
        node.register("wide", f"10.0.1.{number}")
    asked, sizes, began = question("wide.nacos"), [], time.monotonic()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asker:
        asker.settimeout(1)
        asker.bind(("10.0.2.1", 0))
        for _ in range(5_000):
            asker.sendto(asked, (node.host, PORT))
            # An overloaded node drops queries.
            with contextlib.suppress(TimeoutError):
                sizes.append(len(asker.recv(512)))
    excess, seconds = sum(max(size - 3 * len(asked), 0) for size in sizes), time.monotonic() - began
    assert excess <= 64_000 + 32_000 * (seconds + 0.01), f"{excess} bytes in {seconds} s"
    equal(set(sizes), {508, len(asked)})
    equal(len(node.dig("wide.nacos", "+tcp", "-b", "10.0.2.1").data), 40)
    return f"{sizes.count(508)} of {len(sizes)} answers in {seconds:.1f} s were not truncated"


def malformed_messages_are_dropped(world: World) -> None:
    node, good = world.node(), question("1-2-3-4.addr.nacos")
    looping = good[:12] + b"\xc0\x0c\0\1\0\1"
    answered = good[:2] + b"\x81" + good[3:]
    for message in (b"", good[:11], good[:-1], looping, answered, good + bytes(60_000), good[:4] + b"\xff" * 8):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asker:
            asker.settimeout(20)
            asker.sendto(message, (node.host, PORT))
            asker.sendto(b"ok" + good[2:], (node.host, PORT))
            equal(asker.recv(512)[:2], b"ok")
        with socket.create_connection((node.host, PORT), 20) as asker, contextlib.suppress(ConnectionError):
            asker.sendall(struct.pack(">H", len(message)) + message)
            equal(asker.recv(512), b"")
    with socket.create_connection((node.host, PORT), 30) as slow:
        slow.sendall(b"\0\x20 half")
        equal(slow.recv(512), b"")


def logins_leave_the_zone_open(world: World) -> None:
    node = world.node(1, **ADMIN)
    node.register("orders", "10.0.1.1", ephemeral="false")
    equal(node.dig("orders.nacos").data, ["10.0.1.1"])
    node.request("PUT", "/v3/console/rnacos/access/required", required="true", force="true")
    equal(node.dig("orders.nacos").data, ["10.0.1.1"])


def copies_of_a_followed_registry(world: World) -> None:
    other, node = world.node(2), world.node(1, **ADMIN)
    other.register("orders", "10.0.1.1")
    node.register("orders", "10.0.1.2")
    node.run_remotely("follow", "nacos", other.url)
    wait("the copy", lambda: node.dig("orders.nacos").data == ["10.0.1.1", "10.0.1.2"])
    other.instance("DELETE", "orders", "10.0.1.1")
    wait("the end of the copy", lambda: node.dig("orders.nacos").data == ["10.0.1.2"])


CASES = [
    names,
    records_over_ipv6,
    a_wide_service,
    large_answers_are_limited,
    malformed_messages_are_dropped,
    logins_leave_the_zone_open,
    copies_of_a_followed_registry,
]
