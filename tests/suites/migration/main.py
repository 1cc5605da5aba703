"""Imports a large Nacos from each database, takes data to r-nacos and back, and runs the commands of the pages."""

import os
import sys
from pathlib import Path
from urllib.parse import quote

import database
import move
import peer
import testkit
from commands import peak_mib, run
from faults import running
from testkit import check


def imports_all(binary: Path, kind: str, count: int, folder: Path) -> str:
    """Imports a database with `count` configs, and compares all MD5s."""
    with database.Database(kind, folder) as source, testkit.Server(binary, folder, login=False) as node:
        source.wait_ready()
        source.fill(count)
        node.wait_ready()
        url = f"mysql://nacos:{quote(database.PASSWORD, safe='')}@127.0.0.1:{source.port}/nacos"
        first = run(node, "import", "mysql", url)
        check(first.report["differing"] == [], f"other configs than in the database: {first.report['differing'][:5]}")
        wanted = source.md5s()
        check(len(wanted) == count, f"the database has {len(wanted)} configs")
        found: dict[str, str] = {}
        for namespace in ["public", *(f"team-{number}" for number in range(1, 6))]:
            for row in run(node, "config", "ls", "--namespace", namespace).report:
                found[f"{namespace}/{row['group']}/{row['dataId']}"] = row["md5"]
        wrong = sorted(name for name in wanted.keys() | found.keys() if wanted.get(name) != found.get(name))
        check(not wrong, f"{len(wrong)} of {count} configs differ, such as {wrong[:5]}")
        # The imported insert and two updates, plus the import itself.
        history = run(node, "config", "history", "application.yml", "--group", "service-0").report
        check(len(history) == 4, f"the history is {history}")
        again = run(node, "import", "mysql", url)
        check(again.report["counts"]["equal"] == len(first.report["items"]), f"repeated: {again.report['counts']}")
        return (
            f"{count} configs with their history: {first.seconds:.0f} s, {first.memory_mib} MiB in the command, "
            f"{peak_mib(node)} MiB in the server; repeated: {again.seconds:.0f} s"
        )


def manual(binary: Path, r_nacos: Path) -> str:
    """Runs the commands of the page in a network namespace, where they reach nothing else."""
    script = Path(__file__).with_name("manual.py")
    done = testkit.execute("unshare", "--net", sys.executable, script, binary, r_nacos)
    return done.out.strip().replace("\n", "; ")


def main() -> None:
    parser = testkit.parser(__doc__, "release", ("mariadb", "mysql", "r-nacos", "manual"))
    parser.add_argument("--configs", type=int, default=100_000, help="number of configs in the databases")
    parser.add_argument("--r-nacos", type=Path, help="binary of r-nacos")
    move.add_options(parser)
    running.add_options(parser)
    options = parser.parse_args()
    with testkit.Suite("migration") as suite:
        if options.mock or options.check_mock or options.case or options.round_trip:
            return running.run(suite, options)
        if options.nacos or options.build:
            return move.run(suite, options)
        for name in options.only:
            with suite.case(name) as case:
                check(options.r_nacos or name in ("mariadb", "mysql"), "this part needs --r-nacos")
                if name == "r-nacos":
                    case.note(peer.round_trip(options.server, options.r_nacos.resolve(), case.folder))
                    peer.offline_during_sync(options.server, options.r_nacos.resolve(), case.folder / "sync")
                elif name == "manual":
                    check(os.geteuid() == 0, "this part needs root")
                    case.note(manual(options.server, options.r_nacos.resolve()))
                else:
                    case.note(imports_all(options.server, name, options.configs, case.folder))


if __name__ == "__main__":
    main()
