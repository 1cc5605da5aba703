"""The tables of a run, and the limits that rnacos must meet."""

import statistics

from scoring import PROPAGATION_S, Score
from testkit import Suite

SERVER = "server"
BASELINE = "baseline"
# The scores of all rounds, by scenario and subject.
Scores = dict[tuple[str, str], list[Score]]

# In these scenarios, rnacos may list dead providers for at most twice as long as without a fault.
BOUNDED_SCENARIOS = ("rolling", "crash", "single")
LISTED_AFTER_RETURN_MAX_S = 5

LIST_COLUMNS = {
    "never_listed_s": "Live provider never listed, s",
    "removed_s": "Live provider removed, s",
    "dead_s": "Dead or withdrawn provider listed, s",
    "disabled_s": "Disabled provider listed, s",
    "longest_missing_s": "Longest missing, s",
    "longest_never_listed_s": "Longest never listed, s",
    "longest_removed_s": "Longest removed, s",
    "longest_dead_s": "Longest dead, s",
}
TABLES = {
    "Java and Go consumers": LIST_COLUMNS,
    "Python consumers": {f"python_{name}": title for name, title in LIST_COLUMNS.items()},
    "Servers and configs": {
        "listed_after_return_s": "Killed after registering again, listed, s",
        "stale_s": "Stale config, s",
        "failed_calls": "Failed calls",
        "lost_publishes": "Lost publishes",
        "cpu_percent": "CPU in use, %",
    },
}
COMPARED_FIGURES = ("longest_missing_s", "python_longest_missing_s")


def values(runs: list[Score], figure: str) -> list[float]:
    return [score[figure] for score in runs if figure in score]


def cell(rounds: list[float]) -> str:
    """The median, and the range if the rounds differ."""
    if not rounds:
        return "-"
    median = f"{statistics.median(rounds):,.0f}"
    lowest = f"{min(rounds):,.0f}"
    highest = f"{max(rounds):,.0f}"
    return median if lowest == highest else f"{median} ({lowest} to {highest})"


def print_tables(scores: Scores) -> None:
    for title, columns in TABLES.items():
        print(f"\n{title}\n\n| Scenario | Subject | Rounds | {' | '.join(columns.values())} |")
        print("|---" * (len(columns) + 3) + "|")
        for (scenario, subject), runs in scores.items():
            cells = [cell(values(runs, figure)) for figure in columns]
            print(f"| {scenario} | {subject} | {len(runs)} | {' | '.join(cells)} |")


def server_runs(scores: Scores) -> dict[str, list[Score]]:
    return {scenario: runs for (scenario, subject), runs in scores.items() if subject == SERVER}


def check_dead_providers(suite: Suite, scores: Scores) -> None:
    runs = server_runs(scores)
    if "control" not in runs:
        return
    limit = 2 * statistics.median(values(runs["control"], "dead_s"))
    for scenario in runs.keys() & BOUNDED_SCENARIOS:
        seconds = statistics.median(values(runs[scenario], "dead_s"))
        suite.expect(seconds <= limit, f"{scenario}: dead providers listed for {seconds:.0f} s, over {limit:.0f} s")


def check_returned_providers(suite: Suite, scores: Scores) -> None:
    for scenario, runs in server_runs(scores).items():
        for seconds in values(runs, "listed_after_return_s"):
            failure = f"{scenario}: a provider that had registered again was listed for {seconds:.1f} s after its death"
            suite.expect(seconds <= LISTED_AFTER_RETURN_MAX_S, failure)


def check_against_baseline(suite: Suite, scores: Scores) -> None:
    """No live provider may be missing for longer than with the baseline, beyond the spread of the rounds."""
    for scenario, runs in server_runs(scores).items():
        if (scenario, BASELINE) not in scores:
            continue
        for figure in COMPARED_FIGURES:
            measured = values(runs, figure)
            baseline = values(scores[scenario, BASELINE], figure)
            spread = max(max(measured) - min(measured), max(baseline) - min(baseline), PROPAGATION_S)
            failure = f"{scenario}: {figure} is {cell(measured)}, but {cell(baseline)} with the baseline"
            suite.expect(statistics.median(measured) <= statistics.median(baseline) + spread, failure)
