"""The command line of a suite, its cases, and its verdict."""

import argparse
import contextlib
import os
import re
import shutil
import sys
import tempfile
import time
import traceback
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Self

ROOT = Path(__file__).resolve().parents[4]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).absolute()


def choose(names: str | None, known: Collection[str]) -> list[str]:
    """The names of a comma-separated list, or all known ones if there is no list."""
    chosen = names.split(",") if names else list(known)
    if unknown := [name for name in chosen if name not in known]:
        sys.exit(f"unknown: {', '.join(unknown)}; there are {', '.join(known)}")
    return chosen


def parser(about: str | None, profile: str, parts: Collection[str] = ()) -> argparse.ArgumentParser:
    """A parser with `--server`, which defaults to the build of this profile, and with `--only` if there are parts."""
    found = argparse.ArgumentParser(description=about)
    default = TARGET / profile / "rnacos"
    found.add_argument("--server", type=lambda path: Path(path).resolve(), default=default, help="binary (%(default)s)")
    if parts:
        names = ",".join(parts)
        found.add_argument("--only", type=lambda text: choose(text, parts), default=names, help=f"some of {names}")
    return found


class Skipped(Exception):
    """A case does not apply to this server. A missing tool is a failure instead."""


class Case(contextlib.ExitStack):
    """The directory of a case, its cleanup, and the figures to print with its result."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder = folder
        self.notes: list[str] = []
        folder.mkdir(exist_ok=True)

    def note(self, text: str | None) -> None:
        self.notes += [text] if text else []


class Suite:
    """Collects results from any thread. The end of its `with` block prints the verdict and exits.

    A run fails if anything failed, or if nothing passed. Its directory is then kept.
    """

    def __init__(self, name: str, keep: Path | None = None) -> None:
        self.folder, self.is_kept = (keep or Path(tempfile.mkdtemp(prefix=f"rnacos-{name}-"))).absolute(), bool(keep)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.results: list[bool] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, Exception):
            self.expect(False, f"the run was aborted: {describe(error)}")
        elif error:
            return
        if not self.results:
            self.expect(False, "no case ran")
        failed = self.results.count(False)
        self.say(f"{self.results.count(True)} passed, {failed} failed" + (f"; logs: {self.folder}" if failed else ""))
        if not failed and not self.is_kept:
            shutil.rmtree(self.folder, ignore_errors=True)
        sys.exit(1 if failed else 0)

    def say(self, line: str) -> None:
        # A single write, so that the lines of threads do not mix.
        print(f"{line}\n", end="", flush=True)

    def expect(self, holds: object, failure: str) -> None:
        """Records a result. The run continues, so that it reports all failures."""
        self.results.append(bool(holds))
        if not holds:
            self.say(f"FAILED  {failure}")

    @contextlib.contextmanager
    def case(self, name: str) -> Iterator[Case]:
        """Runs the block as a case, which fails if it raises an error."""
        began, case = time.monotonic(), Case(self.folder / re.sub(r"[^\w.]+", "-", name))
        try:
            with case:
                yield case
        except Exception as error:
            self.record(name, began, error)
        else:
            self.record(name, began, None, case.notes)

    def record(self, name: str, began: float, error: Exception | None, notes: Collection[str] = ()) -> None:
        """Prints and counts the result of a case that began at this monotonic time."""
        if isinstance(error, Skipped):
            self.say(f"SKIPPED {name}: {error}")
        elif error:
            self.expect(False, f"{name}: {describe(error)}")
        else:
            self.results.append(True)
            self.say(f"ok      {name} ({time.monotonic() - began:.0f} s) {'; '.join(notes)}".rstrip())


def describe(error: Exception) -> str:
    """The harness raises RuntimeError with an explanation. Any other error needs its traceback."""
    return str(error) if isinstance(error, RuntimeError) else "".join(traceback.format_exception(error))
