"""Scenario: import, then sync. The cases cover timing, configs and namespaces."""

import time
from functools import partial

from registry import GROUP
from testkit import Output, check

from . import encrypted, following_instances
from .applications import GrpcApp, HeartbeatApp, register
from .scene import Case, Scenario, Side, lines, until

# A sync task that waits for Nacos' first probe stalls for 21 s. A loaded machine needs a few seconds.
CHANGE_WITHIN_S = 15
# The sync task looks for variants and unlisted namespaces every 10 s, and less often on a slow machine.
SELDOM_WITHIN_S = 150
# With a longer token lifetime, the case does not wait for expiry.
TOKEN_TTL_MAX_S = 130


def import_and_follow(scenario: Scenario) -> Output:
    # With few instances, the deregistrations of the cases would trigger the bulk deletion guard.
    link = scenario.there.connect("naming")
    for number in range(30):
        register(link, scenario.namespace, f"bystander-{number}", 1)
    scenario.rnacos("import", "nacos", scenario.there.url, "--without-users")
    return scenario.follow(scenario.there.url)


def status(scenario: Scenario) -> Output:
    return scenario.rnacos("follow", "status", "--json")


def never_stands_still(scenario: Scenario) -> Case:
    """Changes arrive in time until after the first token has expired, and Nacos sends notifications."""
    GrpcApp(scenario.there, "steady", 1)
    yield
    # All cases start together, which can exceed the timeout for a change on a slow machine.
    following_instances.first_comparison(scenario, "start")
    ttl_s = scenario.there.token_ttl_s
    end = time.monotonic() + (ttl_s if ttl_s <= TOKEN_TTL_MAX_S else 30) + 2
    links, number = {side: side.connect("naming") for side in (scenario.here, scenario.there)}, 0
    while time.monotonic() < end:
        number += 1
        for source, target in (scenario.here, scenario.there), (scenario.there, scenario.here):
            service, data_id = f"from-{source.name}", f"from-{source.name}-{number}"
            register(links[source], scenario.namespace, service, 1, weight=number)
            source.put(data_id, "1")
            target.delete_on_exit(data_id)
            until(
                f"{service} at {target.name}",
                partial(target.served, scenario.namespace, service),
                {1: number},
                CHANGE_WITHIN_S,
            )
            until(f"{data_id} at {target.name}", partial(target.get, data_id), "1", CHANGE_WITHIN_S)
        time.sleep(max(0, min(3, end - time.monotonic())))
    scenario.there.put("late", "1")
    GrpcApp(scenario.there, "late", 1)
    for service in "steady", "late":
        until(
            f"the sync task subscribes to {service}",
            partial(has_subscriber, scenario.there, service),
            True,
            CHANGE_WITHIN_S,
        )
    until("the sync task listens to a new config", partial(has_listener, scenario.there, "late"), True, CHANGE_WITHIN_S)


def has_subscriber(side: Side, service: str) -> bool:
    path = side.route("/ns/service/subscribers", "/admin/ns/service/subscribers")
    return "rnacos-follow" in side.request("GET", path, **side.service_key(service), pageNo=1, pageSize=10)


def has_listener(side: Side, data_id: str) -> bool:
    path = side.route("/cs/configs/listener", "/admin/cs/config/listener")
    found = side.json("GET", path, **side.config_key(side.namespace, GROUP, data_id))
    return bool(found.get("listenersStatus") or found.get("lisentersGroupkeyStatus"))


def encrypted_while_following(scenario: Scenario) -> Case:
    imported = encrypted.publish_there(scenario, "cipher-aes-imported")
    yield
    stored = encrypted.publish_there(scenario, "cipher-aes-new")
    until("an SDK gets the cipher text here", partial(scenario.here.stored, "cipher-aes-new"), stored)
    # As an SDK publishes it.
    scenario.here.put("cipher-aes-ours", stored[0], encryptedDataKey=stored[1])
    scenario.there.delete_on_exit("cipher-aes-ours")
    until("an SDK gets the cipher text there", partial(scenario.there.stored, "cipher-aes-ours"), stored)
    for side in scenario.here, scenario.there:
        check(side.stored("cipher-aes-imported") == imported, f"the imported config has changed at {side.name}")
    encrypted.assert_no_plaintext(scenario)
    named = lines(scenario.rnacos("follow", "status"), scenario.namespace, "cipher-aes-")
    check(not named, f"the status names configs that are equal: {named}")


