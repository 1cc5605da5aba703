"""Round-trips all data that r-nacos supports, with each import and export method."""

import http.client
import json
import tarfile
import time
from pathlib import Path
from typing import Any

import testkit_old as testkit
from commands import must, run

SAMPLES = Path(__file__).resolve().parents[2] / "fixtures/migration/samples.tar.gz"
BACKUP_TOKEN = "there-and-back-there-and-back-there"
# Data that r-nacos cannot store, which the samples do not include.
BETA = {"dataId": "gateway-routes.json", "group": "DEFAULT_GROUP", "content": "[]", "type": "json"}


class Peer(testkit.Process):
    """A node of r-nacos whose console needs no login."""

    def __init__(self, binary: Path, folder: Path, at: tuple[str, int] | None = None) -> None:
        self.binary, self.folder = binary, folder
        self.host, self.port = at or (testkit.HOST, testkit.free_port())
        self.url = f"http://{self.host}:{self.port}"
        settings = {
            "PATH": "/usr/bin:/bin",
            "HOME": str(folder),
            "RNACOS_HTTP_PORT": str(self.port),
            "RNACOS_GRPC_PORT": str(self.port + testkit.GRPC_OFFSET),
            "RNACOS_HTTP_CONSOLE_PORT": "0",
            "RNACOS_SDK_HOST": self.host,
            "RNACOS_RAFT_NODE_ADDR": f"{self.host}:{self.port + testkit.GRPC_OFFSET}",
            "RNACOS_DATA_DIR": str(folder / "db"),
            "RNACOS_ENABLE_NO_AUTH_CONSOLE": "true",
            "RNACOS_BACKUP_TOKEN": BACKUP_TOKEN,
            "RUST_LOG": "warn",
        }
        folder.mkdir()
        super().__init__([str(binary)], folder / "server.log", settings)

    def request(
        self, method: str, path: str, body: bytes = b"", kind: str = "application/x-www-form-urlencoded"
    ) -> bytes:
        connection = http.client.HTTPConnection(self.host, self.port, timeout=60)
        try:
            connection.request(method, path, body, {"Content-Type": kind})
            answer = connection.getresponse()
            found = answer.read()
        finally:
            connection.close()
        if answer.status != 200:
            raise RuntimeError(f"r-nacos: {method} {path}: {answer.status} {found[:200]!r}")
        return found

    def works(self) -> bool:
        """Whether a config that was published can be read. Some first starts on a busy machine never get so far."""
        deadline = time.monotonic() + 20
        while time.monotonic() < deadline:
            self.must_run()
            try:
                self.request("POST", "/nacos/v1/cs/configs", b"dataId=ready&group=READY&content=yes")
                if self.request("GET", "/nacos/v1/cs/configs?dataId=ready&group=READY") == b"yes":
                    self.request("DELETE", "/nacos/v1/cs/configs?dataId=ready&group=READY")
                    return True
            except (OSError, RuntimeError):
                pass
            time.sleep(0.2)
        return False

    def take(self, file: Path) -> None:
        """Imports a transfer file as its console does, and waits until it is done."""
        edge = "end-of-a-part"
        head = f'--{edge}\r\nContent-Disposition: form-data; name="file"; filename="all.data"\r\n\r\n'
        body = head.encode() + file.read_bytes() + f"\r\n--{edge}--\r\n".encode()
        self.request("POST", "/rnacos/api/console/transfer/import", body, f"multipart/form-data; boundary={edge}")
        # The import continues after the response. Its records come back in another order each time.
        before, now = -1, 0
        while before != now or now < file.stat().st_size // 2:
            time.sleep(1)
            before, now = now, len(self.request("GET", f"/rnacos/backup?token={BACKUP_TOKEN}"))


def started(binary: Path, folder: Path, at: tuple[str, int] | None = None) -> Peer:
    for attempt in range(5):
        node = Peer(binary, folder / f"r-nacos-{attempt}", at)
        if node.works():
            return node
        node.__exit__(None, None, None)
    raise RuntimeError("r-nacos does not start")


def names(node: testkit.Server) -> dict[str, str]:
    """The names of all namespaces, by their ids."""
    found = json.loads(node.request("GET", "/v3/admin/core/namespace/list"))["data"]
    return {row["namespace"]: row["namespaceShowName"] for row in found}


