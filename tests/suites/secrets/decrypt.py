"""Prints the secrets of a backup, and its configs with their values, as JSON: decrypt.py BACKUP KEY_FILE

This program tests docs/internals/storage-format.md. It must use nothing that the page does not describe.
"""

import base64
import hashlib
import io
import json
import struct
import sys
import zlib
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

CONFIGS_TABLE, SECRETS_TABLE = 6, 52


def require(condition: bool, problem: str) -> None:
    if not condition:
        raise ValueError(problem)


def read_u32(file: io.BytesIO) -> int:
    return int(struct.unpack("<I", file.read(4))[0])


def read_header(file: io.BytesIO, magic: bytes, fixed_bytes: int) -> bytes:
    """Reads the header of the backup or of its snapshot. Returns the bytes of its checksum."""
    header = file.read(12 + fixed_bytes + 4)
    require(header[:12] == magic + struct.pack("<I", 1), f"expected version 1 of {magic!r}")
    header += file.read(int.from_bytes(header[-4:], "little"))
    checksum = file.read(4)
    require(checksum == struct.pack("<I", zlib.crc32(header)), f"wrong checksum of {magic!r}")
    return checksum


def read_rows(backup: bytes) -> dict[bytes, bytes]:
    file, rows = io.BytesIO(backup), {}
    read_header(file, b"rnacosBK", 0)
    previous = read_header(file, b"rnacosSN", 20)
    while length := read_u32(file):
        checksum, data = file.read(4), file.read(length)
        expected = zlib.crc32(previous + struct.pack("<I", length) + data)
        require(checksum == struct.pack("<I", expected), "wrong checksum of a block")
        previous, block = checksum, io.BytesIO(data)
        while block.tell() < length:
            key_length, value_length = read_u32(block), read_u32(block)
            key = block.read(key_length)
            rows[key] = block.read(value_length)
    count = struct.pack("<Q", len(rows))
    require(file.read() == count + b"rnacosND" + struct.pack("<I", zlib.crc32(previous + count)), "invalid trailer")
    return rows


def read_varint(file: io.BytesIO) -> int:
    byte = file.read(1)[0]
    return byte if byte < 0x80 else byte & 0x7F | read_varint(file) << 7


def parse_message(data: bytes) -> dict[int, list[Any]]:
    """Returns the values of each field of a protobuf message, by field number."""
    file, fields = io.BytesIO(data), defaultdict[int, list[Any]](list)
    while file.tell() < len(data):
        number, wire_type = divmod(read_varint(file), 8)
        if wire_type == 0:
            fields[number].append(read_varint(file))
        else:
            fields[number].append(file.read(read_varint(file) if wire_type == 2 else {1: 8, 5: 4}[wire_type]))
    return fields


def read_table(rows: dict[bytes, bytes], table: int) -> Iterator[tuple[bytes, dict[int, list[Any]]]]:
    return ((key[1:], parse_message(value)) for key, value in rows.items() if key[0] == table)


def read_keys(path: Path) -> dict[bytes, bytes]:
    """Returns the keys by fingerprint."""
    lines = [line.strip() for line in path.read_text(encoding="utf-8-sig").splitlines()]
    keys = [base64.b64decode(line, validate=True) for line in lines if line and not line.startswith("#")]
    return {hashlib.sha256(key).digest()[:8]: key for key in keys}


def display_name(row_key: bytes) -> str:
    namespace, *rest = row_key.decode().split("\0")
    return "/".join([namespace or "public", *rest])


def decrypt(rows: dict[bytes, bytes], keys: dict[bytes, bytes]) -> dict[str, Any]:
    secrets: dict[str, Any] = {}
    for row_key, secret in read_table(rows, SECRETS_TABLE):
        values = {}
        for version in map(parse_message, secret[1]):
            cipher = AESGCM(keys[version[2][0]])
            values[version[1][0]] = cipher.decrypt(version[3][0], version[4][0], row_key).decode()
        secrets[display_name(row_key)] = {"versions": values, "released": secret[2][0] if secret[2] else 0}
    configs = {}
    for row_key, config in read_table(rows, CONFIGS_TABLE):
        namespace = row_key.split(b"\0")[0]
        pins = {pin[1][0]: pin[2][0] for pin in map(parse_message, config[16])}
        values_by_name = {
            name.decode(): secrets[display_name(namespace + b"\0" + name)]["versions"][number]
            for name, number in pins.items()
        }
        if pins:
            configs[display_name(row_key)] = {"content": config[2][0].decode(), "values": values_by_name}
    return {"secrets": secrets, "configs": configs}


if __name__ == "__main__":
    backup_file, key_file = map(Path, sys.argv[1:])
    print(json.dumps(decrypt(read_rows(backup_file.read_bytes()), read_keys(key_file))))
