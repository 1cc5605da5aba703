"""Migrates applications: start the sync, switch over under traffic, finish, and roll back."""

import itertools
import time
from collections.abc import Callable
from functools import partial

from company import PROD, REVISED
from registry import wait
from shop import CONFIG, Shop, Team
from testkit import Suite
from timeline import NACOS, RNACOS, clock

SIDES = (NACOS, RNACOS)


def follow(shop: Shop, suite: Suite) -> None:
    """The applications run at Nacos when following begins. Then a consumer of each framework starts at rnacos."""
    shop.publish(NACOS)
    for name in "abc":
        shop.start(name, NACOS)
    wait("the providers at Nacos", lambda: not differences(shop, NACOS))
    consume(shop, NACOS)
    began = time.monotonic()
    said = shop.here.rnacos("follow", "nacos", ",".join(shop.nacos.members), "--take-over", remote=shop.nacos)
    suite.expect(said.code == 0, f"follow: {said}")
    wait("the first copy", lambda: not differences(shop, RNACOS), within=120)
    print(f"follow: consumers here get all providers after {time.monotonic() - began:.1f} s")
    import_again(shop, suite)
    consume(shop, RNACOS)


def import_again(shop: Shop, suite: Suite) -> None:
    """The guide repeats the import before the first application switches, and before the finish."""
    # An overwritten administrator would end the logins of this test.
    options = ("--policy", "overwrite", "--without-users")
    said = shop.here.rnacos("import", "nacos", shop.nacos.url, *options, remote=shop.nacos)
    suite.expect(said.code == 0, f"the import during the sync: {said}")


def move(shop: Shop, seconds: int, restart: str | None, suite: Suite) -> None:
    """Repeats the round of actions for `seconds`, and checks the responses that the consumers received."""
    until = time.monotonic() + seconds
    actions = round_of_actions(shop, restart)
    if not restart:
        print("move: the restart of Nacos is SKIPPED without --restart")
    done = 0
    try:
        with shop.watched():
            shop.hold()
            for action, side in zip(itertools.cycle(actions), itertools.cycle(SIDES)):
                if time.monotonic() > until:
                    break
                action()
                shop.publish(side)
                shop.hold()
                expect_clean_status(shop, suite)
                done += 1
    finally:
        print(f"move: {done} actions in {seconds} s; a round has {len(actions)}")
        judge(shop, suite)


def round_of_actions(shop: Shop, restart: str | None) -> list[Callable[[], None]]:
    """A round begins and ends with all providers online at Nacos. At least one of them can always be called."""
    edit, move = shop.edit, shop.move
    return [
        partial(edit, "a", NACOS, weight=3.0),
        partial(edit, "a", RNACOS, enabled=False),
        partial(edit, "a", NACOS, enabled=True),
        # Consumers of rnacos see only synced instances.
        shop.kill_leader,
        partial(move, "a", RNACOS),
        # Nacos keeps what its console has set for the copy, which must not hide later changes.
        partial(edit, "a", NACOS, weight=2.0),
        partial(edit, "a", RNACOS, enabled=False),
        partial(edit, "a", RNACOS, enabled=True),
        # A provider that is offline stays so when it moves, and when Nacos restarts.
        partial(edit, "b", NACOS, enabled=False),
        partial(move, "b", RNACOS),
        *([partial(shop.kill_nacos, restart)] if restart else []),
        partial(edit, "b", RNACOS, enabled=True),
        partial(edit, "c", RNACOS, weight=4.0),
        partial(move, "c", RNACOS),
        partial(edit, "c", NACOS, enabled=False),
        # Consumers of Nacos see only synced instances.
        shop.kill_leader,
        partial(edit, "c", NACOS, enabled=True),
        partial(edit, "b", RNACOS, weight=5.0),
        # The console of Nacos has stored the metadata of this provider's copy.
        partial(move, "a", NACOS),
        partial(edit, "b", RNACOS, enabled=False),
        partial(move, "b", NACOS),
        partial(edit, "b", NACOS, enabled=True),
        partial(move, "c", NACOS),
        partial(edit, "b", NACOS, weight=1.0),
        partial(edit, "c", RNACOS, weight=1.0),
    ]


def expect_clean_status(shop: Shop, suite: Suite) -> None:
    """The sync status reports no false differences."""
    status = shop.here.api.json("GET", "/v3/console/rnacos/follow")
    shop.note(f"status: {status}")
    named = status["differences"] + status["failures"]
    suite.expect(not named, f"{clock(time.time())} follow status names {named}")


