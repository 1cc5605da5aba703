"""Scenario: the sync's consistency check finds differences, and `finish` is rejected."""

import re
from typing import Any

from testkit import Output, check

from .applications import GrpcApp, HeartbeatApp
from .following_instances import edit_copy_and_stop
from .scene import Case, Scenario, lines, until

# The sync task compares what consumers get once a minute, and a difference counts when it has lasted 10 s.
CHECK_WITHIN_S = 100


def follow(scenario: Scenario) -> Output:
    return scenario.follow(scenario.relay.url)


def finish(scenario: Scenario) -> Output:
    return scenario.rnacos("follow", "finish")


def freeze_nacos(scenario: Scenario) -> Output:
    scenario.relay.is_open.clear()
    scenario.cleanup.callback(scenario.relay.is_open.set)
    return Output(0, "", "")


def force_finish(scenario: Scenario) -> Output:
    scenario.relay.is_open.set()
    return scenario.rnacos("follow", "finish", "--force")


def status(scenario: Scenario) -> dict[str, Any]:
    return dict(scenario.rnacos("follow", "status", "--json").json)


def lasting_difference(scenario: Scenario) -> Case:
    """A service that is persistent in Nacos and ephemeral in rnacos cannot sync. Equal services are not reported."""
    port, _ = scenario.there.add_persistent("two-kinds")
    GrpcApp(scenario.here, "two-kinds", 1)
    GrpcApp(scenario.here, "equal", 1)
    GrpcApp(scenario.there, "equal", 2)
    scenario.there.put("equal", "1")
    yield
    until(
        "the metric counts a difference",
        lambda: scenario.here.metric(r"rnacos_follow_differences\b") > 0,
        True,
        CHECK_WITHIN_S,
    )
    named = [line for line in status(scenario)["differences"] if scenario.namespace in line]
    check(bool(named) and all("two-kinds" in line for line in named), f"the differences are {named}")
    check(
        any(re.search(rf"127.0.0.1:({port}|1)\b", line) for line in named), f"no difference names its instance: {named}"
    )
    said = scenario.rnacos("follow", "status")
    check(lines(said, "differs", "two-kinds"), f"the status does not mention the service: {said}")
    said = yield
    check(said.code == 1 and bool(lines(said, "two-kinds", "only")), f"finish does not mention the difference: {said}")
    yield
    said = yield
    check(said.code == 0, f"finish with --force is refused: {said}")
    scenario.there.serves("equal", {2: 1})


def standstill(scenario: Scenario) -> Case:
    name = "rnacos_follow_standstill_seconds"
    GrpcApp(scenario.there, "standing", 1)
    yield
    scenario.both_serve("standing", {1: 1})
    until("the sync is stalled", lambda: scenario.here.metric(name), 0)
    yield
    yield
    until("the metric shows the stall", lambda: scenario.here.metric(name) >= 5)
    until("the status shows the stall", lambda: bool(lines(scenario.rnacos("follow", "status"), "sync stalled")))
    check(
        scenario.here.served(scenario.namespace, "standing") == {1: 1}, "a copy was removed while Nacos did not answer"
    )
    scenario.relay.is_open.set()
    until("the sync is stalled", lambda: scenario.here.metric(name), 0)


def finish_names_uncreated(scenario: Scenario) -> Case:
    """An application with SDK 1 has no connection by which it could be found, and its namespace is in no list."""
    namespace = f"{scenario.namespace}-staging"
    HeartbeatApp(scenario.there, "forgotten", 1, namespace)
    yield
    said = yield
    check(
        said.code == 1 and bool(lines(said, namespace, "forgotten")), f"finish does not mention the application: {said}"
    )


def finish_names_returned(scenario: Scenario) -> Case:
    """An application that has moved back to Nacos can still have the sync marker of its former copy."""
    yield
    edit_copy_and_stop(scenario, "returned")
    GrpcApp(scenario.there, "returned", 2)
    scenario.both_serve("returned", {1: 1, 2: 2})
    said = yield
    named = " ".join(lines(said, scenario.namespace, "returned"))
    check(said.code == 1 and "127.0.0.1:2" in named, f"finish does not mention the application: {said}")


STEPS = [follow, finish, freeze_nacos, force_finish]
CASES = [lasting_difference, standstill, finish_names_uncreated, finish_names_returned]
