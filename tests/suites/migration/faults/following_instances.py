"""Cases for instances while rnacos syncs with Nacos. Their `yield` waits until the sync has started."""

import time
from functools import partial

from registry import GROUP
from testkit import check

from .applications import GrpcApp, HeartbeatApp
from .scene import Case, Scenario, lines, until

# Time for which a state must last. The sync task compares complete lists at least every 10 s.
LASTS_S = 12


def all_clusters(scenario: Scenario) -> Case:
    """Without a cluster's name, most routes of Nacos 3 list only DEFAULT."""
    GrpcApp(scenario.there, "clusters", 1)
    GrpcApp(scenario.there, "clusters", 2, clusterName="BJ")
    yield
    scenario.both_serve("clusters", {1: 1, 2: 1})
    GrpcApp(scenario.there, "clusters", 3, clusterName="BJ")
    GrpcApp(scenario.here, "clusters", 4, clusterName="SH")
    scenario.both_serve("clusters", {1: 1, 2: 1, 3: 1, 4: 1}, LASTS_S)


def persistent_offline(scenario: Scenario) -> Case:
    """An edit in Nacos hides each later registration of that instance."""
    (other, _), (port, _) = scenario.there.add_persistent("mysql"), scenario.there.add_persistent("mysql")
    scenario.there.serves("mysql", {other: 1, port: 1})
    scenario.there.change("mysql", port, weight=5)
    scenario.there.serves("mysql", {other: 1, port: 5})
    yield
    first_comparison(scenario, "mysql")
    scenario.both_serve("mysql", {other: 1, port: 5})
    scenario.here.change("mysql", port, enabled=False)
    scenario.both_serve("mysql", {other: 1}, LASTS_S)
    scenario.here.change("mysql", port, enabled=True)
    scenario.both_serve("mysql", {other: 1, port: 5}, LASTS_S)


def first_comparison(scenario: Scenario, name: str) -> None:
    """Waits until the sync task has copied an ephemeral instance in each direction."""
    GrpcApp(scenario.here, f"after-{name}", 1)
    GrpcApp(scenario.there, f"after-{name}", 2)
    scenario.both_serve(f"after-{name}", {1: 1, 2: 1})


def offline_before_first_comparison(scenario: Scenario) -> Case:
    """An imported instance that is taken offline in rnacos before the first sync is not silently re-enabled."""
    (other, _), (port, _) = scenario.there.add_persistent("early"), scenario.there.add_persistent("early")
    scenario.there.serves("early", {other: 1, port: 1})
    yield
    scenario.here.change("early", port, enabled=False)
    first_comparison(scenario, "early")

    def is_offline_or_named() -> bool:
        if all(side.served(scenario.namespace, "early") == {other: 1} for side in (scenario.here, scenario.there)):
            return True
        time.sleep(3)
        return bool(lines(scenario.rnacos("follow", "status"), "early", str(port)))

    until("the instance is offline on both sides, or reported", is_offline_or_named)


def edited_copy_offline(scenario: Scenario) -> Case:
    """An application has moved, and its copy was edited in Nacos. Then it is taken offline here."""
    yield
    GrpcApp(scenario.here, "moved", 1)
    GrpcApp(scenario.here, "moved", 2)
    scenario.both_serve("moved", {1: 1, 2: 1})
    scenario.there.change("moved", 2, weight=2)
    scenario.both_serve("moved", {1: 1, 2: 2})
    scenario.here.change("moved", 2, enabled=False)
    scenario.both_serve("moved", {1: 1}, LASTS_S)
    scenario.there.change("moved", 2, enabled=True)
    scenario.both_serve("moved", {1: 1, 2: 2}, LASTS_S)


