"""Cases for `import` and `export`."""

from typing import Any

from mock.naming import Cluster
from mock.versions import NACOS_2_2, NACOS_2_4, NACOS_2_5_DERBY_CLUSTER, NACOS_3_0, R_NACOS, Version
from testkit import check, equal

from .fixture import Case, Fixture, Remote, must_contain, service_parameters, stored_fields

OVERWRITE = ("--policy", "overwrite")


def items(report: Any, outcome: str) -> list[str]:
    return [row["item"] for row in report["items"] if row["outcome"] == outcome]


def notice(report: Any, topic: str) -> list[str] | None:
    """The names that a report lists under a notice."""
    return next((row["names"] for row in report["notices"] if row["topic"] == topic), None)


def migration_and_back(fixture: Fixture) -> None:
    source, target = fixture.remote, fixture.start_mock(fixture.version)
    product = "r-nacos" if fixture.version == R_NACOS else "nacos"
    configs = {"public/g/a.yaml": "a: 1", "dev/g/a.yaml": "a: ä\r\n"}
    source.add_namespace("dev", "Development")
    for name, content in configs.items():
        source.put(name, content)
    report = fixture.report("import", product, source.url)
    must_contain(items(report, "created"), *(f"config {name}" for name in configs))
    equal(report["differing"], [], "the differences after the import")
    must_contain(fixture.on_node("namespace", "ls").out, "Development")

    fixture.on_node("service", "register", "cart", "127.0.0.2:80")
    equal(fixture.report("export", product, target.url)["differing"], [], "the differences after the export")
    equal({name: target.config(name).content for name in configs}, configs, "the exported configs")
    cart = target.service("public/DEFAULT_GROUP/cart")
    equal((len(cart.registered), cart.is_ephemeral), (1, False), "the exported instances")
    equal(items(fixture.report("export", product, target.url), "created"), [], "created by a second export")


def data_round_trips_to_second_nacos(fixture: Fixture) -> None:
    source, target = fixture.remote, fixture.start_mock(fixture.version)
    fill(source)
    report = fixture.report("import", "nacos", source.url)
    equal(items(report, "refused"), [], "rejected by the import")
    must_contain(items(report, "created"), "variant beta of dev/g/a.yaml")

    # No API accepts a password hash.
    target.nacos.access.passwords |= source.nacos.access.passwords
    equal(items(fixture.report("export", "nacos", target.url), "refused"), [], "rejected by the export")
    again = fixture.report("export", "nacos", target.url)
    for outcome in "created", "changed", "kept", "refused":
        check(again["counts"][outcome] == 0, f"{outcome} by a second export: {items(again, outcome)}")
    must_contain(items(again, "equal"), "user anna")
    equal(again["onlyInTarget"], [], "only in the target")
    expected = snapshot(source)
    for part, found in snapshot(target).items():
        equal(found, expected[part], f"the exported {part}")


def fill(remote: Remote) -> None:
    """Fills a mock with the data of a typical deployment."""
    api, access = remote.api, remote.nacos.access
    remote.add_namespace("dev", "Development")
    data_key = "KEY" if remote.nacos.version.has_cas_and_data_keys else ""
    remote.put("dev/g/a.yaml", "a: 1", data_key, appName="shop", configTags="spring,base", desc="prices")
    remote.put("dev/g/a.yaml", "a: 2", beta_ips="127.0.0.8,127.0.0.9")

    selector = {"type": "label", "expression": "CONSUMER.label.site = PROVIDER.label.site"}
    settings: dict[str, Any] = {"protectThreshold": 0.5, "metadata": {"team": "a"}, "selector": selector}
    path = "/v3/admin/ns/service" if api.major == 3 else "/v2/ns/service"
    api.request("POST", path, **service_parameters("dev/g/cart"), **settings, ephemeral=False)
    # Applications register here later.
    api.request("POST", path, **service_parameters("dev/g/shop"), **settings, ephemeral=True)
    http = {"type": "HTTP", "path": "/health", "headers": "", "expectedResponseCode": 204}
    clusters: dict[str, dict[str, Any]] = {"DEFAULT": http, "east": {"type": "NONE"}}
    for number, (cluster, checker) in enumerate(clusters.items()):
        ip, is_enabled = f"127.0.0.{2 + number}", cluster == "DEFAULT"
        remote.register("dev/g/cart", ip, clusterName=cluster, weight=0.25, enabled=is_enabled, metadata={"zone": "ä"})
        remote.service("dev/g/cart").clusters[cluster] = Cluster(checker, metadata={"dc": "ä"})

    access.passwords["anna"] = "her password"
    access.roles.append(("readers", "anna"))
    # In Nacos 1 and 2, a permission for `public:` grants nothing.
    for resource in "dev:*:*", f"{remote.nacos.tenant('public')}:*:config/*":
        access.permissions.append(("readers", resource, "r"))


