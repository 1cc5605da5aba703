"""Builds and starts applications that find each other through the server."""

import glob
import re

from sdks import HERE, Sdk, java

APPS = HERE / "apps"


class App(Sdk):
    """A program with the two roles `provider` and `consumer`. Cases start any number of each."""

    tools = ("java", "javac", "mvn")
    domains: tuple[str, ...] = ("app",)
    stands = False
    # Directory in `apps/`, if it is not the name, and additional arguments for Maven.
    source = ""
    maven_arguments: tuple[str, ...] = ()
    # The Java files besides `Application.java`, relative to `apps/`.
    more_sources: tuple[str, ...] = ("LineProtocol.java",)

    def sources(self):
        source = APPS / (self.source or self.name)
        return [source / "pom.xml", source / "Application.java", *(APPS / name for name in self.more_sources)]

    def build(self):
        pom, *files = self.sources()
        self.copy_dependencies(pom, *self.maven_arguments)
        options = ["-parameters", "-d", self.folder / "classes", "-cp", self.folder / "lib/*"]
        self.run("javac", *options, *files)

    def in_namespace(self, command: list[str], namespace: str) -> list[str]:
        """Changes the command of `start` so that the application runs in this namespace."""
        raise NotImplementedError

    def java(self, scratch):
        return [*java(scratch, "256m"), "-cp", f"{self.folder}/classes:{self.folder}/lib/*", "app.Application"]


class Spring(App):
    """The provider greets with a word from the config `greeting.properties`, and notices when it changes."""

    domains: tuple[str, ...] = ("app", "child-app")
    configured = True

    def start(self, scratch, role, name, service, servers):
        return [
            *self.java(scratch),
            role,
            f"--provider.name={name}",
            f"--spring.application.name={service if role == 'provider' else 'consumer'}",
            "--server.address=127.0.0.1",
            "--server.port=0",
            f"--spring.cloud.nacos.server-addr={','.join(servers)}",
            f"--spring.cloud.nacos.discovery.server-addr={','.join(servers)}",
            f"--spring.cloud.nacos.config.server-addr={','.join(servers)}",
            "--spring.cloud.nacos.discovery.ip=127.0.0.1",
            f"--spring.cloud.nacos.discovery.register-enabled={'true' if role == 'provider' else 'false'}",
            # By default the load balancer uses a cached list of providers for up to 35 s.
            "--spring.cloud.loadbalancer.cache.enabled=false",
            "--spring.main.banner-mode=off",
            f"--spring.config.import=optional:nacos:{service}.properties?refreshEnabled=true",
        ]

    def in_namespace(self, command: list[str], namespace: str) -> list[str]:
        return [*command, *(f"--spring.cloud.nacos.{part}.namespace={namespace}" for part in ("config", "discovery"))]


class SpringJdbc(Spring):
    """The same application with a connection pool. The role `database` returns the user of a database session."""

    domains = ("database",)
    source = "spring"
    maven_arguments = ("-Pjdbc",)

    def start_with_login(self, scratch: str, service: str, servers: list[str], login: dict[str, str]) -> list[str]:
        return [
            *self.start(scratch, "database", "database", service, servers),
            f"--spring.cloud.nacos.username={login['username']}",
            f"--spring.cloud.nacos.password={login['password']}",
            # By default, Spring Cloud keeps the pool and its password when the config changes.
            "--spring.cloud.refresh.extra-refreshable=com.zaxxer.hikari.HikariDataSource",
        ]


class Dubbo(App):
    domains = ("app", "child-app", "child-dubbo")
    configured = False
    # Dubbo has its own JSON library, so it does not use `LineProtocol.java`.
    more_sources = ("dubbo/Greeter.java",)

    def start(self, scratch, role, name, service, servers):
        registry = f"nacos://{servers[0]}"
        if servers[1:]:
            registry += f"?backup={','.join(servers[1:])}"
        return [*self.java(scratch), role, name, registry]

    def in_namespace(self, command: list[str], namespace: str) -> list[str]:
        *words, registry = command
        return [*words, f"{registry}{'&' if '?' in registry else '?'}namespace={namespace}"]


class Gateway(Spring):
    """The consumer is Spring Cloud Gateway. It creates a route for each service of the registry."""

    domains = ("app", "child-app", "gateway")
    configured = False

    def start(self, scratch: str, role: str, name: str, service: str, servers: list[str]) -> list[str]:
        command = [word for word in super().start(scratch, role, name, service, servers) if ".import=" not in word]
        return [
            *command,
            f"--spring.cloud.gateway.server.webflux.discovery.locator.enabled={str(role == 'consumer').lower()}",
            # The gateway drops the route of an empty service, and by default looks for it again only after 30 s.
            "--spring.cloud.nacos.discovery.watch-delay=2000",
        ]


class Library(App):
    """A program that takes its role, the name of its config or service, and the servers."""

    def __init__(self, name: str, version: str) -> None:
        super().__init__(name, version)
        self.domains = (name,)

    def start(self, scratch: str, role: str, name: str, service: str, servers: list[str]) -> list[str]:
        return [*self.java(scratch), role, service, ",".join(servers)]


class Seata(Library):
    """The provider is the Seata server, and the consumer a client without Spring."""

    def start(self, scratch: str, role: str, name: str, service: str, servers: list[str]) -> list[str]:
        command = super().start(scratch, role, name, service, servers)
        if role == "consumer":
            jars = [jar for jar in glob.glob(f"{self.folder}/lib/*") if not re.search("seata-(server|spring)", jar)]
            command[command.index("-cp") + 1] = ":".join([f"{self.folder}/classes", *sorted(jars)])
        return command


ALL = [
    Spring("spring", "2025.0.0.0"),
    SpringJdbc("spring-jdbc", "2025.0.0.0"),
    Dubbo("dubbo", "3.3.5"),
    Gateway("gateway", "4.3.0"),
    Library("sentinel", "1.8.9"),
    Seata("seata", "2.0.0"),
]
