"""Runs the cases, each in its own directory, and prints a line for each."""

import answers
import proxies
import resolvers
import restarts
import testkit
from world import World, isolate

CASES = [*answers.CASES, *restarts.CASES, *resolvers.CASES, *proxies.CASES]


def main() -> None:
    parser = testkit.parser(__doc__, "debug")
    parser.add_argument("--coredns", default="coredns")
    parser.add_argument("--resolved", default="/lib/systemd/systemd-resolved")
    parser.add_argument("names", nargs="*")
    options = parser.parse_args()
    programs = {"rnacos": str(options.server), "coredns": options.coredns, "systemd-resolved": options.resolved}
    with testkit.Suite("dns") as suite:
        suite.folder.chmod(0o755)
        isolate(suite.folder)
        for test in CASES:
            if any(name in test.__name__ for name in options.names or [""]):
                with suite.case(test.__name__) as case:
                    case.note(test(World(case, programs)))


if __name__ == "__main__":
    main()
