"""Compares what applications saw with what was true."""

import enum
import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypeVar

T = TypeVar("T")
# Values in order, each with the monotonic time from which it applied.
Timeline = list[tuple[float, T]]
Period = tuple[float, float]

# A change may take this long to reach an application.
PROPAGATION_S = 2


class Expectation(enum.Enum):
    """Whether consumers should use a provider."""

    LISTED = enum.auto()
    # It has exited, or it is draining before its exit.
    GONE = enum.auto()
    # It keeps running, but was disabled before the fault.
    DISABLED = enum.auto()
    # A request that changes it is in flight.
    UNKNOWN = enum.auto()


@dataclass
class Score:
    """The result of a run. Seconds are summed over pairs of a consumer and a provider, or over listeners."""

    missing_s: float = 0
    dead_s: float = 0
    disabled_s: float = 0
    # The seconds of the worst pair.
    longest_missing_s: float = 0
    longest_dead_s: float = 0
    stale_s: float = 0
    failed_calls: int = 0
    lost_publishes: int = 0
    # The share of the machine's CPU time that was in use, in percent.
    cpu_percent: float = 0


def periods(timeline: Timeline[T], matches: Callable[[T], bool]) -> list[Period]:
    """The periods in which the value matched. The last value lasts forever."""
    ends = [start for start, _ in timeline[1:]] + [math.inf]
    return [(start, end) for (start, value), end in zip(timeline, ends) if matches(value)]


def duration(parts: Iterable[Period], window: Period) -> float:
    """The time within the window that at least one of the periods covers."""
    covered_until, window_end = window
    total = 0.0
    for start, end in sorted(parts):
        total += max(0, min(end, window_end) - max(start, covered_until))
        covered_until = max(covered_until, end)
    return total


def wrong_seconds(
    address: str, history: Timeline[Expectation], expected: Expectation, lists: Timeline[set[str]], window: Period
) -> float:
    """For how long the lists of one consumer contradicted this expectation for one provider."""
    must_be_listed = expected is Expectation.LISTED
    wrong = periods(lists, lambda addresses: (address in addresses) != must_be_listed)
    return sum(
        duration(wrong, (max(start + PROPAGATION_S, window[0]), min(end, window[1])))
        for start, end in periods(history, lambda expectation: expectation is expected)
    )


def stale_periods(contents: Timeline[str], published_at: float, content: str) -> list[Period]:
    """The periods in which one listener did not have the content of a publish."""
    due = published_at + PROPAGATION_S
    stale = periods([(0, ""), *contents], lambda received: received != content)
    return [(max(start, due), end) for start, end in stale if end > due]
