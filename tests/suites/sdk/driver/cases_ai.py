"""Cases for the AI registry. Operators' steps go over HTTP, those of programs through the SDK."""

import base64
import io
import time
import zipfile
from functools import partial

from client import SdkError
from harness import Session
from testkit import CheckFailed, check, equal

# Clients poll their subscriptions every 10 s.
POLL = 10
# Time in which nothing changes, and so no subscriber may be notified.
QUIET = 30

# Time without a heartbeat after which an address is removed.
EXPIRE = 30

IP = "198.51.100.3"
OLD_CARD = {
    "protocolVersion": "0.3.0",
    "url": "http://198.51.100.1:9000/",
    "preferredTransport": "JSONRPC",
}
NEW_CARD = {
    "supportedInterfaces": [
        {"url": "http://198.51.100.2:9000/", "protocolBinding": "JSONRPC", "protocolVersion": "1.0"}
    ],
}
TOOLS = {
    "tools": [
        {
            "name": "forecast",
            "description": "Tells tomorrow's weather in a city: „schön“",
            "inputSchema": {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]},
        },
        {"name": "alarm", "description": "Warns of storms", "inputSchema": {"type": "object", "properties": {}}},
    ]
}


class Registry(Session):
    """A client for the AI registry."""

    kind = {"domain": "ai"}

    def __init__(self, run, name, nodes, process=None, **settings):
        super().__init__(run, name, [node.address for node in nodes], process, **settings)

    def call(self, op, within=30, **fields):
        send = partial(self.process.call, op, within * self.run.patience, client=self.name, domain="ai", **fields)
        try:
            return send()
        except SdkError as error:
            # Java 3.3 cancels its own query for capabilities if it handles its new connection meanwhile.
            if "cancelled by lifecycle change" not in str(error):
                raise
            return send()

    def subscribe(self, kind, name):
        """Subscribes, and returns a function that lists the received notifications."""
        listener = f"{self.name}/{kind}/{name}"
        self.call("subscribe", kind=kind, name=name, listener=listener)
        return lambda: [event["value"] for event in self.process.events(listener)]

    def eventually(self, what, read, holds, within=5):
        return self.run.eventually(f"{self.name}: {what}", read, holds, within, retried=(SdkError,))

    def find(self, kind, name, holds=bool, **fields):
        """Reads an item until it is as expected."""
        return self.eventually(f"the {kind}", lambda: self.call(kind, name=name, **fields), holds)

    def addresses(self, name):
        return addresses(self.call("server", name=name))

    def expect_ports(self, name, ports, within=5):
        self.eventually("the addresses", lambda: self.addresses(name), [f"{IP}:{port}" for port in ports], within)

    def serve(self, name, port, op="serve"):
        self.call(op, name=name, version="1.0.0", address=IP, port=port)


def server(name, version="1.0.0"):
    return {
        "name": name,
        "protocol": "mcp-streamable",
        "frontProtocol": "mcp-streamable",
        "description": f"Weather, version {version}",
        "versionDetail": {"version": version},
        "remoteServerConfig": {"exportPath": "/mcp"},
    }


def card(name, form):
    return {
        "name": name,
        "version": "1.0.0",
        "description": "Books trips",
        "capabilities": {"streaming": True},
        "skills": [{"id": "book", "name": "Book", "description": "Books a trip", "tags": ["travel"]}],
        "defaultInputModes": ["text"],
        "defaultOutputModes": ["text"],
        **form,
    }


def operator(node, method, path, **fields):
    """Sends a request of an operator and returns its data."""
    return node.json(method, f"/v3/admin/ai/{path}", **fields)


def name_of(run, prefix):
    return run.key(f"{prefix}-").data_id.lower().replace("_", "-")


def addresses(found):
    return [f"{one['address']}:{one['port']}" for one in found.get("backendEndpoints") or []]


def mcp(run):
    """Every node returns a released server with the same tools. A known version is rejected, a new one added."""
    a, b, name = Registry(run, "a", [run.node(0)]), Registry(run, "b", [run.node(1)]), name_of(run, "weather")
    id_ = a.call("release", server=server(name), tools=TOOLS)
    found = b.find("server", name, lambda found: found["id"] == id_)
    for wanted, got in zip(TOOLS["tools"], found["toolSpec"]["tools"], strict=True):
        equal({key: got[key] for key in wanted}, wanted, "a tool")
    with run.tolerating():
        a.call("release", server=server(name), tools=TOOLS)
        raise CheckFailed("a known version was released again")
    a.call("release", server=server(name, "1.1.0"), tools=TOOLS)
    b.find(
        "server",
        name,
        lambda it: (it["versionDetail"]["version"], len(it["allVersions"])) == ("1.1.0", 2),
        version="1.1.0",
    )
    equal(b.call("server", name=name)["versionDetail"]["version"], "1.0.0", "the latest version")


