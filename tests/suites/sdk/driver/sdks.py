"""Builds and starts the SDKs, and lists what each does not support."""

import shutil
import subprocess
import sys
import time
from pathlib import Path

from testkit import Process, check

HERE = Path(__file__).resolve().parents[1]
CLIENTS = HERE / "clients"
MAVEN = ("mvn", "-B", "-ntp", "-q")


class Sdk:
    """`cannot` has the cases that the SDK does not support, with the reasons. They are shown as `-`.

    `http` marks SDKs that speak HTTP only: they poll, so a node is left at the end of a poll or when it breaks.
    """

    http = False
    tools: tuple[str, ...] = ()
    # Kinds of cases that use the SDK, and whether its process is started before a case.
    domains: tuple[str, ...] = ("config", "secrets", "naming", "child")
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
        """Builds into the directory `build` within the timeout, unless it was built from exactly these sources."""
        missing = [tool for tool in self.tools if shutil.which(tool) is None]
        check(not missing, f"not installed: {', '.join(missing)}")
        self.folder, self.log = Path(build, self.name), Path(build, f"{self.name}.log")
        self.until = time.monotonic() + within if within else None
        sources, stamp = self.sources(), self.folder / "built-from"
        text = "\n".join(Path(source).read_text(encoding="utf-8") for source in sources) + self.version
        if not sources:
            self.build()
        elif not stamp.exists() or stamp.read_text(encoding="utf-8") != text:
            shutil.rmtree(self.folder, ignore_errors=True)
            self.folder.mkdir(parents=True)
            self.build()
            stamp.write_text(text, encoding="utf-8")

    def sources(self):
        """The files that the build depends on. Without any, the build tool decides what to rebuild."""
        return []

    def build(self):
        raise NotImplementedError

    def command(self, scratch):
        raise NotImplementedError

    def run(self, *command, cwd=None):
        """Runs a step of the build. After the timeout it is killed with all its child processes."""
        process = Process(command, self.log, cwd=cwd)
        try:
            process.child.wait(max(0, self.until - time.monotonic()) if self.until else None)
        except subprocess.TimeoutExpired:
            process.kill_family()
            raise RuntimeError(f"not built in time: {command[0]}, see {self.log}") from None
        check(process.child.returncode == 0, f"cannot be built: {command[0]} failed, see {self.log}")

    def copy_dependencies(self, pom, *options):
        goal = ["dependency:copy-dependencies", "-DincludeScope=runtime", f"-DoutputDirectory={self.folder}/lib"]
        self.run(*MAVEN, "-f", pom, *goal, *options)


def java(scratch, heap):
    """A small JVM that starts quickly, and keeps the files of the SDK in `scratch`."""
    files = [f"-Duser.home={scratch}", f"-DJM.LOG.PATH={scratch}/log", f"-DJM.SNAPSHOT.PATH={scratch}"]
    return ["java", f"-Xmx{heap}", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", *files]


class Java(Sdk):
    tools = ("java", "javac", "mvn")
    tls = True
    program = "Client"
    source = "java"

    def folders(self):
        return ["any", "three"] if self.version.startswith("3.") else ["any"]

    def sources(self):
        source = CLIENTS / self.source
        return [source / "pom.xml", *(file for it in self.folders() for file in sorted((source / it).glob("*.java")))]

    def build(self):
        pom, *files = self.sources()
        self.copy_libraries(pom)
        self.run("javac", "-d", self.folder / "classes", "-cp", ":".join(self.classes()[1:]), *files)

    def copy_libraries(self, pom):
        self.copy_dependencies(pom, f"-Dnacos.version={self.version}")

    def command(self, scratch):
        options = ["-Dnacos.remote.client.grpc.timeout=10000", "-cp", ":".join(self.classes())]
        return [*java(scratch, "512m"), *options, self.program, self.version]

    def classes(self):
        return [f"{self.folder}/classes", f"{self.folder}/lib/*"]


class JavaAhead(Java):
    """Version 3.3, of which registries may have only nacos-client itself. Its libraries are those of 3.2."""

    domains = ("config", "secrets", "naming", "child", "ai")
    libraries = "3.2.1-2026.03.30"

    def folders(self):
        return [*super().folders(), "ahead", "ahead/com/alibaba/nacos/client/remote"]

    def copy_libraries(self, pom):
        self.copy_dependencies(pom, f"-Dnacos.version={self.libraries}")
        artifact = f"-Dartifact=com.alibaba.nacos:nacos-client:{self.version}"
        self.run(*MAVEN, "dependency:copy", artifact, f"-DoutputDirectory={self.folder}/client")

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

    def sources(self):
        return [CLIENTS / "go" / name for name in ("main.go", "naming.go", "go.mod", "go.sum")]

    def build(self):
        self.run("go", "build", "-mod=readonly", "-o", self.folder / "client", ".", cwd=CLIENTS / "go")

    def command(self, scratch):
        return [self.folder / "client"]


class Python(Sdk):
    program = "modern.py"
    tls = True

    def sources(self):
        return [CLIENTS / "python" / f"requirements-{self.name}.txt"]

    def build(self):
        # On Debian this needs the package python3-venv.
        self.run(sys.executable, "-m", "venv", self.folder)
        self.run(self.folder / "bin/pip", "install", "-q", "--no-deps", "-r", *self.sources())

    def command(self, scratch):
        return [self.folder / "bin/python", CLIENTS / "python" / self.program]


class Python3(Python):
    domains = ("config", "secrets", "naming", "child", "ai")


class Python0(Python):
    program = "classic.py"
    http = True
    tls = False


class Decryptor(Python):
    """Not an SDK: a program that decrypts the secrets of a backup."""

    domains = ("backup",)
    stands = False
    program = "../../../secrets/decrypt.py"


class Node(Sdk):
    tools = ("node", "npm")
    http = True
    tls = True
    push_timeout = 15

    def sources(self):
        return [CLIENTS / "node" / name for name in ("client.js", "naming.js", "package.json", "package-lock.json")]

    def build(self):
        for file in self.sources():
            shutil.copy(file, self.folder)
        self.run("npm", "ci", "--no-audit", "--no-fund", cwd=self.folder)

    def command(self, scratch):
        return ["node", self.folder / "client.js"]


class Rust(Sdk):
    tools = ("cargo",)

    def build(self):
        manifest = CLIENTS / "rust/Cargo.toml"
        self.run("cargo", "build", "--locked", "--manifest-path", manifest, "--target-dir", self.folder)

    def command(self, scratch):
        return [self.folder / "debug/sdk-rust"]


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
OLD_CARDS = "the SDK supports only the old agent card format"
LISTENER_STOPS = "a second reconnect can cancel the listener task"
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
        {**PYTHON_OR_RUST, "heartbeats": NEEDS_GRPC},
        quirks={
            "bulk": 6,
            "compares": COMPARES,
            "pick": NO_PICK,
            "redo": 35,
            "old cards": OLD_CARDS,
            "listener stops": LISTENER_STOPS,
        },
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
            "first beat": 10,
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
