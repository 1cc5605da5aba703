"""Steps that copy into production. Each returns False if it does not apply to the current state."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from urllib.parse import urlencode

from checker import AVAILABILITY, ISOLATION, ROLLBACK, Violation
from model import Rejected, ServerEntry, TextEntry
from scenario import Environment, Scenario
from testkit import check, send

GROUP = "DEFAULT_GROUP"
# The backup has this config in both namespaces.
BACKED_UP_CONFIG = "shop.yaml"


def prepare(scenario: Scenario) -> None:
    """Creates a config, and an MCP server without addresses. Copies may include it, but its ID differs by namespace."""
    for environment in (scenario.test, scenario.prod):
        publish_config(scenario, environment, BACKED_UP_CONFIG)
        server = {"name": "files", "protocol": "stdio", "versionDetail": {"version": scenario.new_version()}}
        scenario.node.json("POST", "/v3/admin/ai/mcp", namespaceId=environment.model.id, serverSpecification=server)


def publish_config(scenario: Scenario, environment: Environment, data_id: str) -> None:
    scenario.node.request(
        "POST", "/v1/cs/configs", tenant=environment.model.id, group=GROUP, dataId=data_id, content="a: 1"
    )


@contextmanager
def unconfirmed_copy(scenario: Scenario, data_id: str | None = None) -> Iterator[None]:
    """The block must copy an ordinary config, by default a new one, and leave the MCP servers and agents alone."""
    prod = scenario.prod
    if data_id is None:
        data_id = f"new-{next(scenario.counter)}.yaml"
        publish_config(scenario, scenario.test, data_id)
    yield

    scenario.node.request("GET", "/v1/cs/configs", tenant=prod.model.id, group=GROUP, dataId=data_id)
    scenario.checker.check_lists()
    for entry in prod.model.servers():
        expected = {version.number: version.is_online for version in entry.versions.values()}
        found = prod.operator.server_versions(entry)
        if found != expected:
            raise Violation(ISOLATION, f"the copy changed the versions of {entry} from {expected} to {found}")


def promote(scenario: Scenario) -> bool:
    test = scenario.test.model
    prod = scenario.prod.model
    scenario.log("promote the namespace")
    with unconfirmed_copy(scenario), scenario.node.upload_slots:
        scenario.node.run_remotely("config", "promote", test.id, prod.id, "--yes")

    for source, target in zip(test.texts(), prod.texts(), strict=True):
        target.promote(source)
        version_count = len(target.versions)
        old_label = labelled_text(target)
        scenario.prod.operator.read_text_versions(target)
        check_promoted_label(source, target, old_label, is_held_back=len(target.versions) == version_count)
    return True


def labelled_text(entry: TextEntry) -> str | None:
    return entry.versions[entry.labelled].text if entry.labelled else None


def check_promoted_label(source: TextEntry, target: TextEntry, old_label: str | None, is_held_back: bool) -> None:
    """A missing label selects the latest prompt, so a promotion carries the label or holds the prompt back."""
    allowed = {labelled_text(source) or old_label}
    if old_label or is_held_back:
        allowed.add(old_label)
    if labelled_text(target) not in allowed:
        raise Violation(ISOLATION, f"the label of {target} has {labelled_text(target)} instead of one of {allowed}")


def promote_by_name(scenario: Scenario) -> bool:
    """The pattern confirms the addresses of the entry."""
    test = scenario.test.model
    prod = scenario.prod.model
    pairs = [pair for pair in zip(test.servers(), prod.servers(), strict=True) if pair[0].versions]
    if not pairs:
        return False
    source, target = scenario.random.choice(pairs)
    scenario.log(f"promote {source}")
    plan = scenario.node.run_remotely("config", "promote", test.id, prod.id, str(source), "--yes").text

    confirmed = {version.address for version in target.versions.values()}
    adopt_copy(scenario, source, target)
    scenario.check()
    for address in scenario.checker.served[str(target)].addresses - confirmed:
        if scenario.checker.is_foreign(address) and test.host not in plan:
            raise Violation(ISOLATION, f"clients get {address} from {target}, but the plan did not show it:\n{plan}")
    return True


def adopt_copy(scenario: Scenario, source: ServerEntry, target: ServerEntry) -> None:
    """Reads which versions a confirmed copy has added or replaced, and adds them to the model."""
    operator = scenario.prod.operator
    found = operator.server_versions(target)
    for version in target.versions.values():
        if found.get(version.number) != version.is_online:
            raise Violation(ROLLBACK, f"the copy changed the state of {version.number} of {target}: {found}")

    target.clock += 1
    for number, original in source.versions.items():
        if number not in found:
            continue
        if number not in target.versions:
            target.versions[number] = replace(original, released_min=0, released_max=target.clock)
        elif original.address and operator.released_addresses(target, number) == {original.address}:
            target.versions[number].address = original.address

    latest = source.marks | {version.number for version in source.servable()}
    if not latest & (found.keys() | target.deleted):
        raise Violation(AVAILABILITY, f"the copy of {source} has none of the versions {sorted(latest)}")
    for version in target.online():
        if version.number in latest and version.rolled_back is not Rejected.YES:
            target.may_mark(version.number)
    if not target.marks:
        target.marks = target.markable()


def import_zip(scenario: Scenario) -> bool:
    policy = scenario.random.choice([[], ["--policy", "overwrite"]])
    scenario.log(" ".join(["export the test namespace, and import the zip file", *policy]))
    archive = str(scenario.node.folder / f"export-{scenario.seed}-{next(scenario.counter)}.zip")
    with unconfirmed_copy(scenario):
        scenario.test.operator.command("export", "zip", archive)
        output = scenario.prod.operator.command("import", "zip", archive, *policy, code=None)
    check(output.code == 0, f"a skipped entry is no failure, but the import ended with {output}")
    return True


def clone(scenario: Scenario) -> bool:
    """Clones all configs with the API of Nacos."""
    node = scenario.node
    policy = scenario.random.choice(["SKIP", "OVERWRITE"])
    scenario.log(f"clone the test namespace with the policy {policy}")
    with unconfirmed_copy(scenario):
        configs = scenario.test.operator.configs()
        body = [{"cfgId": row["id"], "dataId": row["dataId"], "group": row["group"]} for row in configs]
        query = urlencode({"clone": "true", "tenant": scenario.prod.model.id, "policy": policy})
        headers = {"Authorization": f"Bearer {node.token()}", "Content-Type": "application/json"}
        reply = send("POST", f"{node.url}/nacos/v1/cs/configs?{query}", None, headers, json.dumps(body).encode())
        check(reply.expect_ok("the clone").json()["code"] == 200, f"the clone failed: {reply.text}")
    return True


def restore_configs(scenario: Scenario) -> bool:
    """Restores a config that was deleted by mistake, from the backup of either namespace."""
    if scenario.backed_up is None:
        return False
    prod = scenario.prod.model.id
    options = scenario.random.choice([[prod], [prod], [scenario.test.model.id, "--as", prod]])
    scenario.log(" ".join(["restore --configs-of", *options]))
    scenario.node.request("DELETE", "/v1/cs/configs", tenant=prod, group=GROUP, dataId=BACKED_UP_CONFIG)
    with unconfirmed_copy(scenario, BACKED_UP_CONFIG):
        scenario.node.run_remotely("restore", scenario.processes.backup, "--configs-of", *options, "--yes")
    return True
