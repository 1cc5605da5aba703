"""Runs each case with each of its server versions, and prints the results."""

from pathlib import Path

from mock.versions import Version
from testkit import Suite, check, parallel

from . import irregular_data, remote_commands, transfers
from .fixture import Case, Fixture

CASES = remote_commands.CASES | transfers.CASES | irregular_data.CASES
NAMES = [case.__name__ for case in CASES]
# More workers would take CPU time from the scenarios, which run at the same time and have deadlines.
WORKERS = 2


def run(suite: Suite, binary: Path, names: list[str]) -> None:
    def run_one(test: Case, version: Version) -> None:
        with suite.case(f"mock {version}: {test.__name__}") as case:
            fixture = Fixture(binary, case.folder, version, case)
            try:
                test(fixture)
            finally:
                # An unknown request is the likely cause of any other failure, so it takes precedence.
                gaps = sorted(gap for remote in fixture.remotes for gap in remote.nacos.gaps)
                check(not gaps, f"the mock cannot answer {gaps}")

    runs = [(test, version) for test in CASES if test.__name__ in names for version in CASES[test]]
    parallel(lambda one: run_one(*one), runs, WORKERS)
