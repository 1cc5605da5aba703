"""Tests the webhooks of a real cluster with several kinds of receivers. See `run` for usage."""

import argparse
import io
import json
import statistics
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
import zipfile
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from standardwebhooks.webhooks import Webhook

import testkit_old as testkit

ROOT = Path(__file__).resolve().parents[3]
IMPORTED = 10_000
PUBLISHED = 300
ROUNDS = 3
CONSOLE = "/nacos/v3/console/rnacos"
"""What a receiver does at first."""
MOODS = ["accepts", "slow", "silent", "refuses", "talks"]


class Receiver:
    """Keeps each change in the order of its first arrival."""

    def __init__(self, mood):
        self.mood, self.secret = mood, None
        self.targets, self.numbers, self.messages, self.requests = [], {}, 0, 0
        self.mistakes, self.lock = [], threading.Lock()
        receiver = self

        class Handler(BaseHTTPRequestHandler):
            def log_message(self, *_):
                pass

            def do_POST(self):
                receiver.take(self)

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.url = f"http://127.0.0.1:{self.server.server_port}/hook?token=hidden"

    def take(self, request):
        body = request.rfile.read(int(request.headers["content-length"]))
        mood = self.mood
        with self.lock:
            self.requests += 1
        try:
            Webhook(self.secret).verify(body, dict(request.headers.items()))
        except Exception as error:  # noqa: BLE001
            self.mistakes.append(f"{error!r}")
        if mood == "silent":
            time.sleep(60)
            return
        if mood == "slow":
            time.sleep(5)
        if mood in ("accepts", "slow", "talks"):
            self.keep(json.loads(body))
        try:
            size = 10 << 20 if mood == "talks" else 2
            request.send_response(500 if mood == "refuses" else 200)
            request.send_header("content-length", str(size))
            request.end_headers()
            request.wfile.write(b"x" * size)
        except OSError:
            pass  # It has read enough.

    def keep(self, message):
        with self.lock:
            self.messages += 1
            for change in message["changes"]:
                if change["number"] not in self.numbers:
                    self.numbers[change["number"]] = change["target"]
                    self.targets.append((change["target"], change["number"]))


class Node(testkit.Node):
    def request(self, method, path, form=None, body=None, kind=None, timeout=60):
        data = body if body is not None else urllib.parse.urlencode(form).encode() if form else None
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}{path}", data=data, method=method)
        if kind:
            request.add_header("content-type", kind)
        with urllib.request.urlopen(request, timeout=timeout) as answer:
            return answer.read().decode()

    def data(self, *arguments, **more):
        return json.loads(self.request(*arguments, **more))["data"]

    def leads(self):
        try:
            return json.loads(self.request("GET", "/nacos/v1/raft/metrics", timeout=2))["state"] == "Leader"
        except (OSError, urllib.error.URLError):
            return False


def until(what, condition, seconds=120):
    return testkit.wait(what, condition, seconds, retried=(OSError,))


def publish(node, name, text):
    begun = time.monotonic()
    form = {"dataId": name, "groupName": "g", "content": text}
    node.request("POST", "/nacos/v3/admin/cs/config", form=form)
    return time.monotonic() - begun


def latency_ms(node, prefix):
    times = []
    for number in range(PUBLISHED):
        if number % 50 == 0:
            # Deliveries are debounced, so some are in flight during the next writes.
            time.sleep(1.2)
        times.append(publish(node, f"{prefix}{number % 50}", f"{number}"))
    times.sort()
    return statistics.median(times) * 1_000, times[int(len(times) * 0.95)] * 1_000


def import_configs(node):
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for number in range(IMPORTED):
            archive.writestr(f"g/imported{number}", f"text {number}")
    head = b'--b\r\nContent-Disposition: form-data; name="file"; filename="a.zip"\r\n\r\n'
    body = head + file.getvalue() + b"\r\n--b--\r\n"
    path = "/nacos/v3/admin/cs/config/import?namespaceId=public"
    node.request("POST", path, body=body, kind="multipart/form-data; boundary=b", timeout=600)


