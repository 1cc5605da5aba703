"""HTTP requests, with the error formats of all API versions mapped to `Rejected`."""

import asyncio
import contextlib
import json
from typing import Any
from urllib.parse import urlencode

from steps import Rejected
from testkit.ports import HOST


async def send(port: int, method: str, path: str, params: dict[str, Any], headers: dict[str, Any]) -> bytes:
    """Omits parameters and headers that are `None`. Parameters other than strings are sent as JSON."""
    present = {name: value for name, value in params.items() if value is not None}
    form = urlencode({name: value if isinstance(value, str) else json.dumps(value) for name, value in present.items()})
    has_body = method in ("POST", "PUT")
    body = form if has_body else ""
    query = "" if has_body else f"?{form}"
    headers = headers | {
        "Host": f"{HOST}:{port}",
        "Content-Type": "application/x-www-form-urlencoded",
        "Content-Length": len(body),
    }
    head = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if value is not None)

    reader, writer = await asyncio.open_connection(HOST, port)
    with contextlib.closing(writer):
        writer.write(f"{method} /nacos/{path}{query} HTTP/1.0\r\n{head}\r\n{body}".encode())
        response = await asyncio.wait_for(reader.read(), 120)

    status = int(response.split(maxsplit=2)[1])
    if status != 200:
        raise Rejected(status)
    return response.partition(b"\r\n\r\n")[2]


def parse_result(body: bytes) -> Any:
    result = json.loads(body) if body.startswith((b"{", b"[")) else body.decode()
    if isinstance(result, dict) and "code" in result and "data" in result:
        if result["code"] not in (0, 200):
            raise Rejected(result["code"])
        result = result["data"]
    if result is False or result == "false":
        raise Rejected(200)
    return result
