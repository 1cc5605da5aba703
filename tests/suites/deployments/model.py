"""What clients may receive from one namespace. The model knows the rules of the guides, and nothing of the server."""

from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple


class Rejected(Enum):
    """Whether an operator has rejected a version or a text. With `MAYBE`, the rules allow both outcomes."""

    NO = "no"
    MAYBE = "maybe"
    YES = "yes"


class Answer(NamedTuple):
    """What a client has received: the version of an MCP server or agent, or the text of a prompt or skill."""

    value: str
    addresses: frozenset[str] = frozenset()
    is_latest: bool = True

    def __repr__(self) -> str:
        addresses = f" at {' '.join(sorted(self.addresses))}" if self.addresses else ""
        return f"<{self.value}{addresses}{'' if self.is_latest else ', not flagged as the latest'}>"


NOT_FOUND = Answer("not found")


@dataclass
class ServerVersion:
    number: str
    # The version whose providers serve this one, or None if it has a fixed address.
    provided_by: str | None
    # The fixed address, or the address in the card of an agent.
    address: str | None = None
    is_online: bool = True
    rolled_back: Rejected = Rejected.NO
    # Bounds of its position in the order of releases. Marking or copying a version may count as a release.
    released_min: int = 0
    released_max: int = 0

    def outranks(self, other: "ServerVersion") -> bool:
        """Whether clients must get this version rather than the other, if both run and the latest does not."""
        if self.rolled_back is Rejected.NO and other.rolled_back is Rejected.YES:
            return True
        if self.rolled_back is not Rejected.NO and other.rolled_back is not Rejected.YES:
            return False
        return self.released_min > other.released_max


@dataclass
class ServerEntry:
    """An MCP server or an agent."""

    kind: str
    name: str
    versions: dict[str, ServerVersion] = field(default_factory=dict)
    # The versions that may be marked as the latest.
    marks: set[str] = field(default_factory=set)
    deleted: set[str] = field(default_factory=set)
    # The registered addresses by version.
    providers: dict[str, set[str]] = field(default_factory=dict)
    clock: int = 0

    def __str__(self) -> str:
        return f"{self.kind}/{self.name}"

    def online(self) -> list[ServerVersion]:
        return [version for version in self.versions.values() if version.is_online]

    def addresses(self, version: ServerVersion) -> set[str]:
        """The addresses at which a version runs."""
        if version.provided_by is None:
            return {version.address} if version.address else set()
        return self.providers.get(version.provided_by, set())

    def allowed(self) -> set[Answer]:
        """The correct responses to a client that names no version."""
        answers = {answer for version in self.servable() for answer in self.answers(version)}
        is_running = any(self.addresses(version) for version in self.online())
        if not is_running and all(version.rolled_back is not Rejected.NO for version in self.online()):
            answers.add(NOT_FOUND)
        return answers

    def servable(self) -> list[ServerVersion]:
        marked = [version for version in self.online() if version.number in self.marks]
        running = [version for version in self.online() if self.addresses(version)]
        if not running:
            return marked

        found = [version for version in marked if version in running and version.rolled_back is not Rejected.YES]
        if not marked or any(version not in running or version.rolled_back is not Rejected.NO for version in marked):
            found += [version for version in running if not any(other.outranks(version) for other in running)]
        return found

    def answers(self, version: ServerVersion) -> list[Answer]:
        addresses = self.addresses(version)
        if self.kind == "mcp":
            return [Answer(version.number, frozenset(addresses))]
        # A card has one address. Without providers, it is the one that was released.
        return [Answer(version.number, frozenset([one])) for one in addresses or [str(version.address)]]

    def is_rejected(self, answer: Answer) -> bool:
        version = self.versions.get(answer.value)
        return version is not None and (not version.is_online or version.rolled_back is Rejected.YES)

    def release(self, version: ServerVersion, as_latest: bool) -> None:
        """Releasing a known version changes nothing."""
        if version.number in self.versions:
            return
        if as_latest or not self.online():
            self.marks = {version.number}
        elif all(other.rolled_back is not Rejected.NO for other in self.online()):
            self.marks.add(version.number)
        self.clock += 1
        version.released_min = version.released_max = self.clock
        self.versions[version.number] = version

    def may_mark(self, number: str) -> None:
        """Records an action that may make a version the latest."""
        self.clock += 1
        self.versions[number].released_max = self.clock
        self.marks.add(number)

    def roll_back(self, bad: str, target: str) -> None:
        for version in self.versions.values():
            is_skipped = ordinal(target) < ordinal(version.number) < ordinal(bad) or version.number in self.marks
            if is_skipped and version.rolled_back is Rejected.NO:
                version.rolled_back = Rejected.MAYBE
        self.versions[bad].rolled_back = Rejected.YES
        self.versions[target].rolled_back = Rejected.NO
        self.marks.clear()
        self.may_mark(target)

    def markable(self) -> set[str]:
        """The versions that the server may choose as the latest if it has none."""
        return {version.number for version in self.online() if version.rolled_back is not Rejected.YES}

    def withdraw(self, number: str) -> None:
        self.versions[number].is_online = False
        if number not in self.marks:
            return
        self.marks.remove(number)
        self.marks |= self.markable()
        if all(version.rolled_back is not Rejected.NO for version in self.online()):
            self.marks |= {version.number for version in self.online()}

    def delete(self, number: str) -> None:
        self.withdraw(number)
        del self.versions[number]
        self.deleted.add(number)

    def bring_online(self, number: str) -> None:
        version = self.versions[number]
        version.is_online = True
        if version.rolled_back is Rejected.YES:
            version.rolled_back = Rejected.MAYBE
        self.may_mark(number)


