"""Tests `rnacos config put --wait` with one listener of each SDK, spread over three nodes."""

import re

from client import Client
from cluster import Cluster
from harness import Run
from testkit import check, equal

# Maximum time in seconds for all SDKs to get a change, and the time after which a missing client is reported.
ALL_WITHIN = 60
GIVEN_UP_AFTER = 10


def start_listeners(case, name, sdks, options, content):
    """Starts three nodes, and a listener of each SDK for one config. Returns the cluster, the key and the listeners."""
    cluster = case.enter_context(Cluster(options.server, case.folder / "servers", 3))
    key, listeners = None, []
    for number, sdk in enumerate(sdks):
        process = Client(sdk.command(case.folder / sdk.name), case.folder / sdk.name)
        case.callback(process.kill)
        run = Run(name, sdk, cluster, process, options.patience, options.seed)
        key = key or run.key()
        cluster.publish(*key, content)
        listeners.append(run.client("a", node=number).listen(key))
    return cluster, key, listeners


def run(case, ready, options):
    """Pauses one SDK after another. The command must count the others and name the paused one."""
    cluster, key, listeners = start_listeners(case, "arrival", ready, options, "old")

    def put(content, wait, code, reached):
        words = ["config", "put", key.data_id, "-g", key.group, "--wait", str(round(wait * options.patience))]
        said = cluster.nodes[0].run_remotely(*words, stdin=content, code=code).text
        print(f"{content}: {said.strip()}")
        check(f"listeners with the new version: {reached} of {len(ready)}" in said, f"{content}: {said}")
        return said

    def put_for_all(content):
        cluster.wait_listening(key, len(ready), ALL_WITHIN * options.patience)
        put(content, ALL_WITHIN, 0, len(ready))

    put_for_all("all listen")
    for sdk, listener in zip(ready, listeners):
        process = listener.client.process
        process.freeze()
        said = put(f"while {sdk.name} is paused", GIVEN_UP_AFTER, 1, len(ready) - 1)
        process.thaw()
        if named := re.findall(r"connection \d+_127\.0\.0\.1_(\d+)", said):
            equal([int(port) in process.ports(local=True) for port in named], [True], f"reported clients: {said!r}")
        else:
            # A long poll has no id, and ends when it is answered.
            check(sdk.http and said.count("(no longer listening)") == 1, said)
        put_for_all(f"after {sdk.name} was paused")
