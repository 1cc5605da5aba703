"""Measures what applications see while providers are replaced during a fault. Needs root."""

import argparse
import dataclasses
import itertools
import json
import sys
from functools import partial
from pathlib import Path

import report
from applications import prepare_sdks
from report import BASELINE, SERVER, Scores
from scenario import SCORE_FILE, Run
from scoring import Score
from servers import FAULTS
from testkit import TARGET, Process, Suite, check, parallel, parser


@dataclasses.dataclass
class Job:
    seed: int
    scenario: str
    # `SERVER` or `BASELINE`.
    subject: str


def parse_arguments() -> argparse.Namespace:
    options = parser(__doc__, "release", FAULTS)
    options.add_argument("--start", metavar="COMMAND", help="runs one node of another server, instead of rnacos")
    options.add_argument("--setup", metavar="COMMAND", help="runs beside the nodes, for example a database")
    options.add_argument("--baseline", type=Path, metavar="BINARY", help="an rnacos binary to compare with")
    options.add_argument("--duration", type=int, default=135, help="seconds of the workload (%(default)s)")
    options.add_argument("--stable", type=int, default=30, help="correct seconds that end a run (%(default)s)")
    # Nacos can take three minutes until everything is correct again.
    options.add_argument("--timeout", type=int, default=210, help="seconds to wait for that (%(default)s)")
    options.add_argument("--rounds", type=int, default=1, help="runs of each scenario (%(default)s)")
    options.add_argument("--jobs", type=int, default=1, help="runs at the same time (%(default)s)")
    options.add_argument("--build", type=Path, default=TARGET / "sdk", help="directory for the SDKs (%(default)s)")
    options.add_argument("--keep", type=Path, help="new directory in which the logs and scores are kept")
    return options.parse_args()


def run_in_namespace(arguments: argparse.Namespace, suite: Suite, scores: Scores, job: Job) -> None:
    is_baseline = job.subject == BASELINE
    with suite.case(f"{job.scenario} {job.seed} {job.subject}") as case:
        run = Run(
            scenario=job.scenario,
            seed=job.seed,
            folder=str(case.folder),
            build=str(arguments.build.absolute()),
            server=str(arguments.baseline.resolve() if is_baseline else arguments.server),
            start=None if is_baseline else arguments.start,
            setup=None if is_baseline else arguments.setup,
            duration_s=arguments.duration,
            stable_s=arguments.stable,
            timeout_s=arguments.timeout,
        )
        program = [sys.executable, "-u", str(Path(__file__).with_name("scenario.py"))]
        process = Process(["unshare", "--net", *program, json.dumps(dataclasses.asdict(run))], case.folder / "run.log")
        case.callback(process.kill_family)
        check(process.child.wait() == 0, process.logged[-2000:])

        score: Score = json.loads((case.folder / SCORE_FILE).read_text())
        scores[job.scenario, job.subject].append(score)
        case.note(", ".join(f"{name} {value:.0f}" for name, value in score.items()))
        check(score["lost_publishes"] == 0, f"{score['lost_publishes']} acknowledged publishes were lost")


def main() -> None:
    arguments = parse_arguments()
    with Suite("comparison", arguments.keep) as suite:
        prepare_sdks(arguments.build.absolute())
        subjects = [BASELINE, SERVER] if arguments.baseline else [SERVER]
        scores: Scores = {row: [] for row in itertools.product(arguments.only, subjects)}
        # The two subjects of a round are neighbours, so that they share the same load on the machine.
        jobs = [Job(seed, *row) for seed in range(1, arguments.rounds + 1) for row in scores]
        parallel(partial(run_in_namespace, arguments, suite, scores), jobs, arguments.jobs)

        completed = {row: runs for row, runs in scores.items() if runs}
        report.print_tables(completed)
        if not arguments.start:
            report.check_dead_providers(suite, completed)
            report.check_returned_providers(suite, completed)
            report.check_against_baseline(suite, completed)


if __name__ == "__main__":
    main()
