"""Runs real SDKs against the server; see README.md."""

import itertools
import time
import traceback
from pathlib import Path

import apps
import arrival
import authentication_upgrade
import broken
import cases_ai
import cases_apps
import cases_config
import cases_inheritance
import cases_maintainer
import cases_naming
import cases_naming_faults
import cases_naming_growth
import cases_naming_storm
import cases_secrets
import cases_secrets_backup
import cases_secrets_database
import gray
import idle
import idle_origins
import idle_steps
import refusals
import restored_upgrade
import sdks
import testkit
from client import Client
from cluster import Cluster
from harness import Run

PARTS = ("fast", "full", "long")
DOMAINS: dict[str, list] = {
    "config": cases_config.CASES,
    "secrets": cases_secrets.CASES,
    "database": cases_secrets_database.CASES,
    "backup": cases_secrets_backup.CASES,
    "naming": cases_naming.CASES + cases_naming_faults.CASES + cases_naming_growth.CASES + cases_naming_storm.CASES,
    "ai": cases_ai.CASES,
    "app": cases_apps.CASES,
    "gateway": cases_apps.GATEWAY,
    "sentinel": cases_apps.SENTINEL,
    "seata": cases_apps.SEATA,
    "maintainer": cases_maintainer.CASES,
    "child": cases_inheritance.CASES,
    "child-app": cases_inheritance.APPLICATIONS,
    "child-dubbo": cases_inheritance.DUBBO,
}
# The domains that need `--inherited`, and all that it runs.
CHILD_DOMAINS = ("child", "child-app", "child-dubbo")
INHERITED_DOMAINS = ("config", "naming", "app", "gateway", *CHILD_DOMAINS)
CASES = [case for cases in DOMAINS.values() for case in cases]
# These cases start their own servers.
SELF_CONTAINED = cases_secrets.CASES + cases_secrets_database.CASES + cases_secrets_backup.CASES
ALL = sdks.ALL + apps.ALL


def arguments():
    parser = testkit.parser(__doc__, "release")
    parser.add_argument("--only", help="SDKs and applications, comma separated: " + ",".join(sdk.name for sdk in ALL))
    parser.add_argument(
        "--case",
        help="cases, comma separated: "
        + ",".join(name for name, *_ in CASES)
        + "; steps of --idle: "
        + ",".join(name for name, *_ in idle_steps.STEPS),
    )
    parser.add_argument("--domain", choices=DOMAINS, help="the cases of one domain; all if not given")
    parser.add_argument("--part", choices=PARTS, default="full", help="fast: CI's; long: adds 10,000 listened keys")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=None, help="one node or three; both if not given")
    parser.add_argument(
        "--jobs", type=int, default=2, help="SDKs or origins that run at the same time, each with servers of its own"
    )
    parser.add_argument("--patience", type=float, default=1.0, help="factor for deadlines on a slow machine")
    parser.add_argument("--seed", type=int, default=1, help="random seed for keys and contents")
    parser.add_argument(
        "--keep", type=Path, help="directory for logs and data of servers and clients; kept when a case fails"
    )
    parser.add_argument(
        "--build", type=Path, default=testkit.ROOT / "target/sdk", help="where SDKs are downloaded and built to"
    )
    parser.add_argument(
        "--build-within",
        type=float,
        metavar="SECONDS",
        help="timeout for downloading and building each SDK",
    )
    parser.add_argument("--prepare", action="store_true", help="download and build only")
    parser.add_argument(
        "--broken",
        nargs="?",
        const="all",
        metavar="BUG",
        help="against a server that is wrong on purpose "
        "(built with the feature seeded-bugs): every case named for the bug must fail; all bugs, or, comma "
        "separated, " + ", ".join(broken.BROKEN),
    )
    parser.add_argument("--login", action="store_true", help="applications need a login: every client has one")
    parser.add_argument(
        "--inherited", action="store_true", help="the cases write in a parent namespace, and read in its child"
    )
    parser.add_argument(
        "--together",
        action="store_true",
        help="instead of cases: `config put --wait` beside one listener of each SDK on three nodes",
    )
    parser.add_argument(
        "--idle",
        nargs="?",
        type=float,
        const=60,
        metavar="SECONDS",
        help="instead of cases: applications idle for this many seconds before each operator action (60)",
    )
    parser.add_argument(
        "--origin",
        type=lambda names: testkit.choose(None if names == "all" else names, idle_origins.ORIGINS),
        default="initial-password",
        help="how the installations of --idle begin: all, or, comma separated, " + ",".join(idle_origins.ORIGINS),
    )
    parser.add_argument("--shuffle", action="store_true", help="the steps of --idle in the order that --seed gives")
    parser.add_argument(
        "--refusals",
        action="store_true",
        help="instead of cases: applications recover from " + ", ".join(name for name, _ in refusals.REFUSALS),
    )
    parser.add_argument(
        "--upgrade-from",
        type=Path,
        metavar="BINARY",
        help="instead of cases: consumers follow through the upgrade of a cluster that this 0.7 binary has restored",
    )
    parser.add_argument(
        "--upgrade-open",
        type=Path,
        metavar="BINARY",
        help="instead of cases: applications keep working while an open cluster of this 0.9 binary is upgraded, "
        "and then requires logins",
    )
    options = parser.parse_args()
    options.idles = options.idle is not None
    if options.idles and options.domain:
        parser.error("--idle covers both domains; choose steps with --case")
    if options.domain in CHILD_DOMAINS and not options.inherited:
        parser.error(f"--domain {options.domain} needs --inherited")
    return options


