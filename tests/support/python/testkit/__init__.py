"""The harness of the Python suites. Their scripts source `tests/support/python/path`, which makes it importable."""

from .api import Api, Refused, Reply, send
from .certificates import certificate
from .checks import CheckFailed, WaitTimeout, check, equal, eventually, parallel, repeating, short, wait
from .manual import blocks, page
from .node import ADMIN, AUTHENTICATION, CLUSTER_TOKEN, LOGINS, PASSWORD, Cluster, Node, Server
from .ports import GRPC_OFFSET, HOST, free_port
from .process import Output, Process, Prometheus, execute
from .suite import ROOT, TARGET, Case, Skipped, Suite, choose, parser
from .web import Relay, Request, TcpRelay, TcpServer, Web

__all__ = [
    "ADMIN",
    "AUTHENTICATION",
    "CLUSTER_TOKEN",
    "GRPC_OFFSET",
    "HOST",
    "LOGINS",
    "PASSWORD",
    "ROOT",
    "TARGET",
    "Api",
    "Case",
    "CheckFailed",
    "Cluster",
    "Node",
    "Output",
    "Process",
    "Prometheus",
    "Refused",
    "Relay",
    "Reply",
    "Request",
    "Server",
    "Skipped",
    "Suite",
    "TcpRelay",
    "TcpServer",
    "WaitTimeout",
    "Web",
    "blocks",
    "certificate",
    "check",
    "choose",
    "equal",
    "eventually",
    "execute",
    "free_port",
    "page",
    "parallel",
    "parser",
    "repeating",
    "send",
    "short",
    "wait",
]
