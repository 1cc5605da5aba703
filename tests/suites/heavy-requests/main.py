"""Sends bodies of the maximum size to the routes of docs/openapi.json, and measures what they cost the node."""

import json
import re
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import testkit

MIB = 1 << 20
BODY_BYTES = 32 * MIB
MEMORY_BYTES_MAX = 5 * BODY_BYTES
DELAY_S_MAX = 1.0
# Slightly below the limit for the values of a request.
ACCEPTED_WEIGHT = 499_000
ACCEPTED_CARD_WEIGHT = 99_000
JSON = "application/json"
FORM = "application/x-www-form-urlencoded"

# The JSON parameters of the routes that Nacos also has, which the OpenAPI document describes as strings. Each row has a
# pattern for the path, the other required parameters, and the JSON parameters.
INSTANCE = "serviceName=s&ip=10.0.0.1&port=1"
SERVER = 'mcpName=m&serverSpecification={"name":"m","protocol":"stdio","version":"1"}'
NACOS_PARAMETERS = [
    ("/ns/instance$", INSTANCE, ["metadata"]),
    ("/ns/instance/beat$", INSTANCE, ["beat"]),
    ("/ns/instance/metadata/batch$", "serviceName=s&metadata=a=b", ["instances"]),
    ("/ns/service$", "serviceName=s", ["metadata", "selector"]),
    ("/cluster$", "serviceName=s&clusterName=c&checkPort=1&useInstancePort4Check=true", ["healthChecker"]),
    ("/ai/mcp$", "mcpName=m", ["serverSpecification"]),
    ("/ai/mcp$", SERVER, ["toolSpecification", "endpointSpecification"]),
    ("/ai/a2a$", "agentName=m", ["agentCard"]),
    ("/ai/skills/draft$", "skillName=s", ["skillCard"]),
    ("/ai/prompt(/draft)?$", "promptKey=p&version=1.0.0&template=t", ["variables"]),
    ("/ai/.*/labels$", "mcpName=m&promptKey=p&skillName=s", ["labels"]),
]
NACOS_BODIES = "/clone$|/cluster/(nodes|report|node/list)$|/ops/(raft|log)$"


class Route(NamedTuple):
    method: str
    path: str
    description: Any


class Body(NamedTuple):
    name: str
    content_type: str
    text: str


def routes(pattern: str) -> Iterator[Route]:
    document = json.loads((testkit.ROOT / "docs/openapi.json").read_text())
    for path, operations in document["paths"].items():
        if re.search(pattern, path):
            for method, operation in operations.items():
                yield Route(method.upper(), re.sub(r"\{\w+\}", "a", path), operation)


