"""Creates, edits and deletes configs and persistent instances on both sides, and models what must remain of them."""

import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from registry import GROUP, Refused, Registry, wait

IP = "127.0.0.1"
SERVICE = "database"
# Nacos lists a write of an instance up to this late.
LIST_DELAY_S = 1
# Time between two writes of one item.
REST_S = 3 * LIST_DELAY_S
PAUSE_S = 0.1
CONFLICT_CHANCE = 0.2

# The content of a config, or the weight of an instance. Each is used once. None: deleted.
Value = int | None


@dataclass
class Item:
    """A config, or with a port a persistent instance."""

    name: str
    port: int = 0
    # The values that may remain: the last one, or both of a conflict.
    heads: list[Value] = field(default_factory=lambda: [None])
    written: float = 0
    # Side, value, and seconds since the start.
    history: list[tuple[str, Value, float]] = field(default_factory=list)

    def read(self, side: Registry, namespace: str) -> Value:
        if not self.port:
            content = side.config(namespace, GROUP, self.name)
            return None if content is None else int(content)
        rows = side.instances(namespace, GROUP, SERVICE, "DEFAULT")
        return next((int(row["weight"]) for row in rows if row["port"] == self.port), None)

    def write(self, side: Registry, namespace: str, value: Value, exists: bool) -> None:
        instance: dict[str, Any] = {"namespaceId": namespace, "groupName": GROUP, "serviceName": SERVICE}
        instance |= {"ip": IP, "port": self.port, "clusterName": "DEFAULT", "ephemeral": False}
        if not self.port and value is None:
            key = side.config_key(namespace, GROUP, self.name)
            side.request("DELETE", side.route("/cs/configs", "/admin/cs/config"), **key)
        elif not self.port:
            side.publish(namespace, GROUP, self.name, str(value))
        elif value is None:
            side.request("DELETE", "/v1/ns/instance", **instance)
        elif exists:
            side.edit(namespace, SERVICE, "DEFAULT", self.port, weight=value)
        else:
            side.request("POST", "/v1/ns/instance", **instance, weight=value)


class Workload(threading.Thread):
    """Writes only to a side that shows the last value of an item, except for deliberate conflicts."""

    def __init__(self, seed: int, namespace: str, sides: dict[str, Callable[[], Registry]]) -> None:
        super().__init__(daemon=True)
        self.random, self.namespace, self.sides = random.Random(seed), namespace, sides
        self.items: list[Item] = []
        self.values = iter(range(2, 10_000))
        self.stopped = threading.Event()
        # While no sync is running, a write to the stale side is certain to be a conflict. The lock guards the flag.
        self.lock, self.is_separated = threading.Lock(), False
        self.failure: Exception | None = None
        # The names of the items that may currently not be deleted.
        self.protected: set[str] = set()
        self.began = time.monotonic()

    def elapsed_s(self) -> float:
        return round(time.monotonic() - self.began, 1)

    def add(self, side: str, is_instance: bool) -> None:
        number = len(self.items)
        item = Item(f"{IP}:{20_000 + number}", 20_000 + number) if is_instance else Item(f"item-{number}.txt")
        self.items.append(item)
        item.heads = [self.write(item, side, next(self.values), exists=False)]

    def write(self, item: Item, side: str, value: Value, exists: bool) -> Value:
        """Repeats a write until it is acknowledged, because a node may have been killed."""

        def is_written() -> bool:
            item.write(self.sides[side](), self.namespace, value, exists)
            return True

        wait(f"writing {item.name} to {side}", is_written, within=120)
        item.history.append((side, value, self.elapsed_s()))
        item.written = time.monotonic()
        return value

    def step(self) -> None:
        side, item = self.random.choice(list(self.sides)), self.random.choice(self.items)
        action, may_conflict = self.random.random(), self.random.random() < CONFLICT_CHANCE
        if action < 0.15:
            self.add(side, self.random.random() < 0.5)
            return
        if len(item.heads) > 1 or time.monotonic() < item.written + REST_S:
            return
        try:
            seen = item.read(self.sides[side](), self.namespace)
        except Refused:
            return
        may_delete = seen is not None and item.name not in self.protected
        value = None if action < 0.35 and may_delete else next(self.values)
        # An edit in Nacos would hide the next registration of an address, so none is used again.
        if item.port and seen is None:
            return
        if [seen] == item.heads:
            item.heads = [self.write(item, side, value, exists=seen is not None)]
        elif may_conflict and self.is_separated and [value] != item.heads and side != item.history[-1][0]:
            item.heads.append(self.write(item, side, value, exists=seen is not None))

    def run(self) -> None:
        try:
            while not self.stopped.wait(PAUSE_S):
                with self.lock:
                    self.step()
        except (RuntimeError, LookupError) as error:
            self.failure = error

    def separate(self, is_separated: bool) -> None:
        """Allows or stops deliberate conflicts. They keep `LIST_DELAY_S` away from the commands before and after.

        Until then, Nacos lists an instance that a command has deleted, and accepts an edit of it without effect. And
        a command does not see a conflicting edit yet, so it cannot report the conflict.
        """
        if is_separated:
            time.sleep(LIST_DELAY_S)
        with self.lock:
            was_separated, self.is_separated = self.is_separated, is_separated
        if was_separated and not is_separated:
            time.sleep(LIST_DELAY_S)

    def protect_recent_writes(self) -> None:
        self.protected = {item.name for item in list(self.items) if time.monotonic() < item.written + REST_S}

    def violations(self, side: str, conflicts: list[str]) -> list[str]:
        """The items that were lost or have returned. `conflicts` are the lines in which commands have reported one."""
        found = []
        for item in self.items:
            value = item.read(self.sides[side](), self.namespace)
            is_reported = any(item.name in line for line in conflicts)
            if len(item.heads) > 1:
                is_right = is_reported and value in item.heads
            else:
                # A leader crash between copying an item and saving its sync base makes the next edit a conflict.
                is_right = [value] == item.heads or (is_reported and None not in (value, *item.heads))
            if not is_right:
                reported = "a conflict" if is_reported else "no conflict"
                found.append(f"{item.name} is {value} in {side} after {item.history}; {reported} was reported")
        return found