def history(node: testkit.Server) -> dict[str, Any]:
    """Each config with its attributes and its changes."""
    found: dict[str, Any] = {}
    for namespace in json.loads(node.request("GET", "/v3/admin/core/namespace/list"))["data"]:
        for row in pages(node, "/v3/admin/cs/config/list", namespaceId=namespace["namespace"]):
            key = {"namespaceId": row["namespaceId"], "groupName": row["groupName"], "dataId": row["dataId"]}
            config = json.loads(node.request("GET", "/v3/admin/cs/config", **key))["data"]
            changes = pages(node, "/v3/admin/cs/history/list", **key)
            changes = [change for change in changes if change["publishType"] != "gray"]
            # The newest one is the import.
            ids = [change["id"] for change in changes[1:]]
            rows = [json.loads(node.request("GET", "/v3/admin/cs/history", nid=id, **key))["data"] for id in ids]
            found["/".join(key.values())] = {
                "text": (config["content"], config["type"], config["desc"]),
                "changes": [(row["opType"], row["content"], row["srcUser"], row["modifyTime"]) for row in rows],
            }
    return found


def pages(node: testkit.Server, path: str, **parameters: str) -> list[Any]:
    rows: list[Any] = []
    for number in range(1, 1000):
        page = json.loads(node.request("GET", path, pageNo=number, pageSize=100, **parameters))["data"]
        rows += page["pageItems"]
        if len(rows) >= page["totalCount"]:
            break
    return rows


def round_trip(binary: Path, peer_binary: Path, folder: Path) -> str:
    with tarfile.open(SAMPLES) as samples:
        samples.extract("rnacos-transfer.data", folder, filter="data")
    for name in ("first", "second"):
        (folder / name).mkdir()
    with (
        testkit.Server(binary, folder / "first", login=False) as first,
        testkit.Server(binary, folder / "second", login=False) as second,
        started(peer_binary, folder) as peer,
    ):
        first.wait_ready()
        second.wait_ready()
        run(binary, first, "import", "r-nacos", str(folder / "rnacos-transfer.data"), fails=True)
        publish_variant(first)
        file = folder / "all.data"
        there = run(binary, first, "export", "r-nacos", str(file)).report
        left = [row["what"] for row in there["leftOut"]]
        must(left == ["variant beta of public/DEFAULT_GROUP/gateway-routes.json"], f"left out: {there['leftOut']}")
        peer.take(file)

        # The token authorizes the backup route.
        back = run(binary, second, "import", "r-nacos", peer.url, "--remote-token", BACKUP_TOKEN).report
        must(back["leftOut"] == [] and back["differing"] == [], f"back: {back['leftOut']} {back['differing']}")
        must(names(first) == names(second), f"other namespaces: {names(first)} {names(second)}")
        wanted, found = history(first), history(second)
        must(wanted.keys() == found.keys(), f"other configs: {sorted(wanted.keys() ^ found.keys())}")
        for name, config in wanted.items():
            must(config == found[name], f"{name} differs:\n{config}\n{found[name]}"[:3000])

        # Its data directory must have the same data. Its SQLite file cannot be compared:
        # r-nacos leaves out all that follows a large record, in an order that differs each time.
        peer.__exit__(None, None, None)
        again = run(binary, second, "import", "r-nacos", str(peer.folder / "db"), "--dry-run").report
        others = [row for row in again["items"] if row["outcome"] != "equal"]
        must(not others and len(again["items"]) > 50, f"the data folder: {others or again}")
        changes = sum(len(config["changes"]) for config in wanted.values())
        return (
            f"{len(wanted)} configs with {changes} earlier changes, users and instances came back without a difference"
        )


def publish_variant(node: testkit.Server) -> None:
    connection = http.client.HTTPConnection(testkit.HOST, node.port, timeout=10)
    body = "&".join(f"{name}={value}" for name, value in BETA.items())
    headers = {"Content-Type": "application/x-www-form-urlencoded", "betaIps": "10.0.0.1"}
    connection.request("POST", "/nacos/v1/cs/configs", body, headers)
    answer = connection.getresponse().read()
    connection.close()
    must(answer == b"true", f"no variant: {answer!r}")