def offline_instance_moves(scenario: Scenario) -> Case:
    GrpcApp(scenario.there, "offline", 1)
    application = GrpcApp(scenario.there, "offline", 2)
    scenario.there.serves("offline", {1: 1, 2: 1})
    scenario.there.change("offline", 2, enabled=False)
    scenario.there.serves("offline", {1: 1})
    yield
    scenario.here.serves("offline", {1: 1})
    application.stop()
    until(
        "Nacos has removed the instance",
        lambda: len(scenario.there.instances(scenario.namespace, GROUP, "offline", "DEFAULT")),
        1,
    )
    GrpcApp(scenario.here, "offline", 2)
    check(scenario.here.served(scenario.namespace, "offline") == {1: 1}, "the migrated instance is online in rnacos")
    until(
        "Nacos has its copy", lambda: len(scenario.there.instances(scenario.namespace, GROUP, "offline", "DEFAULT")), 2
    )
    scenario.both_serve("offline", {1: 1}, LASTS_S)
    scenario.here.change("offline", 2, enabled=True)
    scenario.both_serve("offline", {1: 1, 2: 1})


def edit_copy_and_stop(scenario: Scenario, service: str) -> None:
    """The console of Nacos sends all metadata with an edit. So the sync marker outlives the copy by a minute."""
    GrpcApp(scenario.there, service, 1)
    application = GrpcApp(scenario.here, service, 2)
    scenario.both_serve(service, {1: 1, 2: 1})
    scenario.there.change(service, 2, weight=2)
    scenario.both_serve(service, {1: 1, 2: 2})
    application.stop()
    scenario.both_serve(service, {1: 1})


def back_with_sdk_1(scenario: Scenario) -> Case:
    yield
    edit_copy_and_stop(scenario, "back-1")
    application = HeartbeatApp(scenario.there, "back-1", 2)
    scenario.both_serve("back-1", {1: 1, 2: 2}, LASTS_S)
    check(not application.losses, f"the application was deregistered at Nacos: {application.losses}")


def back_with_sdk_2(scenario: Scenario) -> Case:
    yield
    edit_copy_and_stop(scenario, "back-2")
    GrpcApp(scenario.there, "back-2", 2)
    scenario.both_serve("back-2", {1: 1, 2: 2}, LASTS_S)


def names_like_patterns(scenario: Scenario) -> Case:
    """Nacos takes the name in a search as a regular expression. Dubbo's names for inner interfaces have a `$`."""
    yield
    for service in "providers:shop.GreeterGrpc$IGreeter::", "a(b[c+\\E":
        GrpcApp(scenario.there, service, 1)
        application = GrpcApp(scenario.here, service, 2)
        scenario.both_serve(service, {1: 1, 2: 1})
        application.stop()
        # Sooner than a forgotten copy would become unhealthy.
        until(f"Nacos serves {service}", partial(scenario.there.served, scenario.namespace, service), {1: 1}, 10)


def dead_persistent(scenario: Scenario) -> Case:
    """Nacos checks persistent instances by default, and rnacos does not."""
    (other, _), (port, listener) = scenario.there.add_persistent("redis"), scenario.there.add_persistent("redis")
    yield
    scenario.both_serve("redis", {other: 1, port: 1})
    listener.close()
    scenario.there.serves("redis", {other: 1})
    scenario.both_serve("redis", {other: 1}, LASTS_S)


def short_heartbeat_times(scenario: Scenario) -> Case:
    yield
    times = {"heart.beat.interval": "1000", "heart.beat.timeout": "3000", "ip.delete.timeout": "3000"}
    GrpcApp(scenario.here, "hasty", 1, metadata={f"preserved.{name}": value for name, value in times.items()})
    scenario.both_serve("hasty", {1: 1}, 2 * LASTS_S)


CASES = [
    all_clusters,
    persistent_offline,
    offline_before_first_comparison,
    edited_copy_offline,
    offline_instance_moves,
    back_with_sdk_1,
    back_with_sdk_2,
    names_like_patterns,
    dead_persistent,
    short_heartbeat_times,
]
