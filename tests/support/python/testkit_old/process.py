"""Child processes, and waiting for their state."""

import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Self, TypeVar

T = TypeVar("T")


def wait(
    what: str,
    holds: Callable[[], T],
    within: float = 60,
    pause: float = 0.2,
    retried: tuple[type[Exception], ...] = (),
) -> T:
    """Returns the first true result. An error in `retried` means that the state is not reached yet."""
    deadline = time.monotonic() + within
    while True:
        cause = ""
        try:
            if found := holds():
                return found
        except retried as error:
            cause = f": {error}"
        if time.monotonic() > deadline:
            raise WaitTimeout(f"{what}: not within {within:.0f} s{cause}")
        time.sleep(pause)


class WaitTimeout(RuntimeError, TimeoutError):
    """A state was not reached in time."""


class Process:
    """A child process that logs to a file, and stops when the `with` block exits."""

    def __init__(self, command: list[str], log: Path, environment: dict[str, str], cwd: Path | None = None) -> None:
        self.log = log
        with log.open("ab") as out:
            self.child = subprocess.Popen(
                command, cwd=cwd, env=environment, stdin=subprocess.DEVNULL, stdout=out, stderr=out
            )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def is_running(self) -> bool:
        return hasattr(self, "child") and self.child.poll() is None

    def end(self, how: signal.Signals = signal.SIGTERM, within: float = 90) -> None:
        if self.is_running:
            self.child.send_signal(how)
            self.child.wait(within)

    def kill(self) -> None:
        self.end(signal.SIGKILL)

    def stop(self, within: float = 20) -> int | None:
        """Sends SIGTERM. Returns the exit code, or None if the process had to be killed."""
        try:
            self.end(within=within)
            return self.child.returncode
        except subprocess.TimeoutExpired:
            self.kill()
            return None

    def must_run(self) -> None:
        if self.child.poll() is not None:
            raise RuntimeError(f"ended with {self.child.returncode}: {self.log.read_text(errors='replace')[-2000:]}")
