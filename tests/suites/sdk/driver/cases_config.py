"""Cases for configs, common to all SDKs. A case gets a `Run`, and raises an exception if the server is wrong."""

import hashlib
import string
import time

from client import ClientUnavailable, SdkError
from cluster import TOKEN_SECONDS
from harness import Key, Listener, Run
from testkit import check, equal, eventually, repeating


def basics(run):
    """Publishes, reads, overwrites and removes a config. It must not exist before and after."""
    a, key = run.client("a"), run.key()
    equal(a.get(key), None, "a config that was never published")
    a.publish(key, "one")
    equal(a.get(key), "one", "read after publish")
    a.publish(key, "two")
    equal(a.get(key), "two", "read after the second publish")
    a.remove(key)
    equal(a.get(key), None, "read after remove")
    # Removing a missing config succeeds.
    a.remove(key)


def read_fields(run: Run, key: Key) -> dict[str, str | None]:
    return {"dataId": key.data_id, "group": key.group, "tenant": run.cluster.child}


def unicode(run):
    """Texts with any characters are returned unchanged with the right MD5, and listeners are notified once."""
    a, b, key = run.client("a"), run.client("b"), run.key()
    for number, content in enumerate(
        (
            "line one\r\nline two\n\ttabbed \\ \"quoted\" 'single' <xml/> & a=b%20c+d",
            "äöüß € 汉字 かな עברית русский",
            "😀 👩‍👩‍👧 𝔘 \u2028 e\u0301",
            " leading and trailing spaces, trailing newline \n",
        )
    ):
        a.publish(key, content)
        equal(a.get(key), content, f"text {number}")
        b.eventually(key, content, f"text {number} read by another client")
        status, _, headers = run.node(0).exchange("GET", "/v1/cs/configs", read_fields(run, key))
        equal(status, 200, "read over HTTP")
        equal(headers.get("content-md5", md5(content)), md5(content), "Content-MD5")
    listener = b.watch(key)
    last = "settled 😀\r\n汉字"
    a.publish(key, last)
    listener.wait_notified(last)
    time.sleep(2)
    equal(listener.contents().count(last), 1, "notifications for one change")


def refused(run, act, what):
    """Checks that `act` is rejected. Some SDKs report this with an error, others with an empty result."""
    with run.tolerating(ClientUnavailable):
        answer = act()
        check(not answer, f"{what} was allowed: {answer!r}")


def login(run):
    """Permissions apply to each client, wrong passwords are rejected, and a revoked permission ends within seconds."""
    admin, key = run.client("admin"), run.key()
    admin.publish(key, "one")
    name = f"reader-{key.data_id}"
    resource = f"{run.cluster.child or 'public'}:{key.group}:config/{key.data_id}"
    reader = run.client("reader", node=1, login=run.cluster.user(name, resource, "r"))
    reader.eventually(key, "one", "read by a read-only user")
    listener = reader.watch(key)
    refused(run, lambda: reader.try_publish(key, "two"), "a write by a read-only user")
    refused(run, lambda: reader.get(run.key()), "a read of another config")
    admin.publish(key, "three")
    listener.wait_notified("three")
    wrong = {"username": f"nobody-{key.data_id}", "password": "wrong"}
    refused(run, lambda: run.client("wrong", login=wrong).get(key), "a read with a wrong password")
    run.node(0).request("DELETE", "/v1/auth/permissions", role=name, resource=resource, action="r")
    time.sleep(1.5)
    if not {"first", "snapshot"} & set(run.sdk.quirks):
        # The Rust SDK reads configs with a listener from memory. The Node SDK reads a local file if the server refuses.
        refused(run, lambda: reader.get(key), "a read after the permission was revoked")


