"""Cases for the commands `config`, `service`, `namespace` and `health` with the `--url` of another server."""

from mock.versions import NACOS_2_2, NACOS_2_4, NACOS_3_0, R_NACOS, Version
from testkit import check, equal

from .fixture import Case, Fixture, must_contain, stored_fields

APP = "public/DEFAULT_GROUP/app.yaml"
ATTRIBUTES = {"appName": "shop", "configTags": "a,b", "desc": "Prices", "use": "u", "effect": "e", "schema": "s"}


def concurrent_change_is_never_overwritten(fixture: Fixture) -> None:
    remote = fixture.remote
    remote.put(APP, "a: 1\n")
    fixture.write("mine", "a: 2\n")
    fixture.on_remote("config", "put", "app.yaml", "mine", "--if-md5", "0123456789abcdef" * 2, code=1)
    equal(remote.config(APP).content, "a: 1\n", "the content after put")

    # These commands read the config before the concurrent change, so only a conditional request can detect it.
    if not fixture.version.has_cas_and_data_keys:
        return
    fixture.write("tree/DEFAULT_GROUP/app.yaml", "a: 3\n")
    remote.put_before_next_publish(APP, "a: 4\n")
    must_contain(fixture.on_remote("config", "push", "tree", "--yes", code=1), "DEFAULT_GROUP/app.yaml")
    equal(remote.config(APP).content, "a: 4\n", "the content after push")

    fixture.write("tree/DEFAULT_GROUP/app.yaml", "a: 4\n")
    fixture.write("tree/new/app.yaml", "a: 5\n")
    remote.put_before_next_publish("public/new/app.yaml", "a: 6\n")
    fixture.on_remote("config", "push", "tree", "--yes", code=1)
    equal(remote.config("public/new/app.yaml").content, "a: 6\n", "the content of a new config")

    remote.add_namespace("test")
    remote.put("test/DEFAULT_GROUP/app.yaml", "a: 7\n")
    remote.put_before_next_publish(APP, "a: 8\n")
    fixture.on_remote("config", "promote", "test", "public", "--yes", code=1)
    equal(remote.config(APP).content, "a: 8\n", "the content after promote")


def state_file_decides_the_conflicts_of_a_push(fixture: Fixture) -> None:
    remote, other = fixture.remote, "public/DEFAULT_GROUP/other.yaml"
    remote.put(APP, "a: 1\n")
    remote.put(other, "b: 1\n")
    fixture.on_remote("config", "pull", "tree")
    for content in "a: 2\n", "a: 3\n":
        fixture.write("tree/DEFAULT_GROUP/app.yaml", content)
        fixture.on_remote("config", "push", "tree", "--yes")

    remote.put(APP, "a: hotfix\n")
    fixture.on_remote("config", "rm", "other.yaml")
    output = fixture.on_remote("config", "push", "tree", "--yes", code=1)
    for expected in "-a: hotfix", "app.yaml: the config was changed", "other.yaml: the config was deleted":
        must_contain(output, expected)
    fixture.on_remote("config", "diff", "tree", code=1)

    fixture.on_remote("config", "pull", "tree", "--prune", "--yes")
    fixture.on_remote("config", "diff", "tree")
    fixture.write("tree/DEFAULT_GROUP/app.yaml", "a: ${rnacos.secret.db}\n")
    must_contain(fixture.on_remote("config", "push", "tree", "--yes", code=1), "does not support")
    equal(remote.config(APP).content, "a: hotfix\n", "the content")


def edit_merges_concurrent_publish(fixture: Fixture) -> None:
    template = "a: {}\nx: 0\ny: 0\nz: 0\nb: {}\n"
    fixture.remote.put(APP, template.format(1, 1))
    fixture.remote.put_before_next_publish(APP, template.format(1, 2))
    fixture.environment["EDITOR"] = r"sed -i s/a:.1/a:\ 9/"
    must_contain(fixture.on_remote("config", "edit", "app.yaml"), "merged")
    equal(fixture.remote.config(APP).content, template.format(9, 2), "the content")