def main():
    options = arguments()
    usual = ",".join(idle.USUAL) if options.idles else ",".join(refusals.USUAL) if options.refusals else None
    steps = idle_steps.STEPS if options.idles else refusals.REFUSALS if options.refusals else CASES
    known = [sdk for sdk in sdks.ALL if "naming" in sdk.domains] if options.idles else ALL
    chosen = choose(options.only or usual, {sdk.name: sdk for sdk in known})
    cases = choose(options.case, {case[0]: case for case in steps})
    if options.domain:
        cases = [case for case in cases if case in DOMAINS[options.domain]]
    if steps is CASES:
        cases = [case for case in cases if is_in_mode(case, options.inherited)]
        if not cases:
            raise SystemExit("none of these cases runs with these options; see --inherited")
    if not options.case and steps is CASES:
        cases = [case for case in cases if PARTS.index(case[2]) <= PARTS.index(options.part)]
    counts = [options.nodes] if options.nodes else [1, 3]
    with testkit.Suite("sdk", options.keep) as suite:
        ready = [sdk for sdk in chosen if prepare(suite, sdk, options)]
        if options.prepare or not ready:
            return
        testkit.check(
            options.server.is_file(), f"no server at {options.server}: cargo build --release, or --server PATH"
        )
        if options.together:
            run_together(suite, [sdk for sdk in ready if "config" in sdk.domains], options)
        elif options.upgrade_from:
            with suite.case("restored-upgrade") as case:
                restored_upgrade.run(case, [sdk for sdk in ready if "naming" in sdk.domains], options)
        elif options.upgrade_open:
            with suite.case("authentication-upgrade") as case:
                authentication_upgrade.run(case, [sdk for sdk in ready if "naming" in sdk.domains], options)
        elif options.idles:
            ordered = idle_steps.shuffled(cases, options.seed) if options.shuffle else cases
            idle.run(suite, ready, ordered, counts, options)
        elif options.refusals:
            refusals.run(suite, ready, cases, options)
        elif options.broken:
            run_seeded_bugs(suite, ready, counts, cases, options)
        else:
            work = [(sdk, count) for count in counts for sdk in ready]
            cells = testkit.parallel(lambda one: run_sdk(suite, *one, cases, options), work, options.jobs)
            report(suite, ready, counts, cases, dict(zip(work, cells)), options.inherited)


def is_in_mode(case: tuple, is_inherited: bool) -> bool:
    if is_inherited:
        return any(case in DOMAINS[domain] for domain in INHERITED_DOMAINS)
    return not any(case in DOMAINS[domain] for domain in CHILD_DOMAINS)


def run_together(suite, ready, options):
    for size in (3, 10, 200):
        with suite.case(f"gray-{size}") as case:
            gray.run(case, ready, size, options)
    with suite.case("arrival") as case:
        arrival.run(case, ready, options)


def run_seeded_bugs(suite, ready, counts, cases, options):
    """Runs the cases for each seeded bug. Here a case fails if it passes, since it has not found the bug."""
    bugs = testkit.choose(options.broken if options.broken != "all" else None, broken.BROKEN)
    work = []
    for bug in bugs:
        for sdk, count in itertools.product(ready, counts):
            chosen = [
                case
                for case in applicable_cases(sdk, cases)
                if case[0] in broken.BROKEN[bug]
                and (case[3] or 1) == count
                and not broken.is_unaffected(bug, case[0], sdk)
            ]
            if chosen:
                work.append((sdk, count, chosen, options, bug))
    shown = {}
    results = testkit.parallel(lambda one: run_sdk(suite, *one), work, options.jobs)
    for (sdk, count, chosen, _, bug), cells in zip(work, results):
        for name, *_ in chosen:
            mark = shown[bug, name, sdk.name] = cells.get(name, ("not reached",))[0]
            if mark != "-":
                suite.expect(mark == "caught", f"NOT CAUGHT {bug}: {name} of {sdk.name} on {count}: {mark}")
    print(f"\n{'bug':17} {'case':10} " + " ".join(f"{sdk.name:>7}" for sdk in ready))
    for bug, name in dict.fromkeys(key[:2] for key in shown):
        print(f"{bug:17} {name:10} " + " ".join(f"{shown.get((bug, name, sdk.name), ''):>7}" for sdk in ready))