def cards(run):
    """An agent card has its address in both the old and the new format, whichever format was released."""
    a, b = Registry(run, "a", [run.node(0)]), Registry(run, "b", [run.node(1)])
    forms = {"old": OLD_CARD, "new": NEW_CARD}
    for by, form in [("sdk", "old"), ("operator", "new"), *([] if "old cards" in run.sdk.quirks else [("sdk", "new")])]:
        name = name_of(run, f"{form}-{by}")
        sent = card(name, forms[form])
        if by == "sdk":
            a.call("release-card", card=sent, type="URL")
        else:
            operator(run.node(0), "POST", "a2a", agentCard=sent)
        url = sent.get("url") or sent["supportedInterfaces"][0]["url"]
        found = b.find("card", name, lambda found, url=url: found["url"] == url)
        equal(found["preferredTransport"], "JSONRPC", "the transport")
        if "old cards" not in run.sdk.quirks:
            equal(found["supportedInterfaces"][0]["url"], url, "the address in the new form")


def publish_prompt(run, name, template):
    version = operator(run.node(0), "POST", "prompt/draft", promptKey=name, template=template)
    operator(run.node(0), "POST", "prompt/submit", promptKey=name, version=version)


def prompts(run):
    """A published prompt is read, and a subscriber is notified of the next version."""
    b, name = Registry(run, "b", [run.node(1)]), name_of(run, "greeting")
    publish_prompt(run, name, "Hello {{name}}")
    b.find("prompt", name, lambda found: found["template"] == "Hello {{name}}")
    told = b.subscribe("prompt", name)
    publish_prompt(run, name, "Good morning {{name}}")
    b.eventually(
        "the change", told, lambda all_: all_ and all_[-1]["template"] == "Good morning {{name}}", within=2 * POLL
    )


def skills(run):
    """A published skill is downloaded with all its files."""
    b, name = Registry(run, "b", [run.node(1)]), name_of(run, "tidy")
    main = f"---\nname: {name}\ndescription: Tidies a folder\n---\nSort files by type.\n"
    files = {"scripts::run.sh": {"name": "run.sh", "type": "scripts", "content": "ls\n"}}
    sent = {"name": name, "description": "Tidies a folder", "skillMd": main, "resource": files}
    version = operator(run.node(0), "POST", "skills/draft", skillName=name, skillCard=sent)
    operator(run.node(0), "POST", "skills/submit", skillName=name, version=version)
    packed = b.find("skill", name)
    with zipfile.ZipFile(io.BytesIO(base64.b64decode(packed))) as found:
        equal(sorted(found.namelist()), [f"{name}/SKILL.md", f"{name}/scripts/run.sh"], "the files")


def quiet(run):
    """While nothing changes, subscribers are not notified. Then they learn of a new address with the next poll."""
    a, b = Registry(run, "a", [run.node(0)]), Registry(run, "b", [run.node(1)])
    weather, travel, greeting = (name_of(run, prefix) for prefix in ("weather", "travel", "greeting"))
    a.call("release", server=server(weather), tools=TOOLS)
    for port in (8001, 8002, 8003):
        # A client has one address of each server, and keeps it.
        Registry(run, f"serves-{port}", [run.node(port)]).serve(weather, port)
    a.call("release-card", card=card(travel, OLD_CARD), type="SERVICE")
    for port in (9001, 9002):
        Registry(run, f"serves-{port}", [run.node(port)]).serve(travel, port, "serve-agent")
    publish_prompt(run, greeting, "Hello")
    b.eventually("the addresses", lambda: b.addresses(weather), lambda found: len(found) == 3)
    b.find("card", travel, lambda found: IP in found["url"])
    b.find("prompt", greeting)
    subscribed = {"server": weather, "card": travel, "prompt": greeting}
    heard = {kind: b.subscribe(kind, name) for kind, name in subscribed.items()}
    # Some SDKs report the first value too, some with their first poll.
    time.sleep(POLL + 2)
    before = {kind: len(told()) for kind, told in heard.items()}
    time.sleep(QUIET)
    equal({kind: len(told()) for kind, told in heard.items()}, before, "events while nothing changed")
    Registry(run, "late", [run.node(0)]).serve(weather, 8004)
    b.eventually("the address", heard["server"], lambda all_: all_ and f"{IP}:8004" in addresses(all_[-1]), 2 * POLL)


def latest_server(name, version):
    return {**server(name), "versionDetail": {"version": version, "is_latest": True}}


