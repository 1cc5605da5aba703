"""The test applications and the operator actions on them. Each action is recorded in a timeline.

Each framework has three providers, and a consumer on each side. An action concerns one provider of each framework.
"""

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import applications
import testkit
from applications import Framework, Host
from company import PROD
from nodes import Cluster
from registry import GROUP, Registry, wait
from testkit import Refused, check
from timeline import LIMIT_SECONDS, NACOS, RNACOS, Change, Sample, Span, Timeline, clock

CONFIG = "switches.properties"
SAMPLE_PAUSE_SECONDS = 0.2
# Time to wait after a change, so that late calls are detected.
HOLD_SECONDS = LIMIT_SECONDS + 1.5


@dataclass
class Provider:
    """Operator overrides belong to the provider's address, so they survive its migration."""

    name: str
    port: int
    side: str | None = None
    weight: float = 1.0
    enabled: bool = True

    @property
    def is_served(self) -> bool:
        return self.side is not None and self.enabled


@dataclass
class Team:
    """The applications of one framework."""

    framework: Framework
    providers: dict[str, Provider]
    # By side.
    hosts: dict[str, Host]


class Shop:
    def __init__(self, nacos: Registry, console: str, here: Cluster, folder: Path, stack: ExitStack) -> None:
        self.nacos, self.console, self.here = nacos, console, here
        self.folder, self.stack = folder, stack
        self.timeline = Timeline(polled={CONFIG} if nacos.major == 1 else set())
        self.journal = stack.enter_context((folder / "actions.log").open("w", buffering=1))
        self.teams: list[Team] = []
        for framework in applications.frameworks(nacos.major):
            self.teams.append(Team(framework, {name: Provider(name, testkit.free_port()) for name in "abc"}, {}))
        for side in (NACOS, RNACOS):
            self.open_hosts(side)

    def open_hosts(self, side: str) -> None:
        for team in self.teams:
            path = applications.build(team.framework, self.nacos.major)
            folder = self.folder / f"{team.framework.name}-at-{side}"
            # After a restart, Nacos lists no instances for some seconds, not even of its own applications.
            host = Host(team.framework, path, folder, ignores_empty_lists=side == NACOS)
            team.hosts[side] = self.stack.enter_context(host)

    def close_hosts(self, side: str) -> None:
        """Dubbo keeps a connection to its registry until the JVM ends."""
        for team in self.teams:
            team.hosts.pop(side).__exit__()

    def registry(self, side: str) -> Registry:
        return self.nacos if side == NACOS else self.here.api

    def servers(self, side: str) -> str:
        urls = self.nacos.members if side == NACOS else [node.url for node in self.here.nodes]
        return ",".join(urlsplit(url).netloc for url in urls)

    def each(self, act: Callable[[Team], None]) -> None:
        testkit.parallel(act, self.teams)

    def note(self, what: str) -> None:
        print(clock(time.time()), what, file=self.journal)

    @contextmanager
    def changing(self, team: Team, provider: Provider, what: str, side: str) -> Iterator[None]:
        """Records what the block does to a provider."""
        began, was_served = time.time(), provider.is_served
        yield
        done = time.time()
        self.note(f"{what}: {team.framework.name}, port {provider.port}, took {done - began:.1f} s")
        absences = self.timeline.absences[provider.port]
        if was_served and not provider.is_served:
            absences.append(Span(what, done))
        elif provider.is_served and not was_served and absences:
            absences[-1].ended = began
        served = {one.port: one.weight for one in team.providers.values() if one.is_served}
        for service in team.framework.services:
            self.timeline.changes[service].append(Change(what, side, began, done, dict(sorted(served.items()))))

    def start(self, name: str, side: str) -> None:
        def start(team: Team) -> None:
            provider = team.providers[name]
            with self.changing(team, provider, f"{name} starts at {side}", side):
                team.hosts[side].send_command("provide", name, self.servers(side), provider.port)
                provider.side = side

        self.each(start)

    def move(self, name: str, side: str) -> None:
        """Restarts a provider with the registry `side`. It keeps serving for a while after it has deregistered."""
        old = NACOS if side == RNACOS else RNACOS
        if self.nacos.major == 1:
            # Nacos 1 forgets edits when an application restarts, so a migration need not keep them.
            self.edit(name, old, enabled=True)
            self.hold()
            self.edit(name, old, weight=1.0)
            self.hold()

        def leave(team: Team) -> None:
            provider = team.providers[name]
            with self.changing(team, provider, f"{name} leaves {old}", old):
                team.hosts[old].send_command("leave", name)
                provider.side = None

        self.each(leave)
        self.hold()
        self.each(lambda team: team.hosts[old].send_command("stop", name))
        self.start(name, side)

    def edit(self, name: str, side: str, weight: float | None = None, enabled: bool | None = None) -> None:
        """Sets the weight or the state of a provider in the console of that side."""
        change = {"enabled": enabled} if weight is None else {"weight": weight}

        def edit(team: Team) -> None:
            provider = team.providers[name]
            with self.changing(team, provider, f"{name} (at {provider.side}) gets {change} in {side}", side):
                for service in team.framework.services:
                    if side == NACOS:
                        self.nacos.edit(PROD, service, team.framework.cluster, provider.port, self.console, **change)
                    else:
                        edit_here(self.here.api, service, team.framework.cluster, provider.port, weight, enabled)
                provider.weight = provider.weight if weight is None else weight
                provider.enabled = provider.enabled if enabled is None else enabled

        self.each(edit)

    def publish(self, side: str) -> None:
        began = time.time()
        content = f"published={began:.3f}"
        self.registry(side).publish(PROD, GROUP, CONFIG, content, type="properties")
        self.timeline.changes[CONFIG].append(Change(f"a publish in {side}", side, began, time.time(), content))

    def kill_leader(self) -> None:
        """The node stays down until a new leader has had time to take over."""
        with self.restarting("the leader"):
            self.here.kill_leader()
            wait("another leader", self.here.leader)
            self.publish(NACOS)
            self.settle(60)
        self.hold()
        self.here.heal()

    def kill_nacos(self, command: str) -> None:
        with self.restarting(NACOS):
            with subprocess.Popen(command, shell=True, stdin=subprocess.DEVNULL, stdout=self.journal) as restart:
                wait("the end of Nacos", lambda: restart.poll() is not None or not self.answers())
                self.publish(RNACOS)
            check(restart.returncode == 0, f"{command}: exit code {restart.returncode}")
            wait("the start of Nacos", self.answers, within=300)
            self.note("Nacos is back")
            self.settle(90)

    def answers(self) -> bool:
        try:
            return self.nacos.config(PROD, GROUP, CONFIG) is not None
        except Refused:
            return False

    @contextmanager
    def restarting(self, what: str) -> Iterator[None]:
        span = Span(what, time.time())
        self.timeline.restarts.append(span)
        self.note(f"{what} is killed")
        yield
        span.ended = time.time()
        self.note(f"the restart of {what} is over")

    def settle(self, within: float) -> None:
        """Waits until both registries return the expected data. A timeout is reported by the final check."""
        since = time.time()
        while not self.timeline.is_settled(since) and time.time() < since + within:
            time.sleep(0.1)

    def hold(self) -> None:
        until = time.time() + HOLD_SECONDS
        self.settle(15)
        time.sleep(max(0, until - time.time()))

    def read(self, side: str, subject: str) -> object:
        registry = self.registry(side)
        try:
            if subject == CONFIG:
                return registry.config(PROD, GROUP, CONFIG)
            return dict(sorted(registry.served(PROD, subject).items()))
        except Refused as refusal:
            return f"an error ({refusal})"

    @contextmanager
    def watched(self) -> Iterator[None]:
        """During the block, threads poll both registries through the client API."""

        def sample(side: str) -> None:
            for subject in subjects:
                asked = time.time()
                value = self.read(side, subject)
                self.timeline.samples[side, subject].append(Sample(asked, time.time(), value))

        subjects = list(self.timeline.changes)
        # Earlier changes are not checked, but their result must persist.
        for changes in self.timeline.changes.values():
            changes[:] = [Change("the start", "", time.time(), time.time(), changes[-1].value)]
        with ExitStack() as watchers:
            for side in (NACOS, RNACOS):
                watchers.enter_context(testkit.repeating(partial(sample, side), SAMPLE_PAUSE_SECONDS))
            yield


def edit_here(api: Registry, service: str, cluster: str, port: int, weight: float | None, enabled: bool | None) -> None:
    """Sends what the console of rnacos sends."""
    row = api.instance(PROD, service, cluster, port)
    key = {"namespaceId": PROD, "groupName": GROUP, "serviceName": service, "clusterName": cluster}
    instance = key | {"ip": row["ip"], "port": port}
    if weight is None and row.get("site"):
        # The maintenance of a copy is rejected, but an edit is synced.
        api.json("PUT", "/v3/admin/ns/instance/partial", **instance, ephemeral=True, enabled=enabled)
    elif weight is None:
        api.json("PUT", "/v3/console/rnacos/instances", enabled=enabled, instances=[instance])
    else:
        api.json("PUT", "/v3/admin/ns/instance/partial", **instance, ephemeral=True, weight=weight)
