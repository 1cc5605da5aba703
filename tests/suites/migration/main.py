"""Imports a large Nacos from each database, takes data to r-nacos and back, and runs the commands of the pages."""

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import quote

import database
import move
import peer
import testkit_old as testkit
from commands import must, peak_mib, run
from faults import running

ROOT = Path(__file__).resolve().parents[3]


def imports_all(binary: Path, kind: str, count: int, folder: Path) -> str:
    """Imports a database with `count` configs, and compares all MD5s."""
    with database.Database(kind, folder) as source, testkit.Server(binary, folder, login=False) as node:
        source.wait_ready()
        source.fill(count)
        node.wait_ready()
        url = f"mysql://nacos:{quote(database.PASSWORD, safe='')}@127.0.0.1:{source.port}/nacos"
        first = run(binary, node, "import", "mysql", url)
        must(first.report["differing"] == [], f"other configs than in the database: {first.report['differing'][:5]}")
        wanted = source.md5s()
        must(len(wanted) == count, f"the database has {len(wanted)} configs")
        found: dict[str, str] = {}
        for namespace in ["public", *(f"team-{number}" for number in range(1, 6))]:
            for row in run(binary, node, "config", "ls", "--namespace", namespace).report:
                found[f"{namespace}/{row['group']}/{row['dataId']}"] = row["md5"]
        wrong = sorted(name for name in wanted.keys() | found.keys() if wanted.get(name) != found.get(name))
        must(not wrong, f"{len(wrong)} of {count} configs differ, such as {wrong[:5]}")
        # The imported insert and two updates, plus the import itself.
        history = run(binary, node, "config", "history", "application.yml", "--group", "service-0").report
        must(len(history) == 4, f"the history is {history}")
        again = run(binary, node, "import", "mysql", url)
        must(again.report["counts"]["equal"] == len(first.report["items"]), f"repeated: {again.report['counts']}")
        return (
            f"{count} configs with their history: {first.seconds:.0f} s, {first.memory_mib} MiB in the command, "
            f"{peak_mib(node)} MiB in the server; repeated: {again.seconds:.0f} s"
        )


def manual(binary: Path, r_nacos: Path) -> str:
    """Runs the commands of the page in a network namespace, where they reach nothing else."""
    script = Path(__file__).with_name("manual.py")
    command = [
        "unshare",
        "--net",
        sys.executable,
        "-B",
        str(script),
        "--server",
        str(binary),
        "--r-nacos",
        str(r_nacos),
    ]
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    must(done.returncode == 0, done.stdout + done.stderr[-3000:])
    return done.stdout.strip().replace("\n", "; ")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, default=ROOT / "target/release/rnacos")
    parser.add_argument("--configs", type=int, default=100_000, help="number of configs in the databases")
    parser.add_argument("--only", default="mariadb,mysql,r-nacos,manual", help="comma separated")
    parser.add_argument("--r-nacos", type=Path, help="binary of r-nacos")
    move.add_options(parser)
    running.add_options(parser)
    options = parser.parse_args()
    if options.mock or options.check_mock or options.case or options.round_trip:
        return running.run(options)
    if options.nacos or options.build:
        return move.run(options)
    binary = options.server.resolve()
    failed = 0
    for name in options.only.split(","):
        needs = {"r-nacos": options.r_nacos is not None, "manual": options.r_nacos is not None and os.geteuid() == 0}
        if not (needs[name] if name in needs else database.is_there(name)):
            failed += 1
            print(f"{name}: FAILED: a requirement is missing: see tests/suites/migration/run", flush=True)
            continue
        with tempfile.TemporaryDirectory(prefix="migration-") as folder:
            try:
                if name == "r-nacos":
                    said = peer.round_trip(binary, options.r_nacos.resolve(), Path(folder))
                elif name == "manual":
                    said = manual(binary, options.r_nacos.resolve())
                else:
                    said = imports_all(binary, name, options.configs, Path(folder))
                print(f"{name}: {said}", flush=True)
            except (RuntimeError, OSError, subprocess.SubprocessError) as error:
                failed += 1
                print(f"{name}: FAILED: {error}", flush=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
