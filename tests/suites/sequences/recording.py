"""Records sequences from a running Nacos, and stores them."""

import asyncio
import contextlib
import gzip
import itertools
import json
from collections.abc import AsyncIterator
from pathlib import Path

from clients import Clients
from config import ConfigClients
from naming import NamingClients
from steps import Observation, RecordedStep, Step

Recording = dict[str, list[RecordedStep]]


def load(path: Path) -> Recording:
    sequences = json.loads(gzip.decompress(path.read_bytes()))
    return {
        name: [RecordedStep(Step.parse(text), observation) for text, observation in rows]
        for name, rows in sequences.items()
    }


def save(path: Path, recording: Recording) -> None:
    sequences = {name: [[row.step.text, row.observation] for row in rows] for name, rows in recording.items()}
    path.write_bytes(gzip.compress(json.dumps(sequences).encode(), mtime=0))


@contextlib.asynccontextmanager
async def open_clients(name: str, ports: list[int]) -> AsyncIterator[Clients]:
    clients = ConfigClients(ports) if name.startswith("config") else NamingClients(ports)
    try:
        yield clients
    finally:
        await clients.close()


class Barrier:
    """Nacos applies changes from queues. A change has settled once a later one has reached its subscriber."""

    def __init__(self, clients: Clients, subscribe: str, change: str) -> None:
        self.next_round = asyncio.Event()
        self.task = asyncio.create_task(self.repeat(clients, subscribe, change))

    async def repeat(self, clients: Clients, subscribe: str, change: str) -> None:
        await clients.perform(Step.parse(subscribe))
        for number in itertools.count():
            this_round = self.next_round
            self.next_round = asyncio.Event()
            await asyncio.sleep(0.3)
            await clients.perform(Step.parse(f"{change}mark{number}"))
            while f"mark{number}" not in str(clients.received):
                await asyncio.sleep(0.1)
            this_round.set()

    async def wait(self) -> None:
        await asyncio.wait_for(self.next_round.wait(), 120)


class Recorder:
    def __init__(self, port: int, jobs: int) -> None:
        self.port = port
        self.slots = asyncio.Semaphore(jobs)
        self.barriers = {
            "naming": Barrier(NamingClients([port]), "A subscribe", "A register meta=n:"),
            "config": Barrier(ConfigClients([port]), "A listen", "A publish content="),
        }

    async def run(self, name: str, steps: list[Step]) -> list[Observation]:
        observations = []
        async with self.slots, open_clients(name, [self.port]) as clients:
            for step in steps:
                observation = {"answer": await clients.perform(step)}
                if not step.is_read:
                    await self.barriers[clients.module].wait()
                    await asyncio.sleep(3 if "-size-" in name else 0.6)
                    observation |= await clients.observe()
                observations.append(observation)
        return observations

    async def record(self, name: str, steps: list[Step]) -> list[RecordedStep]:
        """Runs a sequence twice. Omits reads with different results, and ends before such a write."""
        first_run = await self.run(name, steps)
        second_run = await self.run(name, steps)
        repeated = []
        for step, first, second in zip(steps, first_run, second_run):
            if first == second:
                repeated.append(RecordedStep(step, first))
            elif not step.is_read:
                break
        return repeated


async def record(port: int, plans: dict[str, list[Step]], path: Path, jobs: int) -> bool:
    """Adds the sequences to a file. Returns whether all of them could be recorded."""
    recorder = Recorder(port, jobs)
    results = await asyncio.gather(*itertools.starmap(recorder.record, plans.items()), return_exceptions=True)
    recorded = {}
    for name, result in zip(plans, results):
        if isinstance(result, BaseException):
            print(f"FAILED  {name}: {result!r}")
        else:
            recorded[name] = result
    earlier = load(path) if path.exists() else {}
    save(path, earlier | recorded)
    print(f"Nacos repeated {sum(map(len, recorded.values()))} of {sum(map(len, plans.values()))} steps")
    return len(recorded) == len(plans)
