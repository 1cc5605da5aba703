"""Cases for data that Nacos installations have, but that rnacos would never store in this form."""

from mock.configs import Config, ConfigKey
from mock.versions import NACOS_2_3, NACOS_2_5, NACOS_3_0, Version
from registry import wait
from testkit import equal

from .fixture import Case, Fixture, must_contain
from .transfers import OVERWRITE, items


def put_row(fixture: Fixture, tenant: str, data_id: str, content: str) -> None:
    with fixture.remote.nacos.lock:
        fixture.remote.nacos.configs.publish(Config(ConfigKey(tenant, "g", data_id), content, "", "text", "", {}))


def rows(fixture: Fixture) -> dict[str, str]:
    with fixture.remote.nacos.lock:
        stored = fixture.remote.nacos.configs.formal.items()
        return {f"{key.namespace}/{key.data_id}": config.content for key, config in stored if key.group == "g"}


def tenant_public_is_part_of_default_namespace(fixture: Fixture) -> None:
    url, node = fixture.remote.url, fixture.node
    for tenant, data_id in ("public", "only"), ("public", "both"), ("", "both"), ("public", "deleted"), ("", "plain"):
        put_row(fixture, tenant, data_id, "1")
    must_contain(fixture.on_remote("config", "ls"), "only", "plain")
    must_contain(fixture.on_node("import", "nacos", url).out, "public/g/only", "public/g/both")
    for data_id in "only", "both":
        node.publish("public", "g", data_id, "2")
    node.request("DELETE", "/v1/cs/configs", group="g", dataId="deleted")
    fixture.on_node("export", "nacos", url, *OVERWRITE, "--prune")
    equal(rows(fixture), {"public/only": "2", "public/both": "2", "/both": "2", "/plain": "1"}, "the rows")

    put_row(fixture, "public", "only", "3")
    fixture.on_node("follow", "nacos", url)
    wait("the sync of the tenant public", lambda: node.config("public", "g", "only") == "3")


def differing_tenants_are_reported(fixture: Fixture) -> None:
    put_row(fixture, "", "a", "1")
    put_row(fixture, "public", "a", "2")
    must_contain(fixture.on_node("import", "nacos", fixture.remote.url, code=1).out, "public/g/a", "tenant `public`")
    fixture.node.publish("public", "g", "a", "3")
    fixture.on_node("export", "nacos", fixture.remote.url, *OVERWRITE, "--prune", code=1)
    equal(rows(fixture), {"/a": "1", "public/a": "2"}, "the rows")


def outdated_md5_column_is_only_a_condition(fixture: Fixture) -> None:
    remote = fixture.remote
    remote.put("public/g/a", "a: 1")
    fixture.on_node("import", "nacos", remote.url)
    row = remote.config("public/g/a")
    row.outdated_md5, row.content = row.md5, "a: 2"
    report = fixture.on_node("import", "nacos", remote.url, *OVERWRITE, "--json").json
    equal(items(report, "changed"), ["config public/g/a"], "changed by the import")
    equal(fixture.report("export", "nacos", remote.url)["differing"], [], "differing after an export")
    fixture.node.publish("public", "g", "a", "a: 3")
    said = fixture.on_node("export", "nacos", remote.url, *OVERWRITE)
    equal((remote.config("public/g/a").content, "conflict" in said.out), ("a: 3", False), "content and conflict")


def regular_expression_permission_is_reported(fixture: Fixture) -> None:
    access = fixture.remote.nacos.access
    access.passwords["app"] = "the password of the application"
    access.roles.append(("shop", "app"))
    access.permissions += [("shop", "(dev|test):*:*", "r"), ("shop", "dev:g:config/a.yaml", "w")]
    access.permit("app", "r", "test", "g:config/a.yaml")
    said = fixture.on_node("import", "nacos", fixture.remote.url, code=1)
    must_contain(said.out, "(dev|test):*:* r: Nacos reads this resource as a regular", "+ permission shop dev:g:")


CASES: dict[Case, list[Version]] = {
    tenant_public_is_part_of_default_namespace: [NACOS_2_3],
    differing_tenants_are_reported: [NACOS_2_3, NACOS_2_5],
    outdated_md5_column_is_only_a_condition: [NACOS_2_5, NACOS_3_0],
    regular_expression_permission_is_reported: [NACOS_2_5],
}
