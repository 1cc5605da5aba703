"""The clients of one sequence. Each verb is a method named `do_VERB`."""

import asyncio
import math
import os
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import http_client
from grpc_client import Connection
from steps import Observation, Rejected, Step, summarize

# In a cluster, the node of each client. All others use the first one.
NODE_OF_CLIENT = {"B": 1, "C": 2, "v1": 1, "v2": 2, "v3": 1}

# The total number of items, and the items of one page.
Page = tuple[int, list[str]]


async def read_pages(read: Callable[[int], Awaitable[Page]], size: str) -> object:
    """Reads as many pages as the reported total requires."""
    total, items = await read(1)
    for number in range(2, math.ceil(total / int(size)) + 1):
        _, more = await read(number)
        items += more
    return [total, summarize(items)]


class Clients(ABC):
    """Each sequence has its own group, so that sequences can run concurrently."""

    module: str

    def __init__(self, ports: list[int]) -> None:
        self.ports = ports
        self.group = f"G{os.urandom(5).hex()}"
        self.namespace = ""
        self.connections: dict[str, asyncio.Task[Connection]] = {}
        # What each subscriber or listener has received, by client and name.
        self.received: dict[tuple[str, str], Any] = {}
        # The keys that each fuzzy watcher knows, and its pattern.
        self.watched_keys: dict[str, set[str]] = {}
        self.patterns: dict[str, str] = {}
        self.polls: dict[str, asyncio.Task[None]] = {}
        self.filled = 0

    @abstractmethod
    async def observe(self) -> Observation:
        """What applications currently read, and what has been pushed to them."""

    @abstractmethod
    async def on_change(self, client: str, push: Any) -> None:
        """Handles a push for a subscriber or listener."""

    def port(self, client: str) -> int:
        return self.ports[NODE_OF_CLIENT.get(client, 0) % len(self.ports)]

    async def rpc(self, client: str, kind: str, **body: object) -> Any:
        if client not in self.connections:
            connection = Connection(client, partial(self.on_push, client))
            self.connections[client] = asyncio.create_task(connection.open(self.port(client), self.module))
        connection = await self.connections[client]
        return await connection.call(kind, **body)

    async def http(self, client: str, method: str, path: str, headers: Any = None, **params: object) -> Any:
        body = await http_client.send(self.port(client), method, f"{client}/{path}", params, headers or {})
        return http_client.parse_result(body)

    async def perform(self, step: Step) -> object:
        try:
            answer = await getattr(self, f"do_{step.verb}")(step.client, **step.values)
        except Rejected:
            return "rejected"
        return "ok" if answer is None else answer

    async def on_push(self, client: str, kind: str, push: Any) -> None:
        if "FuzzyWatchSync" in kind:
            for change in push.get("contexts") or []:
                self.on_watched_change(client, change)
        elif "FuzzyWatchChange" in kind:
            self.on_watched_change(client, push)
        elif "Notify" in kind:
            await self.on_change(client, push)

    def on_watched_change(self, client: str, change: Any) -> None:
        keys = self.watched_keys.get(client, set())
        key = change.get("serviceKey") or change["groupKey"]
        kind = change.get("changedType") or change["changeType"]
        if kind.startswith("DELETE"):
            keys.discard(key)
        else:
            keys.add(key)

    def observe_watchers(self) -> Observation:
        return {
            f"watched by {client}": summarize(key.replace(self.group, "G") for key in keys)
            for client, keys in self.watched_keys.items()
        }

    async def close(self) -> None:
        for poll in self.polls.values():
            poll.cancel()
        await asyncio.gather(*map(self.do_disconnect, list(self.connections)))

    async def send_watch(self, client: str, pattern: str, watch_type: str) -> None:
        namespace = self.namespace or "public"
        await self.rpc(
            client,
            f"{self.module.title()}FuzzyWatch",
            namespace=namespace,
            groupKeyPattern=f"{namespace}>>{self.group}>>{pattern}",
            receivedGroupKeys=[],
            watchType=watch_type,
            initializing=True,
        )

    async def do_watch(self, client: str, pattern: str = "*") -> None:
        await self.do_unwatch(client)
        self.patterns[client] = pattern
        self.watched_keys[client] = set()
        await self.send_watch(client, pattern, "WATCH")

    async def do_unwatch(self, client: str) -> None:
        if client in self.watched_keys:
            del self.watched_keys[client]
            await self.send_watch(client, self.patterns[client], "CANCEL_WATCH")

    async def do_namespace(self, client: str) -> None:
        self.namespace = self.group

    async def do_wait(self, client: str, s: str) -> None:
        await asyncio.sleep(int(s))

    async def do_disconnect(self, client: str) -> None:
        self.received = {key: value for key, value in self.received.items() if key[0] != client}
        self.watched_keys.pop(client, None)
        if client in self.connections:
            connection = await self.connections.pop(client)
            await connection.close()

    async def do_fill(self, client: str, verb: str, name: str, to: str) -> None:
        """Repeats a verb, with a running number as the value of `name`. `name=who` numbers the client."""
        action = getattr(self, f"do_{verb}")
        # Versions of one config must be published in order.
        slots = asyncio.Semaphore(1 if name == "content" else 16)

        async def repeat(value: str) -> None:
            async with slots:
                if name == "who":
                    await action(value)
                else:
                    await action(client, **{name: value})

        await asyncio.gather(*(repeat(f"n{number}") for number in range(self.filled, int(to))))
        self.filled = int(to)
