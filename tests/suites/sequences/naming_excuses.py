"""Decides whether a difference in the service registry is deliberate."""

import dataclasses
import re

from excuses import Excuse
from naming_history import EVERY_ADDRESS, ServiceHistory, named_place
from steps import Difference


def without_health(hosts: list[str]) -> list[str]:
    return sorted(host.replace(" not-healthy", "") for host in hosts)


def metadata_by_place(hosts: list[str]) -> dict[str, set[str]]:
    """The metadata of each owner of an address."""
    found: dict[str, set[str]] = {}
    for host in hosts:
        found.setdefault(host.split()[0], set()).add(" ".join(re.findall(r"\w+:\w+", host)))
    return found


def latest_trigger(history: ServiceHistory, addresses: set[str] | None, impossible: set[Excuse]) -> Excuse | None:
    for excuse, address in reversed(history.triggers):
        is_affected = addresses is None or address == EVERY_ADDRESS or address in addresses
        if is_affected and excuse not in impossible:
            return excuse
    return None


def explain_hosts(difference: Difference, service: str, impossible: set[Excuse]) -> Excuse | None:
    step = difference.step
    nacos: list[str] = difference.nacos
    rnacos: list[str] = difference.rnacos
    history = ServiceHistory(service, difference.history)

    if set(nacos) == set(rnacos) and len(rnacos) < len(nacos):
        return Excuse.LISTED_ONCE
    has_same_places = metadata_by_place(nacos).keys() == metadata_by_place(rnacos).keys()
    differs_in_health = has_same_places and not set(rnacos) <= set(nacos)
    differs_in_health &= set(without_health(rnacos)) <= set(without_health(nacos))
    if differs_in_health and history.threshold == "0" and all("not-healthy" in host for host in rnacos):
        return Excuse.THRESHOLD_ZERO
    if step.client == "v3" and step.verb == "list" and "healthy" in step.values:
        if rnacos == [host for host in nacos if "not-healthy" not in host]:
            return Excuse.HEALTHY_ONLY
        # Below the protection threshold, Nacos shows the unhealthy instances as healthy.
        if history.threshold and history.has_unhealthy_instance and set(rnacos) < set(nacos):
            return Excuse.HEALTHY_ONLY
    if "pushed" in difference.key and history.threshold and differs_in_health:
        if difference.history[-1].observation[service] != nacos:
            return Excuse.THRESHOLD_PUSHED

    # An earlier request is only an excuse for the kind of difference that it can cause.
    if not set(rnacos) <= set(nacos) and step.verb != "instance":
        impossible.add(Excuse.LISTED_ONCE)
    expected = metadata_by_place(nacos)
    actual = metadata_by_place(rnacos)
    if any(not metadata <= expected.get(place, metadata) for place, metadata in actual.items()):
        impossible.add(Excuse.PARTIAL_UPDATE)
    if expected.keys() != actual.keys() and not history.has_disabled_registration:
        impossible.add(Excuse.PARTIAL_UPDATE)
    if step.verb not in ("register", "batch") or step.values.get("enabled") != "false":
        impossible.add(Excuse.BACK_ONLINE)
    addresses = {host.split("/")[0] for host in set(nacos) ^ set(rnacos)}
    return latest_trigger(history, addresses, impossible)


def explain_by_requests(
    histories: list[ServiceHistory], addresses: set[str] | None, impossible: set[Excuse]
) -> Excuse | None:
    """Explains a difference in the existence or number of services and instances."""
    for history in histories:
        if history.is_phantom:
            return Excuse.PHANTOM_SERVICE
        if excuse := latest_trigger(history, addresses, impossible | {Excuse.PARTIAL_UPDATE, Excuse.BACK_ONLINE}):
            return excuse
    return None


def explain(difference: Difference) -> Excuse | None:
    step = difference.step
    is_answer = difference.key == "answer"
    impossible: set[Excuse] = set()
    if step.verb == "catalog" and difference.nacos == "rejected" and difference.rnacos == []:
        return Excuse.LENIENT

    if step.verb == "catalog" and difference.rnacos == "rejected":
        # Both servers reject the request if the cluster has no instances.
        difference = dataclasses.replace(difference, rnacos=[])
    histories = {service: ServiceHistory(service, difference.history) for service in "st"}

    if difference.key.startswith("watched"):
        differing = [histories[key[-1]] for key in set(difference.nacos) ^ set(difference.rnacos)]
        if set(difference.rnacos) < set(difference.nacos) and not any(history.registered for history in differing):
            return Excuse.WATCH_EMPTY_SERVICE
        return explain_by_requests(differing, None, impossible | {Excuse.LISTED_ONCE})

    are_lists = isinstance(difference.nacos, list) and isinstance(difference.rnacos, list)
    if are_lists and not is_answer:
        return explain_hosts(difference, difference.key[0], impossible)
    if are_lists and step.verb in ("list", "instance", "catalog"):
        return explain_hosts(difference, step.service, impossible)

    if step.verb != "overview":
        impossible.add(Excuse.LISTED_ONCE)
    if step.verb in ("overview", "services"):
        return explain_by_requests(list(histories.values()), None, impossible)
    return explain_by_requests([histories[step.service]], {named_place(step).address}, impossible)