def expired(run):
    """A client continues to read, write and listen after its token has expired."""
    admin, key = run.client("admin"), run.key()
    name = f"worker-{key.data_id}"
    resource = f"{'*' if run.cluster.child else 'public'}:{key.group}:config/*"
    worker = run.client("worker", node=1, login=run.cluster.user(name, resource, "rw"))
    listener = admin.watch(key)
    begun, number = time.monotonic(), 0
    while time.monotonic() - begun < 1.1 * TOKEN_SECONDS:
        number += 1
        worker.publish(key, f"change {number}")
        check(worker.get(key) is not None, "a read was refused")
        time.sleep(1)
    listener.wait_notified(f"change {number}")


def size(bytes_):
    def case(run):
        a, b, key = run.client("a"), run.client("b"), run.key()
        # The server compresses the larger contents for SDKs that offer gzip. For the smaller one that saves too little.
        # Line breaks are rare, because each takes two bytes in JSON, and a message is limited to 10 MiB.
        alphabet = (string.ascii_letters + string.digits + " " if bytes_ < 1 << 20 else "abcdef " * 9) + "\n"
        content = "".join(run.random.choices(alphabet, k=bytes_)) + "€"
        a.publish(key, content, within=60)
        b.eventually(key, content)

    case.__doc__ = f"A content of {bytes_:,} bytes is published and read back."
    return case


def writer_and_listener(run, content):
    """A client that has published a config, its key, and a listener on another node."""
    (a, b), key = run.pair(), run.key()
    a.publish(key, content)
    return a, key, b.watch(key)


def listen(run):
    """A listener is notified of changes of its config only. In a cluster writer and listener use different nodes."""
    (a, key, listener), other = writer_and_listener(run, "before"), run.key()
    a.publish(other, "other")
    for number in range(3):
        content = f"change {number}"
        a.publish(other, f"other {number}")
        a.publish(key, content)
        run.note(f"{listener.wait_notified(content) * 1000:.0f} ms")
    check(
        all(not text or not text.startswith("other") for text in listener.contents()),
        "notifications for an unwatched key",
    )


def created(run):
    """A listener of a config that does not exist yet is notified when it is created."""
    (a, b), key = run.pair(), run.key()
    listener = b.listen(key)
    # The SDK's listen request must come before the publish. Otherwise its answer would contain the change.
    run.settle(keys=1)
    # The Java SDK 1.4 needs some seconds until it begins its second poll.
    time.sleep(8 if run.sdk.http else 1.5)
    a.publish(key, "born")
    listener.wait_notified("born")


def between(run):
    """Configs change while listeners are being added. In the end every listener must have the last content."""
    a, b = run.pair()
    keys = [run.key() for _ in range(30)]
    run.fill(keys, "old")
    for key in keys:
        b.eventually(key, "old")
    calls = []
    for key in keys:
        listener = Listener(b, f"{b.name}/{key.data_id}")
        # Both requests run at the same time. So the change can come before the read, between read and listen, or
        # after both.
        listening = b.begin("listen", key, listener=listener.name, known="old")
        calls.append((key, listener, listening, a.begin("publish", key, content="new", type="text")))
    for _, _, listening, publishing in calls:
        b.finish(listening)
        check(a.finish(publishing), "publish failed")
    # SDKs that poll include new keys only when the current poll has ended.
    deadline = time.monotonic() + (40 if run.sdk.http else 15) * run.patience
    told = 0
    for key, listener, *_ in calls:
        left = max(0.1, deadline - time.monotonic()) / run.patience
        if "first" in run.sdk.quirks:
            # This SDK does not report the first content, which may already be the new one. It reads from memory
            # instead.
            b.eventually(key, "new", f"what the listener of {key.data_id} has", within=left)
            told += "new" in listener.contents()
        else:
            listener.wait_notified("new", within=left)
            told += 1
    run.note(f"{told} notifications")


