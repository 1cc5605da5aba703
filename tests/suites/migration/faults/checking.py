"""The scene in which the follower checks itself, and refuses to finish."""

import re
from typing import Any

from commands import must
from nodes import Said

from .applications import Beating, Connected
from .following_instances import edit_copy_and_stop
from .scene import Case, Scene, lines, until

# The follower compares what consumers get once a minute, and a difference counts when it has lasted 10 s.
CHECK_WITHIN_S = 100


def follow(scene: Scene) -> Said:
    return scene.follow(scene.relay.url)


def finish(scene: Scene) -> Said:
    return scene.rnacos("follow", "finish")


def freeze_nacos(scene: Scene) -> Said:
    scene.relay.is_open.clear()
    scene.cleanup.callback(scene.relay.is_open.set)
    return Said(0, "", "")


def force_finish(scene: Scene) -> Said:
    scene.relay.is_open.set()
    return scene.rnacos("follow", "finish", "--force")


def status(scene: Scene) -> dict[str, Any]:
    return dict(scene.rnacos("follow", "status", "--json").json)


def metric(scene: Scene, name: str) -> float:
    found = re.search(rf"^{name}(?:{{.*}})? (\S+)$", scene.here.ask("GET", f"{scene.here.url}/metrics"), re.MULTILINE)
    if not found:
        raise RuntimeError(f"there is no metric {name}")
    return float(found[1])


def lasting_difference(scene: Scene) -> Case:
    """No copy is possible for a service that is persistent there and ephemeral here. Equal services are not named."""
    port, _ = scene.there.add_persistent("two-kinds")
    Connected(scene.here, "two-kinds", 1)
    Connected(scene.here, "equal", 1)
    Connected(scene.there, "equal", 2)
    scene.there.put("equal", "1")
    yield
    until(
        "the metric counts a difference", lambda: metric(scene, "rnacos_follow_differences") > 0, True, CHECK_WITHIN_S
    )
    named = [line for line in status(scene)["differences"] if scene.namespace in line]
    must(bool(named) and all("two-kinds" in line for line in named), f"the differences are {named}")
    must(
        any(re.search(rf"127.0.0.1:({port}|1)\b", line) for line in named), f"no difference names its instance: {named}"
    )
    said = scene.rnacos("follow", "status")
    must(bool(lines(said, "differs", "two-kinds")), f"the status does not name the service: {said}")
    said = yield
    must(said.code == 1 and bool(lines(said, "two-kinds", "only")), f"finish does not name the difference: {said}")
    yield
    said = yield
    must(said.code == 0, f"finish with --force is refused: {said}")
    scene.there.serves("equal", {2: 1})


def standstill(scene: Scene) -> Case:
    name = "rnacos_follow_standstill_seconds"
    Connected(scene.there, "standing", 1)
    yield
    scene.both_serve("standing", {1: 1})
    until("the follower stands still", lambda: metric(scene, name), 0)
    yield
    yield
    until("the metric shows the standstill", lambda: metric(scene, name) >= 5)
    until("the status shows it", lambda: bool(lines(scene.rnacos("follow", "status"), "sync stalled")))
    must(scene.here.served(scene.namespace, "standing") == {1: 1}, "a copy was removed while Nacos did not answer")
    scene.relay.is_open.set()
    until("the follower stands still", lambda: metric(scene, name), 0)


def finish_names_uncreated(scene: Scene) -> Case:
    """An application with SDK 1 has no connection by which it could be found, and its namespace is in no list."""
    namespace = f"{scene.namespace}-staging"
    Beating(scene.there, "forgotten", 1, namespace)
    yield
    said = yield
    must(said.code == 1 and bool(lines(said, namespace, "forgotten")), f"finish does not name the application: {said}")


def finish_names_returned(scene: Scene) -> Case:
    """An application that has gone back can carry the mark of its former copy."""
    yield
    edit_copy_and_stop(scene, "returned")
    Connected(scene.there, "returned", 2)
    scene.both_serve("returned", {1: 1, 2: 2})
    said = yield
    named = " ".join(lines(said, scene.namespace, "returned"))
    must(said.code == 1 and "127.0.0.1:2" in named, f"finish does not name the application: {said}")


STEPS = [follow, finish, freeze_nacos, force_finish]
CASES = [lasting_difference, standstill, finish_names_uncreated, finish_names_returned]
