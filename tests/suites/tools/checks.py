"""Compares the output of a tool with the expected data, and describes the difference."""

from typing import Any

from testkit import Relay, Suite


def differences(found: Any, wanted: Any, where: str = "") -> list[str]:
    """Lists what is missing in `found`. Objects may have additional fields, lists no additional entries."""
    if isinstance(wanted, dict) and isinstance(found, dict):
        return [line for key, value in wanted.items() for line in differences(found.get(key), value, f"{where}.{key}")]
    if isinstance(wanted, list) and isinstance(found, list) and len(wanted) == len(found):
        pairs = enumerate(zip(found, wanted, strict=True))
        return [line for at, (one, other) in pairs for line in differences(one, other, f"{where}[{at}]")]
    # In Python 1 == True, but in JSON they are different.
    same = found == wanted and isinstance(found, bool) == isinstance(wanted, bool)
    return [] if same else [f"{where or 'answer'}: {found!r}, expected {wanted!r}"]


class Checks:
    def __init__(self, suite: Suite) -> None:
        self.suite = suite

    def expect(self, what: str, found: Any, wanted: Any, relay: Relay | None = None) -> None:
        wrong = differences(found, wanted)
        if wrong and relay and relay.seen:
            wrong += [f"asked:    {relay.seen[-1].request[:1000]}", f"answered: {relay.seen[-1].answer[:2000]}"]
        self.suite.expect(not wrong, "\n    ".join([what, *wrong]))
