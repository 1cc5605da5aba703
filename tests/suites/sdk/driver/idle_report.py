"""The table of a run with idle applications, and what is known about each failure."""

# Lines of each log that are shown with a failure.
LINES_SHOWN = 8


def report(sites, steps):
    print(f"\n{'seconds':14} " + " ".join(f"{site.title:>7}" for site in sites))
    for name in ("begin", *(name for name, *_ in steps)):
        row = [f"{cell(site, name):>{max(7, len(site.title))}}" for site in sites]
        print(f"{name:14} {' '.join(row)}")
    what = {name: act.__doc__ for name, act, _ in steps}
    for one in [failure for site in sites for failure in site.failures]:
        explain(one, what.get(one.step))


def cell(site, step):
    if any(one.step == step for one in site.failures):
        return "FAILED"
    return f"{site.took[step]:.1f}" if step in site.took else "-"


def explain(one, what):
    """Describes a failure: its symptoms, the preceding step, how to reproduce it, and the logs."""
    site = one.site
    who = one.sdk.name if one.sdk else "the servers"
    after = f" ({' '.join(what.split('.')[0].split())})" if what else ""
    print(f"\nFAILED: {who} on {site.title}, step {one.step}{after}")
    for line in one.wrong:
        print(f"  {line}")
    sdk = f" --only {one.sdk.name}" if one.sdk else ""
    case = f" --case {one.step}" if what else ""
    command = f"bash tests/suites/sdk/run --idle {site.options.idle:g} --origin {site.origin} --nodes {site.count}"
    print(f"  repeat: {command}{sdk}{case}")
    for path, lines in one.logs.items():
        print(f"  {path}{'' if lines else ': nothing new'}")
        for line in lines:
            print(f"    {line}")


def new_log_lines(path, begin):
    """The last lines of a log that were written after its first `begin` bytes."""
    with open(path, encoding="utf-8", errors="replace") as file:
        file.seek(begin)
        lines = [line.rstrip()[:300] for line in file if line.strip()]
    return lines[-LINES_SHOWN:]
