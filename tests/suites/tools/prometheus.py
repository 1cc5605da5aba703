"""Tests that Prometheus finds the instances of the registry through `http_sd_configs` and scrapes them."""

import contextlib
from pathlib import Path
from typing import Any

from checks import Checks, differences
from testkit import HOST, PASSWORD, Prometheus, Relay, Reply, Server, WaitTimeout, Web, wait

WITHIN = 30
METRICS = Reply(200, "sold 1\n", {"Content-Type": "text/plain; version=0.0.4"})


class Registry:
    def __init__(self, server: Server) -> None:
        self.server = server

    def change(self, method: str, service: str, exporter: Web, namespace: str = "", **more: Any) -> None:
        name = {"groupName": "TILLS", "serviceName": service, "namespaceId": namespace, "ephemeral": False}
        self.server.request(method, "/v1/ns/instance", **name, ip=HOST, port=exporter.server_port, **more)


def jobs(server: Server, relay: Relay) -> list[dict[str, Any]]:
    """A job for each kind of query. If logins are required, there is one with a password and one with an API token."""
    ways: dict[str, dict[str, Any]] = {"password": {}}
    if server.login:
        reader = {"username": "prometheus", "password": PASSWORD}
        server.request("POST", "/v1/auth/users", **reader)
        server.request("POST", "/v1/auth/roles", username="prometheus", role="scraper")
        server.request("POST", "/v1/auth/permissions", role="scraper", resource="mall:*:naming/*", action="r")
        token = server.json("POST", "/v3/console/rnacos/access/tokens", name="prometheus", role="scraper", days=1)[
            "token"
        ]
        ways = {"password": {"basic_auth": reader}, "token": {"authorization": {"credentials": token}}}
    paths = {
        "all": "",
        "namespace": "/namespaceId/mall",
        "service": "/namespaceId/mall/service/bakery",
        "grouped": "/namespaceId/mall/service/TILLS@@bakery",
    }
    return [
        {
            "job_name": f"{name} by {way}",
            "http_sd_configs": [
                {"url": f"http://{relay.address}/nacos/prometheus{path}", "refresh_interval": "1s"} | credentials
            ],
        }
        for way, credentials in ways.items()
        for name, path in paths.items()
    ]


def targets(prometheus: Prometheus) -> dict[str, dict[str, Any]]:
    """State of Prometheus' targets by job and address."""
    found: dict[str, dict[str, Any]] = {}
    for target in prometheus.get("targets")["activeTargets"]:
        kept = {name: target[name] for name in ("labels", "discoveredLabels", "scrapeUrl", "health", "lastError")}
        found.setdefault(target["scrapePool"], {})[target["discoveredLabels"]["__address__"]] = kept
    return found


def target(exporter: Web, job: str, cluster: str, path: str = "/metrics", **labels: str) -> tuple[str, Any]:
    address = exporter.address
    return address, {
        "labels": labels | {"instance": address, "job": job},
        "discoveredLabels": {"__meta_clusterName": cluster},
        "scrapeUrl": f"http://{address}{path}",
        "health": "up",
        "lastError": "",
    }


def check(checks: Checks, server: Server, prometheus: Path, folder: Path) -> None:
    with contextlib.ExitStack() as running:
        # Only these applications are registered, so that Prometheus contacts no other address.
        exporters = [running.enter_context(Web(lambda _: METRICS)) for _ in range(8)]
        find(checks, server, prometheus, folder, exporters)


def find(checks: Checks, server: Server, prometheus: Path, folder: Path, exporters: list[Web]) -> None:
    registry = Registry(server)
    server.request("POST", "/v1/console/namespaces", customNamespaceId="mall", namespaceName="Mall")
    plain, odd, sick, disabled, other, public, gone, late = exporters
    metadata = {"env": "prod", "a-b.c": "x  y", "名": "店 \"q\" 'r' \\ €\n{}", "1st": "one", "empty": ""}
    registry.change("POST", "bakery", plain, "mall")
    registry.change("POST", "bakery", odd, "mall", clusterName="east", metadata=metadata)
    # The metadata of an instance must not redirect Prometheus to other addresses.
    elsewhere = {"state": "sick", "__address__": gone.address}
    registry.change("POST", "bakery", sick, "mall", healthy=False, metadata=elsewhere)
    registry.change("POST", "bakery", disabled, "mall", enabled=False, metadata={"__metrics_path__": "/stats"})
    registry.change("POST", "florist", other, "mall")
    registry.change("POST", "bakery", public)
    registry.change("POST", "bakery", gone, "mall")
    registry.change("DELETE", "bakery", gone, "mall")

    def wanted(job: str) -> dict[str, Any]:
        """As in Nacos, unhealthy and disabled instances are included, since their metrics matter most."""
        labels = {"env": "prod", "a_b_c": "x  y", "_": metadata["名"], "_1st": "one"}
        found = [
            target(plain, job, "DEFAULT"),
            target(odd, job, "east", **labels),
            target(sick, job, "DEFAULT", state="sick"),
            target(disabled, job, "DEFAULT", path="/stats"),
        ]
        if job.startswith(("all", "namespace")):
            found.append(target(other, job, "DEFAULT"))
        if job.startswith("all") and not server.login:
            found.append(target(public, job, "DEFAULT"))
        for address, expected in found:
            expected["discoveredLabels"] |= {
                "__meta_serviceName": "florist" if address.endswith(f":{other.server_port}") else "bakery",
                "__meta_groupName": "TILLS",
                "__meta_namespaceId": "public" if address.endswith(f":{public.server_port}") else "mall",
            }
        return dict(found)

    with Relay(server) as relay:
        scraped = jobs(server, relay)
        settings = {"global": {"scrape_interval": "1s", "scrape_timeout": "1s"}, "scrape_configs": scraped}
        names = [job["job_name"] for job in scraped]
        with Prometheus(prometheus, folder, settings) as process:
            expect(checks, process, "at first", {name: wanted(name) for name in names}, relay)
            registry.change("DELETE", "bakery", plain, "mall")
            registry.change("POST", "bakery", late, "mall")
            plain = late
            expect(checks, process, "after a change", {name: wanted(name) for name in names}, relay)


def expect(checks: Checks, prometheus: Prometheus, when: str, wanted: dict[str, Any], relay: Relay) -> None:
    """Waits until the targets are as expected. After the timeout it reports the differences."""

    def problems_by_job() -> dict[str, list[str]]:
        found = targets(prometheus)
        return {job: problems(found.get(job, {}), all_of) for job, all_of in wanted.items()}

    with contextlib.suppress(WaitTimeout):
        wait("the targets", lambda: not any(problems_by_job().values()), WITHIN, 0.5)
    for job, lines in problems_by_job().items():
        checks.expect(f"Prometheus: job '{job}' {when}", lines, [], relay)


def problems(found: dict[str, Any], wanted: dict[str, Any]) -> list[str]:
    lines = [f"{address} should not be there" for address in found if address not in wanted]
    for address, target in wanted.items():
        if address not in found:
            lines.append(f"{address} is missing")
            continue
        lines += differences(found[address], target, address)
        if found[address]["labels"] != target["labels"]:
            lines.append(f"{address}: labels are {found[address]['labels']}")
    return lines
