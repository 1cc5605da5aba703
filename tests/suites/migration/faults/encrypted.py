"""Helpers for cases with encrypted configs."""

from testkit import Skipped, check

from .scene import Scenario, until


def publish_there(scenario: Scenario, data_id: str) -> tuple[str, str]:
    """Has the plugin of Nacos encrypt a password. Returns the cipher text and its key."""
    scenario.there.put(data_id, password(scenario))
    until(f"Nacos serves {data_id}", lambda: scenario.there.get(data_id), password(scenario))
    stored = scenario.there.stored(data_id)
    if not stored or not stored[1]:
        raise Skipped("this Nacos has no plugin for `cipher-aes-`")
    return stored


def password(scenario: Scenario) -> str:
    return f"password=secret-of-{scenario.namespace}"


def assert_no_plaintext(scenario: Scenario) -> None:
    for file in scenario.cluster.folder.rglob("*"):
        try:
            check(password(scenario).encode() not in file.read_bytes(), f"{file.name} has the password in plain text")
        except (IsADirectoryError, FileNotFoundError):
            continue
