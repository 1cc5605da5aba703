"""The scenario of an import: a dry run, and the import itself."""

import re
from typing import Any

from testkit import Output, Skipped, check

from . import encrypted
from .applications import GrpcApp
from .scene import Case, Scenario, lines


def dry_run(scenario: Scenario) -> Output:
    return scenario.rnacos("import", "nacos", scenario.there.url, "--without-users", "--dry-run")


def import_all(scenario: Scenario) -> Output:
    return scenario.rnacos("import", "nacos", scenario.there.url, "--without-users")


def warning_about_health_checks(scenario: Scenario) -> Case:
    port, _ = scenario.there.add_persistent("mysql")
    scenario.there.serves("mysql", {port: 1})
    for _ in STEPS:
        said = yield
        check(lines(said, "RNACOS_NAMING_HEALTH_CHECKS"), f"no warning that health checks are disabled: {said}")


def encrypted_import(scenario: Scenario) -> Case:
    stored = encrypted.publish_there(scenario, "cipher-aes-db")
    said = yield
    check(lines(said, "ncrypted"), f"the dry run does not mention encrypted configs: {said}")
    said = yield
    found = scenario.here.stored("cipher-aes-db")
    check(found == stored, f"an SDK gets {found} here, and {stored} from Nacos: {said}")
    encrypted.assert_no_plaintext(scenario)


def uncreated_import(scenario: Scenario) -> Case:
    namespace = f"{scenario.namespace}-staging"
    scenario.there.put("order.yaml", "a: 1", namespace)
    said = yield
    check(lines(said, namespace), f"the dry run does not mention {namespace}: {said}")
    said = yield
    check(scenario.here.get("order.yaml", namespace) == "a: 1", f"the config of {namespace} was not imported: {said}")


def settings_wait_for_applications(scenario: Scenario) -> Case:
    """Imported settings apply to an application that registers later."""
    GrpcApp(scenario.there, "order", 1)
    scenario.there.set_settings("order", protectThreshold=0.5, metadata={"team": "shop"})
    yield
    yield
    GrpcApp(scenario.here, "order", 1)
    found = scenario.here.settings("order")
    check((found["protectThreshold"], found["metadata"]) == (0.5, {"team": "shop"}), f"the settings are {found}")


def settings_of_clusters(scenario: Scenario) -> Case:
    """Checkers, metadata of clusters and selectors are imported, or have a line with `-`."""
    checkers = {"web": {"type": "HTTP", "path": "/health"}, "partner": {"type": "NONE"}}
    for service, checker in checkers.items():
        port, _ = scenario.there.add_persistent(service)
        scenario.there.serves(service, {port: 1})
        cluster: dict[str, Any] = {
            "clusterName": "DEFAULT",
            "checkPort": port,
            "useInstancePort4Check": True,
            "metadata": {"site": "b"},
        }
        path = scenario.there.route("/ns/cluster", "/admin/ns/cluster")
        scenario.there.json("PUT", path, **scenario.there.service_key(service), **cluster, healthChecker=checker)
    GrpcApp(scenario.there, "selected", 1)
    selector = {"type": "label", "expression": "CONSUMER.label.site = PROVIDER.label.site"}
    scenario.there.set_settings("selected", protectThreshold=0, selector=selector)
    yield
    said = yield
    for service, checker in checkers.items():
        found = scenario.here.settings(service)["clusterMap"]["DEFAULT"]
        is_equal = checker.items() <= found["healthChecker"].items() and found["metadata"] == {"site": "b"}
        check(
            is_equal or is_left(said, scenario, service),
            f"the cluster of {service} is {found}, without a warning: {said}",
        )
    found = scenario.here.settings("selected").get("selector") or {}
    check(
        found.get("type") == "label" or is_left(said, scenario, "selected"),
        f"the selector is lost without a warning: {said}",
    )


def is_left(said: Output, scenario: Scenario, name: str) -> bool:
    return any(line.startswith("-") for line in lines(said, scenario.namespace, name))


def beta_without_formal(scenario: Scenario) -> Case:
    """Nacos does not list a beta version without a stable version, so the report recommends a database import."""
    scenario.there.put("only-beta", "beta", beta="127.0.0.9")
    yield
    said = yield
    is_told = re.search(r"beta.* (without|no) .*(stable version|content|config)", said.out)
    check(scenario.here.has_beta("only-beta") or bool(is_told), f"the variant is lost without a warning: {said}")


def program_without_mysql(scenario: Scenario) -> Case:
    yield
    said = scenario.rnacos("import", "mysql", "--help")
    if said.code == 0 and not lines(said, "--features"):
        said = scenario.rnacos("import", "mysql", "no address")
        if not lines(said, "--features"):
            raise Skipped("this program reads MySQL")
    check(lines(said, "--features mysql"), f"the error does not say how to get the command: {said}")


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
