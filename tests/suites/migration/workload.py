"""Creates, edits and deletes configs and persistent instances on both sides, and models what must remain of them."""

import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from registry import GROUP, Registry, wait
from testkit import Refused

IP = "127.0.0.1"
SERVICE = "database"
# Nacos lists a write of an instance up to this late.
LIST_DELAY_S = 1
PAUSE_S = 0.05
CONFLICT_CHANCE = 0.05

# The content of a config, or the weight of an instance. None: deleted.
Value = int | None


@dataclass
class Item:
    """A config, or with a port a persistent instance."""

    name: str
    port: int = 0
    # The values that may remain: the last one, or both of a conflict.
    heads: list[Value] = field(default_factory=lambda: [None])
    # The values that the other side may show without having received the last write.
    outdated: set[Value] = field(default_factory=set)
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
        else:
            if not exists:
                side.request("POST", "/v1/ns/instance", **instance, weight=value)
            # An earlier edit outlives the instance, and hides the weight of a registration.
            if self.history:
                side.request("PUT", side.route("/ns/instance", "/admin/ns/instance"), **instance, weight=value)

    @property
    def last_side(self) -> str:
        return self.history[-1][0]


class Workload(threading.Thread):
    """Writes an item on one side at any time, and on the other as soon as the last write has arrived there."""

    def __init__(self, seed: int, namespace: str, sides: dict[str, Callable[[], Registry]]) -> None:
        super().__init__(daemon=True)
        self.random, self.namespace, self.sides = random.Random(seed), namespace, sides
        self.items: list[Item] = []
        self.values = iter(range(2, 10_000))
        # When instances were last registered, by side and name.
        self.registered: dict[tuple[str, str], float] = {}
        self.stopped = threading.Event()
        # While no sync is running, a write to the stale side is certain to be a conflict. The lock guards the flag.
        self.lock, self.is_separated = threading.Lock(), False
        self.failure: Exception | None = None
        self.began = time.monotonic()

    def elapsed_s(self) -> float:
        return round(time.monotonic() - self.began, 1)

    def add(self, side: str, is_instance: bool) -> None:
        number = len(self.items)
        item = Item(f"{IP}:{20_000 + number}", 20_000 + number) if is_instance else Item(f"item-{number}.txt")
        self.items.append(item)
        item.outdated = {None}
        item.heads = [self.write(item, side, next(self.values), exists=False)]

    def write(self, item: Item, side: str, value: Value, exists: bool) -> Value:
        """Repeats a write until it is acknowledged, because a node may have been killed."""

        def is_written() -> bool:
            item.write(self.sides[side](), self.namespace, value, exists)
            return True

        wait(f"writing {item.name} to {side}", is_written, within=120)
        if value is None and (side, item.name) in self.registered:
            # A node of a Nacos cluster acknowledges and ignores a deregistration until it has applied the registration.
            remaining_s = self.registered.pop((side, item.name)) + LIST_DELAY_S - time.monotonic()
            if remaining_s > 0 and item.last_side == side:
                time.sleep(remaining_s)
                wait(f"writing {item.name} to {side}", is_written, within=120)
        elif item.port and not exists and side == "Nacos":
            self.registered[side, item.name] = time.monotonic()
        item.history.append((side, value, self.elapsed_s()))
        return value

    def step(self) -> None:
        # Consecutive steps mostly hit the same item, so that writes overlap with its sync.
        if self.random.random() < 0.1:
            self.random.shuffle(self.items)
        side, item = self.random.choice(list(self.sides)), self.items[0]
        if self.random.random() < 0.02:
            self.add(side, self.random.random() < 0.5)
            return
        earlier, last = [value for _, value, _ in item.history], item.heads[-1]
        value = self.random.choice([None, next(self.values), earlier[-2:][0], self.random.choice(earlier)])
        if len(item.heads) > 1 or value == last or (side == item.last_side and self.random.random() < 0.7):
            return
        if side != item.last_side:
            try:
                seen = item.read(self.sides[side](), self.namespace)
            except Refused:
                return
            if self.is_separated and seen not in (last, value) and self.random.random() < CONFLICT_CHANCE:
                item.heads.append(self.write(item, side, value, exists=seen is not None))
            if seen != last or seen in item.outdated:
                return
            item.outdated.clear()
        item.outdated.update(earlier if item.port and last is None else [last])
        item.heads = [self.write(item, side, value, exists=last is not None)]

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

    def violations(self, side: str, conflicts: list[str]) -> list[str]:
        """The items that were lost or have returned. `conflicts` are the lines in which commands have reported one."""
        found = []
        for item in self.items:
            value = item.read(self.sides[side](), self.namespace)
            is_reported = any(item.name in line for line in conflicts)
            if value not in item.heads or (len(item.heads) > 1 and (value is None or not is_reported)):
                reported = "a conflict" if is_reported else "no conflict"
                found.append(f"{item.name} is {value} in {side} after {item.history}; {reported} was reported")
        return found
