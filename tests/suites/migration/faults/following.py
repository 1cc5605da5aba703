"""The scene in which rnacos imports and then follows, and its cases with time, configs and namespaces."""

import time
from functools import partial

from commands import must
from nodes import Said
from registry import GROUP

from . import encrypted, following_instances
from .applications import Beating, Connected, register
from .scene import Case, Scene, Side, lines, until

# A follower that waits for Nacos' first probe stands still for 21 s. A loaded machine needs a few seconds.
CHANGE_WITHIN_S = 15
# The follower looks for variants and unlisted namespaces every 10 s, and less often on a slow machine.
SELDOM_WITHIN_S = 150
# With longer tokens, the case does not wait for their end.
TOKEN_TTL_MAX_S = 130


def import_and_follow(scene: Scene) -> Said:
    # Among few instances, those that the cases end would be a share that the follower does not remove at once.
    link = scene.there.connect("naming")
    for number in range(30):
        register(link, scene.namespace, f"bystander-{number}", 1)
    scene.rnacos("import", "nacos", scene.there.url, "--without-users")
    return scene.follow(scene.there.url)


def status(scene: Scene) -> Said:
    return scene.rnacos("follow", "status", "--json")


def never_stands_still(scene: Scene) -> Case:
    """Changes arrive in time until after the first token has expired, and Nacos sends notifications."""
    Connected(scene.there, "steady", 1)
    yield
    # All scenes begin at once, which can take a slow machine longer than a change may.
    following_instances.first_comparison(scene, "start")
    ttl_s = scene.there.for_grpc.token_ttl_s
    end = time.monotonic() + (ttl_s if ttl_s <= TOKEN_TTL_MAX_S else 30) + 2
    links, number = {side: side.connect("naming") for side in (scene.here, scene.there)}, 0
    while time.monotonic() < end:
        number += 1
        for source, target in (scene.here, scene.there), (scene.there, scene.here):
            service, data_id = f"from-{source.name}", f"from-{source.name}-{number}"
            register(links[source], scene.namespace, service, 1, weight=number)
            source.put(data_id, "1")
            target.forget_later(data_id)
            until(
                f"{service} at {target.name}",
                partial(target.served, scene.namespace, service),
                {1: number},
                CHANGE_WITHIN_S,
            )
            until(f"{data_id} at {target.name}", partial(target.get, data_id), "1", CHANGE_WITHIN_S)
        time.sleep(max(0, min(3, end - time.monotonic())))
    scene.there.put("late", "1")
    Connected(scene.there, "late", 1)
    for service in "steady", "late":
        until(
            f"the follower subscribes to {service}",
            partial(has_subscriber, scene.there, service),
            True,
            CHANGE_WITHIN_S,
        )
    until("the follower listens to a new config", partial(has_listener, scene.there, "late"), True, CHANGE_WITHIN_S)


def has_subscriber(side: Side, service: str) -> bool:
    path = side.route("/ns/service/subscribers", "/admin/ns/service/subscribers")
    return "rnacos-follow" in side.ask("GET", path, **side.service_key(service), pageNo=1, pageSize=10)


def has_listener(side: Side, data_id: str) -> bool:
    path = side.route("/cs/configs/listener", "/admin/cs/config/listener")
    found = side.json("GET", path, **side.config_key(side.namespace, GROUP, data_id))
    return bool(found.get("listenersStatus") or found.get("lisentersGroupkeyStatus"))


def encrypted_while_following(scene: Scene) -> Case:
    imported = encrypted.publish_there(scene, "cipher-aes-imported")
    yield
    stored = encrypted.publish_there(scene, "cipher-aes-new")
    until("an SDK gets the cipher text here", partial(scene.here.stored, "cipher-aes-new"), stored)
    # As an SDK publishes it.
    scene.here.put("cipher-aes-ours", stored[0], encryptedDataKey=stored[1])
    scene.there.forget_later("cipher-aes-ours")
    until("an SDK gets the cipher text there", partial(scene.there.stored, "cipher-aes-ours"), stored)
    for side in scene.here, scene.there:
        must(side.stored("cipher-aes-imported") == imported, f"the imported config has changed at {side.name}")
    encrypted.must_be_nowhere_in_plain(scene)
    named = lines(scene.rnacos("follow", "status"), scene.namespace, "cipher-aes-")
    must(not named, f"the status names configs that are equal: {named}")