def uncreated_while_following(scenario: Scenario) -> Case:
    """Applications can use a namespace that nobody has created. Nacos does not list it."""
    with_config, with_instance = f"{scenario.namespace}-config", f"{scenario.namespace}-instance"
    yield
    scenario.there.put("order.yaml", "a: 1", with_config)
    HeartbeatApp(scenario.there, "order", 1, with_instance)
    until("the config arrives", partial(scenario.here.get, "order.yaml", with_config), "a: 1", SELDOM_WITHIN_S)
    until("the instance arrives", partial(scenario.here.served, with_instance, "order"), {1: 1}, SELDOM_WITHIN_S)


def settings_while_following(scenario: Scenario) -> Case:
    """Service settings are synced, or the status reports that they are not."""
    yield
    GrpcApp(scenario.there, "protected", 1)
    scenario.there.set_settings("protected", protectThreshold=0.5)
    scenario.both_serve("protected", {1: 1})

    def is_copied_or_named() -> bool:
        if scenario.here.settings("protected").get("protectThreshold") == 0.5:
            return True
        time.sleep(5)
        return bool(lines(scenario.rnacos("follow", "status"), "service settings"))

    until("the threshold is copied or named", is_copied_or_named, True, SELDOM_WITHIN_S)


def stopped_beta(scenario: Scenario) -> Case:
    """Stopping a beta release in Nacos stops its imported copy. One that the sync never saw in Nacos is reported."""
    for data_id in "early-beta", "late-beta":
        scenario.there.put(data_id, "formal")
        scenario.there.put(data_id, "beta", beta="127.0.0.9")
    yield
    check(scenario.here.has_beta("late-beta"), "the beta variant was not imported")

    def stop(data_id: str) -> None:
        path = scenario.there.route("/cs/configs", "/admin/cs/config/beta")
        scenario.there.request(
            "DELETE", path, **scenario.there.config_key(scenario.namespace, GROUP, data_id), beta=True
        )

    def is_ended_or_named() -> bool:
        time.sleep(3)
        return not scenario.here.has_beta("early-beta") or bool(
            lines(scenario.rnacos("follow", "status"), "early-beta")
        )

    stop("early-beta")
    until("the first variant has ended, or the status names it", is_ended_or_named, True, SELDOM_WITHIN_S)
    stop("late-beta")
    until("rnacos has the second variant", partial(scenario.here.has_beta, "late-beta"), False, SELDOM_WITHIN_S)


def namespace_comes_and_goes(scenario: Scenario) -> Case:
    """A namespace's description is synced. The sync does not recreate a namespace that was deleted in Nacos."""
    namespace = f"{scenario.namespace}-brief"
    yield
    scenario.there.add_namespace(namespace, "线上")
    until("the description here", lambda: scenario.here.namespaces().get(namespace), "线上")
    scenario.there.request("DELETE", scenario.there.namespace_path, namespaceId=namespace)
    # The sync task has compared the namespaces again when a newer one has arrived, and one more after that.
    for later in f"{namespace}-1", f"{namespace}-2":
        scenario.there.add_namespace(later)
        until("a later namespace arrives", partial(lambda name: name in scenario.here.namespaces(), later))
    check(namespace not in scenario.there.namespaces(), "the deleted namespace was created again in Nacos")


def no_refused_login(scenario: Scenario) -> Case:
    """The Nacos credentials are not sent to rnacos."""
    yield
    refused = [line for line in scenario.cluster.node.logged.splitlines() if "login failed" in line]
    check(not refused, f"the audit log has {refused}")


def no_false_alarm(scenario: Scenario) -> Case:
    """After all other cases, the sync's consistency check reports no differences."""
    yield
    named = [line for line in (yield).json["differences"] if scenario.namespace in line]
    check(not named, f"the status has the differences {named}")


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
