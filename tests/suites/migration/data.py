"""Tests the dry run, import and export of a migration. Every remaining difference must appear in a report."""

from collections import Counter
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import company
import inventory
import testkit
from inventory import Inventory, Key
from nodes import ADMIN, Cluster
from registry import GROUP, PUBLIC, Registry
from testkit import Refused, Suite

ENCRYPTED = ("config", "/".join(company.ENCRYPTED))
# No API lists these items, so a report can only warn that items of their kind may be missing.
UNLISTED = {("beta", "/".join(company.BETA_ONLY)): "beta", ("tag", "/".join(company.TAGGED)): "tag"}


def dry_run(nacos: Registry, here: Cluster, source: Inventory, suite: Suite) -> None:
    """The dry run writes nothing, and prints the migration warnings last."""
    before = inventory.read(here.api)
    said = here.rnacos("import", "nacos", nacos.url, "--dry-run", remote=nacos)
    suite.expect(said.code == 0, f"the dry run: {said}")
    suite.expect(inventory.read(here.api) == before, "the dry run has changed something")
    advice = "\n".join(line for line in said.out.splitlines() if not line.startswith(("+ ", "~ ")))
    topics = ["RNACOS_NAMING_HEALTH_CHECKS", company.UNCREATED, "import mysql"]
    topics += ["encrypted"] if source[ENCRYPTED]["is encrypted"] else []
    missing = [topic for topic in topics if topic not in advice]
    suite.expect(not missing, f"the dry run does not mention {missing}:\n{advice}")
    print(f"check: the dry run has {len(advice.splitlines())} lines besides what it would create")


def import_from_server(nacos: Registry, here: Cluster, source: Inventory, suite: Suite) -> list[str]:
    """Imports from the running server. Returns the remarks of the report."""
    said = here.rnacos("import", "nacos", nacos.url, "--json", remote=nacos)
    suite.expect(said.code == 0, f"the import: {said}")
    lines = remarks(said.json)
    compare("import", as_in_rnacos(source), as_in_rnacos(inventory.read(here.api)), lines, suite)
    check_secret(here, source, suite)
    check_rights("import", nacos, here.api, suite)
    again = here.rnacos("import", "nacos", nacos.url, "--json", remote=nacos).json
    news = other_than(again, "equal")
    suite.expect(not news, f"a second import reports changes: {news[:5]}")
    return lines


def from_database(nacos: Registry, url: str, here: Cluster, source: Inventory, suite: Suite) -> None:
    """Imports the database that Nacos has written, and then the rest from the server, as the manual says."""
    said = here.rnacos("import", "mysql", url, "--json")
    suite.expect(said.code == 0, f"import mysql: {said}")
    stored = {key: value for key, value in source.items() if key[0] not in ("service", "cluster", "instance")}
    compare("import mysql", as_in_rnacos(stored), as_in_rnacos(inventory.read(here.api)), remarks(said.json), suite)
    check_secret(here, source, suite)
    check_rights("import mysql", nacos, here.api, suite)
    there = nacos.pages(
        nacos.route("/cs/history", "/admin/cs/history/list"), search="accurate", **nacos.config_key(*company.REVISED)
    )
    history = here.api.pages("/v3/admin/cs/history/list", **here.api.config_key(*company.REVISED))
    # The import is a change, too.
    suite.expect(len(history) == len(there) + 1, f"{len(there)} changes there, {len(history)} after import mysql")
    rest = here.rnacos("import", "nacos", nacos.url, "--json", remote=nacos)
    others = other_than(rest.json, "equal", "created")
    suite.expect(rest.code == 0 and not others, f"import nacos after import mysql: {others[:5] or rest}")


def export(here: Cluster, empty: Registry, nacos: Registry, source: Inventory, lines: list[str], suite: Suite) -> None:
    """Exports into an empty Nacos, which must then hold what the first one does. `lines` are those of the import."""
    first = here.rnacos("export", "nacos", empty.url, "--json", remote=empty).json
    failed = other_than(first, "created", "equal")
    suite.expect(not failed and not first["differing"], f"the export: {failed[:5]}, differing {first['differing']}")
    # No API takes the hash of a password. So the manual says to create the users, and to export again.
    passwords = {user: password for user, (password, _) in company.USERS.items()} | {ADMIN: here.api.password}
    for user, password in passwords.items():
        suite.expect(any(f"user {user}" in line for line in remarks(first)), f"the export does not mention {user}")
        company.add_user(empty, user, password)
    with ExitStack() as stack:
        # Nacos removes a service with its settings when it has had no instance for a minute.
        company.start_order(empty, stack, testkit.free_port())
        second = here.rnacos("export", "nacos", empty.url, "--json", remote=empty)
        check_rights("export", nacos, empty, suite)
        target = inventory.read(empty)
    news = [row for row in other_than(second.json, "equal") if not needs_user(row)]
    suite.expect(not news, f"the second export changes more than roles and permissions: {news[:5]}")
    compare("export", source, target, lines + remarks(second.json), suite)


