"""The TCP health check of persistent instances, which Nacos makes by default."""

import socket

from .state import Nacos

# The health changes after this many checks in a row.
CHECKS = 3


def check_all(nacos: Nacos) -> None:
    with nacos.lock:
        checked = [
            (service, one)
            for service in nacos.naming.services.values()
            for one in service.registered.values()
            # The mock connects to no other machine.
            if not service.is_ephemeral
            and one.place.ip == "127.0.0.1"
            and service.cluster(one.place.cluster).checker["type"] == "TCP"
        ]
    for service, one in checked:
        with socket.socket() as probe:
            probe.settimeout(1)
            is_open = probe.connect_ex((one.place.ip, one.place.port)) == 0
        with nacos.lock:
            one.contrary_checks = 0 if is_open == one.healthy else one.contrary_checks + 1
            if one.contrary_checks >= CHECKS:
                one.healthy, one.contrary_checks = is_open, 0
                service.changed()
