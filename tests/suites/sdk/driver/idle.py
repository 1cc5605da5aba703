"""Applications that idle for a minute at a time, as most do, while an operator changes the servers around them."""

import collections
import concurrent.futures
import glob
import os
import shutil
import threading
import time

from cases_naming_faults import resubscribe_timeout
from certificates import CertificateAuthority
from client import Client, ClientUnavailable, SdkError
from cluster import Cluster
from harness import CheckFailed, Key, Run, check, equal
from idle_report import new_log_lines, report, title
from idle_steps import SOMEBODY, STEPS, require_logins
from naming import Service, instance, instance_request, names, registry, wait_on_all_nodes, where

# The default SDKs.
USUAL = ("java3", "go", "python3", "node", "rust")
# Time in seconds after which every node must have applied a change of users or permissions.
APPLIED = 2
# Time in seconds after which instances are listed again if all nodes were down. For 15 s of it, a node that has lost
# its records gives no lists, so that clients can register again.
RETURNED = 20
# This config and this service change after each step.
CONFIG = Key("idle.yaml", "IDLE")
SERVICE = Service("idle", "IDLE")
# Exceptions that indicate a failure of the server or an SDK.
TROUBLE = (CheckFailed, SdkError, ClientUnavailable, RuntimeError, OSError)

# `sdk` is None if the step itself failed. `wrong` has a line for each thing that does not work, `logs` the latest lines
# of each log.
Failure = collections.namedtuple("Failure", "nodes sdk step wrong logs")


class Application:
    """A process with an SDK that listens to a config, subscribes to a service, and registers an instance."""

    def __init__(self, site, sdk, number):
        self.site = site
        self.sdk = sdk
        self.instance = instance(number)
        self.shop = Service(f"idle-{sdk.name}", "IDLE")
        self.own = Key(f"{sdk.name}.yaml", "IDLE")
        self.scratch = os.path.join(site.scratch, sdk.name)
        self.run = None
        self.is_up = False

    def start(self):
        """Starts the process, or replaces it by a new one."""
        self.end()
        process = Client(self.sdk.command(self.scratch), self.scratch, self.site.environment)
        self.run = Run("idle", self.sdk, self.site.cluster, process, self.site.patience, 0)
        self.run.login = {**self.site.login, **(self.site.tls if self.sdk.tls else {})}
        servers = self.site.cluster.addresses
        self.configs = self.run.client("configs", servers=servers)
        self.services = registry(self.run, "services", servers=servers)
        # On a busy machine SDKs return before they are connected.
        self.services.retry(lambda: self.services.register(self.shop, self.instance))
        self.watch = self.services.subscribe(SERVICE)
        self.providers = self.services.subscribe(self.shop)
        self.listener = self.configs.listen(CONFIG)
        self.run.settle(self.configs)
        self.checked = time.monotonic()
        self.is_up = True

    def end(self):
        self.is_up = False
        if self.run:
            self.run.process.close()
            self.run = None

    def check(self, change, outage):
        """The application must learn of the change, and be able to read, write and register. `outage` is the time in
        seconds for which nodes were missing: SDKs wait longer from one attempt to the next, so they need as long again.
        Returns what does not work.
        """
        wrong = []
        for otherwise, part in (
            ("its instance is not listed", self.is_listed),
            ("no notification for the changed config", self.hears),
            ("no notification for the changed service", self.is_told),
            ("the application cannot read and publish configs", self.reads_and_writes),
            ("the application cannot register its instance", self.registers),
        ):
            try:
                part(change, outage)
            except TROUBLE as error:
                wrong.append(f"{otherwise}: {error}")
        self.checked = time.monotonic()
        return wrong

    def is_listed(self, _change, outage):
        within = outage + max(RETURNED, self.sdk.quirks.get("redo", 0)) if outage else 1
        wait_on_all_nodes(self.run, self.shop, lambda hosts: names(hosts) == [where(self.instance)], within)
        _, empty = self.providers.gaps([self.instance], self.checked)
        may_be_empty = outage and "redo" in self.sdk.quirks
        check(not empty or may_be_empty, f"subscribers received {empty} empty lists")

    def hears(self, change, outage):
        self.listener.wait_notified(change, outage + self.sdk.reconnect_timeout(10))

    def is_told(self, change, outage):
        def carries(hosts):
            return [host["metadata"] for host in hosts] == [{"change": change}]

        carries.__doc__ = f"the change {change!r}"
        self.watch.until(carries, outage + resubscribe_timeout(self.run) if outage else self.sdk.push_timeout)

    def reads_and_writes(self, change, _outage):
        equal(self.configs.eventually(CONFIG, change), change, "it reads")
        check(self.configs.publish(self.own, change), "publish failed")
        equal(self.configs.eventually(self.own, change), change, "content of the application's config")

    def registers(self, change, _outage):
        self.instance = {**self.instance, "metadata": {"change": change}}
        self.services.retry(lambda: self.services.register(self.shop, self.instance))
        wait_on_all_nodes(self.run, self.shop, [self.instance])


