"""Builds the applications in apps/, and runs them. They have the libraries of the applications of the SDK suite."""

import queue
import shutil
import threading
from dataclasses import dataclass
from pathlib import Path

import company
from testkit import ROOT, Process, check, execute

HERE = Path(__file__).resolve().parent
SDK = HERE.parent / "sdk"
BUILD = ROOT / "target/migration/apps"
# Nacos 1 has no gRPC, which later clients need.
CLIENT_FOR_NACOS_1 = "1.4.8"


@dataclass(frozen=True)
class Framework:
    """`services` are those for which a provider registers, in `cluster`."""

    name: str
    services: tuple[str, ...]
    cluster: str
    java_options: tuple[str, ...] = ()


def frameworks(major: int) -> list[Framework]:
    """The frameworks as they work with this major version of Nacos."""
    spring = Framework("Spring", ("stock",), "BJ")
    interface = "providers:app.DubboHost___Prices::"
    if major > 1:
        return [spring, Framework("Dubbo", ("prices", interface), "DEFAULT")]
    # To register as an application, Dubbo needs compare-and-set for configs, which Nacos 1 does not have.
    options = (
        "-Ddubbo.application.register-mode=interface",
        "-Ddubbo.application.service-discovery.migration=FORCE_INTERFACE",
        "-Ddubbo.registry.use-as-metadata-center=false",
    )
    return [spring, Framework("Dubbo", (interface,), "DEFAULT", options)]


@dataclass
class Call:
    """`result` is the port of the provider that has answered, or an error."""

    began: float
    result: str


def build(framework: Framework, major: int) -> str:
    """Returns the class path for this major version of Nacos. Only the first call needs Maven Central."""
    jars = libraries(framework.name, SDK / "apps" / framework.name.lower() / "pom.xml")
    # Spring Cloud Alibaba has one client for configs in a JVM, which would stay with its first registry.
    jars = [jar for jar in jars if "-nacos-config-" not in jar.name]
    classes = BUILD / f"{framework.name}-classes"
    sources = [HERE / "apps/Host.java", HERE / f"apps/{framework.name}Host.java"]
    built = classes / f"app/{framework.name}Host.class"
    if not built.exists() or built.stat().st_mtime < max(source.stat().st_mtime for source in sources):
        execute("javac", "-proc:none", "-d", str(classes), "-cp", ":".join(map(str, jars)), *map(str, sources))
    if major == 1:
        old = libraries("client-1", SDK / "clients/java/pom.xml", f"-Dnacos.version={CLIENT_FOR_NACOS_1}")
        jars = [jar for jar in jars if not jar.name.startswith("nacos-")]
        jars += [jar for jar in old if not jar.name.startswith("slf4j-")]
    return ":".join(map(str, [classes, *jars]))


def libraries(name: str, pom: Path, *options: str) -> list[Path]:
    folder = BUILD / name
    stamp = folder / "pom.xml"
    if not stamp.exists() or stamp.read_text() != pom.read_text():
        shutil.rmtree(folder, ignore_errors=True)
        goal = ["dependency:copy-dependencies", "-DincludeScope=runtime", f"-DoutputDirectory={folder}"]
        execute("mvn", "-B", "-ntp", "-q", "-f", str(pom), *goal, *options)
        shutil.copy(pom, stamp)
    return sorted(folder.glob("*.jar"))


class Host(Process):
    """A JVM with applications, which stops when the `with` block exits. apps/Host.java describes its commands."""

    def __init__(self, framework: Framework, class_path: str, folder: Path, ignores_empty_lists: bool) -> None:
        self.calls: list[Call] = []
        self.answers: queue.Queue[str] = queue.Queue()
        user, (password, _) = next(iter(company.USERS.items()))
        properties = {
            "user.home": folder,
            "java.io.tmpdir": folder,
            "shop.namespace": company.PROD,
            "shop.user": user,
            "shop.password": password,
            "shop.ignoresEmptyLists": str(ignores_empty_lists).lower(),
            "dubbo.service.shutdown.wait": 1000,
            "org.slf4j.simpleLogger.showDateTime": "true",
            "org.slf4j.simpleLogger.dateTimeFormat": "HH:mm:ss.SSS",
        }
        command = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", class_path]
        command += framework.java_options
        command += [*(f"-D{name}={value}" for name, value in properties.items()), f"app.{framework.name}Host"]
        super().__init__(command, folder / "out.log", cwd=folder, is_piped=True)
        threading.Thread(target=self.listen, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.kill()

    def listen(self) -> None:
        assert self.child.stdout
        for line in self.child.stdout:
            with self.log.with_name("calls.log").open("a") as log:
                log.write(line)
            if line.startswith("call "):
                _, millis, result = line.rstrip("\n").split(" ", 2)
                self.calls.append(Call(int(millis) / 1000, result))
            else:
                self.answers.put(line.strip())
        self.answers.put("the JVM has ended")

    def send_command(self, *words: object) -> None:
        """Sends a command and waits for it to complete."""
        print(*words, file=self.child.stdin, flush=True)
        try:
            answer = self.answers.get(timeout=180)
        except queue.Empty:
            answer = "no answer"
        check(answer == "done", f"{words}: {answer[:1000]}; see {self.log}")
