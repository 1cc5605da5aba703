"""HTTP requests, and a client for the API of Nacos. They share no code with the product."""

import http.client
import json
import re
import threading
import time
from collections.abc import Mapping
from typing import Any, NamedTuple
from urllib.parse import urlencode, urlsplit

from .checks import check

Fields = Mapping[str, object]
Headers = Mapping[str, str]
# A server without an administrator answers a login with this token, which grants nothing.
NO_TOKEN = "AUTH_DISABLED"


class Refused(RuntimeError):
    """A request returned a status other than 200. The status is 0 if there was no response."""

    def __init__(self, request: str, status: int, body: str) -> None:
        super().__init__(f"{request[:600]}: {status} {body[:600]!r}")
        self.status = status


class Reply(NamedTuple):
    """A response. Without one, the status is 0 and the text is the error."""

    status: int
    text: str = ""
    headers: Any = {}

    @property
    def body(self) -> bytes:
        return self.text.encode(errors="surrogateescape")

    def json(self) -> Any:
        return json.loads(self.text)

    def expect_ok(self, request: str) -> "Reply":
        if self.status != 200:
            raise Refused(request, self.status, self.text)
        return self


def send(
    method: str,
    url: str,
    fields: Fields | None = None,
    headers: Headers | None = None,
    body: bytes = b"",
    **options: Any,
) -> Reply:
    """Sends fields as a form or a query: strings as they are, None not at all, and other values as JSON.

    `options` are those of `HTTPConnection` or `HTTPSConnection`.
    """
    given = {name: it for name, it in (fields or {}).items() if it is not None}
    form = urlencode({name: it if isinstance(it, str) else json.dumps(it) for name, it in given.items()})
    scheme, address, path, query, _ = urlsplit(url)
    if method in ("POST", "PUT") and fields is not None:
        body = form.encode()
        headers = {"Content-Type": "application/x-www-form-urlencoded;charset=UTF-8", **(headers or {})}
    else:
        query = "&".join(filter(None, [query, form]))
    connect = http.client.HTTPSConnection if scheme == "https" else http.client.HTTPConnection
    connection = connect(address, timeout=options.pop("timeout", 30), **options)
    try:
        connection.request(method, f"{path}?{query}" if query else path, body or None, headers or {})
        response = connection.getresponse()
        return Reply(response.status, response.read().decode(errors="surrogateescape"), response.headers)
    except (OSError, http.client.HTTPException) as error:
        return Reply(0, repr(error))
    finally:
        connection.close()


class Api:
    """One node and a login. Threads may share it. Without a user, no login is sent."""

    def __init__(self, url: str, user: str = "", password: str = "") -> None:
        self.url = url
        self.host, self.port = urlsplit(url).hostname or "", urlsplit(url).port or 8848
        self.logging_in = threading.Lock()
        self.use_login(user, password)

    def use_login(self, user: str, password: str) -> None:
        self.user, self.password = user, password
        self.login = {"username": user, "password": password} if user else {}
        self.last_token, self.token_ttl_s, self.renew_at = "", 0, 0.0

    def token(self, timeout: float = 30) -> str:
        """Logs in again long before the last token expires."""
        with self.logging_in:
            if self.user and (now := time.monotonic()) >= self.renew_at:
                reply = send("POST", f"{self.url}/nacos/v1/auth/login", self.login, timeout=timeout)
                grant = reply.expect_ok(f"the login of {self.user} at {self.url}").json()
                self.last_token, self.token_ttl_s = grant["accessToken"], grant["tokenTtl"]
                self.renew_at = 0 if self.last_token == NO_TOKEN else now + self.token_ttl_s / 3
            return self.last_token

    def exchange(
        self, method: str, path: str, fields: Fields | None = None, headers: Headers | None = None, timeout: float = 30
    ) -> Reply:
        """Returns any reply, also that of a failed login. `path` is below /nacos, or a whole URL."""
        try:
            login = {"Authorization": f"Bearer {self.token(timeout)}"} if self.user else {}
        except Refused as refusal:
            return Reply(refusal.status, str(refusal))
        url = path if "://" in path else f"{self.url}/nacos{path}"
        return send(method, url, fields or {}, {**login, **(headers or {})}, timeout=timeout)

    def request(self, method: str, path: str, headers: Headers | None = None, /, **fields: object) -> str:
        """Returns the body, or raises Refused."""
        what = f"{method} {path} at {self.url} {'' if 'password' in fields else fields}"
        return self.exchange(method, path, fields, headers).expect_ok(what).text

    def json(self, method: str, path: str, headers: Headers | None = None, /, **fields: object) -> Any:
        """Returns the JSON of the body, without the envelope that some routes put around it."""
        body = self.request(method, path, headers, **fields)
        found = body if body in ("", "ok") else json.loads(body)
        if not (isinstance(found, dict) and "code" in found and "data" in found):
            return found
        if found["code"] not in (0, 200):
            raise Refused(f"{method} {path} {fields}", 200, body)
        return found["data"]

    def pages(self, path: str, rows: str = "pageItems", /, **fields: object) -> list[Any]:
        found: list[Any] = []
        for number in range(1, 10_000):
            page = self.json("GET", path, pageNo=number, pageSize=100, **fields)
            found += page[rows]
            if not page[rows] or len(found) >= page.get("totalCount", page.get("count")):
                break
        return found

    def upload(self, path: str, name: str, content: bytes) -> None:
        """Sends a file as a browser does, without a login. `path` starts at the root."""
        edge = "end-of-a-part"
        head = f'--{edge}\r\nContent-Disposition: form-data; name="file"; filename="{name}"\r\n\r\n'
        body = head.encode() + content + f"\r\n--{edge}--\r\n".encode()
        kind = {"Content-Type": f"multipart/form-data; boundary={edge}"}
        send("POST", self.url + path, None, kind, body, timeout=600).expect_ok(f"POST {path}")

    def samples(self, pattern: str) -> list[float]:
        """The values of the metrics whose lines start with this regular expression."""
        lines = self.request("GET", f"{self.url}/metrics").splitlines()
        return [float(line.split()[-1]) for line in lines if re.match(pattern, line)]

    def metric(self, pattern: str) -> float:
        """The sum of `samples`, which must exist."""
        check(samples := self.samples(pattern), f"{self.url} has no metric that matches {pattern}")
        return sum(samples)
