"""Compares `import sql` with `import mysql`, imports large dumps, and kills nodes during their initial import.

tests/suites/migration/dumps --server PATH [--only PART] [DUMP...]
"""

import argparse
import json
import os
import random
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import testkit
from database import HERE, Database

SAMPLES = [HERE.parents[2] / it for it in ("fuzz/corpus/sql_dump/seed-sample", "tests/fixtures/migration/nacos.sql")]
DUMP_OPTIONS = ["", "--hex-blob --skip-extended-insert", "--compact --complete-insert --replace", "--compatible=ansi"]


def items_sent(server: testkit.Server, *source: str) -> list[str]:
    """Everything that an import sends to the server, and what it leaves out."""
    with testkit.Relay(server) as relay:
        flags = ["--dry-run", "--json", "--timezone=+08:00", f"--url=http://{testkit.HOST}:{relay.server_port}"]
        done = subprocess.run([server.binary, "import", *source, *flags], capture_output=True, text=True)
    assert "leftOut" in done.stdout, done
    bodies = [it.request.split(" ", 2)[2] for it in relay.seen if "/rnacos/import?" in it.request]
    items = [item for body in bodies for item in json.loads(body)] + json.loads(done.stdout)["leftOut"]
    return sorted(map(json.dumps, items))


def compare(options: argparse.Namespace, folder: Path) -> None:
    with Database(options.database, folder) as database, testkit.Server(options.server, folder, False) as server:
        database.wait_ready()
        server.wait_ready()
        database.request("CREATE USER reader@'127.0.0.1'; GRANT SELECT ON *.* TO reader@'127.0.0.1'")
        dumper: list[str | Path] = [
            Path(database.client).with_name("mysqldump"),
            "--no-defaults",
            "--default-character-set=utf8mb4",
            "-uroot",
            "-S",
            database.socket,
        ]
        for file in options.dumps or SAMPLES:
            database.request("DROP DATABASE IF EXISTS unnamed; CREATE DATABASE unnamed CHARACTER SET utf8mb4")
            database.request(file.read_text("utf-8-sig"), "unnamed")
            name = database.request(
                "SELECT table_schema FROM tables WHERE table_name = 'config_info'", "information_schema"
            ).strip()
            expected = items_sent(server, "mysql", f"mysql://reader@{testkit.HOST}:{database.port}/{name}")
            assert len(expected) > 1, f"{file} has no data"
            dumps = [subprocess.check_output([*dumper, *it.split(), name]) for it in DUMP_OPTIONS]
            for number, dump in enumerate([file.read_bytes(), *dumps, subprocess.check_output([*dumper, "-A"])]):
                (folder / "dump").write_bytes(dump)
                found = items_sent(server, "sql", str(folder / "dump"))
                assert found == expected, (file, number, str(set(found) ^ set(expected))[:1000])
            database.request(f"DROP DATABASE `{name}`")
            print(f"{file.name}: the same {len(expected)} items from the database, the file and five dumps")


def write_dump(path: Path, configs: int, versions: int) -> None:
    """Each version has about 2 kB."""
    content = "some.key: 'some value'\\n".replace("'", "\\'") * 74
    with path.open("w") as file:
        for it in range(configs):
            file.write(f"INSERT INTO config_info (data_id, group_id, content) VALUES ('c{it}', 'g', 'v{it}');\n")
        for version in range(versions):
            rows = (f"('c{it}','g','{content}{version}','U','2025-01-01 00:00:00','ann')" for it in range(configs))
            file.write("INSERT INTO his_config_info (data_id, group_id, content, op_type, gmt_modified, src_user)")
            file.write(" VALUES " + ",".join(rows) + ";\n")