def snapshot(remote: Remote) -> dict[str, Any]:
    """The state of a mock, without IDs and times."""
    nacos, services = remote.nacos, remote.nacos.naming.services.items()
    with nacos.lock:
        return {
            "namespaces": dict(nacos.namespaces),
            "configs": {key: stored_fields(config) for key, config in nacos.configs.formal.items()},
            "beta versions": {key: stored_fields(config) for key, config in nacos.configs.betas.items()},
            "services": {key: (one.is_ephemeral, one.threshold, one.metadata, one.selector) for key, one in services},
            "clusters": {key: service.clusters for key, service in services},
            "instances": {
                (key, one.place): (one.weight, one.enabled, one.metadata)
                for key, service in services
                for one in service.registered.values()
            },
            "operator overrides": {key: service.edits for key, service in services},
            "users": dict(nacos.access.passwords),
            "roles": sorted(nacos.access.roles),
            "permissions": sorted(nacos.access.permissions),
        }


def encrypted_config_is_stored_as_plaintext_only_on_request(fixture: Fixture) -> None:
    data_id = "cipher-aes-db.properties"
    name, get = f"public/g/{data_id}", ("config", "get", data_id, "-g", "g")
    nacos_2, nacos_3 = fixture.remote, fixture.start_mock(NACOS_3_0)
    for remote in nacos_2, nacos_3:
        remote.put(name, "secret")

    # Nacos 2 returns the ciphertext only on its gRPC port, which is unreachable through a proxy.
    proxied = ("import", "nacos", nacos_2.url, "--remote-proxy", nacos_2.url)
    output = fixture.on_node(*proxied, code=1).out
    must_contain(output, f"- config {name}: Nacos returns this config only in decrypted form")
    fixture.on_node(*get, code=1)
    equal(notice(fixture.report(*proxied, "--decrypt"), "decrypted"), [name], "the decrypted configs")
    equal(fixture.on_node(*get).out.strip(), "secret", "the content")

    report = fixture.report("import", "nacos", nacos_3.url, *OVERWRITE)
    equal(notice(report, "staysEncrypted"), [name], "the encrypted configs")
    equal(fixture.on_node(*get).out.strip(), nacos_3.config(name).content, "the content")

    # Export twice, because Nacos returns different content than it stores.
    for version in NACOS_2_4, NACOS_3_0:
        target = fixture.start_mock(version)
        for outcome in "created", "equal":
            report = fixture.report("export", "nacos", target.url, *OVERWRITE)
            must_contain(items(report, outcome), f"config {name}")
            equal(report["differing"], [], f"the differences in {version}")
        equal(stored_fields(target.config(name)), stored_fields(nacos_3.config(name)), f"the config in {version}")

    # A zip export of Nacos has the plaintext and no key.
    fixture.write("plain", "secret")
    fixture.on_node("config", "put", "cipher-aes-plain", "plain", "-g", "g")
    fixture.on_node("export", "zip", "all.zip")
    from_zip = ("import", "zip", "all.zip", "-n", "zip")
    report = fixture.report(*from_zip)
    equal(notice(report, "leftEncrypted"), ["zip/g/cipher-aes-plain"], "the skipped configs")
    equal(items(report, "created"), [f"config zip/g/{data_id}", "namespace zip"], "created")
    report = fixture.report(*from_zip, "--decrypt")
    equal(items(report, "created"), ["config zip/g/cipher-aes-plain"], "created with --decrypt")


