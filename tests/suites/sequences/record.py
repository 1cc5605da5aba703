"""Records sequences from a Nacos that runs on this machine without logins."""

import argparse
import asyncio
import re
import sys
from pathlib import Path

from generator import generate
from recording import load, record
from steps import Step


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("port", type=int, help="the HTTP port of Nacos")
    parser.add_argument("file", type=Path, help="the recording to create or extend")
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("--seeds", metavar="FIRST..LAST", help="generate sequences")
    source.add_argument("--case", nargs=2, action="append", metavar=("NAME", "STEPS"), help="steps, separated by ';'")
    source.add_argument("--again", metavar="REGEX", help="record these sequences of the file again")
    parser.add_argument("--v3", action="store_true", help="generate requests for /v3 and fuzzy watch")
    parser.add_argument("--jobs", type=int, default=100, help="concurrent sequences")
    args = parser.parse_args()

    if args.seeds:
        first, last = map(int, args.seeds.split(".."))
        plans = dict(generate(seed, args.v3) for seed in range(first, last + 1))
    elif args.case:
        plans = {name: [Step.parse(text.strip()) for text in steps.split(";")] for name, steps in args.case}
    else:
        known = load(args.file).items()
        plans = {name: [row.step for row in rows] for name, rows in known if re.search(args.again, name)}
    is_complete = asyncio.run(record(args.port, plans, args.file, args.jobs))
    sys.exit(0 if is_complete else 1)


if __name__ == "__main__":
    main()
