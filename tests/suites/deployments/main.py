"""Tests the AI registry with random deployments and real SDKs; README.md describes the method."""

import contextlib
import shutil
import threading
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import copy_steps
import sdks
import server_steps
import text_steps
from checker import Violation
from client import Client
from scenario import Processes, Scenario
from shared_node import SharedNode
from testkit import TARGET, Suite, equal, parallel, parser
from testkit.suite import describe

Step = Callable[[Scenario], bool]

# The steps with their weights. Each seed prefers one of these sets, so that it reaches deeper states.
STEP_SETS: list[dict[Step, int]] = [
    {
        server_steps.upgrade: 8,
        server_steps.redeploy: 6,
        server_steps.redeploy_withdrawn: 1,
        server_steps.stop: 2,
        server_steps.roll_back: 6,
        server_steps.withdraw: 4,
        server_steps.delete_agent_version: 1,
        server_steps.bring_online: 1,
        server_steps.edit_mcp_server: 2,
        server_steps.put_agent: 1,
        server_steps.write_back: 3,
    },
    {
        text_steps.build_in_prod: 7,
        text_steps.build_in_test: 3,
        text_steps.roll_back_text: 4,
        text_steps.withdraw_text: 2,
        text_steps.bring_text_online: 1,
        text_steps.label: 2,
        copy_steps.promote: 3,
    },
    {
        server_steps.deploy_to_test: 4,
        server_steps.put_fixed_address: 4,
        copy_steps.promote_by_name: 4,
        copy_steps.import_zip: 2,
        copy_steps.clone: 2,
        copy_steps.restore_configs: 2,
    },
]
# The numbers of steps before the restart, between it and the restore, and after that.
STEP_COUNTS = (12, 16, 8)
GROUP_SIZE = 50


class Report:
    """The results of all seeds."""

    def __init__(self, suite: Suite) -> None:
        self.suite = suite
        self.lock = threading.Lock()
        self.steps: Counter[str] = Counter()
        self.sdk_limits: Counter[str] = Counter()
        self.violations: Counter[str] = Counter()

    def count(self, step: Step) -> None:
        with self.lock:
            self.steps[step.__name__] += 1

    def succeed(self, scenario: Scenario) -> None:
        with self.lock:
            self.sdk_limits += scenario.checker.sdk_limits
        self.suite.expect(True, f"seed {scenario.seed}")

    def fail(self, scenario: Scenario, error: Exception) -> None:
        with self.lock:
            self.violations[error.invariant if isinstance(error, Violation) else "other errors"] += 1
        lines = [f"seed {scenario.seed}: {describe(error)}", *scenario.steps, f"to repeat it: --seeds {scenario.seed}"]
        self.suite.expect(False, "\n    ".join(lines))

    def summarize(self) -> None:
        sections = {"steps": self.steps, "SDK limits": self.sdk_limits, "failed seeds": self.violations}
        for title, counts in sections.items():
            if counts:
                self.suite.say(f"{title}: " + ", ".join(f"{name} {count}" for name, count in sorted(counts.items())))


class Group:
    """Seeds that run concurrently on one node. They wait for each other before it is restarted or restored."""

    def __init__(self, report: Report, processes: Processes, seeds: range) -> None:
        self.report = report
        self.processes = processes
        self.node = processes.node
        self.scenarios = [Scenario(seed, processes) for seed in seeds]

    def run(self) -> None:
        before_restart, before_restore, after_restore = STEP_COUNTS
        self.each(copy_steps.prepare)
        self.each(lambda scenario: self.take_steps(scenario, before_restart))

        self.node.run_remotely("backup", self.processes.backup)
        self.stop_node()
        self.node.start().wait_ready()
        self.each(Scenario.after_backup_and_restart)
        self.each(lambda scenario: self.take_steps(scenario, before_restore))

        self.stop_node()
        shutil.rmtree(self.node.data)
        self.node.run_locally("restore", self.processes.backup)
        self.node.start().wait_ready()
        self.each(Scenario.after_restore)
        self.each(lambda scenario: self.take_steps(scenario, after_restore))

        for scenario in self.scenarios:
            self.report.succeed(scenario)

    def stop_node(self) -> None:
        equal(self.node.stop(60), 0, "the exit code of the node")

    def each(self, action: Callable[[Scenario], None]) -> None:
        """Runs the action for all seeds. A seed ends at its first failure."""

        def passes(scenario: Scenario) -> bool:
            try:
                action(scenario)
            except Exception as error:
                self.report.fail(scenario, error)
                scenario.close()
                return False
            return True

        results = parallel(passes, self.scenarios)
        self.scenarios = [scenario for scenario, passed in zip(self.scenarios, results, strict=True) if passed]

    def take_steps(self, scenario: Scenario, count: int) -> None:
        weights = {step: weight for steps in STEP_SETS for step, weight in steps.items()}
        weights |= {step: 3 * weight for step, weight in STEP_SETS[scenario.seed % len(STEP_SETS)].items()}
        while count > 0:
            step = scenario.random.choices(list(weights), list(weights.values()))[0]
            if step(scenario):
                scenario.check()
                self.report.count(step)
                count -= 1


def run_group(report: Report, binary: Path, languages: list[sdks.Sdk], seeds: range) -> None:
    began = time.monotonic()
    try:
        passed = run_seeds(report, binary, languages, seeds)
    except Exception as error:
        report.suite.expect(False, f"seeds {seeds.start}..{seeds.stop} were aborted: {describe(error)}")
    else:
        report.suite.say(f"seeds {seeds.start}..{seeds.stop}: {passed} passed in {time.monotonic() - began:.0f} s")


def run_seeds(report: Report, binary: Path, languages: list[sdks.Sdk], seeds: range) -> int:
    """Returns the number of seeds that have passed."""
    folder = report.suite.folder / f"seeds-{seeds.start}"
    with contextlib.ExitStack() as stack:
        node = stack.enter_context(SharedNode(binary, folder / "node").start())
        node.wait_ready()
        node.wait_features()
        python, java = (Client(sdk.command(folder / sdk.name), folder / sdk.name) for sdk in languages)
        stack.callback(python.close)
        stack.callback(java.close)
        group = Group(report, Processes(node, python, java, folder / "node.backup"), seeds)
        group.run()
    return len(group.scenarios)


def parse_seeds(text: str) -> range:
    first, _, end = text.partition("..")
    return range(int(first), int(end) if end else int(first) + 1)


def main() -> None:
    options = parser(__doc__, "release")
    options.add_argument("--seeds", type=parse_seeds, default="0..200", help="a seed, or a range (%(default)s)")
    options.add_argument("--jobs", type=int, default=4, help=f"concurrent groups of {GROUP_SIZE} seeds (%(default)s)")
    options.add_argument("--build", type=Path, default=TARGET / "sdk", help="directory for the SDKs (%(default)s)")
    options.add_argument("--keep", type=Path, help="keeps logs and data in this directory")
    arguments = options.parse_args()

    languages = [next(sdk for sdk in sdks.ALL if sdk.name == name) for name in ("python3", "java33")]
    for sdk in languages:
        sdk.prepare(arguments.build.absolute())

    seeds = arguments.seeds
    groups = [seeds[start : start + GROUP_SIZE] for start in range(0, len(seeds), GROUP_SIZE)]
    with Suite("deployments", arguments.keep) as suite:
        report = Report(suite)
        parallel(lambda group: run_group(report, arguments.server, languages, group), groups, arguments.jobs)
        report.summarize()


if __name__ == "__main__":
    main()
