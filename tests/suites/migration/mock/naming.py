"""Services and instances, kept as Nacos keeps them.

An instance belongs to the client that registered it. Operator overrides are stored separately and mask what is
registered. Readers get a cached list, which is renewed half a second after a change.
"""

import re
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from .refusal import Refusal

LIST_DELAY_S = 0.5
# Nacos looks for missing heartbeats every 5 s. The mock looks more often, so that no lucky timing hides a late one.
BEAT_CHECK_S = 1
# An override expires this long after its instance was deregistered.
EDIT_KEPT_S = 60
# Nacos removes an empty service after 60 to 120 s.
EMPTY_KEPT_S = 90
# The number of services in the metrics is up to this old.
COUNT_EVERY_S = 15
BEAT_TIMES_MS = {
    "preserved.heart.beat.interval": 5_000,
    "preserved.heart.beat.timeout": 15_000,
    "preserved.ip.delete.timeout": 30_000,
}


class ServiceKey(NamedTuple):
    namespace: str
    group: str
    name: str

    @property
    def grouped(self) -> str:
        return f"{self.group}@@{self.name}"


class Address(NamedTuple):
    ip: str
    port: int
    cluster: str


@dataclass
class Instance:
    place: Address
    id: str | None
    weight: float = 1.0
    enabled: bool = True
    healthy: bool = True
    metadata: dict[str, str] = field(default_factory=dict)
    beat_at: float = field(default_factory=time.monotonic, compare=False)
    # Health checks in a row whose result differed from `healthy`.
    contrary_checks: int = field(default=0, compare=False)

    def time_ms(self, name: str) -> int:
        return int(self.metadata.get(name, BEAT_TIMES_MS[name]))


@dataclass
class Edit:
    """Operator overrides of an instance."""

    weight: float = 1.0
    enabled: bool = True
    metadata: dict[str, str] = field(default_factory=dict)


@dataclass
class Cluster:
    checker: dict[str, Any] = field(default_factory=lambda: {"type": "TCP"})
    check_port: int = 80
    checks_instance_port: bool = True
    metadata: dict[str, str] = field(default_factory=dict)


@dataclass
class Service:
    key: ServiceKey
    is_ephemeral: bool
    # Nacos applies the protection threshold only after something was set for the service.
    has_settings: bool = False
    threshold: float = 0.0
    metadata: dict[str, str] = field(default_factory=dict)
    selector: dict[str, Any] = field(default_factory=lambda: {"type": "none", "contextType": "NONE"})
    clusters: dict[str, Cluster] = field(default_factory=dict)
    # By the id of the client. A client has one instance of a service.
    registered: dict[str, Instance] = field(default_factory=dict)
    edits: dict[Address, Edit] = field(default_factory=dict)
    edits_end: dict[Address, float] = field(default_factory=dict)
    cached: list[Instance] | None = None
    renew_at: float | None = None
    changed_at: float = field(default_factory=time.monotonic)

    def hosts(self) -> list[Instance]:
        if self.cached is None:
            self.cached = []
            for one in map(self.edited, self.registered.values()):
                if one not in self.cached:
                    self.cached.append(one)
        return self.cached

    def edited(self, one: Instance) -> Instance:
        edit = self.edits.get(one.place, Edit(one.weight, one.enabled))
        return replace(one, weight=edit.weight, enabled=edit.enabled, metadata=one.metadata | edit.metadata)

    def cluster_names(self) -> list[str]:
        return sorted({one.place.cluster for one in self.hosts()})

    def cluster(self, name: str) -> Cluster:
        return self.clusters.get(name, Cluster())

    def served(self, clusters: str, healthy_only: bool = False) -> tuple[list[Instance], bool]:
        """The instances served to consumers, and whether the protection threshold is reached."""
        found = [
            one
            for one in self.hosts()
            if (not clusters or one.place.cluster in clusters.split(","))
            and one.enabled
            and (one.healthy or not healthy_only)
        ]
        if self.has_settings and found and sum(one.healthy for one in found) / len(found) <= self.threshold:
            return [replace(one, healthy=True) for one in found], True
        return found, False

    def changed(self) -> None:
        self.changed_at = time.monotonic()
        self.renew_at = self.renew_at or self.changed_at + LIST_DELAY_S

    def beat(self, one: Instance) -> None:
        one.beat_at = time.monotonic()
        if not one.healthy:
            one.healthy = True
            self.changed()

    def deregister(self, client: str) -> None:
        if one := self.registered.pop(client, None):
            # Also if another client still has an instance at this address.
            if one.place in self.edits:
                self.edits_end.setdefault(one.place, time.monotonic() + EDIT_KEPT_S)
            self.changed()

    def expire(self, now: float) -> None:
        for client, one in list(self.registered.items()):
            if not client.endswith("#true"):
                continue
            silent_ms, shown = (now - one.beat_at) * 1000, self.edited(one)
            if silent_ms > shown.time_ms("preserved.ip.delete.timeout"):
                self.deregister(client)
            elif one.healthy and silent_ms > shown.time_ms("preserved.heart.beat.timeout"):
                one.healthy = False
                self.changed()
        for place in [place for place, end in self.edits_end.items() if end < now]:
            # The cached list stays as it is, until something else changes.
            del self.edits[place], self.edits_end[place]


def http_client(place: Address, is_ephemeral: bool) -> str:
    """Nacos knows an HTTP client only by the address of its instance."""
    return f"{place.ip}:{place.port}#{str(is_ephemeral).lower()}"


class Naming:
    def __init__(self, on_renewed: Callable[[ServiceKey], None]) -> None:
        self.services: dict[ServiceKey, Service] = {}
        self.on_renewed = on_renewed
        self.check_at = self.count_at = 0.0
        self.counted = 0

    def or_empty(self, key: ServiceKey) -> Service:
        return self.services.get(key) or Service(key, True)

    def register(self, key: ServiceKey, client: str, one: Instance, is_ephemeral: bool) -> None:
        service = self.services.setdefault(key, Service(key, is_ephemeral))
        if service.is_ephemeral != is_ephemeral:
            has, wanted = ("persistent", "ephemeral") if is_ephemeral else ("ephemeral", "persistent")
            raise Refusal(
                400,
                f"errCode: 400, errMsg: Current service {key.grouped} is {has} service, "
                f"can't register {wanted} instance. ",
            )
        service.registered[client] = one
        service.edits_end.pop(one.place, None)
        service.changed()

    def matching(self, namespace: str, group: str, name: str) -> list[Service]:
        """Group and name are parts of a regular expression, in the syntax of Java."""
        java = "@@".join(f".*{part}.*" if part else ".*" for part in (group, name))
        try:
            pattern = re.compile(re.sub(r"\\Q(.*?)(\\E|$)", lambda quoted: re.escape(quoted[1]), java))
        except re.error:
            raise Refusal(400, f"Unclosed group near index {len(java)}\n{java}", 20002) from None
        found = self.services.items()
        return [service for key, service in found if key.namespace == namespace and pattern.fullmatch(key.grouped)]

    def tick(self, now: float) -> None:
        if now >= self.count_at:
            self.count_at, self.counted = now + COUNT_EVERY_S, len(self.services)
        if now >= self.check_at:
            self.check_at = now + BEAT_CHECK_S
            for service in list(self.services.values()):
                service.expire(now)
                if not service.registered and now - service.changed_at > EMPTY_KEPT_S:
                    del self.services[service.key]
        for service in self.services.values():
            if service.renew_at is not None and service.renew_at <= now:
                service.cached = service.renew_at = None
                service.hosts()
                self.on_renewed(service.key)
