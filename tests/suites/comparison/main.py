"""Measures what applications see while providers are replaced during a fault. Needs root."""

import argparse
import dataclasses
import itertools
import json
import statistics
import sys
from functools import partial
from pathlib import Path

from applications import prepare_sdks
from scenario import SCORE_FILE, Run
from scoring import Score
from servers import FAULTS
from testkit import TARGET, Process, Suite, check, parallel, parser

# In these scenarios, rnacos may list dead providers for at most twice as long as without a fault.
BOUNDED_SCENARIOS = ("rolling", "crash", "single")
COLUMNS = {
    "missing_s": "Live provider missing, s",
    "dead_s": "Dead or withdrawn provider listed, s",
    "disabled_s": "Disabled provider listed, s",
    "longest_missing_s": "Longest missing, s",
    "longest_dead_s": "Longest dead, s",
    "stale_s": "Stale config, s",
    "failed_calls": "Failed calls",
    "lost_publishes": "Lost publishes",
    "cpu_percent": "CPU in use, %",
}
Scores = dict[str, list[Score]]


def parse_arguments() -> argparse.Namespace:
    options = parser(__doc__, "release", FAULTS)
    options.add_argument("--start", metavar="COMMAND", help="runs one node of another server, instead of rnacos")
    options.add_argument("--setup", metavar="COMMAND", help="runs beside the nodes, for example a database")
    options.add_argument("--rounds", type=int, default=1, help="runs of each scenario (%(default)s)")
    options.add_argument("--jobs", type=int, default=1, help="runs at the same time (%(default)s)")
    options.add_argument("--build", type=Path, default=TARGET / "sdk", help="directory for the SDKs (%(default)s)")
    options.add_argument("--keep", type=Path, help="new directory in which the logs and scores are kept")
    return options.parse_args()


def run_in_namespace(arguments: argparse.Namespace, suite: Suite, scores: Scores, job: tuple[int, str]) -> None:
    seed, scenario = job
    with suite.case(f"{scenario} {seed}") as case:
        run = Run(
            scenario=scenario,
            seed=seed,
            folder=str(case.folder),
            build=str(arguments.build.absolute()),
            server=str(arguments.server),
            start=arguments.start,
            setup=arguments.setup,
        )
        program = [sys.executable, "-u", str(Path(__file__).with_name("scenario.py"))]
        process = Process(["unshare", "--net", *program, json.dumps(dataclasses.asdict(run))], case.folder / "run.log")
        case.callback(process.kill_family)
        check(process.child.wait() == 0, process.logged[-2000:])

        score = Score(**json.loads((case.folder / SCORE_FILE).read_text()))
        scores[scenario].append(score)
        case.note(", ".join(f"{name} {getattr(score, name):.0f}" for name in COLUMNS))
        check(score.lost_publishes == 0, f"{score.lost_publishes} acknowledged publishes were lost")


def median(scores: list[Score], column: str) -> float:
    return statistics.median(float(getattr(score, column)) for score in scores)


def print_table(scores: Scores) -> None:
    print(f"\n| Scenario | {' | '.join(COLUMNS.values())} |")
    print("|---" * (len(COLUMNS) + 1) + "|")
    for scenario, runs in scores.items():
        medians = [f"{median(runs, column):,.0f}" for column in COLUMNS]
        print(f"| {scenario} | {' | '.join(medians)} |")


def check_dead_providers(suite: Suite, scores: Scores) -> None:
    limit = 2 * median(scores["control"], "dead_s")
    for scenario in scores.keys() & BOUNDED_SCENARIOS:
        seconds = median(scores[scenario], "dead_s")
        suite.expect(seconds <= limit, f"{scenario}: dead providers listed for {seconds:.0f} s, over {limit:.0f} s")


def main() -> None:
    arguments = parse_arguments()
    with Suite("comparison", arguments.keep) as suite:
        prepare_sdks(arguments.build.absolute())
        scores: Scores = {scenario: [] for scenario in arguments.only}
        jobs = list(itertools.product(range(1, arguments.rounds + 1), arguments.only))
        parallel(partial(run_in_namespace, arguments, suite, scores), jobs, arguments.jobs)

        completed = {scenario: runs for scenario, runs in scores.items() if runs}
        print_table(completed)
        if not arguments.start and "control" in completed:
            check_dead_providers(suite, completed)


if __name__ == "__main__":
    main()
