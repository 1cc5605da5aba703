"""Tests `rnacos config put --wait` with one listener of each SDK, spread over three nodes."""

import json
import os
import re
import subprocess
import time

from client import Client
from cluster import Cluster
from harness import CheckFailed, Run, check, equal

# Maximum time in seconds for all SDKs to get a change, and the time after which a missing client is reported.
ALL_WITHIN = 60
GIVEN_UP_AFTER = 10


def put(options, cluster, key, content, wait):
    """Publishes through the first node. Returns the exit code and the output."""
    done = subprocess.run(
        [options.server, "config", "put", key.data_id, "-g", key.group, "--url", f"http://{cluster.addresses[0]}"]
        + ["--wait", str(round(wait * options.patience))],
        input=content,
        capture_output=True,
        text=True,
        check=False,
    )
    return done.returncode, done.stdout + done.stderr


def wait_listening(cluster, key, wanted, within):
    """Some SDKs take seconds to register a listener with the server."""
    deadline = time.monotonic() + within
    found = ""
    while time.monotonic() < deadline:
        status, found, _ = cluster.nodes[0].request(
            "GET", "/v3/admin/cs/config/listener/clients", dataId=key.data_id, groupName=key.group
        )
        if status == 200 and json.loads(found)["data"]["listening"] == wanted:
            return
        time.sleep(0.2)
    raise CheckFailed(f"not all listeners registered within {within:.0f} s: {found}")


def run(ready, scratch, options):
    """Pauses one SDK after another. The command must count the others and name the paused one.

    Returns whether this failed.
    """
    processes = []
    cluster = Cluster(options.server, os.path.join(scratch, "servers"), 3)
    try:
        key = None
        for number, sdk in enumerate(ready):
            folder = os.path.join(scratch, sdk.name)
            process = Client(sdk.command(folder), folder)
            processes.append(process)
            case = Run("arrival", sdk, cluster, process, options.patience, options.seed)
            key = key or case.key()
            cluster.publish(key.data_id, key.group, "old")
            case.client("a", node=number).listen(key)
        everyone = f"listeners with the new version: {len(ready)} of {len(ready)}"
        wait_listening(cluster, key, len(ready), ALL_WITHIN * options.patience)
        code, said = put(options, cluster, key, "new", ALL_WITHIN)
        print(f"all listen: {said.strip()}")
        check(code == 0 and everyone in said, f"exit code {code}, {said!r}")
        for sdk, process in zip(ready, processes):
            process.freeze()
            code, said = put(options, cluster, key, f"while {sdk.name} is paused", GIVEN_UP_AFTER)
            process.thaw()
            print(f"{sdk.name} is paused: {said.strip()}")
            equal(code, 1, f"exit code while {sdk.name} is paused, {said!r}")
            check(f"listeners with the new version: {len(ready) - 1} of {len(ready)}" in said, said)
            named = re.findall(r"connection \d+_127\.0\.0\.1_(\d+)", said)
            if named:
                equal([int(port) in process.ports(local=True) for port in named], [True], f"reported clients: {said!r}")
            else:
                # A long poll has no id, and ends when it is answered.
                check(sdk.http and said.count("(no longer listening)") == 1, said)
            wait_listening(cluster, key, len(ready), ALL_WITHIN * options.patience)
            code, said = put(options, cluster, key, f"after {sdk.name} was paused", ALL_WITHIN)
            check(code == 0 and everyone in said, f"after {sdk.name} was paused: exit code {code}, {said!r}")
        return False
    except CheckFailed as error:
        print(f"FAILED: {error}\nlogs: {scratch}")
        return True
    finally:
        for process in processes:
            process.kill()
            process.close()
        cluster.close()
