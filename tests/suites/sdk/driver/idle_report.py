"""The table of a run with idle applications, and what is known about each failure."""

# Lines of each log that are shown with a failure.
LINES_SHOWN = 8


def title(count):
    return f"{count} node" if count == 1 else f"{count} nodes"


def report(sites, steps, idle):
    print(f"\n{'seconds':14} " + " ".join(f"{title(site.count):>7}" for site in sites))
    for name in ("begin", *(name for name, *_ in steps)):
        row, failed = [], []
        for site in sites:
            bad = [one for one in site.failures if one.step == name]
            row.append("FAILED" if bad else f"{site.took[name]:.1f}" if name in site.took else "-")
            failed += [f"{one.sdk.name if one.sdk else 'the step'} on {site.count}" for one in bad]
        cells = " ".join(f"{cell:>7}" for cell in row)
        print(f"{name:14} {cells}  {', '.join(dict.fromkeys(failed))}".rstrip())
    what = {name: act.__doc__ for name, act, _ in steps}
    for one in [failure for site in sites for failure in site.failures]:
        explain(one, what.get(one.step), idle)


def explain(one, what, idle):
    """Describes a failure: its symptoms, the preceding step, how to reproduce it, and the logs."""
    who = one.sdk.name if one.sdk else "the step itself"
    after = f" ({' '.join(what.split('.')[0].split())})" if what else ""
    print(f"\nFAILED: {who} on {title(one.nodes)}, step {one.step}{after}")
    for line in one.wrong:
        print(f"  {line}")
    sdk = f" --only {one.sdk.name}" if one.sdk else ""
    case = f" --case {one.step}" if what else ""
    print(f"  repeat: bash tests/suites/sdk/run --idle {idle:g} --nodes {one.nodes}{sdk}{case}")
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
