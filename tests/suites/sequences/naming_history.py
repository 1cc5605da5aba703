"""Tracks who owns which address in Nacos, to find the requests that rnacos deliberately treats differently."""

from collections import Counter
from typing import NamedTuple

from excuses import Excuse
from steps import RecordedStep, Step, is_http

EVERY_ADDRESS = "*"


class Place(NamedTuple):
    address: str
    cluster: str


class Trigger(NamedTuple):
    excuse: Excuse
    address: str


def named_place(step: Step) -> Place:
    default = EVERY_ADDRESS if step.verb in ("label", "unlabel") else "0"
    return Place(step.values.get("at", default), step.values.get("cluster", "DEFAULT"))


def owner_of(step: Step) -> str:
    """Nacos has one client for each connection, and one for each address and kind otherwise."""
    address = named_place(step).address
    if step.values.get("ephemeral") == "false":
        return f"persistent {address}"
    return f"http {address}" if is_http(step.client) else step.client


class ServiceHistory:
    def __init__(self, service: str, history: list[RecordedStep]) -> None:
        self.registered: dict[str, list[Place]] = {}
        self.batch_owners: set[str] = set()
        self.replaced: dict[str, list[Place]] = {}
        self.deregistered: set[str] = set()
        self.disabled: set[str] = set()
        self.threshold: str | None = None
        self.has_disabled_registration = False
        self.has_unhealthy_instance = False
        # Whether the service exists in Nacos only because of a deregistration.
        self.is_phantom = False
        self.exists = False
        self.triggers: list[Trigger] = []

        for recorded in history:
            if recorded.step.verb == "disconnect":
                self.registered.pop(recorded.step.client, None)
            elif recorded.step.service == service:
                self.follow(recorded, is_last=recorded is history[-1])

        owners = Counter(place.address for places in self.registered.values() for place in places)
        self.triggers += [Trigger(Excuse.LISTED_ONCE, address) for address, count in owners.items() if count > 1]

    def note(self, excuse: Excuse, address: str = EVERY_ADDRESS) -> None:
        self.triggers.append(Trigger(excuse, address))

    def follow(self, recorded: RecordedStep, is_last: bool) -> None:
        step = recorded.step
        place = named_place(step)
        self.has_unhealthy_instance |= step.values.get("healthy") == "false"
        if step.verb in ("update", "patch", "health"):
            found = [other for places in self.registered.values() for other in places if other.address == place.address]
            if found and place not in found:
                self.note(Excuse.ANY_CLUSTER, place.address)

        if recorded.was_rejected:
            if is_last:
                self.on_rejection(step, place)
        elif step.verb in ("register", "batch"):
            self.on_registration(step, place)
        elif step.verb == "beat" and "full" in step.values and owner_of(step) not in self.registered:
            if place.address in self.deregistered:
                self.note(Excuse.LATE_BEAT, place.address)
            self.on_registration(step, place)
        elif step.verb == "deregister":
            self.on_deregistration(step, place)
        elif step.verb in ("label", "unlabel"):
            self.on_label(step, place)
        elif step.verb in ("update", "patch"):
            self.on_update(step, place)
        elif step.verb in ("create", "protect"):
            self.threshold = step.values.get("threshold", "0")
            self.exists |= step.verb == "create"
        elif step.verb == "delete":
            self.note(Excuse.DELETED_SETTINGS)
            self.exists = False

    def on_rejection(self, step: Step, place: Place) -> None:
        if step.verb in ("create", "register", "batch", "beat") and not self.registered:
            self.note(Excuse.EMPTY_SERVICE)
        elif step.verb == "health" or (step.client, step.verb) == ("v2", "patch"):
            self.note(Excuse.NACOS_FAILS, place.address)

    def on_registration(self, step: Step, place: Place) -> None:
        owner = owner_of(step)
        places = [Place(address, place.cluster) for address in place.address.split(",")]
        before = self.registered.get(owner, [])
        replaced = [old for old in before if old not in places]
        if replaced or not before:
            self.replaced[owner] = replaced
        self.deregistered |= {old.address for old in replaced}
        self.exists = True
        self.is_phantom = False
        self.registered.pop(owner, None)
        self.registered[owner] = places
        self.has_disabled_registration |= step.values.get("enabled") == "false"
        if step.verb == "batch":
            self.batch_owners.add(owner)
        else:
            self.batch_owners.discard(owner)

    def on_deregistration(self, step: Step, place: Place) -> None:
        owner = owner_of(step)
        addresses = [own.address for own in self.registered.pop(owner, [])]
        self.deregistered |= {place.address, *addresses}
        if not self.exists and owner.startswith("persistent"):
            self.is_phantom = True
        if is_http(step.client):
            if not addresses and f"persistent {place.address}" in self.registered:
                self.note(Excuse.ANY_KIND)
            return
        if addresses and addresses != [place.address]:
            if owner in self.batch_owners:
                self.note(Excuse.ONE_OF_BATCH)
            elif any(old.address == place.address for old in self.replaced[owner]):
                self.note(Excuse.REPLACED_ADDRESS)

    def on_label(self, step: Step, place: Place) -> None:
        self.note(Excuse.PARTIAL_UPDATE, place.address)
        is_persistent = any(owner.startswith("persistent") for owner in self.registered)
        if "ephemeral" in step.values and not is_persistent:
            self.note(Excuse.KIND_FILTER, place.address)

    def on_update(self, step: Step, place: Place) -> None:
        if step.verb == "patch":
            self.note(Excuse.PARTIAL_UPDATE, place.address)
        if step.values.get("enabled") == "false":
            self.disabled.add(place.address)
        elif place.address in self.disabled:
            self.note(Excuse.BACK_ONLINE, place.address)
