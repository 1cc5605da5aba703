"""Builds and starts the SDKs, and lists what each does not support."""

import glob
import os
import shutil
import signal
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
CLIENTS = os.path.join(HERE, "clients")
MAVEN = ("mvn", "-B", "-ntp", "-q")


class Skipped(Exception):
    """The language is not installed, or a registry did not deliver the packages in time; the text says which."""


class BuildError(Exception):
    """The client does not build although all packages exist, so there is an error in the client."""


class Sdk:
    """`cannot` has the cases that the SDK does not support, with the reasons. They are shown as `-`.

    `http` marks SDKs that speak HTTP only: they poll, so a node is left at the end of a poll or when it breaks.
    """

    http = False
    tools: tuple[str, ...] = ()
    # Kinds of cases that use the SDK, and whether its process is started before a case.
    domains: tuple[str, ...] = ("config", "secrets", "naming")
    stands = True
    # Maximum time in seconds until a subscriber learns of a change of a service, by a push or the next poll.
    push_timeout = 5

    # Whether `clients/` can connect it with TLS.
    tls = False

    def __init__(self, name, version, cannot=None, quirks=None):
        self.name = name
        self.version = version
        self.cannot = cannot or {}
        # Differences of the SDK that cases must take into account, with the reasons.
        self.quirks = quirks or {}
        self.tls = self.tls and "clear" not in self.quirks

    def reconnect_timeout(self, seconds):
        """Timeout for the first change after a broken connection: that of the case, or a longer one of the SDK."""
        return max(seconds, self.quirks.get("relisten", 0))

    def prepare(self, build, within=None):
        """Builds into the directory `build` within the timeout, or raises Skipped or BuildError. Costs little when
        nothing has changed."""
        missing = [tool for tool in self.tools if shutil.which(tool) is None]
        if missing:
            raise Skipped(f"not installed: {', '.join(missing)}")
        self.folder = os.path.join(build, self.name)
        self.log = os.path.join(build, f"{self.name}.log")
        self.within = within
        self.until = time.monotonic() + within if within else None
        self.build()

    def fetch(self, *command, **more):
        """Runs a step that needs a registry. A failure may be caused by the network, so the SDK is only skipped."""
        if self.step(*command, **more) != 0:
            raise Skipped(f"cannot be fetched: {' '.join(command[:3])} failed, see {self.log}")

    def run(self, *command, **more):
        """Runs a step that needs no network."""
        if self.step(*command, **more) != 0:
            raise BuildError(f"cannot be built: {' '.join(command[:3])} failed, see {self.log}")

    def step(self, *command, cwd=None, environment=None):
        """Runs a command and returns its exit code. After the timeout it is killed with all its child processes."""
        with open(self.log, "ab") as log:
            process = subprocess.Popen(
                command,
                cwd=cwd,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
            try:
                return process.wait(max(0, self.until - time.monotonic()) if self.until else None)
            except subprocess.TimeoutExpired as over:
                raise Skipped(f"not built within {self.within} s: {' '.join(command[:3])}, see {self.log}") from over
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGKILL)
                    process.wait()

    def current(self, *sources):
        """True if the directory was built from exactly these files. `done` records this after a build."""
        self.stamp = "\n".join(open(source, encoding="utf-8").read() for source in sources) + self.version
        try:
            with open(os.path.join(self.folder, "built-from"), encoding="utf-8") as built:
                return built.read() == self.stamp
        except OSError:
            return False

    def done(self):
        os.makedirs(self.folder, exist_ok=True)
        with open(os.path.join(self.folder, "built-from"), "w", encoding="utf-8") as built:
            built.write(self.stamp)


