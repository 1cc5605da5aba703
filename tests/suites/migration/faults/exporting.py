"""Rollback scenario: an export that overwrites, run twice."""

from functools import partial

from registry import GROUP, PUBLIC, Registry
from testkit import Output, Refused, check

from . import encrypted
from .applications import GrpcApp
from .scene import Case, Scenario, lines, until

PASSWORD = "a password of this scene"


def export(scenario: Scenario) -> Output:
    if scenario.namespace not in scenario.here.namespaces():
        scenario.here.add_namespace(scenario.namespace)
    return scenario.rnacos("export", "nacos", scenario.there.url, "--policy", "overwrite")


def must_not_name(said: Output, scenario: Scenario, name: str) -> None:
    check(
        not (named := lines(said, scenario.namespace, name)),
        f"the item is equal on both sides, but the export says {named}",
    )


def edited_instance(scenario: Scenario) -> Case:
    """An edit in Nacos hides the registration with which the export would replace the instance."""
    (other, _), (port, _) = scenario.there.add_persistent("mysql"), scenario.there.add_persistent("mysql")
    scenario.there.serves("mysql", {other: 1, port: 1})
    scenario.there.change("mysql", port, weight=5, metadata={"old": "1"})
    scenario.there.serves("mysql", {other: 1, port: 5})
    scenario.here.register_persistent("mysql", other)
    scenario.here.register_persistent("mysql", port, enabled=False)
    yield
    scenario.there.serves("mysql", {other: 1})
    must_not_name((yield), scenario, "mysql")


def new_service(scenario: Scenario) -> Case:
    """Nacos 3 returns 400 for a missing service. Applications can register with the exported service."""
    GrpcApp(scenario.here, "order", 1)
    scenario.here.set_settings("order", protectThreshold=0.5)
    said = yield
    check(scenario.there.settings("order").get("protectThreshold") == 0.5, f"the service was not created: {said}")
    GrpcApp(scenario.there, "order", 2)
    scenario.there.serves("order", {2: 1})


def add_user(scenario: Scenario, user: str) -> None:
    for side in scenario.here, scenario.there:
        path = side.route("/auth/users", "/auth/user")
        side.json("POST", path, username=user, password=PASSWORD)
        side.later("DELETE", path, username=user)


def permission_for_default_namespace(scenario: Scenario) -> Case:
    """Nacos 2 uses an empty string for the default namespace in permissions."""
    user = role = f"{scenario.namespace}-reader"
    add_user(scenario, user)
    scenario.here.json("POST", "/v3/auth/role", username=user, role=role)
    scenario.here.json("POST", "/v3/auth/permission", role=role, resource="public:*:*", action="r")
    scenario.there.later("DELETE", scenario.there.route("/auth/roles", "/auth/role"), role=role)
    for resource in ":*:*", "public:*:*":
        path = scenario.there.route("/auth/permissions", "/auth/permission")
        scenario.there.later("DELETE", path, role=role, resource=resource, action="r")
    scenario.there.put(scenario.namespace, "1", PUBLIC)
    yield
    reader = Registry(scenario.there.url, user, PASSWORD, scenario.there.major)

    def read() -> str | None:
        try:
            return reader.config(PUBLIC, GROUP, scenario.namespace)
        except Refused as refusal:
            return str(refusal)

    until("what the user reads at Nacos", read, "1")
    must_not_name((yield), scenario, "-reader")
    written = scenario.there.pages(
        scenario.there.route("/auth/permissions", "/auth/permission/list"), search="accurate", role=role
    )
    # Nacos 2.0 to 2.4 need both spellings: one for configs, and one for services.
    needed = 2 if "2.0" <= scenario.version < "2.5" else 1
    check(len(written) == needed, f"the role has the permissions {written}")


def user_on_both_sides(scenario: Scenario) -> Case:
    add_user(scenario, f"{scenario.namespace}-known")
    must_not_name((yield), scenario, "-known")


def encrypted_export(scenario: Scenario) -> Case:
    stored = encrypted.publish_there(scenario, "cipher-aes-model")
    scenario.here.put("cipher-aes-ours", stored[0], encryptedDataKey=stored[1])
    scenario.there.delete_on_exit("cipher-aes-ours")
    said = yield
    until("what an SDK gets from Nacos", partial(scenario.there.stored, "cipher-aes-ours"), stored)
    named = lines(said, scenario.namespace, "cipher-aes-ours")
    check(len(named) == 1 and named[0].startswith("+"), f"the export says {named}")
    must_not_name((yield), scenario, "cipher-aes-ours")


def changed_and_deleted(scenario: Scenario) -> Case:
    """A change is exported. A config deleted in rnacos is kept in Nacos and reported."""
    for side in scenario.here, scenario.there:
        side.put("changed", f"of {side.name}")
        side.put("deleted", "1")
    scenario.here.request(
        "DELETE", "/v3/admin/cs/config", **scenario.here.config_key(scenario.namespace, GROUP, "deleted")
    )
    said = yield
    until("the changed config at Nacos", partial(scenario.there.get, "changed"), "of rnacos")
    check(lines(said, scenario.namespace, "/deleted"), f"the deleted config is not named: {said}")


def uncreated_export(scenario: Scenario) -> Case:
    namespace = f"{scenario.namespace}-staging"
    scenario.here.put("order.yaml", "a: 1", namespace)
    scenario.there.delete_on_exit("order.yaml", namespace)
    scenario.there.later("DELETE", scenario.there.namespace_path, namespaceId=namespace)
    yield
    until("the config at Nacos", partial(scenario.there.get, "order.yaml", namespace), "a: 1")


def form_too_large(scenario: Scenario) -> Case:
    """Nacos drops a form of more than 2 MiB, and then complains that a parameter is missing."""
    content = "长" * 240_000
    scenario.here.put("long.txt", content)
    scenario.there.delete_on_exit("long.txt")
    named = " ".join(lines((yield), scenario.namespace, "long.txt"))
    if named.startswith("+"):
        until("the config is at Nacos", lambda: scenario.there.get("long.txt") == content)
    else:
        check("size limit" in named and "&#39;" not in named, f"the export does not say that it is too large: {named}")


STEPS = [export, export]
CASES = [
    edited_instance,
    new_service,
    permission_for_default_namespace,
    user_on_both_sides,
    encrypted_export,
    changed_and_deleted,
    uncreated_export,
    form_too_large,
]
