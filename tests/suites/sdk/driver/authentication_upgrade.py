"""Upgrades an open cluster of the previous release node by node, and then enables logins as the rollout guide says.

The applications run in a second network namespace, so they are another machine to the nodes. After each step, they must
receive changes of a config and of a service, be able to read, publish and register, and have their instances listed.
"""

import argparse
import concurrent.futures
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from client import Client, SdkError
from harness import Run
from idle import CONFIG, SERVICE, Application
from idle_checks import anonymous_requests
from idle_cluster import HOSTS, Installation, enter_network, unshare_network
from naming import instance, instance_request, listed
from sdks import Sdk
from testkit import AUTHENTICATION, CLUSTER_TOKEN, PASSWORD, Case, Node, check, equal, execute, parallel, wait

APPLICATIONS_HOST = "10.0.0.100"
ADMINISTRATOR = "ops"
SWITCH = "/v3/console/rnacos/access/required"


class OtherMachine:
    """A network namespace at the other end of the nodes' link. One thread is in it, with the processes it starts."""

    def __init__(self, case: Case) -> None:
        self.thread = case.enter_context(concurrent.futures.ThreadPoolExecutor(1, initializer=unshare_network))
        execute("ip", "link", "set", "peer0", "netns", str(self.run(threading.get_native_id)))
        self.run(execute, "ip", "address", "add", f"{APPLICATIONS_HOST}/24", "dev", "peer0")
        for link in ("lo", "peer0"):
            self.run(execute, "ip", "link", "set", link, "up")

    def run(self, function: Callable[..., Any], *arguments: object) -> Any:
        return self.thread.submit(function, *arguments).result()


class Site:
    """The cluster and its applications, with the attributes that `Application` and `anonymous_requests` read."""

    def __init__(self, case: Case, sdks: list[Sdk], options: argparse.Namespace) -> None:
        self.case = case
        self.scratch: Path = case.folder
        self.patience: float = options.patience
        self.login: dict[str, str] = {}
        self.tls: dict[str, str] = {}

        self.machine = OtherMachine(case)
        self.cluster = Installation(options.upgrade_open, case.folder / "servers", **CLUSTER_TOKEN)
        case.push(self.cluster)
        self.applications = [Application(self, sdk, number) for number, sdk in enumerate(sdks, 1)]
        for application in self.applications:
            case.callback(application.end)

    def start_process(self, sdk: Sdk, folder: Path) -> Client:
        process: Client = self.machine.run(Client, sdk.command(folder), folder)
        return process

    def start_applications(self) -> None:
        parallel(Application.start, self.applications)

    def change(self, text: str) -> None:
        self.cluster.publish(*CONFIG, text)
        provider = instance(99, ephemeral=False, metadata={"change": text})
        instance_request(self.cluster.nodes[-1], "POST", SERVICE, provider)

    def judge(self, step: str, outage: float = 0) -> None:
        """`outage` is the time in seconds for which a node was missing."""
        began = time.monotonic()
        self.change(step)
        results = parallel(lambda application: application.check(step, outage), self.applications)
        for application, wrong in zip(self.applications, results):
            check(not wrong, f"{application.sdk.name} after {step}: {'; '.join(wrong)}")
        print(f"ok {time.monotonic() - began:5.1f} s  {step}", flush=True)

    def restart(self, node: Node, step: str) -> None:
        began = time.monotonic()
        self.cluster.restart(node)
        self.cluster.wait_healthy()
        self.judge(step, time.monotonic() - began)


def run(case: Case, sdks: list[Sdk], options: argparse.Namespace) -> None:
    enter_network()
    site = Site(case, sdks, options)
    start_open_cluster(site)
    upgrade(site, options.server)
    give_logins_to_applications(site)
    turn_on_switch(site)
    replace_observe_with_true(site)


def start_open_cluster(site: Site) -> None:
    cluster = site.cluster
    while len(cluster.nodes) < len(HOSTS):
        cluster.add_node()
    cluster.configure(**{AUTHENTICATION: "false"})
    cluster.start()
    cluster.wait_healthy()
    cluster.first.wait_features()

    site.change("the start")
    wait("lists", lambda: all(listed(node, SERVICE) for node in cluster.nodes))
    site.start_applications()
    site.judge("the start of the applications")


def upgrade(site: Site, binary: Path) -> None:
    site.cluster.configure(**{AUTHENTICATION: "observe"})
    for node in site.cluster.nodes:
        node.binary = binary
        site.restart(node, f"the upgrade of node {node}")
    site.cluster.first.wait_features()


def give_logins_to_applications(site: Site) -> None:
    first = site.cluster.first
    first.run_locally("user", "add", ADMINISTRATOR, "--password-stdin", stdin=PASSWORD)
    first.run_locally("role", "add", "ROLE_ADMIN", ADMINISTRATOR)
    site.cluster.log_in(ADMINISTRATOR, PASSWORD)
    site.judge("the creation of the administrator")

    check(refused_requests(site), "`clients --refused` does not list the applications without a login")
    reply = first.exchange("PUT", SWITCH, {"required": "true"})
    check("would have been rejected" in reply.text, f"the switch ignores those applications: {reply.text}")

    site.login = site.cluster.user("applications", f"public:{CONFIG.group}:*", "rw")
    site.start_applications()
    restarted_ms = time.time() * 1000
    site.judge("the restart of the applications with logins")
    recent = [request for request in refused_requests(site) if request["lastMs"] > restarted_ms]
    equal(recent, [], "requests that would be rejected")


def refused_requests(site: Site) -> list[dict[str, Any]]:
    """The requests of the applications that `rnacos clients --refused` lists."""
    report = site.cluster.first.run_locally("clients", "--refused", "--json").json
    equal(report["silent"], [], "nodes that did not respond")
    return [request for request in report["requests"] if request["address"] == APPLICATIONS_HOST]


def turn_on_switch(site: Site) -> None:
    # An operator waits six hours instead, until the entries from before the logins no longer count.
    site.cluster.first.request("PUT", SWITCH, required="true", force="true")
    site.cluster.requires_logins = True
    site.judge("the switch")
    check_anonymous_clients_are_rejected(site)


def replace_observe_with_true(site: Site) -> None:
    site.cluster.configure(**{AUTHENTICATION: "true"})
    for node in site.cluster.nodes:
        site.restart(node, f"the restart of node {node} with true")
    check_anonymous_clients_are_rejected(site)


def check_anonymous_clients_are_rejected(site: Site) -> None:
    """Over HTTP, and with each SDK at each node."""
    equal(site.machine.run(lambda: list(anonymous_requests(site))), [], "anonymous requests that are served")
    for application in site.applications:
        sdk = application.sdk
        with site.start_process(sdk, site.scratch / f"{sdk.name}-anonymous") as process:
            for node in site.cluster.nodes:
                stranger = Run("anonymous", sdk, site.cluster, process, site.patience, 0)
                stranger.login = {}
                check_cannot_publish(stranger, node)
        content = site.cluster.first.request("GET", "/v1/cs/configs", dataId=CONFIG.data_id, group=CONFIG.group)
        check(content != "anonymous", f"{sdk.name} has published without a login")


def check_cannot_publish(stranger: Run, node: Node) -> None:
    client = stranger.client(f"node{node}", servers=[node.address])
    try:
        is_published = client.try_publish(CONFIG, "anonymous")
    except SdkError as error:
        check("user not found" in str(error), f"{stranger.sdk.name} at node {node} fails for another reason: {error}")
    else:
        check(not is_published, f"{stranger.sdk.name} has published at node {node} without a login")
