"""Runs one scenario in the current network namespace, and writes its score. `main.py` starts this program."""

import contextlib
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from applications import prepare_sdks, start_process
from deployment import Deployment, Step
from network import Network
from scoring import Score
from servers import ENDING_FAULTS, FAULTS, Servers
from testkit import Process, check

SCORE_FILE = "score.json"
# Servers treat young connections differently, so the applications run for a while before the fault.
WARM_UP_S = 20
FAULT_START_S = 10
# A step that starts later than this would measure the machine instead of the server.
LATENESS_MAX_S = 5


@dataclass
class Run:
    scenario: str
    seed: int
    folder: str
    build: str
    server: str
    start: str | None
    setup: str | None
    duration_s: int
    # The run ends when everything has been correct for this long, or after the timeout.
    stable_s: int
    timeout_s: int


def measure(run: Run, cleanup: contextlib.ExitStack) -> Score:
    folder = Path(run.folder)
    network = Network([1] if run.scenario == "single" else [1, 2, 3])
    if run.setup:
        setup = Process(["sh", "-c", f"exec {run.setup}"], folder / "setup.log", cwd=folder)
        cleanup.callback(setup.kill_family)
    servers = Servers(network, folder, Path(run.server), run.start)
    cleanup.callback(servers.kill_all)
    servers.form_cluster()

    processes = {}
    for sdk in prepare_sdks(Path(run.build)):
        processes[sdk.name] = start_process(sdk, folder / sdk.name)
        cleanup.callback(processes[sdk.name].kill_family)
    deployment = Deployment(servers, processes)
    deployment.prepare()
    steps = [*deployment.plan(run.seed, run.duration_s), (FAULT_START_S, lambda: FAULTS[run.scenario](servers))]
    if run.scenario in ENDING_FAULTS:
        steps.append((FAULT_START_S, deployment.kill_returning_providers))
    time.sleep(WARM_UP_S)

    start = time.monotonic()
    busy_before, total_before = cpu_ticks()
    execute_steps(steps)
    busy, total = cpu_ticks()
    wait_for_convergence(deployment, run.stable_s, run.timeout_s)

    score = deployment.score((start, time.monotonic()))
    score["cpu_percent"] = 100 * (busy - busy_before) / (total - total_before)
    return score


def execute_steps(steps: list[Step]) -> None:
    """Starts each step on time, however long the earlier ones take."""
    start = time.monotonic()
    with ThreadPoolExecutor(len(steps)) as pool:
        started = []
        for second, action in sorted(steps, key=lambda step: step[0]):
            time.sleep(max(0, start + second - time.monotonic()))
            check(time.monotonic() < start + second + LATENESS_MAX_S, "the machine is too busy for this run")
            started.append(pool.submit(action))
    for step in started:
        step.result()


def wait_for_convergence(deployment: Deployment, stable_s: int, timeout_s: int) -> None:
    last_wrong = time.monotonic()
    deadline = last_wrong + timeout_s
    while time.monotonic() < min(deadline, last_wrong + stable_s):
        time.sleep(3)
        if not deployment.has_converged():
            last_wrong = time.monotonic()


def cpu_ticks() -> tuple[int, int]:
    """The busy time and the total time of all cores."""
    user, nice, system, idle, io_wait, *rest = map(int, Path("/proc/stat").read_text().split()[1:9])
    busy = user + nice + system + sum(rest)
    return busy, busy + idle + io_wait


def main() -> None:
    run = Run(**json.loads(sys.argv[1]))
    with contextlib.ExitStack() as cleanup:
        score = measure(run, cleanup)
    Path(run.folder, SCORE_FILE).write_text(json.dumps(score))


if __name__ == "__main__":
    main()
