"""Applications that idle for a minute at a time, as most do, while an operator changes the servers around them."""

import collections
import concurrent.futures
import contextlib
import itertools
import threading
import time

from cases_naming_faults import resubscribe_timeout
from client import Client
from harness import Key, Run
from idle_checks import CHECKS, WATCHED
from idle_cluster import HOSTS, Installation, enter_network
from idle_origins import ORIGINS
from idle_report import new_log_lines, report
from idle_steps import QUIET, SOMEBODY, require_logins
from naming import Service, has, instance, instance_request, listed, registry, wait_on_all_nodes
from testkit import certificate, check, parallel, wait

# The default SDKs.
USUAL = ("java3", "go", "python3", "node", "rust")
# Time in seconds after which every node must have applied a change of users or permissions.
APPLIED = 2
# Time in seconds after which instances are listed again if all nodes were down. For 15 s of it, a node that has lost
# its records gives no lists, so that clients can register again.
RETURNED = 20
# This config and this service change after each step.
CONFIG = Key(WATCHED["dataId"], WATCHED["group"])
SERVICE = Service(WATCHED["serviceName"], WATCHED["group"])
# Exceptions that indicate a failure of the server or an SDK.
TROUBLE = (RuntimeError, OSError)

# `sdk` is None for a failure of the servers. `wrong` has a line for each thing that does not work, `logs` the latest
# lines of each log.
Failure = collections.namedtuple("Failure", "site sdk step wrong logs")


class Application:
    """A process with an SDK that listens to a config, subscribes to a service, and registers an instance."""

    def __init__(self, site, sdk, number):
        self.site = site
        self.sdk = sdk
        self.instance = instance(number)
        self.shop = Service(f"idle-{sdk.name}", "IDLE")
        self.own = Key(f"{sdk.name}.yaml", "IDLE")
        self.scratch = site.scratch / sdk.name
        self.run = None
        self.is_up = False

    def start(self):
        """Starts the process, or replaces it by a new one."""
        self.end()
        process = self.site.start_process(self.sdk, self.scratch)
        self.run = Run("idle", self.sdk, self.site.cluster, process, self.site.patience, 0)
        self.run.login = {**self.site.login, **(self.site.tls if self.sdk.tls else {})}
        servers = self.site.cluster.addresses
        self.configs = self.run.client("configs", servers=servers)
        self.services = registry(self.run, "services", servers=servers)
        # On a busy machine SDKs return before they are connected.
        self.services.retry(lambda: self.services.register(self.shop, self.instance))
        self.watch = self.services.subscribe(SERVICE)
        self.providers = self.services.subscribe(self.shop)
        self.listener = self.configs.watch(CONFIG)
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
        wait_on_all_nodes(self.run, self.shop, has(self.instance), within)
        _, empty = self.providers.gaps([self.instance], self.checked)
        may_be_empty = outage and "redo" in self.sdk.quirks
        check(not empty or may_be_empty, f"subscribers received {empty} empty lists")

    def hears(self, change, outage):
        if outage and "listener stops" in self.sdk.quirks:
            self.resume_listener(change, outage)
        self.listener.wait_notified(change, outage + self.sdk.reconnect_timeout(10))

    def resume_listener(self, change, outage):
        """Restarts the listener task if the SDK has cancelled it by reconnecting twice. No server can prevent that."""

        def is_settled():
            return change in self.listener.contents() or self.configs.call("resume", CONFIG)

        wait("a notification", is_settled, (outage + self.sdk.reconnect_timeout(10)) * self.run.patience)

    def is_told(self, change, outage):
        def carries(hosts):
            return [host["metadata"] for host in hosts] == [{"change": change}]

        self.watch.until(carries, outage + resubscribe_timeout(self.run) if outage else self.sdk.push_timeout)

    def reads_and_writes(self, change, _outage):
        self.configs.eventually(CONFIG, change)
        self.configs.publish(self.own, change)
        self.configs.eventually(self.own, change, "content of the application's config")

    def registers(self, change, _outage):
        self.instance = {**self.instance, "metadata": {"change": change}}
        self.services.retry(lambda: self.services.register(self.shop, self.instance))
        wait_on_all_nodes(self.run, self.shop, [self.instance])


