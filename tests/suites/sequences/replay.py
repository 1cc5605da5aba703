"""Replays one recorded sequence, and compares the results."""

import asyncio
from dataclasses import dataclass, field
from typing import NamedTuple

import config_excuses
import naming_excuses
from clients import Clients
from excuses import SAME_DATA, Excuse
from recording import open_clients
from steps import Difference, Observation, RecordedStep

# Pauses before each comparison, in seconds, while pushes and replication settle.
PAUSES = (0.1, 0.2, 0.5, 1.2)
# A difference that fails the run gets more time, because the machine may be busy.
PAUSES_BEFORE_FAILURE = (2, 4)


class Finding(NamedTuple):
    difference: Difference
    excuse: Excuse | None


@dataclass
class Result:
    compared_steps: int = 0
    findings: list[Finding] = field(default_factory=list)


def has_same_data(findings: list[Finding]) -> bool:
    return all(finding.excuse in SAME_DATA for finding in findings)


def compare(clients: Clients, history: list[RecordedStep], observation: Observation) -> list[Finding]:
    """The differences after the last step, up to the first one that means different data."""
    findings = []
    for key, expected in history[-1].observation.items():
        difference = Difference(history, key, expected, observation[key])
        if difference.nacos == difference.rnacos:
            continue
        if clients.module == "config":
            excuse = config_excuses.explain(difference)
        else:
            excuse = naming_excuses.explain(difference)
        findings.append(Finding(difference, excuse))
        if excuse not in SAME_DATA:
            break
    return findings


async def replay_write(clients: Clients, history: list[RecordedStep]) -> list[Finding]:
    answer = {"answer": await clients.perform(history[-1].step)}
    findings: list[Finding] = []
    for attempt, pause in enumerate(PAUSES + PAUSES_BEFORE_FAILURE, 1):
        await asyncio.sleep(pause)
        findings = compare(clients, history, answer | await clients.observe())
        is_excused = all(finding.excuse for finding in findings)
        if has_same_data(findings) or (is_excused and attempt >= len(PAUSES)):
            break
    return findings


async def replay_read(clients: Clients, history: list[RecordedStep]) -> list[Finding]:
    """Repeats a read that differs: the server may not have noticed a closed connection yet, or may be a follower."""
    findings: list[Finding] = []
    for pause in (0, *PAUSES):
        await asyncio.sleep(pause)
        findings = compare(clients, history, {"answer": await clients.perform(history[-1].step)})
        if all(finding.excuse for finding in findings):
            break
    return findings


async def replay(name: str, sequence: list[RecordedStep], ports: list[int]) -> Result:
    """Stops at the first write after which the servers have different data."""
    result = Result()
    async with open_clients(name, ports) as clients:
        for count, recorded in enumerate(sequence, 1):
            replay_step = replay_read if recorded.step.is_read else replay_write
            findings = await replay_step(clients, sequence[:count])
            result.compared_steps = count
            result.findings += findings
            if not recorded.step.is_read and not has_same_data(findings):
                break
    return result
