"""As much of HTTP/2 as gRPC needs, for both ends of a connection.

Received headers are not decoded: each message of Nacos names its own type.
"""

import socket
import struct
import threading
from collections import defaultdict, deque
from collections.abc import Iterator
from contextlib import suppress

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RESET, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE = 4
FIRST_WINDOW = 65_535
OUR_WINDOW = 1 << 30
FRAME_BYTES_MAX = 16_384


class Link:
    """A connection. One thread reads `messages`; any thread may send."""

    def __init__(self, peer: socket.socket, is_client: bool) -> None:
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.peer, self.is_client = peer, is_client
        self.lock = threading.RLock()
        # Frames that wait for the peer's window, as kind, flags, stream and data.
        self.waiting: deque[tuple[int, int, int, bytes]] = deque()
        # Bytes that the peer has granted minus those sent, by stream. Stream 0 is the connection.
        self.credit: defaultdict[int, int] = defaultdict(int)
        self.stream_window = FIRST_WINDOW
        if is_client:
            peer.sendall(PREFACE)
        self.write(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, OUR_WINDOW))
        self.write(WINDOW_UPDATE, 0, 0, struct.pack(">I", OUR_WINDOW))

    def send_headers(self, stream: int, headers: dict[str, str], is_last: bool = False) -> None:
        # Literal fields without an index. Names and values are shorter than 127 bytes.
        block = b"".join(
            bytes([0, len(name), *name.encode(), len(value), *value.encode()]) for name, value in headers.items()
        )
        with self.lock:
            self.waiting.append((HEADERS, END_HEADERS | is_last, stream, block))
            self.flush()

    def send_message(self, stream: int, message: bytes, is_last: bool = False) -> None:
        data = struct.pack(">BI", 0, len(message)) + message
        with self.lock:
            for start in range(0, len(data), FRAME_BYTES_MAX):
                end = start + FRAME_BYTES_MAX
                self.waiting.append((DATA, int(is_last and end >= len(data)), stream, data[start:end]))
            self.flush()

    def messages(self) -> Iterator[tuple[int, bytes | None]]:
        """Each gRPC message with its stream, and None when a stream ends. Ends with the connection."""
        received: defaultdict[int, bytes] = defaultdict(bytes)
        for kind, flags, stream, data in self.frames():
            if kind == DATA:
                received[stream] += data
                while len(received[stream]) >= (end := 5 + int.from_bytes(received[stream][1:5])):
                    yield stream, received[stream][5:end]
                    received[stream] = received[stream][end:]
            if kind == RESET or (kind in (DATA, HEADERS) and flags & END_STREAM):
                received.pop(stream, None)
                yield stream, None
            self.control(kind, flags, stream, data)

    def close(self) -> None:
        with suppress(OSError):
            self.peer.shutdown(socket.SHUT_RDWR)

    def frames(self) -> Iterator[tuple[int, int, int, bytes]]:
        with self.peer, self.peer.makefile("rb") as reader, suppress(ConnectionError):
            if not self.is_client:
                reader.read(len(PREFACE))
            while len(head := reader.read(9)) == 9:
                yield head[3], head[4], int.from_bytes(head[5:]), reader.read(int.from_bytes(head[:3]))

    def control(self, kind: int, flags: int, stream: int, data: bytes) -> None:
        with self.lock:
            if kind == SETTINGS and not flags & ACK:
                self.stream_window = dict(struct.iter_unpack(">HI", data)).get(INITIAL_WINDOW_SIZE, self.stream_window)
                self.write(SETTINGS, ACK, 0, b"")
            elif kind == PING and not flags & ACK:
                self.write(PING, ACK, 0, data)
            elif kind == WINDOW_UPDATE:
                self.credit[stream] += int.from_bytes(data)
            self.flush()

    def flush(self) -> None:
        while self.waiting:
            kind, flags, stream, data = self.waiting[0]
            if kind == DATA:
                room = min(FIRST_WINDOW + self.credit[0], self.stream_window + self.credit[stream])
                if len(data) > room:
                    return
                self.credit[0] -= len(data)
                self.credit[stream] -= len(data)
            self.write(*self.waiting.popleft())

    def write(self, kind: int, flags: int, stream: int, data: bytes) -> None:
        try:
            self.peer.sendall(len(data).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + data)
        except OSError:
            # The reader then sees the end of the connection.
            self.close()
