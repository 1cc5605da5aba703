"""The protobuf envelope in which Nacos carries a JSON message over gRPC."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

# Field numbers of Payload, of its Metadata, and of the Any that holds the JSON.
METADATA, BODY = 2, 3
TYPE, HEADER, CLIENT_IP = 3, 7, 8
VALUE = 2


@dataclass
class Payload:
    kind: str
    body: dict[str, Any]
    headers: dict[str, str] = field(default_factory=dict)
    client_ip: str = ""

    def encode(self) -> bytes:
        metadata = pack(TYPE, self.kind.encode()) + pack(CLIENT_IP, self.client_ip.encode())
        for name, value in self.headers.items():
            metadata += pack(HEADER, pack(1, name.encode()) + pack(2, value.encode()))
        return pack(METADATA, metadata) + pack(BODY, pack(VALUE, json.dumps(self.body).encode()))

    @staticmethod
    def decode(data: bytes) -> "Payload":
        parts = dict(unpack(data))
        metadata = list(unpack(parts[METADATA]))
        pairs = [dict(unpack(value)) for number, value in metadata if number == HEADER]
        return Payload(
            dict(metadata)[TYPE].decode(),
            json.loads(dict(unpack(parts[BODY]))[VALUE]),
            {pair[1].decode(): pair.get(2, b"").decode() for pair in pairs},
            dict(metadata).get(CLIENT_IP, b"").decode(),
        )


def pack(number: int, data: bytes) -> bytes:
    head, size = [number << 3 | 2], len(data)
    while size >= 0x80:
        head.append(size & 0x7F | 0x80)
        size >>= 7
    return bytes([*head, size]) + data


def unpack(data: bytes) -> Iterator[tuple[int, bytes]]:
    """The fields of a message. All fields of the envelope begin with their length."""
    at = 0
    while at < len(data):
        number, size, shift = data[at] >> 3, 0, 0
        while True:
            at += 1
            size |= (data[at] & 0x7F) << shift
            shift += 7
            if data[at] < 0x80:
                break
        yield number, data[at + 1 : at + 1 + size]
        at += 1 + size