def check(receiver, mood, wanted):
    """Checks that each change is delivered at least once, and in order for each config."""
    found = {target for target, _ in receiver.targets}
    missing = wanted - found
    last = {}
    for target, number in receiver.targets:
        if last.get(target, -1) > number:
            raise SystemExit(f"FAILED: {mood}: {target} arrived out of order")
        last[target] = number
    if missing or receiver.mistakes:
        raise SystemExit(f"FAILED: {mood}: {len(missing)} configs missing, signatures {receiver.mistakes[:3]}")
    if mood in ("silent", "refuses") and receiver.requests == receiver.messages:
        raise SystemExit(f"FAILED: {mood}: it got no message before it accepted them")
    print(f"{mood}: {len(found)} configs in {receiver.messages} messages, {receiver.requests} requests")


def main():
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("--server", default=str(ROOT / "target/debug/rnacos"))
    server = str(Path(arguments.parse_args().server).resolve())
    folder = Path(tempfile.mkdtemp(prefix="webhooks-"))
    nodes = [Node(Path(server), folder / f"node{number}", number) for number in (1, 2, 3)]
    try:
        for node in nodes:
            node.settings |= {"RNACOS_ENABLE_CONSOLE_AUTH": "false", "RNACOS_WEBHOOK_NETWORKS": "127.0.0.0/8"}
            node.join(nodes[0])
            node.start()
            until("a first write", lambda node=node: publish(node, "probe", "x"))
        run(nodes)
    finally:
        for node in nodes:
            node.kill()
    print("PASSED")


def add_receivers(node):
    receivers = {mood: Receiver(mood) for mood in MOODS}
    for mood, receiver in receivers.items():
        # The secret is known only after the hook was added, and nothing is sent before that.
        made = node.data("POST", f"{CONSOLE}/webhooks", form={"url": receiver.url, "name": mood})
        receiver.secret = made["secret"]
    return receivers


def compare_writers(node):
    """Measures writers with and without webhooks in turn. Returns the last receivers."""
    alone, told, receivers = [], [], {}
    for _ in range(ROUNDS):
        for number in range(1, len(receivers) + 1):
            node.request("DELETE", f"{CONSOLE}/webhooks?number={number}")
        alone.append(latency_ms(node, "alone"))
        receivers = add_receivers(node)
        told.append(latency_ms(node, "told"))
    # Filters out noise from other processes.
    alone, told = min(alone), min(told)
    print(f"publishing without webhooks: median {alone[0]:.1f} ms, p95 {alone[1]:.1f} ms")
    print(f"with five receivers:         median {told[0]:.1f} ms, p95 {told[1]:.1f} ms")
    if told[0] > alone[0] * 1.3 + 1:
        raise SystemExit("FAILED: writers are slower")
    return receivers


def run(nodes):
    until(
        "feature level 4",
        lambda: int(nodes[0].request("GET", "/metrics").split("\nrnacos_feature_level ")[1].split()[0]) >= 4,
    )
    latency_ms(nodes[0], "warm")
    receivers = compare_writers(nodes[0])
    until("a message to each receiver", lambda: all(receiver.requests for receiver in receivers.values()))
    import_configs(nodes[0])
    leader = until("a leader", lambda: next((node for node in nodes if node.leads()), None))
    leader.kill()
    others = [node for node in nodes if node is not leader]
    until("a write after the kill", lambda: publish(others[0], "after", "x"))
    leader.start()
    wanted = {f"public:g:config/imported{number}" for number in range(IMPORTED)} | {"public:g:config/after"}
    wanted |= {f"public:g:config/told{number}" for number in range(50)}
    for receiver in receivers.values():
        receiver.mood = "accepts"
    # Avoids waiting for the next retry.
    resume = f"{CONSOLE}/webhooks/resume"
    for number in range(1, len(MOODS) + 1):
        until("sending again", lambda number=number: others[0].request("POST", resume, form={"number": number}))
    for mood, receiver in receivers.items():
        until(f"all changes at the receiver that {mood}", lambda r=receiver: wanted <= {t for t, _ in r.targets}, 180)
        check(receiver, mood, wanted)


if __name__ == "__main__":
    sys.exit(main())