class Java(Sdk):
    tools = ("java", "javac", "mvn")
    tls = True
    program = "Client"
    source = "java"

    def folders(self):
        return ["any", "three"] if self.version.startswith("3.") else ["any"]

    def build(self):
        source = os.path.join(CLIENTS, self.source)
        files = [
            file for folder in self.folders() for file in sorted(glob.glob(os.path.join(source, folder, "*.java")))
        ]
        pom = os.path.join(source, "pom.xml")
        if self.current(pom, *files):
            return
        library, classes = os.path.join(self.folder, "lib"), os.path.join(self.folder, "classes")
        shutil.rmtree(self.folder, ignore_errors=True)
        self.copy_libraries(pom, library)
        self.run("javac", "-d", classes, "-cp", ":".join(self.classes()[1:]), *files)
        self.done()

    def copy_libraries(self, pom, library):
        self.copy_dependencies(pom, library, self.version)

    def copy_dependencies(self, pom, library, version):
        self.fetch(
            *MAVEN,
            "-f",
            pom,
            "dependency:copy-dependencies",
            f"-Dnacos.version={version}",
            "-DincludeScope=runtime",
            f"-DoutputDirectory={library}",
        )

    def command(self, scratch):
        return [
            "java",
            "-Xmx512m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            f"-Duser.home={scratch}",
            f"-DJM.LOG.PATH={scratch}/log",
            f"-DJM.SNAPSHOT.PATH={scratch}",
            "-Dnacos.remote.client.grpc.timeout=10000",
            "-cp",
            ":".join(self.classes()),
            self.program,
            self.version,
        ]

    def classes(self):
        return [f"{self.folder}/classes", f"{self.folder}/lib/*"]


class JavaAhead(Java):
    """Version 3.3, of which registries may have only nacos-client itself. Its libraries are those of 3.2."""

    domains = ("config", "secrets", "naming", "ai")
    libraries = "3.2.1-2026.03.30"

    def folders(self):
        return [*super().folders(), "ahead", "ahead/com/alibaba/nacos/client/remote"]

    def copy_libraries(self, pom, library):
        self.copy_dependencies(pom, library, self.libraries)
        self.fetch(
            *MAVEN,
            "dependency:copy",
            f"-Dartifact=com.alibaba.nacos:nacos-client:{self.version}",
            f"-DoutputDirectory={self.folder}/client",
        )

    def classes(self):
        # The first jar with a class wins, so that of 3.3 comes before the libraries, which contain that of 3.2.
        classes, library = super().classes()
        return [classes, f"{self.folder}/client/nacos-client-{self.version}.jar", library]


class Java1(Java):
    http = True
    tls = False
    push_timeout = 15


class Maintainer(Java):
    """The SDK for operators. It has its own cases."""

    domains = ("maintainer",)
    program = "Maintainer"
    source = "maintainer"

    def folders(self):
        return ["."]

    def command(self, scratch):
        # The SDK must not repeat requests (by default three times), since the first answer is tested.
        java, *more = super().command(scratch)
        return [java, "-DMAINTAINER.CLIENT.MAX.RETRY.TIMES=0", *more]

    def classes(self):
        # nacos-client contains its own versions of classes from nacos-common. Only those find the gRPC classes that
        # it includes, so it comes first in the class path.
        classes, library = super().classes()
        return [classes, f"{self.folder}/lib/nacos-client-{self.version}.jar", library]


class Go(Sdk):
    tools = ("go",)
    tls = True

    def build(self):
        source = os.path.join(CLIENTS, "go")
        if self.current(*(os.path.join(source, name) for name in ("main.go", "naming.go", "go.mod", "go.sum"))):
            return
        os.makedirs(self.folder, exist_ok=True)
        environment = dict(os.environ, GOFLAGS="-mod=readonly")
        self.fetch("go", "list", "-deps", ".", cwd=source, environment=environment)
        environment["GOPROXY"] = "off"
        self.run("go", "build", "-o", os.path.join(self.folder, "client"), ".", cwd=source, environment=environment)
        self.done()

    def command(self, scratch):
        return [os.path.join(self.folder, "client")]


class Python(Sdk):
    program = "modern.py"
    tls = True

    def build(self):
        requirements = os.path.join(CLIENTS, "python", f"requirements-{self.name}.txt")
        if self.current(requirements):
            return
        shutil.rmtree(self.folder, ignore_errors=True)
        # On Debian this needs the package python3-venv.
        self.fetch(sys.executable, "-m", "venv", self.folder)
        self.fetch(os.path.join(self.folder, "bin", "pip"), "install", "-q", "--no-deps", "-r", requirements)
        self.done()

    def command(self, scratch):
        return [os.path.join(self.folder, "bin", "python"), os.path.join(CLIENTS, "python", self.program)]