def uncreated_while_following(scene: Scene) -> Case:
    """Applications can use a namespace that nobody has created. Nacos does not list it."""
    with_config, with_instance = f"{scene.namespace}-config", f"{scene.namespace}-instance"
    yield
    scene.there.put("order.yaml", "a: 1", with_config)
    Beating(scene.there, "order", 1, with_instance)
    until("the config arrives", partial(scene.here.get, "order.yaml", with_config), "a: 1", SELDOM_WITHIN_S)
    until("the instance arrives", partial(scene.here.served, with_instance, "order"), {1: 1}, SELDOM_WITHIN_S)


def settings_while_following(scene: Scene) -> Case:
    """They are copied, or the status says that they stay behind."""
    yield
    Connected(scene.there, "protected", 1)
    scene.there.set_settings("protected", protectThreshold=0.5)
    scene.both_serve("protected", {1: 1})

    def is_copied_or_named() -> bool:
        if scene.here.settings("protected").get("protectThreshold") == 0.5:
            return True
        time.sleep(5)
        return bool(lines(scene.rnacos("follow", "status"), "service settings"))

    until("the threshold is copied or named", is_copied_or_named, True, SELDOM_WITHIN_S)


def stopped_beta(scene: Scene) -> Case:
    """An imported beta variant ends when it is stopped in Nacos. One that the follower never saw there is named."""
    for data_id in "early-beta", "late-beta":
        scene.there.put(data_id, "formal")
        scene.there.put(data_id, "beta", beta="127.0.0.9")
    yield
    must(scene.here.has_beta("late-beta"), "the beta variant was not imported")

    def stop(data_id: str) -> None:
        path = scene.there.route("/cs/configs", "/admin/cs/config/beta")
        scene.there.ask("DELETE", path, **scene.there.config_key(scene.namespace, GROUP, data_id), beta=True)

    def is_ended_or_named() -> bool:
        time.sleep(3)
        return not scene.here.has_beta("early-beta") or bool(lines(scene.rnacos("follow", "status"), "early-beta"))

    stop("early-beta")
    until("the first variant has ended, or the status names it", is_ended_or_named, True, SELDOM_WITHIN_S)
    stop("late-beta")
    until("rnacos has the second variant", partial(scene.here.has_beta, "late-beta"), False, SELDOM_WITHIN_S)


def namespace_comes_and_goes(scene: Scene) -> Case:
    """Its description is copied. After it was deleted in Nacos, the follower does not create it there again."""
    namespace = f"{scene.namespace}-brief"
    yield
    scene.there.add_namespace(namespace, "线上")
    until("the description here", lambda: scene.here.namespaces().get(namespace), "线上")
    path = scene.there.route("/console/namespaces", "/admin/core/namespace")
    scene.there.ask("DELETE", path, namespaceId=namespace)
    # The follower has compared the namespaces again when a newer one has arrived, and one more after that.
    for later in f"{namespace}-1", f"{namespace}-2":
        scene.there.add_namespace(later)
        until("a later namespace arrives", partial(lambda name: name in scene.here.namespaces(), later))
    must(namespace not in scene.there.namespaces(), "the deleted namespace was created again in Nacos")


def no_refused_login(scene: Scene) -> Case:
    """The login for Nacos is not tried at rnacos."""
    yield
    refused = [line for line in scene.cluster.node.log.read_text().splitlines() if "login failed" in line]
    must(not refused, f"the audit log has {refused}")


def no_false_alarm(scene: Scene) -> Case:
    """After all other cases of the scene, the follower's own check has nothing to name."""
    yield
    named = [line for line in (yield).json["differences"] if scene.namespace in line]
    must(not named, f"the status has the differences {named}")


STEPS = [import_and_follow, status]
CASES = [
    never_stands_still,
    *following_instances.CASES,
    encrypted_while_following,
    uncreated_while_following,
    settings_while_following,
    stopped_beta,
    namespace_comes_and_goes,
    no_refused_login,
    no_false_alarm,
]
