"""Runs the scenarios, and prints what has failed."""

import argparse
import http.client
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Protocol

import roundtrip
from compatibility import runner
from mock.access import ADMIN, ADMIN_PASSWORD
from mock.check import compare_with
from mock.serving import Mock
from mock.versions import NACOS_2_5, NACOS_3_0, Version
from nodes import Cluster, CommandOutput
from registry import Registry

from . import checking, exporting, following, importing
from .relay import Relay
from .scene import Case, Scenario, Skipped

# Tokens of the mock expire within a run. rnacos logs in again only if its token is older than a minute.
TOKEN_TTL_S = 62


class Script(Protocol):
    """A module that describes a scenario."""

    @property
    def STEPS(self) -> Sequence[Callable[[Scenario], CommandOutput]]: ...

    @property
    def CASES(self) -> Sequence[Callable[[Scenario], Case]]: ...


SCRIPTS: list[Script] = [following, checking, importing, exporting]


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("migration regression cases")
    group.add_argument("--mock", action="store_true", help="run all cases against mocks of Nacos")
    group.add_argument("--case", metavar="NAMES", help="these cases, comma separated, or `all`; with --mock or --nacos")
    group.add_argument("--round-trip", action="store_true", help="only the migration and the rollback under a workload")
    group.add_argument("--workload-seed", type=int, default=1, metavar="N", help="seed of that workload")
    group.add_argument("--timezone", metavar="ZONE", help="time zone of --database")
    group.add_argument(
        "--check-mock", metavar="URL", help="compare the mock with this Nacos; its login is as for --nacos"
    )


def run(options: argparse.Namespace) -> int:
    """Returns the exit code."""
    login = os.environ.get("RNACOS_REMOTE_USER", ""), os.environ.get("RNACOS_REMOTE_PASSWORD", "")
    if options.check_mock:
        return min(1, compare_with(options.check_mock, *login))
    if bool(options.nacos) == options.mock:
        raise SystemExit("the cases need either --mock or --nacos URL")
    binary, names = options.server.resolve(), [] if options.case in (None, "all") else options.case.split(",")
    known = {case.__name__ for script in SCRIPTS for case in script.CASES} | set(runner.NAMES if options.mock else [])
    if unknown := set(names) - known:
        raise SystemExit(f"there is no case {', '.join(sorted(unknown))}")
    if options.mock:
        # The scenarios and the round trip mostly wait, so all parts run at the same time.
        parts = [] if names else [partial(round_trip_with_mock, binary, options.workload_seed)]
        if not options.round_trip:
            parts += [partial(against_mocks, binary, names), partial(runner.run, binary, names)]
        with ThreadPoolExecutor(len(parts)) as threads:
            failed = sum(threads.map(lambda part: part(), parts))
    elif options.round_trip:
        failed = round_trip_with_real(binary, options, login)
    else:
        failed = against_real(binary, Registry(options.nacos, *login), names)
    print(f"{failed} failures" if failed else "no failures")
    return min(1, failed)


def round_trip_with_mock(binary: Path, seed: int) -> int:
    with Mock(NACOS_2_5, TOKEN_TTL_S) as mock:
        failed = roundtrip.against_mock(binary, Registry(mock.url, ADMIN, ADMIN_PASSWORD), seed)
    for gap in sorted(mock.nacos.gaps):
        print(f"round trip: FAILED: the mock cannot answer {gap}", flush=True)
    return failed + len(mock.nacos.gaps)


def round_trip_with_real(binary: Path, options: argparse.Namespace, login: tuple[str, str]) -> int:
    """The workload uses the last node, so `--restart` must kill another one."""
    urls = options.nacos.split(",")
    zone = ["--timezone", options.timezone] if options.timezone else []
    database = [options.database, *zone] if options.database else []

    def restart() -> None:
        if options.restart:
            subprocess.run(options.restart, shell=True, check=True)

    with ExitStack() as relays:
        delayed = [relays.enter_context(Relay(url, options.workload_seed)).url for url in urls]
        return roundtrip.run(binary, Registry(urls[-1], *login), delayed, options.workload_seed, 10, database, restart)


def against_mocks(binary: Path, names: list[str]) -> int:
    """Runs all scenarios at once, each with a mock of each version. Returns the number of failures."""

    def with_mock(version: Version, script: Script) -> int:
        with Mock(version, TOKEN_TTL_S) as mock:
            failed = play(binary, Registry(mock.url, ADMIN, ADMIN_PASSWORD), f"mock {version}", script, names)
        for gap in sorted(mock.nacos.gaps):
            print(f"mock {version}: FAILED: it cannot answer {gap}", flush=True)
        return failed + len(mock.nacos.gaps)

    runs = [(version, script) for script in chosen(names) for version in (NACOS_2_5, NACOS_3_0)]
    with ThreadPoolExecutor(len(runs) or 1) as threads:
        return sum(threads.map(lambda run: with_mock(*run), runs))


def against_real(binary: Path, nacos: Registry, names: list[str]) -> int:
    """Runs one scenario after the other, because only one cluster can follow a Nacos."""
    return sum(play(binary, nacos, f"Nacos {nacos.version}", script, names) for script in chosen(names))


def chosen(names: list[str]) -> list[Script]:
    return [script for script in SCRIPTS if not names or any(case.__name__ in names for case in script.CASES)]


def play(binary: Path, nacos: Registry, title: str, script: Script, names: list[str]) -> int:
    failures: list[str] = []
    began = time.monotonic()

    def advance_case(said: CommandOutput | None, name: str, case: Case) -> bool:
        try:
            next(case) if said is None else case.send(said)
            return True
        except StopIteration:
            outcome = f"passed after {time.monotonic() - began:.0f} s"
        except Skipped as why:
            outcome = f"SKIPPED, {why}"
        except (RuntimeError, OSError, LookupError, http.client.HTTPException) as error:
            failures.append(name)
            outcome = f"FAILED: {error if isinstance(error, RuntimeError) else repr(error)}"
        print(f"{title}: {name}: {outcome}\n", end="", flush=True)
        return False

    with (
        tempfile.TemporaryDirectory(prefix="migration-") as folder,
        Cluster(binary, Path(folder), 1) as cluster,
        ExitStack() as cleanup,
        ThreadPoolExecutor(len(script.CASES)) as threads,
    ):
        scenario = Scenario(cluster, nacos, cleanup)
        cases = {case.__name__: case(scenario) for case in script.CASES if not names or case.__name__ in names}
        for step in [None, *script.STEPS]:
            said = step(scenario) if step else None
            going_on = list(threads.map(partial(advance_case, said), cases.keys(), cases.values()))
            cases = {name: case for (name, case), is_open in zip(cases.items(), going_on) if is_open}
        assert not cases, f"these cases wait for a command that their scenario does not have: {list(cases)}"
        if failures:
            print(f"{title}: the end of the node's log:\n{cluster.node.log.read_text()[-3000:]}", flush=True)
    return len(failures)