def held(run):
    """Any node can tell an operator which content and MD5 a client has. The server asks the client for them."""
    a, b, key = run.client("a", 0), run.client("b", 0), run.key()
    a.publish(key, "before")
    listener = b.watch(key)
    a.publish(key, "what it holds")
    listener.wait_notified("what it holds")

    def reports():
        # The client may report any of this machine's addresses, and every node must give the answer.
        queries = [{"ip": ip, **read_fields(run, key)} for ip in run.own_addresses()]
        return [run.node(2).exchange("GET", "/v1/cs/metrics/cluster", query, timeout=10)[:2] for query in queries]

    wanted = f"what it holds:{md5('what it holds')}"
    run.eventually(wanted, reports, lambda all_: any(status == 200 and wanted in text for status, text in all_), 10)


def burst(run):
    """After fifty publishes in a row the listener is notified of the last one."""
    a, key, listener = writer_and_listener(run, "start")
    # After this notification the server certainly knows the listener. Some SDKs register it only after seconds, and
    # would then get the last content without a notification.
    a.publish(key, "warm")
    listener.wait_notified("warm")
    for number in range(50):
        a.publish(key, f"burst {number}")
    listener.wait_notified("burst 49")
    time.sleep(1)
    equal(listener.contents()[-1], "burst 49", "last notified content")
    numbers = [int(text.split()[1]) for text in listener.contents() if text and text.startswith("burst")]
    equal(numbers, sorted(numbers), "notification order")
    run.note(f"{len(numbers)} notifications")


def removal(run):
    """A listener is notified of a removal as an empty content, and again when the config is republished."""
    a, key, listener = writer_and_listener(run, "here")
    a.publish(key, "still here")
    listener.wait_notified("still here")
    a.remove(key)
    a.eventually(key, None, "read after remove")
    if "removal" in run.sdk.quirks:
        run.note("this SDK does not report the removal itself")
    else:
        listener.wait_notified(None)
    a.publish(key, "back")
    listener.wait_notified("back")


def cas(run):
    """Of eight concurrent writes with the same expected MD5 exactly one succeeds. An outdated MD5 changes nothing."""
    key = run.key()
    racers = [run.client(f"racer{number}", number) for number in range(8)]
    current = "start"
    racers[0].publish(key, current)
    for lap in range(3):
        for racer in racers:
            racer.eventually(key, current)
        calls = [
            (racer, f"lap {lap} racer {number}", racer.begin_cas(key, f"lap {lap} racer {number}", md5(current)))
            for number, racer in enumerate(racers)
        ]
        winners = []
        for racer, content, call in calls:
            with run.tolerating():
                if racer.finish(call):
                    winners.append(content)
        equal(len(winners), 1, f"winners of lap {lap}: {winners}; losers got {run.heard[-1:]}")
        racers[0].eventually(key, winners[0], "content after the race")
        current = winners[0]
    with run.tolerating():
        check(not racers[1].finish(racers[1].begin_cas(key, "stale", md5("start"))), "a stale md5 was accepted")
    equal(racers[0].get(key), current, "content after a stale compare-and-set")
    check(racers[2].finish(racers[2].begin_cas(key, "right", md5(current))), "the current md5 was rejected")


def namespaces(run):
    """For every call "" and "public" are the same namespace, and another namespace is separate."""
    for lap, spellings in enumerate((("", "public"), ("public", ""))):
        # Each round uses new clients, since SDKs that poll include new keys only when the current poll has ended.
        writer, reader = (run.client(f"{spelling or 'empty'}{lap}", namespace=spelling) for spelling in spellings)
        own, key = run.client(f"own{lap}", namespace="sdk-own"), run.key()
        writer.publish(key, "first")
        reader.eventually(key, "first", "read with the other spelling")
        equal(own.get(key), None, "read from another namespace")
        own.publish(key, "mine")
        listeners = [reader.listen(key), writer.listen(key), own.listen(key)]
        run.settle()
        writer.publish(key, "second")
        listeners[0].wait_notified("second")
        listeners[1].wait_notified("second")
        own.publish(key, "mine too")
        listeners[2].wait_notified("mine too")
        check("second" not in listeners[2].contents(), "notifications across namespaces")
        time.sleep(2)
        for listener in listeners[:2]:
            equal(listener.contents().count("second"), 1, "notifications for one change")
        # The Java SDK 3 sends "public" for both. So the config is also written over HTTP with each spelling.
        for tenant in (None, "public"):
            run.cluster.publish(*key, f"by tenant {tenant}", tenant=tenant)
            for listener in listeners[:2]:
                listener.wait_notified(f"by tenant {tenant}")
        if run.cluster.child:
            # All clients read in the child, and the Go SDK allows a process five reads of a config per second.
            time.sleep(1)
        reader.remove(key)
        # A client with a listener may read from memory (Rust SDK), one without a listener cannot.
        fresh = run.client(f"fresh{lap}", namespace=spellings[0])
        fresh.eventually(key, None, "read after a remove with the other spelling")
        equal(own.get(key), "mine too", "a removal across namespaces")


