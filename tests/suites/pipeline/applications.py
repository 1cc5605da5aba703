"""The applications that judge the pipeline by what they receive."""

import contextlib
import re
from pathlib import Path

import apps
import testkit
from client import Client, SdkError
from guide import section
from testkit import blocks, eventually

CANARY_OPTION = re.findall(r"`(-D\S+)`", section("Try a change on one instance"))[0]


class CurrentSpring(apps.App):
    """The Spring application of the SDK suite, built with the dependencies of this suite."""

    source = "spring"

    def sources(self) -> list[Path]:
        _, *files = super().sources()
        return [Path(__file__).with_name("pom.xml"), *files]


SPRING = CurrentSpring("spring-2025.1", "2025.1.0.0")
DUBBO = apps.Dubbo("dubbo", "3.3.5")


class Shop:
    """A Spring application with the properties of the guide. It responds with the values that it has."""

    def __init__(self, site: "Site", environment: str, name: str, *java_options: str) -> None:
        self.name = name
        self.environment = environment
        self.url = f"http://{testkit.HOST}:{testkit.free_port()}"

        [properties] = blocks(section("Connect the applications"), "properties")
        properties = re.sub("(server-addr=).*", rf"\g<1>{','.join(site.addresses)}", properties)
        properties = properties.replace("namespace=prod", f"namespace={environment}")
        scratch = site.scratch(name)
        (scratch / "application.properties").write_text(properties)

        java, *arguments = SPRING.java(scratch)
        arguments += [
            "provider",
            "--greeting=${db.host}, ${db.password}, ${pool}",
            f"--provider.name={name}",
            "--spring.application.name=shop",
            f"--server.address={testkit.HOST}",
            f"--server.port={self.url.rsplit(':', 1)[1]}",
            f"--spring.cloud.nacos.discovery.ip={testkit.HOST}",
        ]
        self.process = site.start([java, *java_options, *arguments], scratch)

    def values(self) -> str:
        return testkit.Api(self.url).request("GET", f"{self.url}/greet")

    def expected_values(self, pool: int) -> str:
        return f"mysql.{self.environment}, password of {self.environment}, {pool} from {self.name}"

    def wait_for_pool(self, pool: int) -> None:
        eventually(f"the values of {self.name}", self.values, self.expected_values(pool), 30)

    def check_pool(self, pool: int) -> None:
        testkit.equal(self.values(), self.expected_values(pool), f"the values of {self.name}")


class Site(contextlib.ExitStack):
    """Starts applications with the login `shop`, and kills them when the `with` block exits."""

    def __init__(self, addresses: list[str], password: str, folder: Path) -> None:
        super().__init__()
        self.addresses = addresses
        self.password = password
        self.folder = folder

    def scratch(self, name: str) -> Path:
        scratch = self.folder / name
        scratch.mkdir()
        return scratch

    def start(self, command: list[str], scratch: Path) -> Client:
        process = Client(command, scratch, {"SHOP_PASSWORD": self.password})
        self.callback(process.kill)
        return process

    def start_dubbo(self, role: str, name: str) -> Client:
        """Starts an application in `prod`. In this mode, a consumer finds providers only through configs."""
        first, *others = self.addresses
        # Dubbo does not decode the parameters of an address.
        registry = f"nacos://{first}?backup={','.join(others)}&namespace=prod&username=shop&password={self.password}"
        options = ["-Ddubbo.application.register-mode=instance", "-Ddubbo.application.metadata-type=remote"]
        scratch = self.scratch(name)
        java, *arguments = DUBBO.java(scratch)
        return self.start([java, *options, *arguments, role, name, registry], scratch)

    def check_new_consumer_calls(self, name: str, provider: str) -> None:
        """A new consumer has no cache, so it needs the mapping and the metadata on the server."""
        consumer = self.start_dubbo("consumer", name)
        eventually(
            f"the call of {name}", lambda: consumer.call("call"), f"hello from {provider}", 30, retried=(SdkError,)
        )
        consumer.close()
