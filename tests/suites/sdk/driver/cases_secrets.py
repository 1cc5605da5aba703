"""Cases for configs that refer to secrets, common to all SDKs. tests/suites/secrets/README.md describes them."""

import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from client import SdkError
from harness import ConfigClient, Listener, Run
from secret_site import KEY_FILE, REFERENCE, Site, start_site
from testkit import Node, check, equal

# The second value has characters that JSON, forms and regular expressions escape, and some that are not ASCII.
FIRST, SECOND = "first-Zq81", 'second "$1" \\ &+%20 密码'
IDLE_SECONDS = 10
# An idle SDK repeats a request every few seconds at most. A busy loop sends hundreds.
REQUESTS_PER_SECOND_MAX = 1
# The Java SDK checks its token every 5 s, and renews it in the last tenth of its lifetime.
TOKEN_SECONDS = 60


def content(password: str) -> str:
    return f"user=shop\npassword={password}\n"


def publish_with_secret(site: Site) -> None:
    site.set_secret(FIRST)
    site.publish(content(REFERENCE))


def connect(site: Site, name: str = "shop") -> ConfigClient:
    return site.run.client(name, servers=site.cluster.addresses, login=site.login)


def read_and_listen(site: Site) -> Listener:
    client = connect(site)
    client.eventually(site.key, content(FIRST), "content")
    listener = client.listen(site.key)
    site.wait_listener_current()
    return listener


def listen_to_secret(site: Site) -> Listener:
    publish_with_secret(site)
    site.grant_secret()
    return read_and_listen(site)


def expect_callbacks(listener: Listener, passwords: list[str], within: float = 10) -> None:
    """Waits for exactly these callbacks. Some SDKs also report the initial content, which is ignored."""

    def changes() -> list[str]:
        contents = listener.contents()
        return contents[1:] if contents[:1] == [content(FIRST)] else contents

    listener.client.process.wait_for(lambda: len(changes()) >= len(passwords), within * listener.client.run.patience)
    equal(changes(), [content(password) for password in passwords], "callbacks")


def check_request_rate(site: Site, what: str, before: int, since: float) -> None:
    count, seconds = site.sdk_requests() - before, time.monotonic() - since
    summary = f"{count} requests in {seconds:.0f} s {what}"
    check(count <= REQUESTS_PER_SECOND_MAX * max(seconds, IDLE_SECONDS), f"busy loop: {summary}")
    site.run.note(summary)


def check_idle(site: Site, what: str, seconds: float = IDLE_SECONDS) -> None:
    before, since = site.sdk_requests(), time.monotonic()
    time.sleep(seconds)
    check_request_rate(site, what, before, since)


def rotate_and_undo(site: Site, listener: Listener) -> None:
    release = site.set_secret(SECOND)["release"]
    expect_callbacks(listener, [SECOND])
    site.rnacos("config", "undo", "--release", str(release), "--yes")
    expect_callbacks(listener, [SECOND, FIRST])


def rotation(run: Run, requires_login: bool) -> None:
    """A client reads the resolved content, gets one callback for a rotation and one for its undo, and then idles."""
    with start_site(run, requires_login) as site:
        listener = listen_to_secret(site)
        before = site.sdk_requests()
        rotate_and_undo(site, listener)
        check(site.sdk_requests() >= before + 2, "the metrics do not count the requests of this SDK")
        check_idle(site, "while idle")
        expect_callbacks(listener, [SECOND, FIRST])
        equal(listener.client.get(site.key), content(FIRST), "content after the undo")


def expiry(run: Run, requires_login: bool) -> None:
    """A listener that was idle for longer than the lifetime of its token gets a rotation and its undo."""
    with start_site(run, requires_login, TOKEN_SECONDS) as site:
        listener = listen_to_secret(site)
        check_idle(site, "while the token expires", TOKEN_SECONDS + 5)
        rotate_and_undo(site, listener)


def check_read_denied(site: Site, client: ConfigClient) -> None:
    try:
        found = client.get(site.key)
    except SdkError as error:
        check(REFERENCE not in str(error), f"the error has the content: {error}")
        site.run.note(f"error: {str(error)[:120]!r}")
    else:
        check(False, f"a read without permission returned {found!r} instead of an error")