def beta(run):
    """Only clients with the given addresses get a beta content. All others get the stable one."""
    a, b, key = run.client("a"), run.client("b"), run.key()
    a.publish(key, "formal")
    check(a.call("beta", key, content="for others", ips="192.0.2.77"), "publishing a beta failed")
    time.sleep(1)
    equal(b.get(key), "formal", "read from a non-beta address")
    listener = b.watch(key)
    check(a.call("beta", key, content="for me", ips=",".join(run.own_addresses())), "publishing a beta failed")
    listener.wait_notified("for me")
    equal(b.get(key), "for me", "read from a beta address")


def tag(run):
    """Only clients that request a tag get its content. The stable content stays unchanged."""
    a, key = run.client("a"), run.key()
    a.publish(key, "formal")
    check(a.call("tag", key, content="tagged", tag="blue"), "publishing a tag failed")
    time.sleep(1)
    equal(a.get(key), "formal", "read without the tag")
    where = read_fields(run, key)
    equal(run.node(0).request("GET", "/v1/cs/configs", tag="blue", **where), "tagged", "read with the tag")


def fuzzy(run):
    """A fuzzy watch reports existing, created and deleted configs that match its pattern, and no others."""
    a, b = run.pair()
    there = [run.key("fuzzy-yes-") for _ in range(3)]
    for key in there:
        a.publish(key, "x")
    a.publish(run.key("fuzzy-no-"), "x")
    for key in there:
        b.eventually(key, "x")
    pattern = run.key("fuzzy-yes-*")._replace(data_id=f"fuzzy-yes-{run.name}*")
    listener = b.listen(pattern, op="fuzzy")
    for key in there:
        listener.expect_event(dataId=key.data_id, change="ADD_CONFIG")
    late = run.key("fuzzy-yes-")
    a.publish(late, "x")
    listener.expect_event(dataId=late.data_id, change="ADD_CONFIG")
    a.remove(late)
    listener.expect_event(dataId=late.data_id, change="DELETE_CONFIG")
    check(
        all(event["dataId"].startswith("fuzzy-yes-") for event in listener.events()),
        "notifications for non-matching configs",
    )


def acquire(client, key, what, op="lock", within=15, **fields):
    """A new cluster supports locks only shortly after its start, so errors are retried too."""
    eventually(f"acquiring {what}", lambda: client.call(op, key, **fields), within=within, retried=(SdkError,))


def lock(run):
    """Only one of two clients gets a lock. The other one gets it after a release or the end of the lease."""
    (a, b), key = run.pair(), run.key()
    acquire(a, key, "a free lock")
    check(not b.call("lock", key), "two clients hold the lock")
    check(a.call("unlock", key), "the holder could not release the lock")
    acquire(b, key, "the released lock", within=5)
    b.call("leave", key)
    check(not a.call("lock", key), "a disconnect has freed the lock")
    acquire(a, key, "the lock after its lease of 20 s", within=30)


