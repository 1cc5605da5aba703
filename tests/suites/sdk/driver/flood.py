"""Floods the node at HOST:PORT with registrations from 127.0.0.1 for at most three minutes. A quiet client at another
address reads beside it, since a node never delays its only client."""

import asyncio
import contextlib
import resource
import sys

CONNECTIONS = 3000
SECONDS = 180
REGISTER = b"POST /nacos/v1/ns/instance?serviceName=flood&ip=198.51.100.1&port=80 HTTP/1.1\r\nhost: x\r\n\r\n"
READ = b"GET /nacos/v1/cs/configs?dataId=a&group=b HTTP/1.1\r\nhost: x\r\n\r\n"


async def send(source: str, requests: bytes, pause: float) -> None:
    host, port = sys.argv[1].split(":")
    while True:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            reader, writer = await asyncio.open_connection(host, int(port), local_addr=(source, 0))
            with contextlib.closing(writer):
                while True:
                    writer.write(requests)
                    for _ in range(requests.count(b"\r\n\r\n")):
                        await reader.readuntil(b"\r\n\r\n")
                    await asyncio.sleep(pause)
        await asyncio.sleep(1)


async def main() -> None:
    flood = [send("127.0.0.1", REGISTER * 20, 0) for _ in range(CONNECTIONS)]
    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(asyncio.gather(send("127.0.0.5", READ, 0.1), *flood), SECONDS)


if __name__ == "__main__":
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    asyncio.run(main())
