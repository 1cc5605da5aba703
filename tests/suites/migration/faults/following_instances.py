"""Cases with instances, while rnacos follows Nacos. Their `yield` waits until following has begun."""

import time
from functools import partial

from commands import must
from registry import GROUP

from .applications import Beating, Connected
from .scene import Case, Scene, lines, until

# Time for which a state must last. The follower compares complete lists at least every 10 s.
LASTS_S = 12


def all_clusters(scene: Scene) -> Case:
    """Without a cluster's name, most routes of Nacos 3 list only DEFAULT."""
    Connected(scene.there, "clusters", 1)
    Connected(scene.there, "clusters", 2, clusterName="BJ")
    yield
    scene.both_serve("clusters", {1: 1, 2: 1})
    Connected(scene.there, "clusters", 3, clusterName="BJ")
    Connected(scene.here, "clusters", 4, clusterName="SH")
    scene.both_serve("clusters", {1: 1, 2: 1, 3: 1, 4: 1}, LASTS_S)


def persistent_offline(scene: Scene) -> Case:
    """An edit in Nacos hides each later registration of that instance."""
    (other, _), (port, _) = scene.there.add_persistent("mysql"), scene.there.add_persistent("mysql")
    scene.there.serves("mysql", {other: 1, port: 1})
    scene.there.change("mysql", port, weight=5)
    scene.there.serves("mysql", {other: 1, port: 5})
    yield
    first_comparison(scene, "mysql")
    scene.both_serve("mysql", {other: 1, port: 5})
    scene.here.change("mysql", port, enabled=False)
    scene.both_serve("mysql", {other: 1}, LASTS_S)
    scene.here.change("mysql", port, enabled=True)
    scene.both_serve("mysql", {other: 1, port: 5}, LASTS_S)


def first_comparison(scene: Scene, name: str) -> None:
    """Waits until the follower has copied an ephemeral instance in each direction."""
    Connected(scene.here, f"after-{name}", 1)
    Connected(scene.there, f"after-{name}", 2)
    scene.both_serve(f"after-{name}", {1: 1, 2: 1})


def offline_before_first_comparison(scene: Scene) -> Case:
    """An imported instance is taken offline here before the follower has seen it. It does not return without a word."""
    (other, _), (port, _) = scene.there.add_persistent("early"), scene.there.add_persistent("early")
    scene.there.serves("early", {other: 1, port: 1})
    yield
    scene.here.change("early", port, enabled=False)
    first_comparison(scene, "early")

    def is_offline_or_named() -> bool:
        if all(side.served(scene.namespace, "early") == {other: 1} for side in (scene.here, scene.there)):
            return True
        time.sleep(3)
        return bool(lines(scene.rnacos("follow", "status"), "early", str(port)))

    until("it is offline on both sides, or the status names it", is_offline_or_named)


def edited_copy_offline(scene: Scene) -> Case:
    """An application has moved, and its copy was edited in Nacos. Then it is taken offline here."""
    yield
    Connected(scene.here, "moved", 1)
    Connected(scene.here, "moved", 2)
    scene.both_serve("moved", {1: 1, 2: 1})
    scene.there.change("moved", 2, weight=2)
    scene.both_serve("moved", {1: 1, 2: 2})
    scene.here.change("moved", 2, enabled=False)
    scene.both_serve("moved", {1: 1}, LASTS_S)
    scene.there.change("moved", 2, enabled=True)
    scene.both_serve("moved", {1: 1, 2: 2}, LASTS_S)


def offline_instance_moves(scene: Scene) -> Case:
    Connected(scene.there, "offline", 1)
    application = Connected(scene.there, "offline", 2)
    scene.there.serves("offline", {1: 1, 2: 1})
    scene.there.change("offline", 2, enabled=False)
    scene.there.serves("offline", {1: 1})
    yield
    scene.here.serves("offline", {1: 1})
    application.stop()
    until("Nacos has lost it", lambda: len(scene.there.instances(scene.namespace, GROUP, "offline", "DEFAULT")), 1)
    Connected(scene.here, "offline", 2)
    must(scene.here.served(scene.namespace, "offline") == {1: 1}, "it is online here after its move")
    until("Nacos has its copy", lambda: len(scene.there.instances(scene.namespace, GROUP, "offline", "DEFAULT")), 2)
    scene.both_serve("offline", {1: 1}, LASTS_S)
    scene.here.change("offline", 2, enabled=True)
    scene.both_serve("offline", {1: 1, 2: 1})


def edit_copy_and_stop(scene: Scene, service: str) -> None:
    """The console of Nacos sends all metadata with an edit. So the mark of a copy outlasts the copy by a minute."""
    Connected(scene.there, service, 1)
    application = Connected(scene.here, service, 2)
    scene.both_serve(service, {1: 1, 2: 1})
    scene.there.change(service, 2, weight=2)
    scene.both_serve(service, {1: 1, 2: 2})
    application.stop()
    scene.both_serve(service, {1: 1})


def back_with_sdk_1(scene: Scene) -> Case:
    yield
    edit_copy_and_stop(scene, "back-1")
    application = Beating(scene.there, "back-1", 2)
    scene.both_serve("back-1", {1: 1, 2: 2}, LASTS_S)
    must(not application.losses, f"the application was deregistered at Nacos: {application.losses}")


def back_with_sdk_2(scene: Scene) -> Case:
    yield
    edit_copy_and_stop(scene, "back-2")
    Connected(scene.there, "back-2", 2)
    scene.both_serve("back-2", {1: 1, 2: 2}, LASTS_S)


def names_like_patterns(scene: Scene) -> Case:
    """Nacos takes the name in a search as a regular expression. Dubbo's names for inner interfaces have a `$`."""
    yield
    for service in "providers:shop.GreeterGrpc$IGreeter::", "a(b[c+\\E":
        Connected(scene.there, service, 1)
        application = Connected(scene.here, service, 2)
        scene.both_serve(service, {1: 1, 2: 1})
        application.stop()
        # Sooner than a forgotten copy would become unhealthy.
        until(f"Nacos serves {service}", partial(scene.there.served, scene.namespace, service), {1: 1}, 10)


def dead_persistent(scene: Scene) -> Case:
    """Nacos checks persistent instances by default, and rnacos does not."""
    (other, _), (port, listener) = scene.there.add_persistent("redis"), scene.there.add_persistent("redis")
    yield
    scene.both_serve("redis", {other: 1, port: 1})
    listener.close()
    scene.there.serves("redis", {other: 1})
    scene.both_serve("redis", {other: 1}, LASTS_S)


def short_heartbeat_times(scene: Scene) -> Case:
    yield
    times = {"heart.beat.interval": "1000", "heart.beat.timeout": "3000", "ip.delete.timeout": "3000"}
    Connected(scene.here, "hasty", 1, metadata={f"preserved.{name}": value for name, value in times.items()})
    scene.both_serve("hasty", {1: 1}, 2 * LASTS_S)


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
