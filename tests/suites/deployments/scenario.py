"""The state of one seed: two namespaces, their providers, and a consumer in production."""

import copy
import itertools
import random
from dataclasses import dataclass
from pathlib import Path

from applications import Consumer, Provider
from checker import AVAILABILITY, Checker, Violation
from client import Client
from model import Namespace, ServerVersion
from operator_api import Operator
from shared_node import SharedNode
from testkit import CheckFailed, Node, Refused, eventually

# The Python SDK registers again within 30 s of a reconnect, and a restarted node keeps old instances for 45 s or more.
REGISTRATION_SECONDS = 200
# The port in the card of an agent whose providers register their own addresses.
CARD_PORT = 80


@dataclass
class Processes:
    """What the seeds of a group share."""

    node: SharedNode
    python: Client
    java: Client
    backup: Path


class Environment:
    """A namespace with its model, its operator and its running providers."""

    def __init__(self, node: Node, model: Namespace) -> None:
        self.model = model
        self.operator = Operator(node, model.id)
        self.providers: list[Provider] = []


class Scenario:
    def __init__(self, seed: int, processes: Processes) -> None:
        self.seed = seed
        self.processes = processes
        self.node = processes.node
        self.random = random.Random(seed)
        self.counter = itertools.count(1)
        # The descriptions of the steps so far.
        self.steps: list[str] = []

        self.is_wrapped = self.random.random() < 0.3
        self.registration_type = "URL" if self.random.random() < 0.2 else "SERVICE"
        # How often a deployment asks to become the latest version. By default, no SDK does.
        self.latest_probability = self.random.choice([0, 0.5, 1])
        language = self.random.choice(["python", "python", "java"])

        self.test = Environment(self.node, Namespace("test", seed, "198.51.100.1"))
        self.prod = Environment(self.node, Namespace("prod", seed, "203.0.113.1"))
        self.backed_up: tuple[Namespace, Namespace] | None = None
        self.consumer = Consumer(self.sdk(language), language, self.node, self.prod.model.id)
        self.checker = Checker(self.consumer, self.prod.operator, self.test.model.host)
        self.checker.allow(self.prod.model)

        style = "as the wrapper does" if self.is_wrapped else "its endpoints"
        self.log(f"{language} consumer; MCP server registers {style}; {self.registration_type} agent")

    def sdk(self, language: str) -> Client:
        return self.processes.java if language == "java" else self.processes.python

    def log(self, step: str) -> None:
        self.steps.append(step)

    def check(self) -> None:
        self.checker.check(self.prod.model)

    def new_version(self) -> str:
        """A number that is higher than all before."""
        return f"1.{next(self.counter)}.0"

    def new_port(self) -> int:
        return 9000 + next(self.counter)

    def connect_provider(self, environment: Environment, version: str) -> Provider:
        language = "java" if not self.is_wrapped and self.random.random() < 0.25 else "python"
        model = environment.model
        provider = Provider(
            self.sdk(language), self.node, model.id, version, model.host, self.new_port(), self.is_wrapped
        )
        environment.providers.append(provider)
        self.log(f"start {version} in {model.id} with {language}, on port {provider.port}")
        return provider

    def start_provider(self, environment: Environment, version: str) -> Provider:
        """Clients may see the state after each request."""
        provider = self.connect_provider(environment, version)
        as_latest = self.random.random() < self.latest_probability
        if as_latest:
            self.log("  it asks to become the latest")
        self.start_mcp_server(environment.model, provider, as_latest and not self.is_wrapped)
        self.start_agent(environment.model, provider, as_latest)
        return provider

    def start_mcp_server(self, model: Namespace, provider: Provider, as_latest: bool) -> None:
        server = model.weather
        provider.release_mcp_server(server.name, as_latest)
        server.release(ServerVersion(provider.version, provided_by=provider.version), as_latest)
        self.checker.allow(self.prod.model)

        if not self.is_wrapped and server.marks == {provider.version} and self.random.random() < 0.2:
            provider.omits_version = True
            self.log("  it registers its MCP endpoint without a version")
        provider.register_mcp_server(server.name)
        server.providers.setdefault(provider.version, set()).add(provider.address)
        self.checker.allow(self.prod.model)

    def start_agent(self, model: Namespace, provider: Provider, as_latest: bool) -> None:
        agent = model.travel
        if self.registration_type == "URL":
            version = ServerVersion(provider.version, provided_by=None, address=provider.address)
        else:
            version = ServerVersion(provider.version, provider.version, f"{model.host}:{CARD_PORT}")
        provider.release_agent(agent.name, str(version.address), self.registration_type, as_latest)
        agent.release(version, as_latest)
        self.checker.allow(self.prod.model)

        if self.registration_type == "SERVICE":
            provider.register_agent(agent.name)
            agent.providers.setdefault(provider.version, set()).add(provider.address)
            self.checker.allow(self.prod.model)

    def stop_provider(self, environment: Environment, provider: Provider) -> None:
        self.log(f"stop {provider.version} in {environment.model.id}, on port {provider.port}")
        environment.providers.remove(provider)
        provider.stop()
        self.wait_listed(provider, False)
        for entry in environment.model.servers():
            entry.providers.get(provider.version, set()).discard(provider.address)
        self.checker.allow(self.prod.model)

    def stop_version(self, environment: Environment, version: str) -> None:
        for provider in [one for one in environment.providers if one.version == version]:
            self.stop_provider(environment, provider)

    def wait_listed(self, provider: Provider, is_listed: bool) -> None:
        expected = [is_listed] * len(provider.services)
        what = f"the services {provider.services} list port {provider.port}"
        try:
            eventually(what, provider.listings, expected, REGISTRATION_SECONDS, 1, (Refused,))
        except CheckFailed as error:
            raise Violation(AVAILABILITY, str(error)) from error

    def wait_connected(self) -> None:
        providers = self.test.providers + self.prod.providers
        for connection in [self.consumer, *(one for provider in providers for one in provider.connections)]:
            if connection.sdk is self.processes.python:
                connection.wait_connected()

    def after_backup_and_restart(self) -> None:
        self.log("back up, and restart the node")
        self.backed_up = copy.deepcopy((self.test.model, self.prod.model))
        self.wait_connected()
        self.check()

    def after_restore(self) -> None:
        """Follows the guide: providers of versions that the backup does not have are restarted."""
        assert self.backed_up is not None
        self.log("restore the backup into a new data directory")
        self.wait_connected()
        restarted = []
        for environment, model in zip((self.test, self.prod), copy.deepcopy(self.backed_up), strict=True):
            for entry, before in zip(model.servers(), environment.model.servers(), strict=True):
                entry.providers = before.providers
            environment.model = model
            for provider in list(environment.providers):
                server = model.weather.versions.get(provider.version)
                is_online = server is not None and server.is_online
                if provider.omits_version:
                    # The restored node may have put it into any version, which lists it until it has stopped.
                    name = model.weather.name
                    provider.services += [("mcp-endpoints", f"{name}::{one}") for one in model.weather.versions]
                if not is_online or provider.version not in model.travel.versions or provider.omits_version:
                    self.stop_provider(environment, provider)
                    restarted += [(environment, provider.version)] if is_online or server is None else []

        for provider in self.test.providers + self.prod.providers:
            self.wait_listed(provider, True)
        for environment, version in restarted:
            self.start_provider(environment, version)
        self.checker.check(self.prod.model, is_after_restore=True)

    def close(self) -> None:
        for provider in self.test.providers + self.prod.providers:
            provider.stop()
        self.consumer.call("close")
