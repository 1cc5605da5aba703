"""The scene of an import: a dry run, and the import itself."""

import re
from functools import partial
from typing import Any

from commands import must
from nodes import Said

from . import encrypted
from .applications import Beating, Connected
from .scene import Case, Scene, Skipped, lines, until


def dry_run(scene: Scene) -> Said:
    return scene.rnacos("import", "nacos", scene.there.url, "--without-users", "--dry-run")


def import_all(scene: Scene) -> Said:
    return scene.rnacos("import", "nacos", scene.there.url, "--without-users")


def warning_about_health_checks(scene: Scene) -> Case:
    port, _ = scene.there.add_persistent("mysql")
    scene.there.serves("mysql", {port: 1})
    for _ in STEPS:
        said = yield
        must(bool(lines(said, "RNACOS_NAMING_HEALTH_CHECKS")), f"nothing says that the checks are off here: {said}")


def encrypted_import(scene: Scene) -> Case:
    stored = encrypted.publish_there(scene, "cipher-aes-db")
    said = yield
    must(bool(lines(said, "ncrypted")), f"the dry run does not mention encrypted configs: {said}")
    said = yield
    found = scene.here.stored("cipher-aes-db")
    must(found == stored, f"an SDK gets {found} here, and {stored} from Nacos: {said}")
    encrypted.must_be_nowhere_in_plain(scene)


def uncreated_import(scene: Scene) -> Case:
    namespace = f"{scene.namespace}-staging"
    scene.there.put("order.yaml", "a: 1", namespace)
    said = yield
    must(bool(lines(said, namespace)), f"the dry run does not name {namespace}: {said}")
    said = yield
    must(scene.here.get("order.yaml", namespace) == "a: 1", f"the config of {namespace} was left behind: {said}")


def settings_wait_for_applications(scene: Scene) -> Case:
    """The sweep of empty services leaves imported settings alone."""
    Connected(scene.there, "order", 1)
    scene.there.set_settings("order", protectThreshold=0.5, metadata={"team": "shop"})
    yield
    yield
    Beating(scene.here, "swept", 1).stop()
    scene.here.set_settings("swept", protectThreshold=0.5)
    until("a service that became empty after the import", partial(scene.here.settings, "swept"), {}, 150)
    Connected(scene.here, "order", 1)
    found = scene.here.settings("order")
    must((found["protectThreshold"], found["metadata"]) == (0.5, {"team": "shop"}), f"the settings are {found}")


def settings_of_clusters(scene: Scene) -> Case:
    """Checkers, metadata of clusters and selectors are imported, or have a line with `-`."""
    checkers = {"web": {"type": "HTTP", "path": "/health"}, "partner": {"type": "NONE"}}
    for service, checker in checkers.items():
        port, _ = scene.there.add_persistent(service)
        scene.there.serves(service, {port: 1})
        cluster: dict[str, Any] = {
            "clusterName": "DEFAULT",
            "checkPort": port,
            "useInstancePort4Check": True,
            "metadata": {"site": "b"},
        }
        path = scene.there.route("/ns/cluster", "/admin/ns/cluster")
        scene.there.json("PUT", path, **scene.there.service_key(service), **cluster, healthChecker=checker)
    Connected(scene.there, "selected", 1)
    selector = {"type": "label", "expression": "CONSUMER.label.site = PROVIDER.label.site"}
    scene.there.set_settings("selected", protectThreshold=0, selector=selector)
    yield
    said = yield
    for service, checker in checkers.items():
        found = scene.here.settings(service)["clusterMap"]["DEFAULT"]
        is_equal = checker.items() <= found["healthChecker"].items() and found["metadata"] == {"site": "b"}
        must(is_equal or is_left(said, scene, service), f"the cluster of {service} is {found}, without a line: {said}")
    found = scene.here.settings("selected").get("selector") or {}
    must(
        found.get("type") == "label" or is_left(said, scene, "selected"), f"the selector is lost without a line: {said}"
    )


def is_left(said: Said, scene: Scene, name: str) -> bool:
    return any(line.startswith("-") for line in lines(said, scene.namespace, name))


def beta_without_formal(scene: Scene) -> Case:
    """No list of Nacos has such a variant. So the report says that the database is needed for it."""
    scene.there.put("only-beta", "beta", beta="127.0.0.9")
    yield
    said = yield
    is_told = re.search(r"beta.* (without|no) .*(stable version|content|config)", said.out)
    must(scene.here.has_beta("only-beta") or bool(is_told), f"the variant is lost without a line: {said}")


def program_without_mysql(scene: Scene) -> Case:
    yield
    said = scene.rnacos("import", "mysql", "--help")
    if said.code == 0 and not lines(said, "--features"):
        said = scene.rnacos("import", "mysql", "no address")
        if not lines(said, "--features"):
            raise Skipped("this program reads MySQL")
    must(bool(lines(said, "--features mysql")), f"it does not say how to get the command: {said}")


STEPS = [dry_run, import_all]
CASES = [
    warning_about_health_checks,
    encrypted_import,
    uncreated_import,
    settings_wait_for_applications,
    settings_of_clusters,
    beta_without_formal,
    program_without_mysql,
]
