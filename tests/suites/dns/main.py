"""Runs the cases, each in its own directory, and prints a line for each."""

import argparse
import contextlib
import shutil
import sys
import tempfile
import traceback
from pathlib import Path

import answers
import proxies
import resolvers
import restarts
from world import ROOT, MissingProgram, World, isolate

CASES = [*answers.CASES, *restarts.CASES, *resolvers.CASES, *proxies.CASES]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, default=ROOT / "target/debug/rnacos")
    parser.add_argument("--coredns", default="coredns")
    parser.add_argument("--resolved", default="/lib/systemd/systemd-resolved")
    parser.add_argument("names", nargs="*")
    arguments = parser.parse_args()
    cases = [case for case in CASES if any(name in case.__name__ for name in arguments.names or [""])]
    if not cases:
        parser.error("no case has such a name")
    programs = {
        "rnacos": str(arguments.server.resolve(strict=True)),
        "coredns": arguments.coredns,
        "systemd-resolved": arguments.resolved,
    }
    top = Path(tempfile.mkdtemp(prefix="rnacos-dns-"))
    top.chmod(0o755)
    isolate(top)
    failed = 0
    for case in cases:
        folder = top / case.__name__
        folder.mkdir()
        try:
            with contextlib.ExitStack() as stack:
                figures = case(World(folder, programs, stack))
            print(f"ok      {case.__name__}{f': {figures}' if figures else ''}", flush=True)
        except MissingProgram as missing:
            failed += 1
            print(f"FAILED  {case.__name__}: {missing} is missing", flush=True)
        except Exception:
            failed += 1
            print(f"FAILED  {case.__name__}, logs in {folder}\n{traceback.format_exc()}", flush=True)
    if not failed:
        shutil.rmtree(top)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