class Site:
    """One cluster with its applications."""

    def __init__(self, sdks, count, steps, scratch, options, ended):
        self.scratch = os.path.join(scratch, f"{count}")
        self.count = count
        self.options = options
        self.patience = options.patience
        self.steps = steps
        # Set when the user ends the run.
        self.ended = ended
        self.cluster = None
        self.applications = [Application(self, sdk, number) for number, sdk in enumerate(sdks, 1)]
        self.step = "begin"
        # Time of each step in seconds. Steps that were not reached are missing.
        self.took = {}
        self.failures = []
        # Lengths of the logs when the step began.
        self.logs = {}

    def run(self):
        try:
            began = time.monotonic()
            self.begin()
            self.judge(0)
            self.took["begin"] = time.monotonic() - began
            for name, act, reconnects in self.steps:
                if self.ended.wait(self.options.idle) or not self.take(name, act, reconnects):
                    break
        except TROUBLE as error:
            self.failed(None, [str(error)])
        finally:
            for application in self.applications:
                application.end()
            if self.cluster:
                self.cluster.close()

    def begin(self):
        settings, self.tls, self.environment = {}, {}, {}
        os.makedirs(self.scratch)
        if any(name == "certificate" for name, *_ in self.steps):
            self.authority = CertificateAuthority(os.path.join(self.scratch, "certificates"))
            settings["RNACOS_GRPC_TLS_CERT_FILE"], settings["RNACOS_GRPC_TLS_KEY_FILE"] = self.authority.issue("server")
            certificate, key = self.authority.issue("client")
            self.tls = {"ca": self.authority.ca, "certificate": certificate, "key": key}
            self.environment = trust(self.authority.ca)
            # Clients that would fall back to clear text are rejected.
            settings["RNACOS_GRPC_TLS_REQUIRED"] = str(all(one.sdk.tls for one in self.applications)).lower()
        self.cluster = Cluster(
            self.options.server,
            os.path.join(self.scratch, "servers"),
            self.count,
            settings,
            login=True,
            required=False,
        )
        self.login = self.cluster.user("applications", "public:IDLE:*", "rw")
        self.cluster.user(SOMEBODY, "elsewhere:*:*", "r")
        if not any(name == "logins" for name, *_ in self.steps):
            require_logins(self)
        self.change("begin")
        self.each(self.replace)

    def take(self, name, act, reconnects):
        """Runs a step and checks the result. Returns whether the next step can run."""
        self.step = name
        self.logs = {path: os.path.getsize(path) for path in self.log_files()}
        began = time.monotonic()
        try:
            act(self)
        except TROUBLE as error:
            self.failed(None, [str(error)])
            if reconnects:
                # Nodes may be missing.
                return False
        outage = time.monotonic() - began if reconnects else 0
        time.sleep(APPLIED)
        self.judge(outage)
        self.took[name] = time.monotonic() - began
        return True

    def judge(self, outage):
        change = f"after {self.step}"
        self.change(change)
        self.each(lambda application: self.judge_one(application, change, outage))

    def judge_one(self, application, change, outage):
        began = time.monotonic()
        wrong = application.check(change, outage) if application.is_up else []
        if wrong:
            self.failed(application.sdk, wrong)
        elif application.is_up:
            self.say(f"{application.sdk.name:8} ok {time.monotonic() - began:6.1f} s")
        if wrong or not application.is_up:
            self.replace(application)

    def replace(self, application):
        """Starts or replaces an application, so that earlier failures do not affect the next step."""
        try:
            application.start()
        except TROUBLE as error:
            self.failed(application.sdk, [f"the application did not start: {error}"])

    def each(self, act):
        """Calls `act` for all applications at the same time."""
        with concurrent.futures.ThreadPoolExecutor(len(self.applications)) as pool:
            list(pool.map(act, self.applications))

    def change(self, text):
        """Changes the config and the service that all applications watch."""
        self.cluster.publish(*CONFIG, text)
        one = instance(99, ephemeral=False, metadata={"change": text})
        instance_request(self.cluster.nodes[-1], "POST", SERVICE, one)

    def failed(self, sdk, wrong):
        if self.ended.is_set():
            return
        self.say(f"{sdk.name if sdk else 'the step':8} FAILED {'; '.join(wrong)}")
        logs = {path: new_log_lines(path, self.logs.get(path, 0)) for path in self.log_files(sdk.name if sdk else "")}
        self.failures.append(Failure(self.count, sdk, self.step, wrong, logs))

    def log_files(self, application="*"):
        """The logs of the nodes and of an application; of all if none is given."""
        return sorted(
            glob.glob(os.path.join(self.scratch, application, "client.stderr"))
            + glob.glob(os.path.join(self.scratch, "servers", "*", "server.log"))
        )

    def request(self, method, path, **parameters):
        """A request of the administrator."""
        status, body, _ = self.cluster.nodes[0].request(method, path, **parameters)
        check(status == 200, f"{method} {path}: {status} {body}")

    def until(self, holds, otherwise, within=30):
        deadline = time.monotonic() + within * self.patience
        while not holds():
            check(time.monotonic() < deadline, f"{otherwise} after {within * self.patience:.0f} s")
            time.sleep(0.2)

    def applications_at(self, node):
        ports = [port for one in self.applications if one.is_up for port in one.run.process.ports()]
        return ports.count(node.http) + ports.count(node.grpc)

    def say(self, text):
        print(f"{title(self.count):7} {self.step:14} {text}", flush=True)


