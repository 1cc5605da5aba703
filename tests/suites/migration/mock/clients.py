"""Clients for the two ports of a Nacos, real or mock. They also work with rnacos."""

import http.client
import itertools
import json
import queue
import socket
import threading
import time
from dataclasses import dataclass
from typing import Any, Self
from urllib.parse import urlencode, urlsplit

from .http2 import Link
from .payload import Payload

ANSWER_WITHIN_S = 60
HEALTH_CHECK_EVERY_S = 8
GRPC_OFFSET = 1000


@dataclass
class Reply:
    status: int
    headers: dict[str, str]
    text: str

    def json(self) -> Any:
        return json.loads(self.text)


class Http:
    """Sends requests below /nacos, with a login if it has a user."""

    def __init__(self, url: str, user: str = "", password: str = "") -> None:
        self.url, self.user, self.password = url, user, password
        self.host, self.port = urlsplit(url).hostname or "", urlsplit(url).port or 8848
        self.lock = threading.Lock()
        self.last_token, self.token_ttl_s, self.renew_at = "", 0, 0.0

    def token(self) -> str:
        with self.lock:
            if self.user and time.monotonic() >= self.renew_at:
                login = {"username": self.user, "password": self.password}
                began = time.monotonic()
                reply = self.send("POST", "/v1/auth/login", login, {})
                if reply.status != 200:
                    raise RuntimeError(f"the login of {self.user} at {self.url}: {reply.status} {reply.text}")
                self.last_token, self.token_ttl_s = reply.json()["accessToken"], reply.json()["tokenTtl"]
                self.renew_at = began + self.token_ttl_s / 3
            return self.last_token

    def request(self, method: str, path: str, params: dict[str, Any], headers: dict[str, str] | None = None) -> Reply:
        login = {"Authorization": f"Bearer {self.token()}"} if self.user else {}
        return self.send(method, path, params, login | (headers or {}))

    def send(self, method: str, path: str, params: dict[str, Any], headers: dict[str, str]) -> Reply:
        form = urlencode(
            {name: value if isinstance(value, str) else json.dumps(value) for name, value in params.items()}
        )
        connection = http.client.HTTPConnection(self.host, self.port, timeout=ANSWER_WITHIN_S)
        try:
            if method in ("GET", "DELETE"):
                connection.request(method, f"/nacos{path}?{form}", headers=headers)
            else:
                kind = {"Content-Type": "application/x-www-form-urlencoded;charset=UTF-8"}
                connection.request(method, f"/nacos{path}", form.encode(), headers | kind)
            answer = connection.getresponse()
            found = {name.lower(): value for name, value in answer.getheaders()}
            return Reply(answer.status, found, answer.read().decode(errors="replace"))
        finally:
            connection.close()


class Grpc:
    """An SDK-like gRPC connection. It acknowledges server pushes and records them in `pushes`."""

    def __init__(self, server: Http, module: str, is_silent: bool = False) -> None:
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
        deadline = time.monotonic() + ANSWER_WITHIN_S
        while self.request("HealthCheckRequest", {}).body["resultCode"] != 200:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{server.url} does not accept a connection over gRPC")
            time.sleep(0.05)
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
