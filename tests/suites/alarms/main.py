"""Tests the alerts of docs/reference/alerts.md. README.md in this directory explains how."""

import argparse
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import quiet
from faults import FAULTS, Skipped, Testbed, UnexpectedAlerts
from monitor import RULES

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def unit_tests(programs: Path) -> bool:
    """Tests each rule with synthetic series."""
    tests = sorted(HERE.glob("*.test.yaml"))
    passed = subprocess.run([programs / "promtool", "test", "rules", *tests]).returncode == 0
    alarms = re.findall(r"alert: Rnacos(\w+)", RULES.read_text())
    tested = re.findall(r'alertname="Rnacos(\w+)"', "".join(test.read_text() for test in tests))
    for alarm in sorted(set(alarms) ^ set(tested)):
        print(f"FAILED {alarm}: it must be both in rules.yaml and in a unit test")
        passed = False
    return passed


def test(fault: Callable[[Testbed], None], lab: Testbed) -> bool:
    print(f"{fault.__name__}: {fault.__doc__}", flush=True)
    try:
        with lab:
            fault(lab)
    except Skipped as why:
        print(f"  FAILED: could not run: {why}", flush=True)
        return False
    except (UnexpectedAlerts, TimeoutError, RuntimeError, subprocess.SubprocessError) as error:
        print(f"  FAILED: {error}; logs: {lab.folder}", flush=True)
        return False
    else:
        print(f"  passed: {', '.join(sorted(lab.expected)) or 'no alarm'}", flush=True)
    return True


def main() -> int:
    faults = {fault.__name__: fault for fault in FAULTS}
    parser = argparse.ArgumentParser(prog="tests/suites/alarms/run", description=__doc__)
    parser.add_argument("--programs", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--server", type=Path, default=ROOT / "target/release/rnacos", help="binary (%(default)s)")
    parser.add_argument(
        "--quiet", type=int, metavar="SECONDS", help="watch a healthy cluster instead of injecting faults"
    )
    parser.add_argument("--faster", type=float, default=10, help="divisor for durations of the rules (%(default)s)")
    parser.add_argument("--only", nargs="+", choices=faults, default=list(faults), metavar="FAULT", help="%(choices)s")
    arguments = parser.parse_args()
    # Also terminates the child processes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    scratch = Path(tempfile.mkdtemp(prefix="rnacos-alarms-"))
    # The binary may be rebuilt during the test.
    binary = Path(shutil.copy2(arguments.server, scratch / "rnacos"))
    if arguments.quiet:
        passed = quiet.passes(binary, arguments.programs, scratch, arguments.quiet)
    else:
        passed = unit_tests(arguments.programs)
        for name in arguments.only:
            folder = scratch / name
            folder.mkdir()
            passed &= test(faults[name], Testbed(binary, arguments.programs, folder, arguments.faster))
    if passed:
        shutil.rmtree(scratch)
    print("passed" if passed else f"FAILED; logs: {scratch}")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
