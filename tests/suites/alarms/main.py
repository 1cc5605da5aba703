"""Tests the alerts of docs/reference/alerts.md. README.md in this directory explains how."""

import argparse
import re
import shutil
import signal
import sys
from pathlib import Path

import quiet
import testkit
from faults import FAULTS, Testbed
from monitor import RULES


def unit_tests(programs: Path) -> None:
    """Tests each rule with synthetic series."""
    tests = sorted(Path(__file__).parent.glob("*.test.yaml"))
    testkit.execute(programs / "promtool", "test", "rules", *tests)
    alarms = re.findall(r"alert: Rnacos(\w+)", RULES.read_text())
    tested = re.findall(r'alertname="Rnacos(\w+)"', "".join(test.read_text() for test in tests))
    testkit.equal(set(alarms) ^ set(tested), set(), "alerts that are not both in rules.yaml and in a unit test")


def main() -> None:
    faults = {fault.__name__: fault for fault in FAULTS}
    parser = testkit.parser(__doc__, "release")
    parser.add_argument("--programs", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument(
        "--quiet", type=int, metavar="SECONDS", help="watch a healthy cluster instead of injecting faults"
    )
    parser.add_argument("--faster", type=float, default=10, help="divisor for durations of the rules (%(default)s)")
    parser.add_argument("--only", nargs="+", choices=faults, default=list(faults), metavar="FAULT", help="%(choices)s")
    options = parser.parse_args()
    # Also terminates the child processes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with testkit.Suite("alarms") as suite:
        # The binary may be rebuilt during the test.
        binary = Path(shutil.copy2(options.server, suite.folder / "rnacos"))
        if options.quiet:
            with suite.case("quiet") as case:
                quiet.watch(binary, options.programs, case.folder, options.quiet)
            return
        with suite.case("unit tests"):
            unit_tests(options.programs)
        for name in options.only:
            with suite.case(name) as case:
                lab = Testbed(binary, options.programs, case, options.faster)
                faults[name](lab)
                case.note(", ".join(sorted(lab.expected)) or "no alarm")


if __name__ == "__main__":
    main()