def promotion(run):
    """The same application runs in two namespaces. Subscribers follow deployments and withdrawals, not promotions."""
    name = name_of(run, "weather")
    source, target = f"{name}-test", f"{name}-prod"
    node = run.node(0)
    test, prod = Registry(run, "test", [node], namespace=source), Registry(run, "prod", [node], namespace=target)

    def deploy(client, version, port):
        client.call("release", server=latest_server(name, version), tools=TOOLS)
        client.call("serve", name=name, version=version, address=IP, port=port)

    def summary(found):
        return found["versionDetail"]["version"], addresses(found)

    deploy(test, "1.0.0", 7001)
    deploy(prod, "1.0.0", 8001)
    subscriber = Registry(run, "subscriber", [node], namespace=target)
    subscriber.expect_ports(name, [8001])
    heard = subscriber.subscribe("server", name)

    def expect_event(version, port):
        wanted = [(version, [f"{IP}:{port}"])]
        subscriber.eventually("the event", lambda: [summary(found) for found in heard()[-1:]], wanted, 3 * POLL)

    deploy(Registry(run, "new-test", [node], namespace=source), "1.1.0", 7002)
    node.run_remotely("config", "promote", source, target, "--yes")
    time.sleep(POLL + 2)
    check(all(summary(found) == ("1.0.0", [f"{IP}:8001"]) for found in heard()), f"the promotion caused {heard()}")

    deploy(Registry(run, "new-prod", [node], namespace=target), "1.1.0", 8002)
    expect_event("1.1.0", 8002)
    operator(node, "POST", "mcp/offline", namespaceId=target, mcpName=name, version="1.1.0")
    expect_event("1.0.0", 8001)

    # By default, no SDK asks for its version to become the latest. It is served once the latest has stopped.
    upgraded = Registry(run, "upgraded", [node], namespace=target)
    upgraded.call("release", server=server(name, "1.2.0"), tools=TOOLS)
    upgraded.call("serve", name=name, version="1.2.0", address=IP, port=8003)
    equal(summary(subscriber.call("server", name=name)), ("1.0.0", [f"{IP}:8001"]), "the server next to a canary")
    prod.call("close")
    expect_event("1.2.0", 8003)

    # The rollback of the deployment starts the old version at its old address, which the subscriber has seen before.
    rolled_back = Registry(run, "rolled-back", [node], namespace=target)
    rolled_back.call("serve", name=name, version="1.0.0", address=IP, port=8001)
    upgraded.call("close")
    expect_event("1.0.0", 8001)


def provider(run):
    """After kill -9 of a program its address is gone from every node within 5 s. Another one stays."""
    a, name = Registry(run, "a", [run.node(0)]), name_of(run, "weather")
    a.call("release", server=server(name), tools=TOOLS)
    a.serve(name, 8001)
    process = run.another("provider")
    victim = Registry(run, "victim", [run.node(1)], process)
    victim.find("server", name)
    victim.serve(name, 8002)
    readers = [Registry(run, f"reads-{number}", [node]) for number, node in enumerate(run.cluster.nodes)]
    for reader in readers:
        reader.expect_ports(name, [8001, 8002])
    process.kill()
    killed = time.monotonic()
    for reader in readers:
        reader.expect_ports(name, [8001])
    run.note(f"gone after {time.monotonic() - killed:.1f} s")


def heartbeats(run):
    """A program without a gRPC connection keeps its address by heartbeats to any node. Without them it is gone."""
    a, name = Registry(run, "a", run.cluster.nodes), name_of(run, "weather")
    a.call("release", server=server(name), tools=TOOLS)
    process = run.another("program")
    program = Registry(run, "program", run.cluster.nodes, process, transport="http")
    program.find("server", name)
    program.serve(name, 8001)
    a.expect_ports(name, [8001])
    ends = time.monotonic() + EXPIRE + 5
    while time.monotonic() < ends:
        equal(a.addresses(name), [f"{IP}:8001"], "addresses while the program runs")
        time.sleep(0.5)
    process.kill()
    killed = time.monotonic()
    a.expect_ports(name, [], within=EXPIRE)
    run.note(f"gone after {time.monotonic() - killed:.1f} s")


def moved(run):
    """The node of a program is killed. Its address stays listed, and its subscription still reports changes."""
    nodes, name = run.cluster.nodes, name_of(run, "weather")
    Registry(run, "a", [nodes[0]]).call("release", server=server(name), tools=TOOLS)
    process = run.another("program")
    program = Registry(run, "program", nodes, process)
    program.find("server", name)
    program.serve(name, 8001)
    told = program.subscribe("server", name)
    victim = run.connected_node(process)
    others = [node for node in nodes if node is not victim]
    reader = Registry(run, "reader", others)
    reader.eventually("the address", lambda: reader.addresses(name), lambda found: len(found) == 1)
    victim.kill()
    # The records of a lost node are kept for 45 s. The program must have registered elsewhere by then.
    ends, missing = time.monotonic() + 60, 0
    while time.monotonic() < ends:
        reply = others[0].exchange("GET", "/v3/admin/ai/mcp", {"mcpName": name}, timeout=5)
        missing += reply.status != 200 or addresses(reply.json()["data"]) != [f"{IP}:8001"]
        time.sleep(0.2)
    equal(missing, 0, "answers without the address of the running program")
    operator(others[0], "PUT", "mcp/status", mcpName=name, enabled="false")
    program.eventually("the change", told, lambda all_: all_ and all_[-1].get("enabled") is False, within=3 * POLL)


# Name, function, test tier, required number of nodes (0: any).
CASES = [
    ("mcp", mcp, "fast", 0),
    ("cards", cards, "fast", 0),
    ("prompts", prompts, "fast", 0),
    ("skills", skills, "fast", 0),
    ("provider", provider, "fast", 0),
    ("promotion", promotion, "full", 0),
    ("quiet", quiet, "full", 0),
    ("heartbeats", heartbeats, "full", 0),
    ("moved", moved, "full", 3),
]