class Python3(Python):
    domains = ("config", "secrets", "naming", "ai")


class Python0(Python):
    program = "classic.py"
    http = True
    tls = False


class Decryptor(Python):
    """Not an SDK: a program that decrypts the secrets of a backup."""

    domains = ("backup",)
    stands = False

    def command(self, scratch: str) -> list[str]:
        return [os.path.join(self.folder, "bin", "python"), os.path.join(HERE, "..", "secrets", "decrypt.py")]


class Node(Sdk):
    tools = ("node", "npm")
    http = True
    tls = True
    push_timeout = 15

    def build(self):
        source = os.path.join(CLIENTS, "node")
        files = [os.path.join(source, name) for name in ("client.js", "naming.js", "package.json", "package-lock.json")]
        if self.current(*files):
            return
        shutil.rmtree(self.folder, ignore_errors=True)
        os.makedirs(self.folder)
        for file in files:
            shutil.copy(file, self.folder)
        self.fetch("npm", "ci", "--no-audit", "--no-fund", cwd=self.folder)
        self.done()

    def command(self, scratch):
        return ["node", os.path.join(self.folder, "client.js")]


class Rust(Sdk):
    tools = ("cargo",)

    def build(self):
        manifest = os.path.join(CLIENTS, "rust", "Cargo.toml")
        self.fetch("cargo", "fetch", "--locked", "--manifest-path", manifest)
        self.run("cargo", "build", "--offline", "--locked", "--manifest-path", manifest, "--target-dir", self.folder)

    def command(self, scratch):
        return [os.path.join(self.folder, "debug", "sdk-rust")]


NO_CAS = "no compare-and-set in the SDK's API"
NO_REDIRECT = "the SDK ignores requests to reconnect to another node"
NO_GRAY = "no beta or tag publishing in the SDK's API"
CONTENT_IN_URL = "the SDK sends the content in the request line, which is limited to 1 MiB"
PULLERS = "the SDK's polling starves listener registration: 6,200 keys in 5 minutes"
NO_DELETE_EVENT = "the SDK does not notify listeners when a config is deleted"
FULL_TASK = "the SDK assigns key 3,000 to a second polling task, which only starts with key 3,001"
FOUR_MIB = "the SDK rejects messages above 4 MiB (gRPC's default), regardless of its settings"
FIRST = "the SDK does not notify listeners of a config's initial content"
COMPARES = "the SDK compares unchanged configs every 5 s, even without a notification"
NO_FUZZY = "fuzzy watches came with Java 3.0"
NO_LOCK = "locks came with Java 3.0"
NO_WAITING = "blocking locks came with Java 3.3"
NO_BATCH = "no batches in the SDK's API"
NO_BEATS = "the SDK keeps instances alive through its connection, without heartbeats"
NO_UDP = "the SDK receives pushes over its connection, not over UDP"
NO_PICK = "the SDK has no instance selection"
NO_INITIAL = "the SDK does not notify subscribers of the initial instance list"
NO_UNHEALTHY = "the SDK cannot select only unhealthy instances"
WEIGHTLESS = "the SDK does not filter out instances with weight 0"
NO_EMPTIES = "the SDK ignores an empty list and keeps the previous one"
LATE = "the SDK sends its first heartbeat 10 s after startup"
NO_TLS = "TLS over gRPC came with Java 2.2"
NO_LIST = "no list of services in the SDK's API"
NO_PORT = "the SDK sends no UDP port"
EXTERNAL_IP = "the SDK reports its external address, but the server pushes only to the source address (loopback)"
SHARED_LISTENERS = "the SDK notifies listeners of same-named services in all namespaces that the process uses"

SENDS_PASSWORD = "the SDK sends its password with every request"
NEEDS_GRPC = "the SDK registers addresses over gRPC only"
NO_SKILLS = "the SDK does not download skills"
OLD_CARDS = "the SDK supports only the old agent card format"
NO_CACHE_QUERY = "the SDK does not respond to queries for its cached configs"
NO_ENDPOINT = "the test client has no endpoint option"
NO_STORM = "the server detects subscription storms only over gRPC"

