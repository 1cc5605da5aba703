"""Sends each request to a real Nacos and to the mock, and compares the answers."""

import json
import re
import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

from testkit import Api, Reply

from .clients import Grpc
from .payload import Payload

# A read is repeated for this long while the answers differ, because Nacos shows changes with a delay.
TIMEOUT_S = 6
# A read waits this long after a write. Otherwise both could still show the old state, and be equal.
SETTLE_S = 0.8
# Fields whose values differ from server to server. Only their types are compared.
OWN_VALUES = {
    *("id", "requestId", "accessToken", "tokenTtl", "password", "clientPort", "remotePort"),
    *("timestamp", "lastRefTime", "createTime", "modifyTime", "lastModified", "lastUpdatedTime"),
    "lastModifiedTime",
}
COMPARED_HEADERS = ("config-type", "content-md5", "encrypted-data-key")

Part = Callable[[Any], Any]


def whole(found: Any) -> Any:
    return found


class Pair:
    def __init__(self, real: Api, mock: Api, major: int, cleanup: ExitStack) -> None:
        self.sides, self.major, self.cleanup = (real, mock), major, cleanup
        # All names begin with this, so that the script does not touch other data of the real server.
        self.own = f"check{secrets.token_hex(3)}"
        self.asked: set[str] = set()
        self.count = 0
        self.differences: list[str] = []
        self.written_at = 0.0

    def either(self, of_2: str, of_3: str) -> str:
        return of_2 if self.major == 2 else of_3

    def request(self, line: str, params: dict[str, Any], part: Part = whole, **options: Any) -> None:
        """`line` is a method and a path. `part` picks what is compared. A tuple has a value for each side."""
        method, path = line.split()
        self.asked.add(line)

        def send(side: int) -> Any:
            own = {name: value[side] if isinstance(value, tuple) else value for name, value in params.items()}
            client = options.get("clients", self.sides)[side]
            # A failed login raises an error, so that it is not compared in place of the request.
            client.token()
            return shown(client.exchange(method, path, own, options.get("headers"), 60), part)

        self.compare(f"{line} {str(params)[:300]}", send, method == "GET", options.get("timeout_s", TIMEOUT_S))

    def later(self, line: str, params: dict[str, Any]) -> None:
        """Sends a request at the end, also after a failure."""
        self.cleanup.callback(self.request, line, params)

    def connect(self, module: str, is_silent: bool = False) -> list[Grpc]:
        return [self.cleanup.enter_context(Grpc(side, module, is_silent)) for side in self.sides]

    def call(self, links: list[Grpc], kind: str, body: dict[str, Any], part: Part = whole, **options: Any) -> None:
        self.asked.add(f"gRPC {kind}")

        def send(side: int) -> Any:
            return message(links[side].request(kind, body, options.get("token")), part)

        self.compare(f"gRPC {kind} {body}", send, kind != "InstanceRequest", TIMEOUT_S)

    def last_push(self, links: list[Grpc], what: str, part: Part = whole) -> None:
        self.compare(what, lambda side: [message(one, part) for one in links[side].pushes[-1:]], True, TIMEOUT_S)

    def until(self, what: str, holds: Callable[[int], bool], timeout_s: float) -> None:
        """Waits for a state that both must reach."""
        deadline = time.monotonic() + timeout_s
        self.count += 1
        while not all(reached := [holds(0), holds(1)]):
            if time.monotonic() > deadline:
                self.differences.append(f"{what}\n    at Nacos: {reached[0]}, at the mock: {reached[1]}")
                return
            time.sleep(0.5)

    def wait(self, what: str, path: str, params: dict[str, Any], holds: Part, timeout_s: float) -> None:
        self.asked.add(f"GET {path}")
        self.until(what, lambda side: bool(holds(self.sides[side].exchange("GET", path, params).json())), timeout_s)

    def compare(self, what: str, send: Callable[[int], Any], is_read: bool, timeout_s: float) -> None:
        self.count += 1
        if is_read:
            time.sleep(max(0, self.written_at + SETTLE_S - time.monotonic()))
        deadline = time.monotonic() + timeout_s
        while found := list(differences("", comparable(send(0)), comparable(send(1)))):
            if not is_read or time.monotonic() > deadline:
                self.differences.append("\n    ".join([what, *found]))
                break
            time.sleep(0.5)
        if not is_read:
            self.written_at = time.monotonic()


def shown(reply: Reply, part: Part) -> Any:
    try:
        body = reply.json()
    except ValueError:
        body = reply.text
    found = {"status": reply.status, "body": body}
    found |= {name: reply.headers[name] for name in COMPARED_HEADERS if name in reply.headers}
    return part(found)


def message(payload: Payload, part: Part) -> Any:
    return part({"type": payload.kind, "body": payload.body})


def comparable(found: Any) -> Any:
    """Normalizes values that may differ: times, IDs, and list order."""
    if isinstance(found, dict):
        return {name: type(one).__name__ if name in OWN_VALUES else comparable(one) for name, one in found.items()}
    if isinstance(found, list):
        return sorted(map(comparable, found), key=lambda one: json.dumps(one, sort_keys=True))
    return re.sub(r"\d{13}_[\d.]+_\d+", "CONNECTION", found) if isinstance(found, str) else found


def differences(path: str, real: Any, mock: Any) -> Iterator[str]:
    if isinstance(real, dict) and isinstance(mock, dict):
        for name in sorted(real.keys() | mock.keys()):
            yield from differences(f"{path}.{name}", real.get(name, "(absent)"), mock.get(name, "(absent)"))
    elif isinstance(real, list) and isinstance(mock, list) and len(real) == len(mock):
        for number, pair in enumerate(zip(real, mock)):
            yield from differences(f"{path}[{number}]", *pair)
    elif real != mock or type(real) is not type(mock):
        yield f"{path or 'the answer'}: Nacos has {real!r:.400}, the mock {mock!r:.400}"
