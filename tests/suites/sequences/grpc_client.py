"""The gRPC connection of one SDK."""

import asyncio
import contextlib
import json
from collections.abc import Awaitable, Callable
from typing import Any, Self

import grpc

from steps import Rejected
from testkit.ports import GRPC_OFFSET, HOST

PushHandler = Callable[[str, Any], Awaitable[None]]

CHANNEL_OPTIONS = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0), ("grpc.http2.bdp_probe", 0)]
TIMEOUT_SECONDS = 60
# Field numbers of `Payload`, `Metadata` and `Any` in proto/nacos_grpc_service.proto.
PAYLOAD_METADATA = 2
PAYLOAD_BODY = 3
METADATA_TYPE = 3
METADATA_HEADERS = 7
METADATA_CLIENT_IP = 8
ANY_VALUE = 2


def encode_field(number: int, data: bytes) -> bytes:
    head = [number << 3 | 2]
    size = len(data)
    while size > 127:
        head.append(size & 127 | 128)
        size >>= 7
    return bytes([*head, size]) + data


def decode_fields(data: bytes) -> dict[int, bytes]:
    """Decodes a message whose fields are all length-delimited."""
    fields = {}
    offset = 0
    while offset < len(data):
        start = next(index for index in range(offset + 1, offset + 6) if data[index] < 128) + 1
        size = sum((byte & 127) << 7 * index for index, byte in enumerate(data[offset + 1 : start]))
        fields[data[offset] >> 3] = data[start : start + size]
        offset = start + size
    return fields


def decode_payload(data: bytes) -> tuple[str, Any]:
    payload = decode_fields(data)
    kind = decode_fields(payload[PAYLOAD_METADATA])[METADATA_TYPE]
    body = decode_fields(payload[PAYLOAD_BODY])[ANY_VALUE]
    return kind.decode(), json.loads(body)


def client_ip(client: str) -> str:
    """A, B and C have the addresses 127.0.0.65 to 127.0.0.67. Numbered clients start at 127.0.1.0."""
    number = 256 + int(client[1:]) if client.startswith("n") else ord(client[0])
    return f"127.0.{number // 256}.{number % 256}"


async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    # A broken socket surfaces as a failed call of the channel.
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while data := await reader.read(65536):
            writer.write(data)


class Connection:
    def __init__(self, client: str, on_push: PushHandler) -> None:
        self.ip = client_ip(client)
        self.headers = {"Vipserver-Tag": "blue"} if client == "C" else {}
        self.on_push = on_push
        self.tasks: list[asyncio.Task[None]] = []

    async def open(self, http_port: int, module: str) -> Self:
        relay = await self.start_relay(http_port + GRPC_OFFSET)
        relay_port = relay.sockets[0].getsockname()[1]
        self.channel = grpc.aio.insecure_channel(f"ipv4:{HOST}:{relay_port}", CHANNEL_OPTIONS)
        self.unary = self.channel.unary_unary("/Request/request")
        await self.call("ServerCheck")
        relay.close()

        labels = {"source": "sdk", "module": module} | self.headers
        labels |= {f"app_{name}": value for name, value in self.headers.items()}
        setup = {"clientVersion": "Nacos-Java-Client:v2.5.1", "labels": labels, "abilityTable": {}}
        self.stream = self.channel.stream_stream("/BiRequestStream/requestBiStream")()
        await self.stream.write(self.encode("ConnectionSetupRequest", setup))
        await asyncio.wait_for(self.stream.read(), TIMEOUT_SECONDS)

        self.tasks.append(asyncio.create_task(self.receive_pushes()))
        self.tasks.append(asyncio.create_task(self.keep_alive()))
        return self

    async def start_relay(self, port: int) -> asyncio.Server:
        """grpcio closes its socket only on garbage collection, so it connects through a relay that can be closed."""
        from_server, to_server = await asyncio.open_connection(HOST, port)

        def accept(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
            self.tasks.append(asyncio.create_task(forward(from_client, to_server)))
            self.tasks.append(asyncio.create_task(forward(from_server, to_client)))

        return await asyncio.start_server(accept, HOST)

    def encode(self, kind: str, body: object) -> bytes:
        metadata = encode_field(METADATA_TYPE, kind.encode())
        for name, value in self.headers.items():
            entry = encode_field(1, name.encode()) + encode_field(2, value.encode())
            metadata += encode_field(METADATA_HEADERS, entry)
        metadata += encode_field(METADATA_CLIENT_IP, self.ip.encode())
        content = encode_field(ANY_VALUE, json.dumps(body).encode())
        return encode_field(PAYLOAD_METADATA, metadata) + encode_field(PAYLOAD_BODY, content)

    async def keep_alive(self) -> None:
        while True:
            await asyncio.sleep(12)
            await self.call("HealthCheck")

    async def receive_pushes(self) -> None:
        while data := await self.stream.read():
            kind, body = decode_payload(data)
            acknowledgement = {"requestId": body.get("requestId"), "resultCode": 200}
            await self.stream.write(self.encode(kind.replace("Request", "Response"), acknowledgement))
            await self.on_push(kind, body)

    async def call(self, kind: str, **body: object) -> Any:
        data = await self.unary(self.encode(f"{kind}Request", body), timeout=TIMEOUT_SECONDS)
        _, response = decode_payload(data)
        if response["resultCode"] != 200:
            raise Rejected(response["errorCode"])
        return response

    async def close(self) -> None:
        for task in self.tasks:
            task.cancel()
        await self.channel.close()
