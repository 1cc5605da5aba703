"""Upgrades a cluster that version 0.7 has restored twice, so that its list timestamps are two days ahead.

Go and Python consumers discard a list with a lower timestamp. The upgrade stops all nodes while the consumers keep
running. They must follow every change afterwards, while the lead shrinks.
"""

import itertools
import shutil
import time

from client import Client
from cluster import Cluster
from naming import instance, names
from testkit import Refused, check, eventually, wait

SERVICE = "shop"
DAY_S = 86_400
# The Python SDK subscribes again only every 30 s.
FOLLOW_TIMEOUT_S = 60


def run(case, sdks, options):
    cluster = Cluster(options.upgrade_from, case.folder / "servers", 3)
    case.callback(cluster.__exit__)
    restore_twice(cluster.nodes[0], case.folder)
    cluster.start()
    cluster.wait_healthy()
    check(min(map(lead_seconds, cluster.nodes)) > 1.9 * DAY_S, "the old version has added no lead")

    # A consumer on each node, and one that fails over.
    server_lists = [[address] for address in cluster.addresses] + [cluster.addresses]
    consumers = [consumer for sdk in sdks for consumer in start_consumers(case, sdk, server_lists)]
    numbers = itertools.count(1)

    def replace_provider(when):
        expected = names([replace_instance(cluster.nodes[0], next(numbers))])
        for process, name in consumers:
            eventually(f"{name} {when}", latest_list(process, name), expected, FOLLOW_TIMEOUT_S * options.patience)

    replace_provider("before the upgrade")
    for node in cluster.nodes:
        node.stop()
        node.binary = options.server
    cluster.heal()
    replace_provider("after the upgrade")

    began = time.monotonic()
    first_lead = lead_seconds(cluster.nodes[0])
    for crashed in (cluster.nodes[:1], cluster.nodes):
        for node in crashed:
            node.kill()
        cluster.heal()
        replace_provider(f"after a crash of {len(crashed)} nodes")
    while time.monotonic() < began + 60:
        time.sleep(3)
        replace_provider("while the lead shrinks")

    shrunk = first_lead - lead_seconds(cluster.nodes[0])
    elapsed = time.monotonic() - began
    case.note(f"a lead of {first_lead:,.0f} s shrank by {shrunk:.0f} s in {elapsed:.0f} s")
    check(shrunk > elapsed / 3, f"the lead shrank by only {shrunk:.0f} s in {elapsed:.0f} s")


def restore_twice(node, folder):
    for number in (1, 2):
        backup = folder / f"{number}.backup"
        node.start().wait_ready()
        node.run_locally("backup", backup)
        node.stop()
        shutil.rmtree(node.data)
        node.run_locally("restore", backup)


def start_consumers(case, sdk, server_lists):
    folder = case.folder / sdk.name
    process = Client(sdk.command(folder), folder)
    case.callback(process.close)
    for number, servers in enumerate(server_lists):
        name = f"{sdk.name}-{number}"
        process.call("connect", client=name, domain="naming", servers=servers, namespace="")
        process.call("subscribe", client=name, service=SERVICE, group="DEFAULT_GROUP", clusters=[], listener=name)
        yield process, name


def replace_instance(node, number):
    for method, changed in (("POST", instance(number)), ("DELETE", instance(number - 1))):
        address = {"ip": changed["ip"], "port": changed["port"]}
        node.request(method, "/v1/ns/instance", serviceName=SERVICE, ephemeral=False, **address)
    return instance(number)


def latest_list(process, listener):
    return lambda: next((names(event["hosts"]) for event in reversed(process.events(listener))), None)


def lead_seconds(node):
    listed = wait("a list", lambda: node.json("GET", "/v1/ns/instance/list", serviceName=SERVICE), retried=(Refused,))
    return listed["lastRefTime"] / 1000 - time.time()
