"""Configs with their beta versions and their history, and the encryption plugin."""

import hashlib
import itertools
import re
import secrets
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from .refusal import Uncaught

ENCRYPTED = "cipher-aes-"
TYPES = ("properties", "xml", "json", "text", "html", "yaml", "toml", "unset")


class ConfigKey(NamedTuple):
    namespace: str
    group: str
    data_id: str


def now_ms() -> int:
    return int(time.time() * 1000)


@dataclass
class Config:
    key: ConfigKey
    # As it is stored, and as SDKs get it: encrypted if there is a data key.
    content: str
    data_key: str
    type: str
    user: str
    # appName, desc, use, effect, schema and configTags, as far as they were given.
    attributes: dict[str, str]
    beta_ips: str = ""
    id: int = 0
    created_ms: int = field(default_factory=now_ms)
    modified_ms: int = field(default_factory=now_ms)
    # Set if the content was edited in the database without its `md5` column.
    outdated_md5: str = ""

    @property
    def md5_column(self) -> str:
        """Operators see this MD5, and `casMd5` is compared with it. SDKs get the computed one."""
        return self.outdated_md5 or self.md5

    @property
    def md5(self) -> str:
        return hashlib.md5(self.content.encode()).hexdigest()

    @property
    def plain(self) -> str:
        """The content as the routes for operators show it."""
        if not self.key.data_id.startswith(ENCRYPTED) or not self.data_key:
            return self.content
        try:
            return scramble(bytes.fromhex(self.content), self.data_key).decode()
        except ValueError:
            return self.content


@dataclass
class Change:
    """A row of the history. The mock records no changes of beta versions."""

    id: int
    # I, U or D: insert, update or delete.
    operation: str
    # The new config for an insert, and otherwise the previous one.
    config: Config
    at_ms: int = field(default_factory=now_ms)


def scramble(data: bytes, data_key: str) -> bytes:
    """Stands in for AES. It is its own inverse."""
    return bytes(a ^ b for a, b in zip(data, hashlib.shake_128(data_key.encode()).digest(len(data))))


class Configs:
    def __init__(self, on_changed: Callable[[ConfigKey], None]) -> None:
        self.formal: dict[ConfigKey, Config] = {}
        self.betas: dict[ConfigKey, Config] = {}
        self.on_changed = on_changed
        self.ids = itertools.count(1)
        self.history: list[Change] = []
        # A change by another client. It is applied once, immediately before the next publish.
        self.concurrent_change: Config | None = None

    def publish(self, new: Config, expected_md5: str = "") -> None:
        if concurrent := self.concurrent_change:
            self.concurrent_change = None
            self.publish(concurrent)
        if new.key.data_id.startswith(ENCRYPTED) and not new.data_key:
            new.data_key = secrets.token_hex(8)
            new.content = scramble(new.content.encode(), new.data_key).hex()
        if new.type not in TYPES:
            new.type = "text"
        table = self.betas if new.beta_ips else self.formal
        old = table.get(new.key)
        if old and expected_md5 and old.md5_column != expected_md5:
            raise Uncaught(500, "Cas publish fail, server md5 may have changed.", 20005)
        new.id, new.created_ms = (old.id, old.created_ms) if old else (next(self.ids), new.created_ms)
        if old:
            new.attributes = {
                name: old.attributes[name] for name in ("appName", "configTags") if name in old.attributes
            } | new.attributes
        table[new.key] = new
        if not new.beta_ips:
            self.record("U" if old else "I", old or new)
        if not old or (old.md5, old.beta_ips) != (new.md5, new.beta_ips):
            self.on_changed(new.key)

    def remove(self, key: ConfigKey, is_beta: bool) -> None:
        if old := (self.betas if is_beta else self.formal).pop(key, None):
            if not is_beta:
                self.record("D", old)
            self.on_changed(key)

    def record(self, operation: str, config: Config) -> None:
        self.history.append(Change(len(self.history) + 1, operation, config))

    def served(self, key: ConfigKey, ip: str) -> Config | None:
        beta = self.betas.get(key)
        return beta if beta and ip in beta.beta_ips.split(",") else self.formal.get(key)

    def search(self, wanted: ConfigKey, is_blurred: bool) -> list[Config]:
        """An empty group or data id matches all. A fuzzy search supports `*`, also in the namespace."""

        def matches(pattern: str, text: str) -> bool:
            if not is_blurred or "*" not in pattern:
                return pattern == text
            return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), text) is not None

        return [
            config
            for key, config in self.formal.items()
            if matches(wanted.namespace, key.namespace)
            and (not wanted.group or matches(wanted.group, key.group))
            and (not wanted.data_id or matches(wanted.data_id, key.data_id))
        ]
