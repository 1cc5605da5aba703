"""Compares what applications saw with what was true."""

import enum
import itertools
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
class PairScore:
    """For how many seconds the lists of one consumer were wrong about one provider."""

    # The provider was running, but the consumer had not yet learned of it.
    never_listed_s: float
    # The provider was running, and the consumer had it and then lost it.
    removed_s: float
    dead_s: float
    disabled_s: float


# The figures of a run by name. One that does not apply to the scenario is absent.
Score = dict[str, float]


def summarize(pairs: list[PairScore]) -> Score:
    """The sums over all pairs, and the seconds of the worst pair."""
    missing = [pair.never_listed_s + pair.removed_s for pair in pairs]
    return {
        "never_listed_s": sum(pair.never_listed_s for pair in pairs),
        "removed_s": sum(pair.removed_s for pair in pairs),
        "dead_s": sum(pair.dead_s for pair in pairs),
        "disabled_s": sum(pair.disabled_s for pair in pairs),
        "longest_missing_s": max(missing),
        "longest_never_listed_s": max(pair.never_listed_s for pair in pairs),
        "longest_removed_s": max(pair.removed_s for pair in pairs),
        "longest_dead_s": max(pair.dead_s for pair in pairs),
    }


def periods(timeline: Timeline[T], matches: Callable[[T], bool]) -> list[Period]:
    """The uninterrupted periods in which the value matched. The last value lasts forever."""
    runs = itertools.groupby(timeline, lambda change: matches(change[1]))
    changes = [(next(run)[0], has_matched) for has_matched, run in runs]
    ends = [start for start, _ in changes[1:]] + [math.inf]
    return [(start, end) for (start, has_matched), end in zip(changes, ends) if has_matched]


def duration(parts: Iterable[Period], window: Period) -> float:
    """The time within the window that at least one of the periods covers."""
    covered_until, window_end = window
    total = 0.0
    for start, end in sorted(parts):
        total += max(0, min(end, window_end) - max(start, covered_until))
        covered_until = max(covered_until, end)
    return total


def score_pair(address: str, history: Timeline[Expectation], lists: Timeline[set[str]], window: Period) -> PairScore:
    """Compares the lists of one consumer with the history of one provider."""
    present = periods(lists, lambda addresses: address in addresses)
    absent = periods([(0, set()), *lists], lambda addresses: address not in addresses)

    def expecting(expected: Expectation) -> list[Period]:
        return periods(history, lambda expectation: expectation is expected)

    def seconds(wrong: Iterable[Period], expected: Period) -> float:
        start, end = expected
        return duration(wrong, (max(start + PROPAGATION_S, window[0]), min(end, window[1])))

    lives = expecting(Expectation.LISTED)
    return PairScore(
        never_listed_s=sum(seconds((gap for gap in absent if gap[0] < life[0]), life) for life in lives),
        removed_s=sum(seconds((gap for gap in absent if gap[0] >= life[0]), life) for life in lives),
        dead_s=sum(seconds(present, period) for period in expecting(Expectation.GONE)),
        disabled_s=sum(seconds(present, period) for period in expecting(Expectation.DISABLED)),
    )


def stale_periods(contents: Timeline[str], published_at: float, content: str) -> list[Period]:
    """The periods in which one listener did not have the content of a publish."""
    due = published_at + PROPAGATION_S
    stale = periods([(0, ""), *contents], lambda received: received != content)
    return [(max(start, due), end) for start, end in stale if end > due]
