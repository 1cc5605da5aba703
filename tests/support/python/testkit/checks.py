"""Assertions, waiting, and work in other threads."""

import contextlib
import threading
import time
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

T = TypeVar("T")
Errors = tuple[type[Exception], ...]


class CheckFailed(RuntimeError):
    """The server did something wrong."""


class WaitTimeout(RuntimeError):
    """A state that the test needs was not reached in time."""


def short(value: object) -> str:
    text = repr(value)
    return text if len(text) <= 1000 else f"{text[:900]}... ({len(text):,} characters)"


def check(holds: object, message: str) -> None:
    if not holds:
        raise CheckFailed(message)


def equal(found: object, wanted: object, what: str = "result") -> None:
    if found != wanted:
        raise CheckFailed(f"{what}: {short(found)}, wanted {short(wanted)}")


def eventually(
    what: str,
    read: Callable[[], T],
    wanted: Any = bool,
    within: float = 60,
    pause: float = 0.2,
    retried: Errors = (),
    failure: type[Exception] = CheckFailed,
) -> T:
    """Returns the first result that equals `wanted`, or that this function accepts. It ignores `retried` errors."""
    deadline = time.monotonic() + within
    while True:
        try:
            found = read()
            if wanted(found) if callable(wanted) else found == wanted:
                return found
            last = short(found) + ("" if callable(wanted) else f", wanted {short(wanted)}")
        except retried as error:
            last = str(error)
        if time.monotonic() > deadline:
            raise failure(f"{what}: not within {within:.0f} s; last result: {last}")
        time.sleep(pause)


def wait(what: str, holds: Callable[[], T], within: float = 60, pause: float = 0.2, retried: Errors = ()) -> T:
    """Returns the first true result."""
    return eventually(what, holds, bool, within, pause, retried, WaitTimeout)


def parallel(function: Callable[[Any], T], items: Collection[Any], workers: int = 0) -> list[T]:
    """Calls the function for each item, by default for all at the same time."""
    with ThreadPoolExecutor(workers or len(items) or 1) as pool:
        return list(pool.map(function, items))


@contextlib.contextmanager
def repeating(action: Callable[[], object], pause: float) -> Iterator[None]:
    """Repeats the action in a thread until the `with` block exits, which also raises its error."""
    done = threading.Event()

    def repeat() -> None:
        while not done.wait(pause):
            action()

    with ThreadPoolExecutor(1) as pool:
        thread = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
    thread.result()