NO_BATCHES = {"batch": NO_BATCH, "wide": NO_BATCH, "too-wide": NO_BATCH}
# Cases that do not apply to SDKs with gRPC.
GRPC = {"beats": NO_BEATS, "udp": NO_UDP}
OLD = {"fuzzy": NO_FUZZY, "watch": NO_FUZZY, "lock": NO_LOCK, "waiting": NO_WAITING}
JAVA = {"beta": NO_GRAY, "tag": NO_GRAY, **GRPC}
JAVA_30 = {**JAVA, "waiting": NO_WAITING}
HTTP = {
    "held": NO_CACHE_QUERY,
    "cas": NO_CAS,
    "beta": NO_GRAY,
    "tag": NO_GRAY,
    "endpoint": NO_ENDPOINT,
    "storm": NO_STORM,
    **NO_BATCHES,
    **OLD,
}
PYTHON_OR_RUST = {"held": NO_CACHE_QUERY, **GRPC, **OLD, "9m": FOUR_MIB, "endpoint": NO_ENDPOINT}

ALL = [
    JavaAhead("java33", "3.3.0", JAVA),
    Java("java3", "3.2.1-2026.03.30", JAVA_30),
    Java("java30", "3.0.3", JAVA_30),
    Java("java2", "2.5.1", {**JAVA, **OLD}),
    Java("java20", "2.0.4", {**JAVA, **OLD, **NO_BATCHES}, quirks={"one ear": SHARED_LISTENERS, "clear": NO_TLS}),
    # After each refused poll this SDK doubles its pause.
    Java1("java1", "1.4.8", HTTP, quirks={"full task": FULL_TASK, "again": 60}),
    Go(
        "go",
        "2.3.5",
        {"held": NO_CACHE_QUERY, **GRPC, **OLD},
        quirks={"removal": NO_DELETE_EVENT, "bulk": 6, "unbatch": NO_BATCH},
    ),
    Python3(
        "python3",
        "3.2.0",
        {**PYTHON_OR_RUST, "skills": NO_SKILLS, "heartbeats": NEEDS_GRPC},
        quirks={"bulk": 6, "compares": COMPARES, "pick": NO_PICK, "redo": 35, "old cards": OLD_CARDS},
    ),
    # This SDK registers and subscribes again only every 30 s, also after a reconnect. Version 2.0 needs
    # 5 s to 10 s to notice a broken connection, since it relies on its health check.
    Python(
        "python2",
        "2.0.11",
        PYTHON_OR_RUST,
        quirks={"bulk": 6, "relisten": 15, "compares": COMPARES, "pick": NO_PICK, "redo": 45},
    ),
    Python0(
        "python0",
        "0.1.17",
        {**HTTP, "1m": CONTENT_IN_URL, "9m": CONTENT_IN_URL, "10000": PULLERS, "services": NO_LIST, "udp": NO_PORT},
        quirks={"initial": NO_INITIAL, "pick": NO_PICK, "both healths": NO_UNHEALTHY, "weightless": WEIGHTLESS},
    ),
    Node(
        "node",
        "2.6.3",
        {**HTTP, "services": NO_LIST, "udp": EXTERNAL_IP},
        quirks={
            "empties": NO_EMPTIES,
            "pick": NO_PICK,
            "late beat": LATE,
            "snapshot": True,
            "password": SENDS_PASSWORD,
        },
    ),
    # This SDK notices a broken connection by its health check after up to 10 s. It tries to connect after 2 s, then
    # after 4 s, 8 s and so on. So its subscriptions also return late.
    Rust(
        "rust",
        "0.8.3",
        {**PYTHON_OR_RUST, "created": FIRST, "keyless": NO_REDIRECT},
        quirks={
            "removal": NO_DELETE_EVENT,
            "relisten": 15,
            "bulk": 15,
            "first": FIRST,
            "unbatch": NO_BATCH,
            "again": 20,
        },
    ),
    Maintainer("maintainer", "3.2.1-2026.03.30"),
    Decryptor("cryptography", "50.0.2"),
]
