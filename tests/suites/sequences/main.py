"""Replays sequences of requests that were recorded from Nacos, and fails on each difference that is not deliberate."""

import argparse
import asyncio
import re
from collections import Counter
from pathlib import Path

from excuses import Excuse
from recording import Recording, load
from replay import Result, replay
from testkit.node import Cluster
from testkit.suite import Suite, parser

RECORDINGS = Path(__file__).parent / "recordings"


async def replay_all(recording: Recording, ports: list[int], jobs: int) -> dict[str, Result | BaseException]:
    slots = asyncio.Semaphore(jobs)

    async def replay_one(name: str) -> Result:
        async with slots:
            return await replay(name, recording[name], ports)

    # The size cases run separately, because their load would delay the cases that depend on timeouts.
    small = [name for name in recording if "-size-" not in name]
    large = [name for name in recording if "-size-" in name]
    results: dict[str, Result | BaseException] = {}
    for names in (small, large):
        results.update(zip(names, await asyncio.gather(*map(replay_one, names), return_exceptions=True)))
    return results


def check_recording(suite: Suite, path: Path, ports: list[int], args: argparse.Namespace) -> None:
    recording = {name: rows for name, rows in load(path).items() if re.search(args.only, name)}
    excuses: Counter[Excuse] = Counter()
    compared_steps = 0
    identical = 0
    for name, result in asyncio.run(replay_all(recording, ports, args.jobs)).items():
        if isinstance(result, BaseException):
            suite.expect(False, f"{name}: {result!r}")
            continue
        failure = next((difference for difference, excuse in result.findings if not excuse), None)
        suite.expect(not failure, f"{name}: {failure}")
        examples = {excuse: difference for difference, excuse in reversed(result.findings) if excuse}
        excuses.update(examples.keys())
        compared_steps += result.compared_steps
        identical += not result.findings
        if args.verbose:
            for excuse, difference in examples.items():
                suite.say(f"{excuse}  {name}: {difference}")

    suite.say(f"{path.name}: {identical} of {len(recording)} sequences are identical")
    suite.say(f"  compared {compared_steps} of {sum(map(len, recording.values()))} steps")
    suite.say(f"  excused: {', '.join(f'{excuse} {count}' for excuse, count in excuses.most_common())}")


def main() -> None:
    arguments = parser(__doc__, "debug")
    arguments.add_argument("recordings", nargs="*", type=Path, default=sorted(RECORDINGS.glob("*.json.gz")))
    arguments.add_argument("--nodes", type=int, default=1, help="with 3, the clients use different nodes")
    arguments.add_argument("--only", default="", help="a regular expression for the names of sequences")
    arguments.add_argument("--jobs", type=int, default=30, help="concurrent sequences")
    arguments.add_argument("--verbose", action="store_true", help="also print deliberate differences")
    args = arguments.parse_args()

    with Suite("sequences") as suite, Cluster(args.server, suite.folder, args.nodes) as cluster:
        for node in cluster.nodes:
            node.wait_features()
        for path in args.recordings:
            check_recording(suite, path, [node.port for node in cluster.nodes], args)


if __name__ == "__main__":
    main()