def judge(shop: Shop, suite: Suite) -> None:
    timeline = shop.timeline
    for span in timeline.restarts:
        print(f"move: {span.what} was killed; recovered after {span.ended - span.began:.1f} s")
    timeline.check_changes(suite)
    for team, side in itertools.product(shop.teams, SIDES):
        calls = list(team.hosts[side].calls)
        timeline.check_calls(f"{team.framework.name} at {side}", side, calls, suite)


def finish(shop: Shop, suite: Suite) -> None:
    """`finish` fails while an application uses Nacos. Afterwards Nacos has no copies, and calls still succeed."""
    began = time.time()
    said = shop.here.rnacos("follow", "finish")
    suite.expect(said.code != 0 and "stock" in said.out, f"finish, while applications use Nacos: {said}")
    for name, provider in shop.teams[0].providers.items():
        if not provider.enabled:
            shop.edit(name, RNACOS, enabled=True)
    shop.each(lambda team: team.hosts[NACOS].send_command("stop", "consumer"))
    for name, provider in shop.teams[0].providers.items():
        if provider.side == NACOS:
            shop.move(name, RNACOS)
    shop.close_hosts(NACOS)
    import_again(shop, suite)
    last = time.monotonic()
    # Nacos remembers the subscribers of clients without gRPC for a while.
    while (said := shop.here.rnacos("follow", "finish")).code != 0 and time.monotonic() < last + 120:
        time.sleep(2)
    suite.expect(said.code == 0, f"finish, two minutes after the last application has moved: {said}")
    if said.code != 0:
        shop.here.rnacos("follow", "finish", "--force")
    print(f"finish: {time.monotonic() - last:.1f} s after the last application has moved")
    services = [service for team in shop.teams for service in team.framework.services]
    wait("the end of the copies", lambda: not any(shop.nacos.served(PROD, service) for service in services))
    wait("the end of following", lambda: shop.here.rnacos("follow", "status", "--json").json is None, pause=1)
    wrong = differences(shop, RNACOS)
    suite.expect(not wrong, f"after the finish, rnacos has {wrong}")
    expect_calls(shop, RNACOS, began, suite)


def roll_back(shop: Shop, suite: Suite) -> None:
    """After the finish, an export copies the changes back, and applications start with the old address."""
    shop.publish(RNACOS)
    shop.here.api.json("DELETE", "/v3/admin/cs/config", **shop.here.api.config_key(*REVISED))
    options = ("--policy", "overwrite", "--prune", "--without-users")
    said = shop.here.rnacos("export", "nacos", shop.nacos.url, *options, remote=shop.nacos)
    suite.expect(said.code == 0, f"the rollback export: {said}")
    wait("the changed config at Nacos", lambda: shop.read(NACOS, CONFIG) == shop.read(RNACOS, CONFIG))
    wait("the deletion at Nacos", lambda: shop.nacos.config(*REVISED) is None)
    shop.each(lambda team: team.hosts[RNACOS].send_command("stop", "consumer"))
    shop.open_hosts(NACOS)
    shop.move("a", NACOS)
    for team in shop.teams:
        for service in team.framework.services:
            wait(f"{service} at Nacos", partial(shop.nacos.served, PROD, service))
    began = time.time()
    consume(shop, NACOS)
    expect_calls(shop, NACOS, began, suite)
    print("go back: Nacos has a change and a deletion of configs, and its consumers call a provider that has returned")


def consume(shop: Shop, side: str) -> None:
    shop.each(lambda team: team.hosts[side].send_command("consume", "consumer", shop.servers(side)))
    # The first call of Spring starts its load balancer, which takes long.
    wait(f"the first calls at {side}", lambda: all(team.hosts[side].calls for team in shop.teams), within=180)


def differences(shop: Shop, side: str) -> list[str]:
    values = [(subject, shop.read(side, subject), all[-1].value) for subject, all in shop.timeline.changes.items()]
    return [f"{subject} {found} instead of {right}" for subject, found, right in values if found != right]


def expect_calls(shop: Shop, side: str, since: float, suite: Suite) -> None:
    """The consumers of this side keep calling, and none of their calls has failed since that time."""

    def results(team: Team, since: float) -> list[str]:
        return [call.result for call in team.hosts[side].calls if call.began > since]

    now = time.time()
    wait(f"ten more calls at {side}", lambda: all(len(results(team, now)) >= 10 for team in shop.teams))
    failed = [result for team in shop.teams for result in results(team, since) if not result.isdigit()]
    suite.expect(not failed, f"{len(failed)} calls at {side} have failed, such as {failed[:1]}")