def new_content_keeps_attributes(fixture: Fixture) -> None:
    fixture.remote.put(APP, "a: 1\n", "KEY1", **ATTRIBUTES)
    expected = stored_fields(fixture.remote.config(APP))
    if fixture.version.major == 3:
        # API v3 does not return these attributes, so a client cannot send them back.
        del expected["use"], expected["effect"], expected["schema"]
    fixture.write("mine", "a: 2\n")
    fixture.environment["EDITOR"] = "sed -i s/2/3/"
    fixture.write("tree/DEFAULT_GROUP/app.yaml", "a: 4\n")
    for command, content in (
        (["put", "app.yaml", "mine"], "a: 2\n"),
        (["edit", "app.yaml"], "a: 3\n"),
        (["push", "tree", "--yes"], "a: 4\n"),
    ):
        fixture.on_remote("config", *command)
        found = stored_fields(fixture.remote.config(APP))
        equal(found, expected | {"content": content}, f"the config after {command[0]}")


def encrypted_config_is_copied_with_key_or_not_at_all(fixture: Fixture) -> None:
    """Nacos 2.2 accepts a data key only on its gRPC port, which this mock does not open."""
    remote, accepts_keys = fixture.remote, fixture.version.has_cas_and_data_keys
    remote.add_namespace("from")
    remote.add_namespace("to")
    remote.put("from/g/cipher.yaml", "CIPHER", "KEY1", **ATTRIBUTES)
    remote.put("from/g/plain.yaml", "a: 1\n")
    fixture.on_remote("config", "pull", "tree", "-n", "from")
    for command, target in (["promote", "from", "to"], "to"), (["push", "tree", "-n", "public"], "public"):
        copy = f"{target}/g/cipher.yaml"
        if accepts_keys:
            fixture.on_remote("config", *command, "--yes")
            equal(remote.config(copy).data_key, "KEY1", f"the data key of {copy}")
            continue
        for options in ["--dry-run"], []:
            output = fixture.on_remote("config", *command, "--yes", *options, code=1)
            must_contain(output, "cipher.yaml: the config uses client-side encryption")
        check(not remote.has(copy), f"{copy} was created without its data key")
    equal(remote.config("to/g/plain.yaml").content, "a: 1\n", "the unencrypted config")


def promotion_is_planned_without_the_server(fixture: Fixture) -> None:
    remote = fixture.remote
    remote.add_namespace("dev")
    remote.add_namespace("prod")
    remote.put("dev/g/app.yaml", "a: 2\n")
    remote.put("prod/g/app.yaml", "a: 1\n", desc="Prices")
    remote.put("dev/g/shop-dev.yaml", "b: 2\n")
    remote.put("prod/g/shop-prod.yaml", "b: 1\n")
    remote.put("dev/mapping/com.example.Api", "shop")
    promote = "config", "promote", "dev", "prod"

    plan = fixture.on_remote(*promote, "--dry-run", code=1)
    must_contain(plan, "-a: 1\n+a: 2\n", "the target has shop-prod.yaml", "not copied: 1 config that Dubbo")

    fixture.on_remote(*promote, "--map-suffix", "dev=prod", "--yes")
    promoted = remote.config("prod/g/app.yaml")
    equal((promoted.content, promoted.attributes.get("desc")), ("a: 2\n", "Prices"), "content and description")
    equal(remote.config("prod/g/shop-prod.yaml").content, "b: 2\n", "the content with the other suffix")
    for name in "prod/g/shop-dev.yaml", "prod/mapping/com.example.Api":
        check(not remote.has(name), f"{name} was created")


def restore_is_planned_without_the_server(fixture: Fixture) -> None:
    fixture.write("saved", "a: 1\n")
    fixture.on_node("config", "put", "app.yaml", "saved")
    fixture.on_node("backup", "all.backup")
    fixture.remote.put(APP, "a: 2\n")
    restore = "restore", "all.backup", "--configs-of", "public", "--yes"

    must_contain(fixture.on_remote(*restore), "-a: 2\n+a: 1\n")
    equal(fixture.remote.config(APP).content, "a: 1\n", "the content")
    must_contain(fixture.on_remote(*restore), "0 changed, 0 deleted, 1 unchanged")


