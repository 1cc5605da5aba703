"""The harness of the Python suites. `tests/support/python/path` makes it importable."""

from .node import PASSWORD, Node, Server
from .ports import GRPC_OFFSET, HOST, free_port, is_free
from .process import Process, wait
from .web import Handler, Relay, Web

__all__ = [
    "GRPC_OFFSET",
    "HOST",
    "PASSWORD",
    "Handler",
    "Node",
    "Process",
    "Relay",
    "Server",
    "Web",
    "free_port",
    "is_free",
    "wait",
]