class Site:
    """One cluster with its applications."""

    def __init__(self, sdks, origin, count, steps, scratch, options, ended):
        self.origin = origin
        self.count = count
        self.title = f"{origin}/{count}"
        self.scratch = scratch / f"{origin}-{count}"
        self.options = options
        self.patience = options.patience
        self.steps = steps
        # Set when the user ends the run.
        self.ended = ended
        self.applications = [Application(self, sdk, number) for number, sdk in enumerate(sdks, 1)]
        self.step = "begin"
        # Time of each step in seconds. Steps that were not reached are missing.
        self.took = {}
        self.failures = []
        # Lengths of the logs when the step began.
        self.logs = {}
        # For each node, the number of log lines that `unread_lines` has returned.
        self.lines_read = collections.Counter()

    def run(self):
        if self.ended.is_set():
            return
        with contextlib.ExitStack() as cleanup:
            try:
                began = time.monotonic()
                self.begin(cleanup)
                self.judge(0)
                self.took["begin"] = time.monotonic() - began
                for name, act, reconnects in self.steps:
                    if self.ended.wait(self.options.idle) or not self.take(name, act, reconnects):
                        break
            except TROUBLE as error:
                self.failed(None, [str(error)])

    def begin(self, cleanup):
        settings, self.tls, self.environment = {}, {}, {}
        self.scratch.mkdir()
        if any(name == "certificate" for name, *_ in self.steps):
            server = self.issue_certificate("server")
            client = self.issue_certificate("client")
            settings["RNACOS_GRPC_TLS_CERT_FILE"], settings["RNACOS_GRPC_TLS_KEY_FILE"] = server
            self.tls = {"ca": str(self.scratch / "ca.pem"), "certificate": client[0], "key": client[1]}
            self.environment = trust(self.tls["ca"])
            # Clients that would fall back to clear text are rejected.
            settings["RNACOS_GRPC_TLS_REQUIRED"] = str(all(one.sdk.tls for one in self.applications)).lower()
        self.cluster = Installation(self.options.server, self.scratch / "servers", **settings)
        cleanup.push(self.cluster)
        ORIGINS[self.origin](self.cluster)
        if self.count > 1:
            self.cluster.grow()
        self.request = self.cluster.first.request
        for application in self.applications:
            cleanup.callback(application.end)
        self.login = self.cluster.user("applications", "public:IDLE:*", "rw")
        self.cluster.user(SOMEBODY, "elsewhere:*:*", "r")
        self.cluster.publish(*QUIET, "good")
        if not any(name == "logins" for name, *_ in self.steps):
            require_logins(self)
        self.change("begin")
        self.start_applications()

    def start_process(self, sdk, folder):
        return Client(sdk.command(folder), folder, self.environment)

    def start_applications(self):
        """Starts or replaces all applications. After a restore, nodes refuse new subscribers at first."""
        unknown = Service("unknown", "IDLE")
        wait("lists", lambda: all(listed(node, unknown) == [] for node in self.cluster.nodes))
        parallel(self.replace, self.applications)

    def issue_certificate(self, name):
        """The certificate outlasts the days that a step skips."""
        addresses = ",".join(f"IP:{host}" for host in HOSTS.values())
        return certificate(self.scratch, name, addresses, authority="ca", days=365)

    def take(self, name, act, reconnects):
        """Runs a step and checks the result. Returns whether the next step can run."""
        self.step = name
        self.logs = {path: path.stat().st_size for path in self.log_files()}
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
        parallel(lambda application: self.judge_one(application, change, outage), self.applications)
        if wrong := [line for server_check in CHECKS for line in server_check(self)]:
            self.failed(None, wrong)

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

    def change(self, text):
        """Changes the config and the service that all applications watch."""
        self.cluster.publish(*CONFIG, text)
        one = instance(99, ephemeral=False, metadata={"change": text})
        instance_request(self.cluster.nodes[-1], "POST", SERVICE, one)

    def failed(self, sdk, wrong):
        if self.ended.is_set():
            return
        self.say(f"{sdk.name if sdk else 'servers':8} FAILED {'; '.join(wrong)}")
        logs = {path: new_log_lines(path, self.logs.get(path, 0)) for path in self.log_files(sdk.name if sdk else ".")}
        self.failures.append(Failure(self, sdk, self.step, wrong, logs))

    def log_files(self, application="*"):
        """The logs of the nodes and of an application; of all if none is given."""
        return sorted([*self.scratch.glob(f"{application}/client.stderr"), *self.scratch.glob("servers/*/server.log")])

    def unread_lines(self, node):
        """The complete lines that a node has logged since the last call."""
        lines = node.logged.split("\n")[self.lines_read[node] : -1]
        self.lines_read[node] += len(lines)
        return lines

    def applications_at(self, node):
        ports = [port for one in self.applications if one.is_up for port in one.run.process.ports()]
        return ports.count(node.port) + ports.count(node.grpc_port)

    def say(self, text):
        print(f"{self.title:18} {self.step:14} {text}\n", end="", flush=True)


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


def run(suite, sdks, steps, counts, options):
    """Runs all steps for each origin, on one node and on three."""
    enter_network()
    ended = threading.Event()
    work = itertools.product(options.origin, counts)
    sites = [Site(sdks, origin, count, steps, suite.folder, options, ended) for origin, count in work]
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        runs = [pool.submit(site.run) for site in sites]
        try:
            for one in runs:
                one.result()
        except KeyboardInterrupt:
            ended.set()
            raise
    report(sites, steps)
    for site in sites:
        suite.expect(not site.failures, f"idle applications on {site.title}")
