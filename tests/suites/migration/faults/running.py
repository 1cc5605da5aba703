"""Runs the scenarios, and prints what has failed."""

import argparse
import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Protocol

from compatibility import runner
from mock.access import ADMIN, ADMIN_PASSWORD
from mock.check import compare_with
from mock.serving import Mock
from mock.versions import NACOS_2_5, NACOS_3_0, Version
from nodes import WITHOUT_HEALTH_CHECKS, Cluster
from registry import Registry
from roundtrip import RoundTrip
from testkit import Output, Skipped, Suite, choose, parallel

from . import checking, exporting, following, importing
from .relay import Relay
from .scene import Case, Scenario

# Tokens of the mock expire within a run. rnacos logs in again only if its token is older than a minute.
TOKEN_TTL_S = 62


class Script(Protocol):
    """A module that describes a scenario."""

    @property
    def STEPS(self) -> Sequence[Callable[[Scenario], Output]]: ...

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


def run(suite: Suite, options: argparse.Namespace) -> None:
    login = os.environ.get("RNACOS_REMOTE_USER", ""), os.environ.get("RNACOS_REMOTE_PASSWORD", "")
    if options.check_mock:
        return suite.expect(not compare_with(options.check_mock, *login), "the mock differs from this Nacos")
    if bool(options.nacos) == options.mock:
        raise RuntimeError("the cases need either --mock or --nacos URL")
    known = [case.__name__ for script in SCRIPTS for case in script.CASES] + (runner.NAMES if options.mock else [])
    is_all = options.case in (None, "all")
    names = choose(None if is_all else options.case, known)
    scripts = [script for script in SCRIPTS if any(case.__name__ in names for case in script.CASES)]

    def with_mock(version: Version, script: Script) -> None:
        with mocked(suite, version) as nacos:
            play(suite, options.server, nacos, f"mock {version}", script, names)

    if options.mock:
        # The scenarios and the round trip mostly wait, so they run at the same time.
        parts = [partial(round_trip_with_mock, suite, options.server, options.workload_seed)] if is_all else []
        if not options.round_trip:
            versions = [NACOS_2_5, NACOS_3_0]
            # All mocks and cases share one interpreter lock, and this scenario times the responses of its mocks.
            if following in scripts:
                scripts.remove(following)
                parallel(partial(with_mock, script=following), versions)
            parts += [partial(with_mock, version, script) for script in scripts for version in versions]
            parts.append(partial(runner.run, suite, options.server, names))
        parallel(lambda part: part(), parts)
    elif options.round_trip:
        round_trip_with_real(suite, options, login)
    else:
        # One scenario after the other, because only one cluster can follow a Nacos.
        nacos = Registry(options.nacos, *login)
        for script in scripts:
            play(suite, options.server, nacos, f"Nacos {nacos.version}", script, names)


@contextlib.contextmanager
def mocked(suite: Suite, version: Version) -> Iterator[Registry]:
    with Mock(version, TOKEN_TTL_S) as mock:
        yield Registry(mock.url, ADMIN, ADMIN_PASSWORD)
    for gap in sorted(mock.nacos.gaps):
        suite.expect(False, f"mock {version} cannot answer {gap}")


def round_trip_with_mock(suite: Suite, binary: Path, seed: int) -> None:
    """Two relays stand for two nodes of the mock. The first one freezes for longer than a request may take."""

    def freeze() -> None:
        first.is_open.clear()
        time.sleep(12)
        first.is_open.set()

    with mocked(suite, NACOS_2_5) as nacos, suite.case(f"round trip, seed {seed}") as case:
        first, second = Relay(case, nacos.url, seed), Relay(case, nacos.url, seed)
        cluster = case.enter_context(Cluster(binary, case.folder, 3))
        case.note(RoundTrip(cluster, nacos, [first.url, second.url], seed, 3).run_and_explain([], freeze))


def round_trip_with_real(suite: Suite, options: argparse.Namespace, login: tuple[str, str]) -> None:
    """The workload uses the last node, so `--restart` must kill another one."""
    urls, seed = options.nacos.split(","), options.workload_seed
    zone = ["--timezone", options.timezone] if options.timezone else []
    database = [options.database, *zone] if options.database else []

    def restart() -> None:
        if options.restart:
            subprocess.run(options.restart, shell=True, check=True)

    with suite.case(f"round trip, seed {seed}") as case:
        delayed = [Relay(case, url, seed).url for url in urls]
        cluster = case.enter_context(Cluster(options.server, case.folder, 3))
        case.note(RoundTrip(cluster, Registry(urls[-1], *login), delayed, seed, 10).run_and_explain(database, restart))


def play(suite: Suite, binary: Path, nacos: Registry, title: str, script: Script, names: list[str]) -> None:
    began = time.monotonic()
    errors: list[Exception] = []

    def advance(said: Output | None, name: str) -> None:
        try:
            next(cases[name]) if said is None else cases[name].send(said)
        except Exception as error:
            del cases[name]
            if not isinstance(error, StopIteration | Skipped):
                errors.append(error)
            suite.record(f"{title}: {name}", began, None if isinstance(error, StopIteration) else error)

    folder = Path(tempfile.mkdtemp(prefix=f"{script.STEPS[0].__name__}-", dir=suite.folder))
    settings = WITHOUT_HEALTH_CHECKS if script is importing else {}
    with Cluster(binary, folder, 1, **settings) as cluster, contextlib.ExitStack() as cleanup:
        scenario = Scenario(cluster, nacos, cleanup)
        cases = {case.__name__: case(scenario) for case in script.CASES if case.__name__ in names}
        for step in [None, *script.STEPS]:
            parallel(partial(advance, step(scenario) if step else None), list(cases))
        assert not cases, f"these cases wait for a command that their scenario does not have: {list(cases)}"
        if errors:
            suite.say(f"{title}: the end of the node's log:\n{cluster.node.logged[-3000:]}")
