"""The scene of the way back: an export that overwrites, and the same again."""

from functools import partial

from commands import must
from nodes import Said
from registry import GROUP, PUBLIC, Refused, Registry

from . import encrypted
from .applications import Connected
from .scene import Case, Scene, lines, until

PASSWORD = "a password of this scene"


def export(scene: Scene) -> Said:
    if scene.namespace not in scene.here.namespaces():
        scene.here.add_namespace(scene.namespace)
    return scene.rnacos("export", "nacos", scene.there.url, "--policy", "overwrite")


def must_not_name(said: Said, scene: Scene, name: str) -> None:
    must(not (named := lines(said, scene.namespace, name)), f"it is equal on both sides, but the export says {named}")


def edited_instance(scene: Scene) -> Case:
    """An edit in Nacos hides the registration with which the export would replace the instance."""
    (other, _), (port, _) = scene.there.add_persistent("mysql"), scene.there.add_persistent("mysql")
    scene.there.serves("mysql", {other: 1, port: 1})
    scene.there.change("mysql", port, weight=5, metadata={"old": "1"})
    scene.there.serves("mysql", {other: 1, port: 5})
    scene.here.register_persistent("mysql", other)
    scene.here.register_persistent("mysql", port, enabled=False)
    yield
    scene.there.serves("mysql", {other: 1})
    must_not_name((yield), scene, "mysql")


def new_service(scene: Scene) -> Case:
    """Nacos 3 answers the question for a missing service with 400. Applications can register for the new one."""
    Connected(scene.here, "order", 1)
    scene.here.set_settings("order", protectThreshold=0.5)
    said = yield
    must(scene.there.settings("order").get("protectThreshold") == 0.5, f"the service was not created: {said}")
    Connected(scene.there, "order", 2)
    scene.there.serves("order", {2: 1})


def add_user(scene: Scene, user: str) -> None:
    for side in scene.here, scene.there:
        path = side.route("/auth/users", "/auth/user")
        side.json("POST", path, username=user, password=PASSWORD)
        side.later("DELETE", path, username=user)


def permission_for_default_namespace(scene: Scene) -> Case:
    """Nacos 2 writes that namespace as an empty text in permissions."""
    user = role = f"{scene.namespace}-reader"
    add_user(scene, user)
    scene.here.json("POST", "/v3/auth/role", username=user, role=role)
    scene.here.json("POST", "/v3/auth/permission", role=role, resource="public:*:*", action="r")
    scene.there.later("DELETE", scene.there.route("/auth/roles", "/auth/role"), role=role)
    for resource in ":*:*", "public:*:*":
        path = scene.there.route("/auth/permissions", "/auth/permission")
        scene.there.later("DELETE", path, role=role, resource=resource, action="r")
    scene.there.put(scene.namespace, "1", PUBLIC)
    yield
    reader = Registry(scene.there.url, user, PASSWORD, scene.there.major)

    def read() -> str | None:
        try:
            return reader.config(PUBLIC, GROUP, scene.namespace)
        except Refused as refusal:
            return str(refusal)

    until("what the user reads at Nacos", read, "1")
    must_not_name((yield), scene, "-reader")
    written = scene.there.pages(
        scene.there.route("/auth/permissions", "/auth/permission/list"), search="accurate", role=role
    )
    # Nacos 2.0 to 2.4 need both spellings: one for configs, and one for services.
    needed = 2 if "2.0" <= scene.version < "2.5" else 1
    must(len(written) == needed, f"the role has the permissions {written}")


def user_on_both_sides(scene: Scene) -> Case:
    add_user(scene, f"{scene.namespace}-known")
    must_not_name((yield), scene, "-known")


def encrypted_export(scene: Scene) -> Case:
    stored = encrypted.publish_there(scene, "cipher-aes-model")
    scene.here.put("cipher-aes-ours", stored[0], encryptedDataKey=stored[1])
    scene.there.forget_later("cipher-aes-ours")
    said = yield
    until("what an SDK gets from Nacos", partial(scene.there.stored, "cipher-aes-ours"), stored)
    named = lines(said, scene.namespace, "cipher-aes-ours")
    must(len(named) == 1 and named[0].startswith("+"), f"the export says {named}")
    must_not_name((yield), scene, "cipher-aes-ours")


def changed_and_deleted(scene: Scene) -> Case:
    """A change goes along. A config that was deleted here stays there, and is named."""
    for side in scene.here, scene.there:
        side.put("changed", f"of {side.name}")
        side.put("deleted", "1")
    scene.here.ask("DELETE", "/v3/admin/cs/config", **scene.here.config_key(scene.namespace, GROUP, "deleted"))
    said = yield
    until("the changed config at Nacos", partial(scene.there.get, "changed"), "of rnacos")
    must(bool(lines(said, scene.namespace, "/deleted")), f"the deleted config is not named: {said}")


def uncreated_export(scene: Scene) -> Case:
    namespace = f"{scene.namespace}-staging"
    scene.here.put("order.yaml", "a: 1", namespace)
    scene.there.forget_later("order.yaml", namespace)
    scene.there.later(
        "DELETE", scene.there.route("/console/namespaces", "/admin/core/namespace"), namespaceId=namespace
    )
    yield
    until("the config at Nacos", partial(scene.there.get, "order.yaml", namespace), "a: 1")


def form_too_large(scene: Scene) -> Case:
    """Nacos drops a form of more than 2 MiB, and then complains that a parameter is missing."""
    content = "长" * 240_000
    scene.here.put("long.txt", content)
    scene.there.forget_later("long.txt")
    named = " ".join(lines((yield), scene.namespace, "long.txt"))
    if named.startswith("+"):
        until("the config is at Nacos", lambda: scene.there.get("long.txt") == content)
    else:
        must("size limit" in named and "&#39;" not in named, f"the export does not say that it is too large: {named}")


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