def choose(names, known):
    return [known[name] for name in testkit.choose(names, known)]


def prepare(suite, sdk, options):
    """Returns whether the SDK was built. That counts as a passed case only with `--prepare`."""
    try:
        # The path must be absolute, since each client has its own working directory.
        sdk.prepare(options.build.absolute(), options.build_within)
    except RuntimeError as reason:
        suite.expect(False, f"{sdk.name}: {reason}")
        return False
    suite.results += [True] if options.prepare else []
    return True


def run_sdk(suite, sdk, count, cases, options, bug=""):
    """Runs all cases of an SDK on a separate cluster. Returns a cell of the report for each."""
    scratch = suite.folder / bug / f"{sdk.name}-{count}"
    cells, process = {}, None
    size = 0 if all(case in SELF_CONTAINED for case in cases) else count
    settings = {"SEEDED_BUG": bug} if bug else {}
    # Only an administrator can set a link.
    has_admin = options.login or options.inherited
    cluster = Cluster(options.server, scratch / "servers", size, has_admin, options.login, **settings)
    if not options.login:
        cluster.login = {}
    try:
        cluster.start()
        if options.inherited:
            cluster.read_in_child()
        for name, case, _, nodes in applicable_cases(sdk, cases):
            if nodes not in (0, count):
                cells[name] = (" ", 0, "")
                continue
            if name in ("login", "expired") and not options.login:
                cells[name] = ("-", 0, "only with --login")
                continue
            if options.inherited and name in cases_inheritance.NOT_INHERITED:
                cells[name] = ("-", 0, cases_inheritance.NOT_INHERITED[name])
                continue
            if name in sdk.cannot:
                cells[name] = ("-", 0, sdk.cannot[name])
                continue
            if sdk.stands and (process is None or not process.is_running):
                process = Client(sdk.command(scratch), scratch)
            cells[name] = run_case(name, case, sdk, cluster, process, options)
            if bug and cells[name][0] == "FAILED":
                cells[name] = ("caught", *cells[name][1:])
            mark, seconds, text = cells[name]
            suite.say(f"{sdk.name:8} {count} {name:10} {mark:6} {seconds:6.1f} s  {text}")
            if process and (mark != "ok" or nodes):
                # After a failure, or a case that stops nodes, the next case gets a new client process.
                process.close()
                process = None
    except Exception:  # the report must be printed after any error
        suite.expect(False, f"{sdk.name} on {count}: {traceback.format_exc()}")
    finally:
        if process:
            process.close()
        cluster.__exit__()
    return cells


def applicable_cases(sdk, cases):
    """The cases that apply to this SDK or application."""
    return [case for case in cases if any(case in DOMAINS[domain] for domain in sdk.domains)]


def run_case(name, case, sdk, cluster, process, options):
    began = time.monotonic()
    with Run(name, sdk, cluster, process, options.patience, options.seed) as run:
        # Nodes that the case leaves stopped must not affect the next one.
        run.callback(cluster.heal)
        try:
            case(run)
            mark, text = "ok", "; ".join(run.notes)
        except testkit.CheckFailed as error:
            mark, text = "FAILED", str(error)
        except RuntimeError as error:
            mark, text = "ERROR", f"{type(error).__name__}: {error}"
        return mark, time.monotonic() - began, text


def report(suite, ready, counts, cases, results, is_inherited):
    outcomes = []
    for count, (domain, known) in itertools.product(counts, DOMAINS.items()):
        shown = [case[0] for case in known if case in cases and case[3] in (0, count)]
        rows = [sdk for sdk in ready if domain in sdk.domains]
        if not shown or not rows:
            continue
        print(f"\n{domain}, {count} node{'s' if count > 1 else ''}, seconds per case (- : not supported)")
        print("                 " + " ".join(f"{name:>10}" for name in shown))
        for sdk in rows:
            cells = results[sdk, count]
            row = []
            for name in shown:
                mark, seconds, text = cells.get(name, ("?", 0, "not reached"))
                row.append(f"{seconds:.1f}" if mark == "ok" else mark)
                if mark != "-":
                    repeat = f"bash tests/suites/sdk/run --only {sdk.name} --nodes {count} --case {name}"
                    repeat += " --inherited" if is_inherited else ""
                    outcomes.append((mark == "ok", f"{sdk.name} on {count}: {name}: {text}\n        {repeat}"))
            print(f"{sdk.name:7} {sdk.version[:8]:8} " + " ".join(f"{cell:>10}" for cell in row))
    for outcome in outcomes:
        suite.expect(*outcome)


if __name__ == "__main__":
    main()
