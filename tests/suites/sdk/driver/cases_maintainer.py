"""Cases for the maintainer client. Each calls every method of one part of its interface and checks the answers."""

from testkit import check


def methods(area):
    def case(run):
        fields = {"area": area, "servers": run.cluster.addresses, "patience": run.patience}
        lines = run.process.call("methods", 300 * run.patience, **fields, **run.cluster.login)
        shown = [f"  {area:6} {line['method']:36} {line['result']:6} {line['text']}".rstrip() for line in lines]
        print("\n".join(shown), flush=True)
        failed = [line["method"] for line in lines if line["result"] == "failed"]
        check(not failed, f"{len(failed)} of {len(lines)} methods failed: {', '.join(failed)}")
        run.note(f"{len(lines)} methods")

    case.__doc__ = f"Every method of {area}."
    return case


# Name, function, test tier, required number of nodes (0: any).
CASES = [
    ("m-config", methods("config"), "fast", 0),
    ("m-naming", methods("naming"), "fast", 0),
    ("m-core", methods("core"), "fast", 0),
    ("m-ai", methods("ai"), "fast", 0),
]