def implicit_namespaces_are_imported_and_exported(fixture: Fixture) -> None:
    fixture.node_settings["RNACOS_NAMING_HEALTH_CHECKS"] = "off"
    remote = fixture.remote
    remote.put("staging/g/a", "1")
    remote.register("edge/g/Outer$Api", "127.0.0.2")
    must_contain(fixture.on_remote("service", "ls", "Outer$Api", "-n", "edge"), "Outer$Api")

    output = fixture.on_node("import", "nacos", remote.url, "--dry-run").out
    must_contain(output, "Before you migrate:")
    notices = output.partition("Before you migrate:")[2]
    must_contain(notices, "RNACOS_NAMING_HEALTH_CHECKS", "edge/g/Outer$Api", "edge, staging", "import mysql")
    created = items(fixture.report("import", "nacos", remote.url, "-n", "staging"), "created")
    equal(created, ["config staging/g/a", "namespace staging"], "created for one namespace")
    created = items(fixture.report("import", "nacos", remote.url), "created")
    equal(created, ["instance 127.0.0.2:80 of edge/g/Outer$Api", "namespace edge"], "created for the rest")

    fixture.node.request("POST", "/v1/cs/configs", tenant="later", group="g", dataId="b", content="2")
    service = service_parameters("other/DEFAULT_GROUP/db")
    fixture.node.request("POST", "/v1/ns/instance", **service, ip="127.0.0.3", port=1, ephemeral=False)
    created = items(fixture.report("export", "nacos", remote.url), "created")
    must_contain(created, "config later/g/b", "instance 127.0.0.3:1 of other/DEFAULT_GROUP/db")


def exported_instance_replaces_operator_override(fixture: Fixture) -> None:
    remote, addresses = fixture.remote, ["127.0.0.2", "127.0.0.3"]
    change: dict[str, Any] = {**service_parameters("public/g/db"), "port": 80, "ephemeral": False, "weight": 5}
    for ip in addresses:
        remote.register("public/g/db", ip)
    remote.api.request("PUT", "/v1/ns/instance", **change, ip=addresses[0])
    fixture.on_node("import", "nacos", remote.url)
    for ip in addresses:
        equal(fixture.node.request("PUT", "/v1/ns/instance", **change, ip=ip, enabled=False), "ok", "the response")
    export = ("export", "nacos", remote.url, *OVERWRITE)
    equal(len(items(fixture.report(*export), "changed")), 2, "the number of changes")
    # The second instance gets no override, because an override would mask its later registrations.
    overrides = {place.ip: (edit.weight, edit.enabled) for place, edit in remote.service("public/g/db").edits.items()}
    equal(overrides, {addresses[0]: (5, False)}, "the overrides")
    equal(fixture.report(*export)["counts"]["changed"], 0, "changed by a second export")