def rejected_bodies() -> list[Body]:
    """The limit does not depend on the names of fields and parameters."""
    objects = "[" + "{}," * (BODY_BYTES // 3 - 10) + "{}]"
    nesting = "[" * (BODY_BYTES - 20)
    return [
        Body("list", JSON, '{"changes":' + objects + "}"),
        Body("nesting", JSON, nesting),
        Body("list in a parameter", FORM, "metadata=" + objects),
        Body("nesting in a parameter", FORM, "metadata=" + nesting),
    ]


def accepted_values() -> dict[str, str]:
    """The JSON that needs the most memory without exceeding the limit."""
    chain = '{"a":' * 100 + "0" + "}" * 100
    card = '"name":"m","version":"1","protocol":"stdio","protocolVersion":"1","url":"http://a","preferredTransport":"a"'
    return {
        "valid card": "{" + card + ',"capabilities":{"a":[' + ",".join([chain] * (ACCEPTED_CARD_WEIGHT // 401)) + "]}}",
        "empty objects": "[" + ",".join(["{}"] * (ACCEPTED_WEIGHT // 5)) + "]",
        "nested objects": "[" + ",".join([chain] * (ACCEPTED_WEIGHT // 401)) + "]",
        "strings": "[" + ",".join(['"a"'] * ACCEPTED_WEIGHT) + "]",
        "fields": "{" + ",".join(f'"{number}":"a"' for number in range(ACCEPTED_WEIGHT)) + "}",
    }


def json_parameters(route: Route) -> Iterator[str]:
    """For each JSON parameter of a route, the start of a form that ends with its value."""
    form = route.description.get("requestBody", {}).get("content", {}).get(FORM, {})
    schemas = dict(form.get("schema", {}).get("properties", {}))
    schemas |= {
        given["name"]: given["schema"] for given in route.description.get("parameters", []) if "schema" in given
    }
    yield from (f"{name}=" for name, schema in schemas.items() if schema.get("contentMediaType") == JSON)

    for pattern, required, names in NACOS_PARAMETERS:
        if route.method in ("POST", "PUT") and re.search(pattern, route.path):
            yield from (f"{required}&{name}=" for name in names)


def parsed_bodies(route: Route, values: dict[str, str]) -> Iterator[Body]:
    """Bodies that reach the handler. Whitespace within the JSON brings them to the maximum size."""
    takes_json = JSON in route.description.get("requestBody", {}).get("content", {})
    starts = [(FORM, start) for start in json_parameters(route)]
    if takes_json or (route.method != "GET" and re.search(NACOS_BODIES, route.path)):
        starts.append((JSON, ""))

    for content_type, start in starts:
        padding = " " if content_type == JSON else "+"
        for name, value in values.items():
            for shape, text in (("", value), (" in a field", '{"changes":' + value + "}")):
                filled = text[0] + padding * (BODY_BYTES - len(start) - len(text)) + text[1:]
                yield Body(f"{start.split('&')[-1]}{name}{shape}", content_type, start + filled)


def memory_bytes(node: testkit.Node, field: str) -> int:
    status = Path(f"/proc/{node.child.pid}/status").read_text()
    return int(re.findall(rf"{field}:\s*(\d+) kB", status)[0]) << 10


def peak_rise_bytes(node: testkit.Node, work: Callable[[], object]) -> int:
    Path(f"/proc/{node.child.pid}/clear_refs").write_text("5")
    before = memory_bytes(node, "VmRSS")
    work()
    return memory_bytes(node, "VmHWM") - before


def release_freed_memory(node: testkit.Node, idle_bytes: int) -> None:
    """Memory that the allocator has kept would hide the next peak."""
    if memory_bytes(node, "VmRSS") > idle_bytes + BODY_BYTES:
        node.stop()
        node.start().wait_ready()


class Measurement:
    """Sends bodies beside reads of a config, and keeps the worst figures."""

    def __init__(self, suite: testkit.Suite, node: testkit.Node) -> None:
        self.suite = suite
        self.node = node
        self.idle_bytes = memory_bytes(node, "VmRSS")
        self.rises: list[tuple[int, str]] = []
        self.delays: list[tuple[float, str]] = []

    def send(self, route: Route, body: Body, is_rejected: bool) -> None:
        name = f"{route.method} {route.path}, {body.name}"
        headers = {"Content-Type": body.content_type, "Authorization": f"Bearer {self.node.token()}"}
        url = f"{self.node.url}/nacos{route.path}"
        data = body.text.encode()
        delays = [0.0]

        def read() -> None:
            began = time.monotonic()
            self.node.request("GET", "/v1/cs/configs", dataId="other", group="g")
            delays.append(time.monotonic() - began)

        def request() -> None:
            with testkit.repeating(read, 0.02):
                reply = testkit.send(route.method, url, None, headers, data, timeout=60)
            has_limit_error = reply.status == 413 and "values in its JSON" in reply.text
            self.suite.expect(reply.status and has_limit_error == is_rejected, f"{name}: {testkit.short(reply[:2])}")

        rise = peak_rise_bytes(self.node, request)
        self.suite.expect(rise <= MEMORY_BYTES_MAX, f"{name}: took {rise // MIB} MiB")
        self.suite.expect(max(delays) < DELAY_S_MAX, f"{name}: delayed a read by {max(delays):.1f} s")
        self.rises.append((rise, name))
        self.delays.append((max(delays), name))
        release_freed_memory(self.node, self.idle_bytes)

    def summary(self) -> str:
        rise, heaviest = max(self.rises)
        delay, slowest = max(self.delays)
        return f"{len(self.rises)} requests, at most {rise // MIB} MiB ({heaviest}) and {delay:.2f} s ({slowest})"


def check_rejected(suite: testkit.Suite, node: testkit.Node, pattern: str) -> str:
    measurement = Measurement(suite, node)
    bodies = rejected_bodies()
    for route in routes(pattern):
        for body in bodies:
            measurement.send(route, body, is_rejected=True)
    return measurement.summary()


def check_parsed(suite: testkit.Suite, node: testkit.Node, pattern: str) -> str:
    measurement = Measurement(suite, node)
    values = accepted_values()
    for route in routes(pattern):
        for body in parsed_bodies(route, values):
            measurement.send(route, body, is_rejected=False)
    return measurement.summary()


def check_history(suite: testkit.Suite, node: testkit.Node, _pattern: str) -> str:
    """Lists 100 versions of 1 MiB, and 100 deleted configs of that size."""
    for number in range(100):
        for data_id in ("large", f"deleted-{number}"):
            node.request("POST", "/v1/cs/configs", dataId=data_id, group="g", content=f"{number}{'x' * MIB}")
        node.request("DELETE", "/v1/cs/configs", dataId=f"deleted-{number}", group="g")

    def rise_of_list(path: str) -> int:
        node.stop()
        node.start().wait_ready()
        query = {"dataId": "large", "group": "g", "groupName": "g"} if "history" in path else {}
        pages = []
        rise = peak_rise_bytes(node, lambda: pages.append(node.json("GET", path, pageNo=1, pageSize=100, **query)))
        testkit.equal(len(pages[0]["pageItems"]), 100, f"rows of {path}")
        suite.expect(rise < 40 * MIB, f"{path}: took {rise // MIB} MiB")
        return rise

    paths = ["/v2/cs/history/list", "/v3/console/cs/history/list", "/v3/console/rnacos/configs/deleted"]
    return f"at most {max(map(rise_of_list, paths)) // MIB} MiB"


CHECKS = {"rejected": check_rejected, "parsed": check_parsed, "history": check_history}

if __name__ == "__main__":
    parser = testkit.parser(__doc__, "release", CHECKS)
    parser.add_argument("--routes", default="", help="regular expression that selects paths")
    options = parser.parse_args()
    settings = testkit.ADMIN | {"RNACOS_MEMORY": "512MiB"}
    with testkit.Suite("heavy-requests") as suite:
        for part in options.only:
            with suite.case(part) as case, testkit.Cluster(options.server, case.folder, 1, **settings) as cluster:
                node = cluster.nodes[0]
                node.wait_features()
                node.request("POST", "/v1/cs/configs", dataId="other", group="g", content="1")
                case.note(CHECKS[part](suite, node, options.routes))
