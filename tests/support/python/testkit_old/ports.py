"""Free ports on loopback."""

import random
import socket
import threading

HOST = "127.0.0.1"
# These ports are below those of the Rust tests, and below the kernel's range for outgoing connections.
PORTS = range(12000, 19000)
# SDKs compute the gRPC port from the HTTP port.
GRPC_OFFSET = 1000


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((HOST, port))
        except OSError:
            return False
        return True


# A port looks free until its server has started, so none is handed out twice.
handed_out: set[int] = set()
choosing = threading.Lock()


def free_port() -> int:
    with choosing:
        while True:
            port = random.choice(PORTS)
            pair = {port, port + GRPC_OFFSET}
            if not pair & handed_out and all(map(is_free, pair)):
                handed_out.update(pair)
                return port