def trust(ca):
    """Environment in which the SDKs accept the certificates of this CA."""
    java = {
        "tls.enable": "true",
        "tls.client.authServer": "true",
        "tls.client.trustCertPath": ca,
        "nacos.remote.client.rpc.tls.enable": "true",
        "nacos.remote.client.rpc.tls.trustCollectionChainPath": ca,
    }
    return {
        "JAVA_TOOL_OPTIONS": " ".join(f"-D{name}={value}" for name, value in java.items()),
        "SSL_CERT_FILE": ca,
        "NODE_EXTRA_CA_CERTS": ca,
    }


def run(sdks, steps, scratch, options):
    """Runs all steps on one node and on three at the same time. Returns whether anything failed."""
    if not sdks:
        return False
    if any(name == "certificate" for name, *_ in steps) and not shutil.which("openssl"):
        print("certificate FAILED: openssl is not installed")
        return True
    counts = [options.nodes] if options.nodes else [1, 3]
    began, ended = time.monotonic(), threading.Event()
    sites = [Site(sdks, count, steps, scratch, options, ended) for count in counts]
    with concurrent.futures.ThreadPoolExecutor(len(sites)) as pool:
        runs = [pool.submit(site.run) for site in sites]
        try:
            for one in runs:
                one.result()
        except KeyboardInterrupt:
            ended.set()
            raise
    report(sites, steps, options.idle)
    has_failed = any(site.failures for site in sites)
    print(f"{time.monotonic() - began:.0f} s" + (f", logs: {scratch}" if has_failed or options.keep else ""))
    return has_failed


__all__ = ["STEPS", "USUAL", "run"]