def other_than(report: Any, *outcomes: str) -> list[Any]:
    return [row for row in report["items"] if row["outcome"] not in outcomes]


def needs_user(item: Any) -> bool:
    """Whether an item is a role or a permission."""
    return bool(item["item"].startswith(("role ", "permission ")))


def remarks(report: Any) -> list[str]:
    """The report lines about items that were skipped or altered."""
    items = [f"{row['item']}: {row['why']}" for row in report["items"] if row.get("why")]
    left = [f"{row['what']}: {row['why']}" for row in report["leftOut"]]
    uncreated = f"namespace {company.UNCREATED}"
    created = [f"{row['item']}: {row['outcome']}" for row in report["items"] if row["item"] == uncreated]
    return items + left + created


def as_in_rnacos(found: Inventory) -> Inventory:
    """Leaves out what rnacos shows in another way: it cannot decrypt, and its default namespace has a name."""
    same: Inventory = {}
    for key, value in found.items():
        if key[0] == "permission" and key[2].startswith(":"):
            key = (*key[:2], PUBLIC + key[2], *key[3:])
        same[key] = value | {"content": ""} if key[0] == "config" and value["is encrypted"] else value
    return same


def compare(step: str, source: Inventory, target: Inventory, lines: list[str], suite: Suite) -> None:
    # The administrator of the new cluster is not from Nacos.
    keys = sorted(key for key in source.keys() | target.keys() if ADMIN not in key)
    differing = [key for key in keys if source.get(key) != target.get(key)]
    for key in differing:
        line = next((line for line in lines if is_named(key, line)), None)
        what = (
            f"{step}: {' '.join(key)} is {str(source.get(key))[:300]} in Nacos, and became {str(target.get(key))[:300]}"
        )
        suite.expect(line is not None, f"{what}; no report names it")
        if line:
            print(f"{step}: {' '.join(key)} differs, as reported: {line}")
    equal = Counter(key[0] for key in keys if key not in differing)
    print(f"{step}: equal: " + ", ".join(f"{count} {kind}" for kind, count in equal.items()))


def is_named(key: Key, line: str) -> bool:
    if key[0] == "config" and "/cipher-" not in key[1]:
        # An ordinary config must never be skipped.
        return False
    return all(part in line for part in key[1:]) or key in UNLISTED and UNLISTED[key] in line


def check_secret(here: Cluster, source: Inventory, suite: Suite) -> None:
    """Encrypted configs are neither served nor stored as plaintext."""
    if not source[ENCRYPTED]["is encrypted"]:
        return
    suite.expect(here.api.config(*company.ENCRYPTED) != company.SECRET, "an encrypted config is served in plain text")
    files = [file for file in here.folder.rglob("*") if file.is_file() and holds(file, company.SECRET)]
    suite.expect(not files, f"an encrypted config is in plain text in {files}")


def holds(file: Path, text: str) -> bool:
    try:
        return text.encode() in file.read_bytes()
    except FileNotFoundError:
        # The node has compacted its tables in the meantime.
        return False


def check_rights(step: str, nacos: Registry, target: Registry, suite: Suite) -> None:
    """The users log in with their old passwords, and have the same permissions."""
    # Nacos renews its cache of permissions every 15 s.
    with suite.case(f"{step}: permissions"):
        testkit.eventually(
            "in Nacos and afterwards",
            lambda: (rights(nacos), rights(target)),
            lambda both: both[0] == both[1],
            35,
            2,
            (Refused,),
        )


def rights(registry: Registry) -> list[str]:
    allowed = []
    for user, (password, _) in company.USERS.items():
        client = Registry(registry.url, user, password, registry.major)
        for namespace in (PUBLIC, company.PROD, "shop_test"):
            key = {"tenant": "" if namespace == PUBLIC else namespace, "group": GROUP, "dataId": "no-such-config"}
            for method in ("GET", "DELETE"):
                reply = client.exchange(method, "/v1/cs/configs", key)
                if reply.status not in (200, 403, 404):
                    raise Refused(f"{method} by {user}", reply.status, reply.text)
                if reply.status != 403:
                    allowed.append(f"{user} {method} {namespace}")
    return allowed