def scale(options: argparse.Namespace, folder: Path) -> None:
    seconds = []
    for configs in (500, 5_000):
        write_dump(dump := folder / "dump", configs, 101)
        with testkit.Server(options.server, folder / str(configs), False) as server:
            server.wait_ready()
            started = time.monotonic()
            command: list[str | Path] = [server.binary, "import", "sql", dump]
            _, status, usage = os.wait4(
                subprocess.Popen(command, env=server.environment, stdout=subprocess.DEVNULL).pid, 0
            )
            seconds.append(time.monotonic() - started)
        size, memory, cpu = dump.stat().st_size / 1e6, usage.ru_maxrss * 1024 / 1e6, usage.ru_utime + usage.ru_stime
        print(f"{size:.0f} MB: {seconds[-1]:.1f} s; the command used {cpu:.1f} s of CPU and {memory:.0f} MB of memory")
        assert status == 0 and memory < 300
    assert seconds[1] <= 12 * seconds[0]


def kills(options: argparse.Namespace, folder: Path) -> None:
    """Only the first node has the dump. No node may ever report one of its configs as missing."""
    write_dump(folder / "dump", 5_000, 2)
    for seed in range(5):
        chance, interrupted = random.Random(seed), 0
        nodes = [testkit.Node(options.server, folder / f"{seed}-{number}", number) for number in (1, 2, 3)]
        nodes[0].settings["RNACOS_INIT_DATA"] = str(folder / "dump")
        with ExitStack() as stack:
            for node in nodes:
                node.join(nodes[0])
                node.start()
                stack.enter_context(node)
            for attempt in range(1, 100):
                deadline = time.monotonic() + chance.uniform(0, 0.25 * attempt)
                with ThreadPoolExecutor(len(nodes)) as pool:
                    reads = [pool.submit(read_until, node, deadline) for node in nodes]
                    time.sleep(max(0, deadline - time.monotonic()))
                    for node in nodes:
                        node.must_run()
                    nodes[0].kill()
                if all([read.result() for read in reads]):
                    break
                interrupted += (nodes[0].folder / "db/importing").exists()
                nodes[0].start()
            else:
                raise AssertionError("the import never completed")
            # A repeated import must neither lose nor duplicate history.
            for it in range(0, 5_000, 10):
                history = nodes[1].json("GET", "/v1/cs/history", search="accurate", dataId=f"c{it}", group="g")
                assert history["totalCount"] == 3, history
        assert interrupted
        print(f"seed {seed}: {interrupted} kills during the import")


def slow_import(options: argparse.Namespace, folder: Path) -> None:
    """A joining node waits for an initial import that takes longer than the join timeout of 60 s."""
    os.mkfifo(folder / "dump")
    first, second = (testkit.Node(options.server, folder / str(number), number) for number in (1, 2))
    first.settings["RNACOS_INIT_DATA"] = str(folder / "dump")
    first.join(first)
    second.join(first)
    with (folder / "dump").open("r+b", buffering=0) as dump, first.start(), second.start():
        dump.write(b"INSERT INTO config_info (data_id, group_id, content) VALUES ('c4999', 'g', 'v');\n")
        assert not read_until(second, time.monotonic() + 75)
        dump.close()
        second.wait_ready()
        assert second.request("GET", "/v1/cs/configs", dataId="c4999", group="g") == "v"
    print("a node has waited 75 s for the initial import, and joined")


def read_until(node: testkit.Node, deadline: float) -> bool:
    """Returns whether the node has served the last config of the dump."""
    statuses = set()
    while time.monotonic() < deadline:
        statuses.add(node.exchange("GET", "/v1/cs/configs", {"dataId": "c4999", "group": "g"}, timeout=0.3)[0])
        time.sleep(0.01)
    assert statuses <= {0, 200, 503}, f"node {node}: {statuses}"
    return 200 in statuses


def main() -> None:
    parts = {it.__name__: it for it in (compare, scale, kills, slow_import)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, required=True)
    parser.add_argument("--only", choices=parts)
    parser.add_argument("--database", choices=["mariadb", "mysql"], default="mariadb")
    parser.add_argument("dumps", type=Path, nargs="*")
    options = parser.parse_args()
    for name in [options.only] if options.only else parts:
        with tempfile.TemporaryDirectory() as folder:
            parts[name](options, Path(folder))


if __name__ == "__main__":
    main()
