"""Prometheus with the packaged rules, which scrapes the nodes."""

import math
import re
import time
from pathlib import Path
from typing import Any

from testkit import ROOT, Node, Prometheus, wait

RULES = ROOT / "packaging/prometheus/rules.yaml"
SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400}
# Shorter durations are not scaled: an election must not look like a fault.
SHORTEST_S = 10


def scale_durations(rules: str, faster: float) -> str:
    """Divides the durations of the rules: `for`, ranges, and ages such as `time() - x > 300`."""

    def shorter(seconds: int) -> int:
        return max(round(seconds / faster), min(seconds, SHORTEST_S))

    def duration(found: re.Match[str]) -> str:
        return f"{found[1]}{shorter(int(found[2]) * SECONDS[found[3]])}s"

    def age(found: re.Match[str]) -> str:
        return f"{found[1]}{shorter(math.prod(map(int, found[2].split('*'))))}"

    rules = re.sub(r"(for: |\[)(\d+)([smhd])\b", duration, rules)
    return re.sub(r"(time\(\) - \w+ > )(\d+(?: \* \d+)*)", age, rules)


class Monitor(Prometheus):
    def __init__(self, programs: Path, folder: Path, nodes: list[Node], faster: float, every_s: int) -> None:
        (folder / "rules.yaml").write_text(scale_durations(RULES.read_text(), faster))
        targets = [{"targets": [node.address], "labels": {"instance": str(node)}} for node in nodes]
        every = f"{every_s}s"
        settings = {
            "global": {"scrape_interval": every, "scrape_timeout": every, "evaluation_interval": every},
            "rule_files": ["rules.yaml"],
            "scrape_configs": [{"job_name": "rnacos", "static_configs": targets}],
        }
        super().__init__(programs / "prometheus", folder, settings)
        self.begun = 0.0

    def wait_scraped(self, count: int) -> None:
        wait("Prometheus scrapes all nodes", lambda: len(self.query("up == 1")) == count)
        self.begun = time.time()

    def query(self, expression: str) -> list[dict[str, Any]]:
        return list(self.get("query", query=expression)["result"])

    def firing(self) -> set[str]:
        """Alerts that fire now."""
        return {name(found["metric"]) for found in self.query('ALERTS{alertstate="firing"}')}

    def fired(self) -> set[str]:
        """Alerts that have fired since the start, also those that have ended."""
        seconds = math.ceil(time.time() - self.begun) + 1
        return {
            name(found["metric"]) for found in self.query(f'last_over_time(ALERTS{{alertstate="firing"}}[{seconds}s])')
        }


def name(labels: dict[str, str]) -> str:
    """For example `NodeDown 3`, or `MemberUnreachable 1 to 3`."""
    words = [labels["alertname"].removeprefix("Rnacos")]
    if "instance" in labels:
        words.append(labels["instance"])
    if "peer" in labels:
        words += ["to", labels["peer"]]
    return " ".join(words)
