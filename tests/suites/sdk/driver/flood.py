"""Floods the node at HOST:PORT with registrations from 127.0.0.1 for at most three minutes. A quiet client at another
address reads beside it, since a node never delays its only client.

A node rejects a request only if it would wait for 2 s. Each registration therefore has large metadata, so that even a
fast machine needs longer than that to serve all connections once."""

import asyncio
import contextlib
import json
import resource
import sys
from urllib.parse import urlencode

CONNECTIONS = 3000
# Connections start gradually, so that the node throttles before it stalls. The SDKs would leave a stalled node.
CONNECTIONS_PER_SECOND = 150
SECONDS = 180
METADATA = json.dumps({str(number): "" for number in range(2500)})
FORM = urlencode({"serviceName": "flood", "ip": "198.51.100.1", "port": 80, "metadata": METADATA})
REGISTER = (
    "POST /nacos/v1/ns/instance HTTP/1.1\r\nhost: x\r\ncontent-type: application/x-www-form-urlencoded\r\n"
    f"content-length: {len(FORM)}\r\n\r\n{FORM}"
).encode()
READ = b"GET /nacos/v1/cs/configs?dataId=a&group=b HTTP/1.1\r\nhost: x\r\n\r\n"


async def send(source: str, request: bytes, pause: float, delay: float = 0) -> None:
    host, port = sys.argv[1].split(":")
    await asyncio.sleep(delay)
    while True:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            reader, writer = await asyncio.open_connection(host, int(port), local_addr=(source, 0))
            with contextlib.closing(writer):
                while True:
                    writer.write(request)
                    await reader.readuntil(b"\r\n\r\n")
                    await asyncio.sleep(pause)
        await asyncio.sleep(1)


async def main() -> None:
    flood = [send("127.0.0.1", REGISTER, 0, number / CONNECTIONS_PER_SECOND) for number in range(CONNECTIONS)]
    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(asyncio.gather(send("127.0.0.5", READ, 0.1), *flood), SECONDS)


if __name__ == "__main__":
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    asyncio.run(main())