def one_sided_deletion_is_reported_and_not_resurrected(fixture: Fixture) -> None:
    remote, node, configs = fixture.remote, fixture.node, fixture.remote.nacos.configs
    for data_id in "deleted", "stopped-here", "stopped-there":
        remote.put(f"public/g/{data_id}", "1")
    for data_id in "stopped-here", "stopped-there":
        remote.put(f"public/g/{data_id}", "2", beta_ips="127.0.0.9")
    fixture.on_node("import", "nacos", remote.url)
    del configs.betas[remote.key("public/g/stopped-there")]
    remote.put("public/g/new-there", "1")
    node.request("DELETE", "/v1/cs/configs", group="g", dataId="deleted")
    node.request("DELETE", "/v1/cs/configs", group="g", dataId="stopped-here", beta=True)

    export = ("export", "nacos", remote.url, *OVERWRITE)
    must_contain(
        fixture.on_node(*export, code=1).out,
        "? config public/g/deleted: deleted in the source",
        "? config public/g/new-there: exists only in the target",
        "? variant beta of public/g/stopped-here: deleted in the source",
        "! variant beta of public/g/stopped-there: the item was deleted in the target",
    )
    fixture.on_node(*export, "--prune", "--dry-run")
    equal(len(configs.formal), 4, "the number of configs after a dry run")
    fixture.on_node(*export, "--prune")
    remaining = sorted(key.data_id for key in configs.formal)
    equal(remaining, ["new-there", "stopped-here", "stopped-there"], "the configs after --prune")
    equal(configs.betas, {}, "the beta versions after --prune")

    node.request("POST", "/v1/cs/configs", group="g", dataId="new-here", content="1")
    import_, stopped = ("import", "nacos", remote.url), ["config public/g/stopped-there"]
    report = fixture.report(*import_)
    equal(items(report, "kept"), stopped, "kept")
    equal(report["onlyInTarget"][0]["what"], "config public/g/new-here", "only in the target")
    equal(items(fixture.report(*import_, *OVERWRITE), "changed"), stopped, "overwritten")
    equal(fixture.report(*import_)["counts"]["kept"], 0, "kept by the last import")


def export_reports_unsupported_items_and_is_repeatable(fixture: Fixture) -> None:
    fixture.remote.add_namespace("dev", "Before")
    fixture.remote.nacos.access.passwords["anna"] = "her password"
    fixture.node.request("POST", "/v1/cs/configs", group="g", dataId="a", content="a=1", type="toml")
    fixture.on_node("namespace", "add", "dev")
    fixture.on_node("user", "add", "anna")
    fixture.on_node("role", "add", "shop", "anna")
    fixture.on_node("permission", "grant", "shop", "public:*:*", "r")

    export = ("export", "nacos", fixture.remote.url, *OVERWRITE)
    must_contain(
        fixture.on_node(*export, code=None).out,
        "~ namespace dev",
        "+ config public/g/a: without type",
        # Nacos 2.2 authorizes gRPC naming requests against the second resource.
        "+ permission shop public:*:* r: as :*:* and public:*:*",
    )
    counts = fixture.report(*export)["counts"]
    equal((counts["created"], counts["changed"]), (0, 0), "created and changed by a second export")


def unlisted_beta_versions_are_reported_once(fixture: Fixture) -> None:
    for data_id in "a", "b":
        fixture.remote.put(f"public/g/{data_id}", "1")
    output = fixture.on_node("import", "nacos", fixture.remote.url).out
    equal(output.count("- beta versions: a Nacos 2.5 cluster on Derby"), 1, "the number of remarks")
    must_contain(output, "All 2 configs have the same MD5")


CASES: dict[Case, list[Version]] = {
    migration_and_back: [NACOS_3_0, NACOS_2_4, R_NACOS],
    data_round_trips_to_second_nacos: [NACOS_3_0, NACOS_2_4, NACOS_2_2],
    encrypted_config_is_stored_as_plaintext_only_on_request: [NACOS_2_4],
    implicit_namespaces_are_imported_and_exported: [NACOS_3_0, NACOS_2_4],
    exported_instance_replaces_operator_override: [NACOS_2_4],
    one_sided_deletion_is_reported_and_not_resurrected: [NACOS_3_0, NACOS_2_4],
    export_reports_unsupported_items_and_is_repeatable: [NACOS_2_2],
    unlisted_beta_versions_are_reported_once: [NACOS_2_5_DERBY_CLUSTER],
}