def denied(run: Run, requires_login: bool) -> None:
    """A client that may read only the config gets an error and no content, until it may read the secret too."""
    with start_site(run, requires_login) as site:
        publish_with_secret(site)
        client = connect(site)
        check_read_denied(site, client)
        listener = Listener(client, "denied")
        # Without a known content, the Python SDK 0.1 reads the config first, and raises the error again.
        client.call("listen", site.key, listener=listener.name, known="outdated")
        site.wait_until("the server lists the listener", lambda: site.cluster.listeners(site.key)["listening"])
        before, since = site.sdk_requests(), time.monotonic()
        site.set_secret(SECOND)
        time.sleep(IDLE_SECONDS)
        check_request_rate(site, "without permission", before, since)
        equal(listener.contents(), [], "callbacks without permission")
        site.grant_secret()
        if "first" not in run.sdk.quirks:
            expect_callbacks(listener, [SECOND])
        client.eventually(site.key, content(SECOND), "content after the grant")


def conversion(run: Run) -> None:
    """Replacing a password by a secret with the same value causes no callback. The next rotation does."""
    with start_site(run) as site:
        site.publish(content(FIRST))
        site.grant_secret()
        listener = read_and_listen(site)
        # After this callback, one for the initial content can no longer arrive.
        site.publish(content(SECOND))
        expect_callbacks(listener, [SECOND])
        site.wait_listener_current()
        site.set_secret(SECOND)
        site.publish(content(REFERENCE))
        check_idle(site, "after the conversion")
        expect_callbacks(listener, [SECOND])
        site.set_secret("third")
        expect_callbacks(listener, [SECOND, "third"])


def listening_nodes(site: Site) -> list[Node]:
    return [node for node in site.cluster.nodes if node.metric("rnacos_config_watches ")]


def remove_key(site: Site, node: Node) -> None:
    Path(node.folder, KEY_FILE).unlink()
    site.wait_until(f"node {node.number} has no key", lambda: node.metric("rnacos_secrets_unresolvable_configs "))


def restored_key(run: Run) -> None:
    """A client keeps its config while its only node has no key, and gets the next value when the key is back."""
    with start_site(run) as site:
        listener, node = listen_to_secret(site), site.cluster.nodes[0]
        key = Path(node.folder, KEY_FILE).read_text()
        remove_key(site, node)
        before, since = site.sdk_requests(), time.monotonic()
        # A rotation is rejected while no node has the key, so the config itself changes.
        site.publish(content(f"{REFERENCE}-changed"))
        time.sleep(IDLE_SECONDS)
        check_request_rate(site, "without the key", before, since)
        try:
            equal(listener.client.get(site.key), content(FIRST), "cached content without the key")
        except SdkError as error:
            run.note(f"error: {str(error)[:120]!r}")
        expect_callbacks(listener, [])
        Path(node.folder, KEY_FILE).write_text(key)
        expect_callbacks(listener, [f"{FIRST}-changed"], within=40)


def keyless_node(run: Run) -> None:
    """The node of a listener loses its key. The listener gets the next value from another node, and nothing else."""
    with start_site(run, count=3) as site:
        listener = listen_to_secret(site)
        # `secret set` is rejected while a member has no key, so the value is stored now and released later.
        proposal = site.set_secret(SECOND, "--propose")["proposal"]
        remove_key(site, listening_nodes(site)[0])
        before, since = site.sdk_requests(), time.monotonic()
        site.rnacos("config", "publish", str(proposal))
        # The timeout covers two long polls, and three reconnects that may lead to the same node.
        expect_callbacks(listener, [SECOND], within=70)
        check_request_rate(site, "until the callback", before, since)
        check_idle(site, "while idle")
        expect_callbacks(listener, [SECOND])
        equal(listener.client.get(site.key), content(SECOND), "content after the rotation")


# Name, function, test tier, required number of nodes. With `-on`, client authentication is required.
CASES: list[tuple[str, Callable[[Run], None], str, int]] = [
    ("rotate", partial(rotation, requires_login=False), "long", 1),
    ("rotate-on", partial(rotation, requires_login=True), "long", 1),
    ("expiry", partial(expiry, requires_login=False), "long", 1),
    ("expiry-on", partial(expiry, requires_login=True), "long", 1),
    ("denied", partial(denied, requires_login=False), "long", 1),
    ("denied-on", partial(denied, requires_login=True), "long", 1),
    ("convert", conversion, "long", 1),
    ("key-back", restored_key, "long", 1),
    ("keyless", keyless_node, "long", 3),
]