def waiting(run):
    """A client holds a lock, taken twice, longer than the lease of 30 s. Another client waits, and gets the lock soon
    after the second release."""
    (a, b), key = run.pair(), run.key()
    acquire(a, key, "a free lock", op="take", waitMs=1_000)
    check(a.call("take", key, waitMs=1_000), "the holder could not reenter the lock")
    time.sleep(33)
    check(not b.call("take", key, waitMs=1_000), "two clients hold the lock")
    waits = b.begin("take", key, waitMs=20_000)
    a.call("release", key)
    time.sleep(1)
    check(not b.process.answered(waits), "lock acquired before the second release")
    a.call("release", key)
    released = time.monotonic()
    check(b.finish(waits), "could not acquire the released lock")
    told = time.monotonic() - released
    run.note(f"lock acquired {told:.2f} s after the release")
    check(told < 2 * run.patience, f"the waiter acquired the lock only after {told:.1f} s")


def many(count):
    def case(run):
        a, b = run.pair()
        wanted = count - 1 if "full task" in run.sdk.quirks else count
        keys = [run.key(f"many{number}-") for number in range(wanted)]
        # Every tenth config exists. So the server compares both kinds of entries, and creating them does not take long.
        run.fill(keys[::10], "old")
        began = time.monotonic()
        listeners = b.listen_all(keys, {key: "old" for key in keys[::10]})
        run.settle(keys=wanted)
        # The Rust SDK does not report the first content, so only existing configs can cause two notifications there.
        among = range(0, wanted, 10) if "first" in run.sdk.quirks else range(wanted)
        chosen = sorted({*run.random.sample(among, 30), among[0], among[-1]})
        # The timeout is shorter than a long poll (29.5 s), since the next poll would find the change by comparison.
        within = 10 + count / 300
        # There are two rounds. Changes of the first may be found by a comparison; those of the second require
        # notifications. Every poll begins with a comparison, so the next poll needs time to begin before the second
        # round.
        for lap in range(2):
            time.sleep(2 * run.patience if lap and run.sdk.http else 0)
            for index in chosen:
                a.publish(keys[index], f"new {lap} {index}")
            for index in chosen:
                listeners[index].wait_notified(f"new {lap} {index}", within)
        wrong = [
            index
            for index, listener in enumerate(listeners)
            if index not in chosen and any(text and text != "old" for text in listener.contents())
        ]
        equal(wrong, [], "notifications for unchanged keys")
        run.note(f"listening and notified after {time.monotonic() - began:.1f} s")

    case.__doc__ = f"{count:,} listened keys: only changed keys are notified."
    return case


def listener_on_all_nodes(run):
    """A key, and a listener whose client knows all nodes. It has received a change."""
    key = run.key()
    run.cluster.publish(*key, "before")
    listener = run.client("a", servers=run.cluster.addresses).watch(key)
    run.cluster.publish(*key, "change 0")
    listener.wait_notified("change 0")
    return key, listener


def kill(run):
    """After kill -9 of its node a client is notified of the next change by another node within 10 s."""
    key, listener = listener_on_all_nodes(run)
    victim = run.connected_node(run.process)
    victim.kill()
    killed = time.monotonic()
    run.cluster.publish(*key, "after the kill")
    written = time.monotonic() - killed
    listener.wait_notified("after the kill", within=run.sdk.reconnect_timeout(10))
    run.note(f"write {written:.1f} s, notified {time.monotonic() - killed:.1f} s after the kill of node {victim}")
    listener.client.eventually(key, "after the kill", "read after the kill")
    listener.client.publish(key, "by the client")
    listener.wait_notified("by the client")
    run.cluster.heal()
    run.cluster.publish(*key, "healed")
    listener.wait_notified("healed", within=run.sdk.reconnect_timeout(10))


