"""Records the actions under traffic and the responses that consumers received, and checks them.

A subject is a service or a config. Its value is what an application gets for it, and must be the same on both sides.
All times are those of the wall clock, which the JVMs share.
"""

import statistics
import time
from collections import defaultdict
from dataclasses import dataclass, field
from itertools import groupby

from applications import Call
from testkit import Suite

LIMIT_SECONDS = 3.0
POLLED_LIMIT_SECONDS = 15.0
NACOS, RNACOS = "Nacos", "rnacos"


@dataclass
class Change:
    """A change made at `side` between `began` and `done`."""

    what: str
    side: str
    began: float
    done: float
    value: object


@dataclass
class Sample:
    asked: float
    answered: float
    value: object


@dataclass
class Span:
    what: str
    began: float
    ended: float = float("inf")


@dataclass
class Timeline:
    # Subjects whose changes at Nacos the sync task finds only in complete lists.
    polled: set[str]
    # By subject.
    changes: dict[str, list[Change]] = field(default_factory=lambda: defaultdict(list))
    # By side and subject.
    samples: dict[tuple[str, str], list[Sample]] = field(default_factory=lambda: defaultdict(list))
    # By port: when its provider was offline or deregistered.
    absences: dict[int, list[Span]] = field(default_factory=lambda: defaultdict(list))
    # Each span lasts until both registries return correct data again.
    restarts: list[Span] = field(default_factory=list)

    def is_settled(self, since: float) -> bool:
        """Whether both sides have given the right answers to requests after this time."""
        lasts = [(samples[-1], self.changes[subject][-1]) for (_, subject), samples in list(self.samples.items())]
        return all(sample.asked > since and sample.value == change.value for sample, change in lasts)

    def is_restart(self, began: float, ended: float) -> bool:
        return any(span.began <= ended and began <= span.ended for span in self.restarts)

    def check_changes(self, suite: Suite) -> None:
        """Each change arrives in time on both sides, and then stays."""
        delays: dict[str, list[float]] = defaultdict(list)
        for (side, subject), samples in self.samples.items():
            changes = self.changes[subject]
            for change, until in zip(changes, [later.began for later in changes[1:]] + [float("inf")]):
                seen = [sample for sample in samples if change.began <= sample.asked and sample.answered < until]
                what = f"{clock(change.done)} {change.what}: {subject} at {side}"
                arrival = arrival_of(change, seen)
                if not arrival:
                    last = seen[-1].value if seen else "unknown"
                    suite.expect(False, f"{what} is still {last} instead of {change.value}")
                    continue
                delay = max(0, arrival.answered - change.done)
                if not self.is_restart(change.done, arrival.answered):
                    limit = POLLED_LIMIT_SECONDS if subject in self.polled and change.side == NACOS else LIMIT_SECONDS
                    suite.expect(delay <= limit, f"{what} is right only after {delay:.1f} s")
                    if change.side not in ("", side):
                        delays[f"changes of {subject} from {change.side} to {side}"].append(delay)
                later = [sample for sample in seen if sample.asked > arrival.asked]
                self.check_regressions(f"{what} was {change.value}", change.value, later, suite)
        for what, all in sorted(delays.items()):
            print(f"move: {len(all)} {what}: median {statistics.median(all):.1f} s, at most {max(all):.1f} s")

    def check_regressions(self, what: str, right: object, samples: list[Sample], suite: Suite) -> None:
        calm = [sample for sample in samples if not self.is_restart(sample.asked, sample.answered)]
        for value, group in groupby(calm, lambda sample: sample.value):
            wrong = list(group)
            when = f"from {clock(wrong[0].asked)} to {clock(wrong[-1].answered)}"
            suite.expect(value == right, f"{what}, but {value} {when}")

    def check_calls(self, consumer: str, side: str, calls: list[Call], suite: Suite) -> None:
        """No call fails, and none reaches a provider that has been offline for longer than the limit."""
        failed = [call for call in calls if not call.result.isdigit()]
        excused = self.first_after_restarts(failed) if side == NACOS else []
        for call in excused:
            print(f"move: {clock(call.began)} {consumer}: the restarted Nacos gave one call an empty list")
        for call, count in bursts([call for call in failed if call not in excused]):
            during = " during a restart" if self.is_restart(call.began, call.began) else ""
            suite.expect(False, f"{clock(call.began)} {count} calls of {consumer} fail{during}: {call.result[:300]}")
        latest = 0.0
        for port, absences in self.absences.items():
            reached = [call.began for call in calls if call.result == str(port)]
            for span in absences:
                late = max((began - span.began for began in reached if span.began < began < span.ended), default=0)
                latest = max(latest, late)
                what = f"{clock(span.began)} {span.what}: {consumer} still calls {port} after {late:.1f} s"
                suite.expect(late <= LIMIT_SECONDS, what)
        pause = max((later.began - call.began for call, later in zip(calls[1:], calls[2:])), default=0)
        providers = len({call.result for call in calls if call.result.isdigit()})
        suite.expect(providers > 1, f"{consumer} has reached {providers} providers")
        print(
            f"move: {consumer}: {len(calls)} calls, {len(failed)} failed, longest pause {pause:.1f} s; "
            f"the last call to an offline provider came after {latest:.1f} s",
        )

    def first_after_restarts(self, failed: list[Call]) -> list[Call]:
        """The Java client subscribes again with the first call after it has reconnected. That call gets the list of
        the restarted Nacos even if it is empty. This happens without rnacos too, and no setting prevents it."""
        empty = [call for call in failed if "No instances available" in call.result]
        spans = [span for span in self.restarts if span.what == NACOS]
        return [call for span in spans for call in [one for one in empty if span.began < one.began < span.ended][:1]]


def arrival_of(change: Change, samples: list[Sample]) -> Sample | None:
    """The first right answer after which there is no wrong one within the limit."""
    wrong = [one.asked for one in samples if one.value != change.value and one.asked < change.done + LIMIT_SECONDS]
    return next((one for one in samples if one.value == change.value and one.asked > max(wrong, default=0)), None)


def bursts(calls: list[Call]) -> list[tuple[Call, int]]:
    """The first call and the number of calls of each series without a pause of 5 s."""
    series: list[list[Call]] = []
    for call in calls:
        if not series or call.began - series[-1][-1].began > 5:
            series.append([])
        series[-1].append(call)
    return [(calls[0], len(calls)) for calls in series]


def clock(seconds: float) -> str:
    return f"{time.strftime('%H:%M:%S', time.localtime(seconds))}.{int(seconds * 10) % 10}"
