"""Runs each case with each of its server versions, and prints the results."""

import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from commands import must
from mock.versions import Version

from . import irregular_data, remote_commands, transfers
from .fixture import Case, Fixture

CASES = remote_commands.CASES | transfers.CASES | irregular_data.CASES
NAMES = [case.__name__ for case in CASES]
# More workers would take CPU time from the scenarios, which run at the same time and have deadlines.
WORKERS = 2


def run(binary: Path, names: list[str]) -> int:
    """Runs the named cases, or all, and returns the number of failures."""
    chosen = [case for case in CASES if not names or case.__name__ in names]
    with ThreadPoolExecutor(WORKERS) as threads:
        results = [threads.submit(passes, binary, case, version) for case in chosen for version in CASES[case]]
    return sum(not result.result() for result in results)


def passes(binary: Path, case: Case, version: Version) -> bool:
    began, title = time.monotonic(), f"mock {version}: {case.__name__}"
    try:
        with tempfile.TemporaryDirectory(prefix="migration-") as directory, ExitStack() as cleanup:
            fixture = Fixture(binary, Path(directory), version, cleanup)
            try:
                case(fixture)
            finally:
                # An unknown request is the likely cause of any other failure, so it takes precedence.
                gaps = sorted(gap for remote in fixture.remotes for gap in remote.nacos.gaps)
                must(not gaps, f"the mock cannot answer {gaps}")
    except (RuntimeError, OSError, LookupError, subprocess.SubprocessError) as error:
        print(f"{title}: FAILED: {error if isinstance(error, RuntimeError) else repr(error)}\n", end="", flush=True)
        return False
    print(f"{title}: passed after {time.monotonic() - began:.0f} s\n", end="", flush=True)
    return True