def rollback_restores_encrypted_data_key(fixture: Fixture) -> None:
    fixture.remote.put(APP, "CIPHER1", "KEY1", **ATTRIBUTES)
    fixture.remote.put(APP, "CIPHER2", "KEY2", **ATTRIBUTES)
    history = fixture.on_remote("config", "history", "app.yaml")
    inserts = [line.split()[0] for line in history.splitlines() if "insert" in line]
    check(len(inserts) == 1, f"the history must have one insert: {history}")
    fixture.on_remote("config", "rollback", "app.yaml", inserts[0])
    config = fixture.remote.config(APP)
    found = config.content, config.data_key, config.attributes.get("desc")
    equal(found, ("CIPHER1", "KEY1", "Prices"), "content, data key and description")


def all_list_pages_are_read(fixture: Fixture) -> None:
    for number in range(1100):
        fixture.remote.put(f"public/g/c{number:04}.yaml", f"n: {number}\n")
    equal(len(fixture.on_remote("config", "ls").splitlines()), 1101, "the number of lines")
    must_contain(fixture.on_remote("config", "pull", "tree"), "1100 written")
    output = fixture.on_remote("config", "push", "tree", "--prune", "--yes")
    must_contain(output, "0 new, 0 changed, 0 deleted, 1100 unchanged")


def services_are_shown_completely(fixture: Fixture) -> None:
    shop = "public/DEFAULT_GROUP/shop"
    fixture.remote.register(shop, "127.0.0.2")
    fixture.remote.register(shop, "127.0.0.3", clusterName="east", enabled=False)
    must_contain(fixture.on_remote("service", "get", "shop"), "127.0.0.2:80", "127.0.0.3:80")
    fixture.on_remote("service", "register", "shop", "127.0.0.4:80")
    fixture.on_remote("service", "deregister", "shop", "127.0.0.3:80")
    addresses = [instance.place.ip for instance in fixture.remote.service(shop).registered.values()]
    equal(addresses, ["127.0.0.2", "127.0.0.4"], "the instances")


def rejection_without_reason_is_failure(fixture: Fixture) -> None:
    """API v1 answers `false` with status 200 if a namespace already exists."""
    equal(fixture.on_remote("health"), "healthy\n", "the health")
    fixture.on_remote("namespace", "add", "dev")
    must_contain(fixture.on_remote("namespace", "ls"), "dev")
    fixture.on_remote("namespace", "add", "dev", code=1)
    fixture.on_remote("namespace", "rm", "dev")
    fixture.on_remote("namespace", "rm", "dev", code=1)


CASES: dict[Case, list[Version]] = {
    concurrent_change_is_never_overwritten: [NACOS_3_0, NACOS_2_4, NACOS_2_2, R_NACOS],
    state_file_decides_the_conflicts_of_a_push: [NACOS_3_0, NACOS_2_4, R_NACOS],
    edit_merges_concurrent_publish: [NACOS_3_0, NACOS_2_4],
    new_content_keeps_attributes: [NACOS_3_0, NACOS_2_4],
    encrypted_config_is_copied_with_key_or_not_at_all: [NACOS_3_0, NACOS_2_4, NACOS_2_2],
    promotion_is_planned_without_the_server: [NACOS_3_0, NACOS_2_4],
    restore_is_planned_without_the_server: [NACOS_3_0, NACOS_2_4],
    rollback_restores_encrypted_data_key: [NACOS_3_0, NACOS_2_4],
    all_list_pages_are_read: [NACOS_3_0, NACOS_2_4, NACOS_2_2, R_NACOS],
    services_are_shown_completely: [NACOS_3_0, NACOS_2_4, NACOS_2_2],
    rejection_without_reason_is_failure: [NACOS_3_0, NACOS_2_4, NACOS_2_2, R_NACOS],
}
