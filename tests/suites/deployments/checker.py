"""Compares what the queries and subscribers of a consumer receive with the model."""

import json
import time
from collections import Counter, defaultdict
from typing import Any

from applications import Consumer, parse
from model import NOT_FOUND, Answer, Entry, Namespace, ServerEntry, TextEntry
from operator_api import LABEL, Operator

# The invariants, which README.md describes.
AVAILABILITY = "availability"
UNIQUE_NAMES = "unique names"
ISOLATION = "isolation"
ROLLBACK = "rollback"

QUERY_SECONDS = 10
# The SDKs poll their subscriptions every 10 s.
SUBSCRIBER_SECONDS = 35


class Violation(RuntimeError):
    def __init__(self, invariant: str, details: str) -> None:
        super().__init__(f"{invariant}: {details}")
        self.invariant = invariant


class Checker:
    def __init__(self, consumer: Consumer, operator: Operator, foreign_host: str) -> None:
        self.consumer = consumer
        self.operator = operator
        self.foreign_host = foreign_host
        # By entry: the answers that were correct at some time during this step, and during the previous one.
        self.recent: dict[str, set[Answer]] = defaultdict(set)
        self.previous: dict[str, set[Answer]] = defaultdict(set)
        # By entry: the number of notifications that were checked, and the result of the last query.
        self.checked: dict[str, int] = defaultdict(int)
        self.served: dict[str, Answer] = defaultdict(lambda: NOT_FOUND)
        # How often each limit of an SDK has affected a subscriber.
        self.sdk_limits: Counter[str] = Counter()

    def allow(self, namespace: Namespace) -> None:
        """Records a state that clients may see in the middle of a step."""
        for entry in namespace.entries():
            self.recent[str(entry)] |= entry.allowed()

    def check(self, namespace: Namespace, is_after_restore: bool = False) -> None:
        """While providers register with a restored node, subscribers may receive any subset of them."""
        self.allow(namespace)
        check_unique("stored MCP servers", self.operator.stored_names())
        for entry in namespace.entries():
            self.check_query(entry)
        self.check_label(namespace.prompt)

        for entry in (namespace.weather, namespace.travel, namespace.maps, namespace.prompt):
            self.check_subscriber(entry, is_after_restore)
        self.previous = self.recent
        self.recent = defaultdict(set)
        self.allow(namespace)

    def check_lists(self) -> None:
        check_unique("MCP servers", self.operator.listed_names("mcp"))
        check_unique("agents", self.operator.listed_names("agent"))

    def check_query(self, entry: Entry) -> None:
        deadline = time.monotonic() + QUERY_SECONDS
        while True:
            answer = self.validate(entry, "a query", self.consumer.query(entry), self.recent[str(entry)])
            if answer in entry.allowed():
                break
            if time.monotonic() > deadline:
                raise self.violation(entry, "a query", answer)
            time.sleep(0.5)

        self.served[str(entry)] = answer
        if isinstance(entry, TextEntry):
            entry.settle(answer.value)

    def check_label(self, prompt: TextEntry) -> None:
        """A label keeps its version, even after a rollback."""
        if prompt.labelled is None:
            return
        version = prompt.versions[prompt.labelled]
        expected = Answer(version.text) if version.is_online else NOT_FOUND
        answer = parse(prompt, self.consumer.query(prompt, label=LABEL))
        if answer != expected:
            raise Violation(ROLLBACK, f"the label of {prompt} returned {answer} instead of {expected}")

    def check_readable(self, entry: ServerEntry, number: str) -> None:
        """A version that was rolled back stays readable by its number."""
        # The Python SDK cannot ask for a version of an agent.
        if entry.kind == "mcp" and parse(entry, self.consumer.query(entry, version=number)).value != number:
            raise Violation(ROLLBACK, f"version {number} of {entry} is not readable after its rollback")

    def check_subscriber(self, entry: Entry, is_after_restore: bool) -> None:
        key = str(entry)
        served = self.served[key]
        # The SDKs do not report that an MCP server or agent is gone, and Python cannot subscribe to a missing one.
        is_missing = served == NOT_FOUND and isinstance(entry, ServerEntry)
        if is_missing and self.checked[key] == 0:
            return

        deadline = time.monotonic() + SUBSCRIBER_SECONDS
        while True:
            notifications = self.consumer.notifications(entry)
            if not is_after_restore:
                for response in notifications[self.checked[key] :]:
                    self.validate(entry, "the subscriber", response, self.recent[key] | self.previous[key])
            self.checked[key] = len(notifications)

            last = parse(entry, notifications[-1])
            if is_missing or (last.value == served.value and last in entry.allowed()):
                return
            may_miss_return = entry.kind == "agent" and self.consumer.language == "java"
            if may_miss_return and is_cached(served, [parse(entry, one) for one in notifications]):
                self.sdk_limits["checks with a Java agent subscriber behind"] += 1
                return
            if time.monotonic() > deadline:
                if not self.consumer.resume(entry):
                    raise self.violation(entry, "the subscriber", last)
                self.sdk_limits["subscriptions that the Python SDK has ended"] += 1
                deadline = time.monotonic() + SUBSCRIBER_SECONDS
            time.sleep(1)

    def validate(self, entry: Entry, who: str, response: Any, allowed: set[Answer]) -> Answer:
        answer = parse(entry, response)
        if isinstance(entry, ServerEntry) and self.foreign_host in json.dumps(response):
            # The model has a foreign address only in a version whose copy was confirmed.
            confirmed = [version.number for version in entry.versions.values() if self.is_foreign(version.address)]
            confirmed += [one.value for one in allowed if any(map(self.is_foreign, one.addresses))]
            if answer.value not in confirmed:
                raise Violation(ISOLATION, f"{who} got an address of another namespace from {entry}: {response}")
        if answer not in allowed:
            raise self.violation(entry, who, answer)
        return answer

    def is_foreign(self, address: str | None) -> bool:
        return address is not None and address.startswith(f"{self.foreign_host}:")

    def violation(self, entry: Entry, who: str, answer: Answer) -> Violation:
        invariant = ROLLBACK if entry.is_rejected(answer) else AVAILABILITY
        expected = " or ".join(sorted(map(repr, entry.allowed())))
        return Violation(invariant, f"{who} got {answer} from {entry} instead of {expected}")


def check_unique(what: str, names: list[str]) -> None:
    if len(set(names)) < len(names):
        raise Violation(UNIQUE_NAMES, f"the {what} are {sorted(names)}")


def is_cached(answer: Answer, received: list[Answer]) -> bool:
    """An SDK keeps the last response for each version, and does not notify its subscribers of an equal one."""
    return [one for one in received if one.value == answer.value][-1:] == [answer]
