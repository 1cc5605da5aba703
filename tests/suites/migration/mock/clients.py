"""A client for the gRPC port of a Nacos, real or mock. It also works with rnacos."""

import itertools
import queue
import socket
import threading
from typing import Any, Self

from testkit import GRPC_OFFSET, Api, eventually

from .http2 import Link
from .payload import Payload

ANSWER_WITHIN_S = 60
HEALTH_CHECK_EVERY_S = 8


class Grpc:
    """An SDK-like gRPC connection. It acknowledges server pushes and records them in `pushes`."""

    def __init__(self, server: Api, module: str, is_silent: bool = False) -> None:
        """A silent connection announces no abilities, and sends no health checks."""
        self.server = server
        peer = socket.create_connection((server.host, server.port + GRPC_OFFSET), ANSWER_WITHIN_S)
        peer.settimeout(None)
        self.link = Link(peer, is_client=True)
        self.streams = itertools.count(1, 2)
        self.answers: dict[int, queue.SimpleQueue[Payload]] = {}
        self.pushes: list[Payload] = []
        self.push_stream = 0
        self.ended = threading.Event()
        threading.Thread(target=self.read, daemon=True).start()
        self.id = self.request("ServerCheckRequest", {}).body["connectionId"]
        labels = {"source": "sdk", "AppName": "shop"} | ({"module": module} if module else {})
        setup: dict[str, Any] = {"clientVersion": "Nacos-Java-Client:v2.5.1", "labels": labels}
        if not is_silent:
            setup["abilityTable"] = {}
        self.push_stream = self.open("/BiRequestStream/requestBiStream")
        self.link.send_message(self.push_stream, Payload("ConnectionSetupRequest", setup, {}, "127.0.0.1").encode())
        what = f"the health check of a new connection to {server.url}"
        eventually(what, lambda: self.request("HealthCheckRequest", {}).body["resultCode"], 200, ANSWER_WITHIN_S, 0.05)
        if not is_silent:
            threading.Thread(target=self.keep_alive, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.link.close()

    def request(self, kind: str, body: dict[str, Any], token: str | None = None) -> Payload:
        headers = {"accessToken": self.server.token() if token is None else token}
        with self.link.lock:
            stream = self.open("/Request/request")
            self.answers[stream] = queue.SimpleQueue()
        self.link.send_message(stream, Payload(kind, body, headers, "127.0.0.1").encode(), is_last=True)
        try:
            return self.answers[stream].get(timeout=ANSWER_WITHIN_S)
        except queue.Empty:
            raise RuntimeError(f"{self.server.url} does not answer {kind}") from None
        finally:
            del self.answers[stream]

    def open(self, path: str) -> int:
        stream = next(self.streams)
        target = {":method": "POST", ":scheme": "http", ":path": path, ":authority": self.server.host}
        self.link.send_headers(stream, target | {"content-type": "application/grpc", "te": "trailers"})
        return stream

    def read(self) -> None:
        for stream, message in self.link.messages():
            if message is None:
                continue
            payload = Payload.decode(message)
            if stream == self.push_stream:
                self.pushes.append(payload)
                if payload.kind != "SetupAckRequest":
                    done = {"resultCode": 200, "requestId": payload.body.get("requestId")}
                    self.link.send_message(stream, Payload(payload.kind.replace("Request", "Response"), done).encode())
            elif waiting := self.answers.get(stream):
                waiting.put(payload)
        self.ended.set()

    def keep_alive(self) -> None:
        while not self.ended.wait(HEALTH_CHECK_EVERY_S):
            with self.link.lock:
                stream = self.open("/Request/request")
            self.link.send_message(stream, Payload("HealthCheckRequest", {}).encode(), is_last=True)
