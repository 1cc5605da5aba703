"""The notation of a sequence. A step is `CLIENT VERB name=value ...`."""

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Self

# What a step yields: its `answer` and, unless it only reads, what each application sees afterwards.
Observation = dict[str, Any]

NAMING_READS = {"list", "instance", "services", "service", "catalog", "overview", "subscribers"}
CONFIG_READS = {"get", "detail", "beta", "history", "search", "changed", "export", "namespaces"}


@dataclass(frozen=True)
class Step:
    text: str
    client: str
    verb: str
    values: dict[str, str]

    @classmethod
    def parse(cls, text: str) -> Self:
        client, verb, *pairs = text.split()
        return cls(text, client, verb, dict(pair.split("=") for pair in pairs))

    @property
    def is_read(self) -> bool:
        return self.verb in NAMING_READS or self.verb in CONFIG_READS

    @property
    def service(self) -> str:
        return self.values.get("svc", "s")

    @property
    def data_id(self) -> str:
        return self.values.get("id", "c")


@dataclass(frozen=True)
class RecordedStep:
    step: Step
    observation: Observation

    @property
    def was_rejected(self) -> bool:
        return bool(self.observation["answer"] == "rejected")


@dataclass(frozen=True)
class Difference:
    """One value that differs after the last step of `history`."""

    history: list[RecordedStep]
    key: str
    nacos: Any
    rnacos: Any

    @property
    def step(self) -> Step:
        return self.history[-1].step

    def __str__(self) -> str:
        writes = [recorded.step.text for recorded in self.history[:-1] if not recorded.step.is_read]
        steps = "; ".join([*writes, self.step.text])
        return f"{steps}\n    {self.key}: Nacos {self.nacos}, rnacos {self.rnacos}"


class Rejected(Exception):
    """The server responded with an error. The argument is its status or code."""


def is_http(client: str) -> bool:
    return client.startswith("v")


def parse_metadata(text: str) -> dict[str, str]:
    return dict(pair.split(":") for pair in text.split(",") if pair)


def md5(text: str) -> str:
    return hashlib.md5(text.encode()).hexdigest() if text else ""


def summarize(items: Iterable[str]) -> list[str] | str:
    """Sorts a list. A long one is replaced by its length and hash."""
    ordered = sorted(items)
    if len(ordered) < 30:
        return ordered
    return f"{len(ordered)} items, {md5(str(ordered))[:6]}"
