"""Round-trips all data that r-nacos supports, with each import and export method."""

import tarfile
import time
from pathlib import Path
from typing import Any

import testkit
from commands import run
from testkit import check

SAMPLES = Path(__file__).resolve().parents[2] / "fixtures/migration/samples.tar.gz"
BACKUP_TOKEN = "there-and-back-there-and-back-there"
# Data that r-nacos cannot store, which the samples do not include.
BETA = {"dataId": "gateway-routes.json", "group": "DEFAULT_GROUP", "content": "[]", "type": "json"}


class Peer(testkit.Node):
    """A node of r-nacos whose console needs no login."""

    def __init__(self, binary: Path, folder: Path, host: str, port: int) -> None:
        super().__init__(binary, folder, 1, host, port, HOME=str(folder), RUST_LOG="warn")
        self.join(self)
        self.settings |= {"RNACOS_ENABLE_NO_AUTH_CONSOLE": "true", "RNACOS_BACKUP_TOKEN": BACKUP_TOKEN}

    def backup(self) -> bytes:
        return (
            self.exchange("GET", f"{self.url}/rnacos/backup", {"token": BACKUP_TOKEN}, timeout=60)
            .expect_ok("backup")
            .body
        )

    def take(self, file: Path) -> None:
        """Imports a transfer file as its console does, and waits until it is done."""
        self.upload("/rnacos/api/console/transfer/import", "all.data", file.read_bytes())
        # The import continues after the response. Its records come back in another order each time.
        before, now = -1, 0
        while before != now or now < file.stat().st_size // 2:
            time.sleep(1)
            before, now = now, len(self.backup())


def started(binary: Path, folder: Path, host: str = testkit.HOST, port: int = 0) -> Peer:
    """Some first starts on a busy machine never accept a write."""
    for attempt in range(5):
        node = Peer(binary, folder / f"r-nacos-{attempt}", host, port).start()
        try:
            node.wait_writable(20)
            return node
        except testkit.WaitTimeout:
            node.stop()
    raise RuntimeError("r-nacos does not start")


def names(node: testkit.Server) -> dict[str, str]:
    """The names of all namespaces, by their ids."""
    found = node.json("GET", "/v3/admin/core/namespace/list")
    return {row["namespace"]: row["namespaceShowName"] for row in found}


def history(node: testkit.Server) -> dict[str, Any]:
    """Each config with its attributes and its changes."""
    found: dict[str, Any] = {}
    for namespace in node.json("GET", "/v3/admin/core/namespace/list"):
        for row in node.pages("/v3/admin/cs/config/list", namespaceId=namespace["namespace"]):
            key = {"namespaceId": row["namespaceId"], "groupName": row["groupName"], "dataId": row["dataId"]}
            config = node.json("GET", "/v3/admin/cs/config", **key)
            changes = node.pages("/v3/admin/cs/history/list", **key)
            changes = [change for change in changes if change["publishType"] != "gray"]
            # The newest one is the import.
            ids = [change["id"] for change in changes[1:]]
            rows = [node.json("GET", "/v3/admin/cs/history", nid=id, **key) for id in ids]
            found["/".join(key.values())] = {
                "text": (config["content"], config["type"], config["desc"]),
                "changes": [(row["opType"], row["content"], row["srcUser"], row["modifyTime"]) for row in rows],
            }
    return found


def round_trip(binary: Path, peer_binary: Path, folder: Path) -> str:
    with tarfile.open(SAMPLES) as samples:
        samples.extract("rnacos-transfer.data", folder, filter="data")
    with (
        testkit.Server(binary, folder / "first", login=False) as first,
        testkit.Server(binary, folder / "second", login=False) as second,
        started(peer_binary, folder) as peer,
    ):
        first.wait_ready()
        second.wait_ready()
        run(first, "import", "r-nacos", str(folder / "rnacos-transfer.data"), fails=True)
        testkit.equal(first.request("POST", "/v1/cs/configs", {"betaIps": "10.0.0.1"}, **BETA), "true", "the beta")
        file = folder / "all.data"
        there = run(first, "export", "r-nacos", str(file)).report
        # Every export also lists the settings that it never copies.
        left = [row["what"] for row in there["leftOut"] if "are not copied" not in row["why"]]
        check(left == ["variant beta of public/DEFAULT_GROUP/gateway-routes.json"], f"left out: {there['leftOut']}")
        peer.take(file)

        # The token authorizes the backup route.
        back = run(second, "import", "r-nacos", peer.url, "--remote-token", BACKUP_TOKEN).report
        check(back["leftOut"] == [] and back["differing"] == [], f"back: {back['leftOut']} {back['differing']}")
        check(names(first) == names(second), f"other namespaces: {names(first)} {names(second)}")
        wanted, found = history(first), history(second)
        check(wanted.keys() == found.keys(), f"other configs: {sorted(wanted.keys() ^ found.keys())}")
        for name, config in wanted.items():
            check(config == found[name], f"{name} differs:\n{config}\n{found[name]}"[:3000])

        # Its data directory must have the same data. Its SQLite file cannot be compared:
        # r-nacos leaves out all that follows a large record, in an order that differs each time.
        peer.stop()
        again = run(second, "import", "r-nacos", str(peer.folder / "db"), "--dry-run").report
        others = [row for row in again["items"] if row["outcome"] != "equal"]
        check(not others and len(again["items"]) > 50, f"the data folder: {others or again}")
        changes = sum(len(config["changes"]) for config in wanted.values())
        return (
            f"{len(wanted)} configs with {changes} earlier changes, users and instances came back without a difference"
        )


def offline_during_sync(binary: Path, peer_binary: Path, folder: Path) -> None:
    """The lists of r-nacos omit a disabled instance, which must not count as its deletion."""
    instance: dict[str, Any] = {"serviceName": "database", "ip": testkit.HOST, "ephemeral": "false"}
    with testkit.Server(binary, folder / "here", login=False) as here, started(peer_binary, folder) as peer:
        here.wait_ready()
        instance["port"] = here.port
        peer.request("POST", "/v1/ns/instance", **instance)
        here.run_locally("follow", "nacos", peer.url)

        def wait_for_count(count: int) -> None:
            def counts() -> list[int]:
                return [len(side.json("GET", "/v1/ns/instance/list", **instance)["hosts"]) for side in (here, peer)]

            testkit.wait(f"both sides serve {count}", lambda: counts() == [count, count])

        wait_for_count(1)
        here.request("PUT", "/v1/ns/instance", enabled="false", **instance)
        wait_for_count(0)
        # Longer than the sync waits before it copies a deletion.
        time.sleep(40)
        here.request("PUT", "/v1/ns/instance", enabled="true", **instance)
        wait_for_count(1)

        # r-nacos gives a new instance the earlier metadata of its address, which would replace the marker of the copy.
        instance |= {"serviceName": "provider", "ephemeral": "true"}
        for version in ("1", "2"):
            here.request("POST", "/v1/ns/instance", metadata=f'{{"version": "{version}"}}', **instance)
            wait_for_count(1)
            time.sleep(2)
            metadata = peer.json("GET", "/v1/ns/instance/list", **instance)["hosts"][0]["metadata"]
            check(metadata["version"] == version and metadata["rnacos.follow"], f"the copy has {metadata}")
            here.request("DELETE", "/v1/ns/instance", **instance)
            wait_for_count(0)