def stop(run):
    """A stopped node exits with code 0. Its clients reconnect immediately, and get the next change within 5 s."""
    key, listener = listener_on_all_nodes(run)
    victim = run.connected_node(run.process)
    equal(victim.stop(), 0, "exit code of a node after SIGTERM")
    stopped = time.monotonic()
    run.cluster.publish(*key, "after the stop")
    listener.wait_notified("after the stop", within=run.sdk.reconnect_timeout(5))
    run.note(f"notified {time.monotonic() - stopped:.1f} s after the stop of node {victim}")
    # The client has reconnected and compared its contents by now. So this change requires a notification.
    time.sleep(2)
    run.cluster.publish(*key, "settled")
    listener.wait_notified("settled")


def rolling(run):
    """Three nodes are restarted in turn during writes. No acknowledged write is lost. The listener gets the last."""
    key = run.key()
    writer, reader = (run.client(name, servers=run.cluster.addresses) for name in ("writer", "reader"))
    writer.publish(key, "count 0")
    listener = reader.watch(key)
    writer.publish(key, "warm")
    listener.wait_notified("warm")
    acknowledged, attempts = 0, 0

    def write():
        nonlocal acknowledged, attempts
        attempts += 1
        with run.tolerating():
            if writer.try_publish(key, f"count {attempts}", within=60):
                acknowledged += 1
                return
        time.sleep(0.05)

    with repeating(write, 0):
        for node in run.cluster.nodes:
            before = acknowledged
            run.cluster.restart(node)
            what = f"writes after the restart of node {node}; {run.heard[-3:]}"
            run.eventually(what, lambda before=before: acknowledged > before + 5, within=20)
    writer.publish(key, "the end")
    listener.wait_notified("the end", within=run.sdk.reconnect_timeout(10))
    numbers = [int(text.split()[1]) for text in listener.contents() if text and text.startswith("count")]
    equal(numbers, sorted(numbers), "notification order")
    run.note(f"{acknowledged} writes, {attempts - acknowledged} refused, {len(numbers)} notifications")


def restart(run):
    """A single node is stopped or killed, and started again. Each time the client and its listener work again."""
    client, key, node = run.client("a"), run.key(), run.node(0)
    client.publish(key, "before")
    listener = client.watch(key)
    client.publish(key, "warm")
    listener.wait_notified("warm")
    for number, end in enumerate((node.stop, node.kill)):
        end()
        run.cluster.heal()
        content = f"after restart {number}"
        run.cluster.publish(*key, content)
        back = time.monotonic()
        listener.wait_notified(content, within=run.sdk.reconnect_timeout(15))
        run.note(f"notified {time.monotonic() - back:.1f} s after it serves again")
        client.eventually(key, content, "read after the restart")
        client.publish(key, f"by the client {number}", within=30)
        listener.wait_notified(f"by the client {number}")


def md5(text):
    return hashlib.md5(text.encode()).hexdigest()


# Name, function, test tier (`fast`: every run), required number of nodes (0: any).
CASES = [
    ("basics", basics, "fast", 0),
    ("unicode", unicode, "fast", 0),
    ("200k", size(200_000), "fast", 0),
    ("1m", size(1 << 20), "fast", 0),
    ("9m", size(9 << 20), "full", 0),
    ("listen", listen, "fast", 0),
    ("created", created, "full", 0),
    ("between", between, "full", 0),
    ("burst", burst, "fast", 0),
    ("removal", removal, "fast", 0),
    ("login", login, "fast", 0),
    ("expired", expired, "full", 0),
    ("cas", cas, "fast", 0),
    ("namespaces", namespaces, "fast", 0),
    ("beta", beta, "full", 0),
    ("tag", tag, "full", 0),
    ("fuzzy", fuzzy, "fast", 0),
    ("lock", lock, "fast", 0),
    ("waiting", waiting, "full", 0),
    ("held", held, "full", 0),
    ("3000", many(3_000), "full", 0),
    ("10000", many(10_000), "long", 0),
    ("restart", restart, "full", 1),
    ("stop", stop, "full", 3),
    ("kill", kill, "full", 3),
    ("rolling", rolling, "full", 3),
]