@dataclass
class TextVersion:
    number: str
    text: str
    is_online: bool = True
    rolled_back: Rejected = Rejected.NO


@dataclass
class TextEntry:
    """A prompt or a skill. The server chooses the version numbers, so the test reads them after each change."""

    kind: str
    name: str
    versions: dict[str, TextVersion] = field(default_factory=dict)
    # The version that has the label.
    labelled: str | None = None
    # The texts that were rolled back or withdrawn.
    rejected: dict[str, Rejected] = field(default_factory=dict)
    # What clients got before the current step, and what they may get after it.
    served: str = NOT_FOUND.value
    expected: set[str] = field(default_factory=lambda: {NOT_FOUND.value})

    def __str__(self) -> str:
        return f"{self.kind}/{self.name}"

    def online(self) -> list[TextVersion]:
        """The online versions, highest first."""
        found = [version for version in self.versions.values() if version.is_online]
        return sorted(found, key=lambda version: ordinal(version.number), reverse=True)

    def served_version(self) -> TextVersion:
        candidates = [version for version in self.online() if version.rolled_back is not Rejected.YES]
        return next(version for version in candidates if version.text == self.served)

    def allowed(self) -> set[Answer]:
        return {Answer(text) for text in self.expected}

    def is_rejected(self, answer: Answer) -> bool:
        return self.rejected.get(answer.value) is Rejected.YES

    def settle(self, text: str) -> None:
        """Records which of the expected texts the server has chosen."""
        self.served = text
        self.expected = {text}
        if text in self.rejected:
            self.rejected[text] = Rejected.MAYBE

    def build(self, text: str) -> None:
        rejected = self.rejected.get(text, Rejected.NO)
        self.expected = set()
        if rejected is not Rejected.YES:
            self.expected.add(text)
        if rejected is not Rejected.NO:
            self.expected.add(self.served)

    def promote(self, source: "TextEntry") -> None:
        if source.served == NOT_FOUND.value:
            return
        self.build(source.served)
        is_known = any(version.text == source.served for version in self.versions.values())
        if is_known or (source.labelled and not self.labelled):
            self.expected.add(self.served)

    def roll_back(self, target: TextVersion) -> None:
        bad = self.served_version()
        for version in self.online():
            is_skipped = ordinal(target.number) < ordinal(version.number) < ordinal(bad.number)
            if is_skipped and version.rolled_back is Rejected.NO:
                version.rolled_back = Rejected.MAYBE
                self.rejected.setdefault(version.text, Rejected.MAYBE)
        if target.rolled_back is Rejected.YES:
            target.rolled_back = Rejected.MAYBE
        bad.rolled_back = Rejected.YES
        self.rejected[bad.text] = Rejected.YES
        self.expected = {target.text}

    def withdraw(self, version: TextVersion) -> None:
        version.is_online = False
        self.rejected[version.text] = Rejected.YES
        self.expect_highest()

    def bring_online(self, version: TextVersion) -> None:
        version.is_online = True
        if version.rolled_back is Rejected.YES:
            version.rolled_back = Rejected.MAYBE
        self.rejected[version.text] = Rejected.MAYBE
        self.expect_highest()

    def expect_highest(self) -> None:
        """Clients get the highest online version that was not rolled back."""
        rolled_back = {version.text for version in self.versions.values() if version.rolled_back is not Rejected.NO}
        self.expected = set()
        for version in self.online():
            if version.rolled_back is Rejected.YES:
                continue
            self.expected.add(version.text)
            # The server may also skip another version with the same text as one that was rolled back.
            if version.text not in rolled_back:
                return
        self.expected.add(NOT_FOUND.value)


Entry = ServerEntry | TextEntry


class Namespace:
    def __init__(self, environment: str, seed: int, host: str) -> None:
        self.id = f"{environment}-{seed}"
        # All addresses of the namespace have this host, so a response shows where an address comes from.
        self.host = host
        # The names differ by seed, because the Java SDK notifies the subscribers of a name in all namespaces.
        # They have letters for its digits, which would be escaped in the service name of an agent.
        suffix = str(seed).translate(str.maketrans("0123456789", "abcdefghij"))
        # Applications register the first two entries. Operators publish `maps`, with fixed addresses.
        self.weather = ServerEntry("mcp", f"weather-{suffix}")
        self.travel = ServerEntry("agent", f"travel-{suffix}")
        self.maps = ServerEntry("mcp", f"maps-{suffix}")
        self.prompt = TextEntry("prompt", f"summary-{suffix}")
        self.skill = TextEntry("skill", f"tidy-{suffix}")

    def servers(self) -> list[ServerEntry]:
        return [self.weather, self.travel, self.maps]

    def texts(self) -> list[TextEntry]:
        return [self.prompt, self.skill]

    def entries(self) -> list[Entry]:
        return [*self.servers(), *self.texts()]


def ordinal(number: str) -> tuple[int, ...]:
    return tuple(int(part) for part in number.split("."))
