"""Checks the chart and its manifest, then runs what they start: pods with names, new addresses, and an empty disk."""

import argparse
import http.client
import ipaddress
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import kubernetes_validate
import yaml

import chart
import testkit

ROOT = Path(__file__).resolve().parents[3]
MANIFEST = ROOT / "packaging/kubernetes/rnacos.yaml"
BRIDGE = "rnk8s"
NETWORK = ipaddress.IPv4Network("10.213.0.0/16")
SECRETS = {"cluster-token": "a secret of this test alone", "password": "correct horse battery"}
STARTS_WITHIN = 60.0


def sh(*words: str) -> None:
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)


def wait(what: str, holds: Callable[[], bool], within: float = STARTS_WITHIN) -> float:
    begun = time.monotonic()
    testkit.wait(what, holds, within)
    return time.monotonic() - begun


def environment(stateful_set: dict[str, Any], pod: str) -> dict[str, str]:
    """Environment variables of the container, as Kubernetes sets them."""
    given: dict[str, str] = {}
    for one in stateful_set["spec"]["template"]["spec"]["containers"][0]["env"]:
        source = one.get("valueFrom", {})
        if "fieldRef" in source:
            value = pod
        elif "secretKeyRef" in source:
            value = SECRETS[source["secretKeyRef"]["key"]]
        else:
            value = one["value"]
        for name, known in given.items():
            value = value.replace(f"$({name})", known)
        given[one["name"]] = value
    return given


class Pods:
    """Pods of the StatefulSet. Each has a network namespace, a directory and a process."""

    def __init__(self, server: Path, folder: Path, stateful_set: dict[str, Any]) -> None:
        self.server = server
        self.folder = folder
        self.stateful_set = stateful_set
        self.addresses: dict[str, str] = {}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.free = iter(NETWORK.hosts())
        sh("ip", "link", "add", BRIDGE, "type", "bridge")
        sh("ip", "address", "add", f"{next(self.free)}/{NETWORK.prefixlen}", "dev", BRIDGE)
        sh("ip", "link", "set", BRIDGE, "up")

    def name(self, ordinal: int) -> str:
        return f"{self.stateful_set['metadata']['name']}-{ordinal}"

    def write_hosts_file(self) -> None:
        """Writes the current addresses of all pods to their shared hosts file."""
        service = self.stateful_set["spec"]["serviceName"]
        lines = [f"{address} {pod}.{service}\n" for pod, address in self.addresses.items()]
        for pod in self.addresses:
            # The file must be changed in place, since it is mounted into the namespaces.
            Path(f"/etc/netns/{BRIDGE}-{pod}/hosts").write_text("127.0.0.1 localhost\n" + "".join(lines))

    def start(self, ordinal: int) -> None:
        """Starts a pod, which gets a new address each time."""
        pod = self.name(ordinal)
        namespace, link = f"{BRIDGE}-{pod}", f"{BRIDGE}{ordinal}"
        self.addresses[pod] = address = str(next(self.free))
        Path(f"/etc/netns/{namespace}").mkdir(parents=True, exist_ok=True)
        self.write_hosts_file()
        sh("ip", "netns", "add", namespace)
        sh("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", namespace)
        sh("ip", "link", "set", link, "master", BRIDGE, "up")
        inside = ("ip", "netns", "exec", namespace)
        sh(*inside, "ip", "link", "set", "lo", "up")
        sh(*inside, "ip", "address", "add", f"{address}/{NETWORK.prefixlen}", "dev", "eth0")
        sh(*inside, "ip", "link", "set", "eth0", "up")
        settings = environment(self.stateful_set, pod)
        settings["RNACOS_DATA_DIR"] = str(self.folder / pod)
        with (self.folder / f"{pod}.log").open("ab") as log:
            self.processes[pod] = subprocess.Popen((*inside, str(self.server)), env=os.environ | settings, stderr=log)

    def stop(self, ordinal: int, how: signal.Signals = signal.SIGTERM) -> None:
        pod = self.name(ordinal)
        process = self.processes.pop(pod)
        process.send_signal(how)
        process.wait(40)
        sh("ip", "netns", "delete", f"{BRIDGE}-{pod}")
        # The link disappears together with the namespace, after a short delay.
        wait("the link is gone", lambda: not Path(f"/sys/class/net/{BRIDGE}{ordinal}").exists())

    def close(self) -> None:
        for ordinal in range(9):
            if self.name(ordinal) in self.processes:
                self.stop(ordinal)
            shutil.rmtree(f"/etc/netns/{BRIDGE}-{self.name(ordinal)}", ignore_errors=True)
        sh("ip", "link", "delete", BRIDGE)

    def request(self, ordinal: int, method: str, path: str, **fields: str) -> tuple[int, str]:
        address = self.addresses[self.name(ordinal)]
        try:
            connection = http.client.HTTPConnection(address, 8848, timeout=5)
            connection.request(method, f"/nacos{path}?{urllib.parse.urlencode(fields)}")
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except OSError as error:
            return 0, str(error)

    def is_ready(self, ordinal: int) -> bool:
        if self.processes[self.name(ordinal)].poll() is not None:
            # Kubernetes also restarts a container that has ended.
            self.stop(ordinal)
            self.start(ordinal)
        return self.request(ordinal, "GET", "/v2/console/health/readiness")[0] == 200

    def members(self) -> int:
        status, body = self.request(0, "POST", "/v1/auth/login", username="nacos", password=SECRETS["password"])
        if status != 200:
            return 0
        token = json.loads(body)["accessToken"]
        status, body = self.request(0, "GET", "/v3/console/rnacos/members", accessToken=token)
        return len(json.loads(body)["data"]) if status == 200 else 0


def check(manifest: list[dict[str, Any]]) -> None:
    for one in manifest:
        kubernetes_validate.validate(one, chart.VERSION, strict=True)
        print(f"{one['kind']} {one['metadata']['name']}: as Kubernetes {chart.VERSION} wants it")
    if not shutil.which("helm"):
        sys.exit("FAILED: helm is not installed")
    command = ["helm", "template", "nacos", "packaging/helm", "--kube-version", "1.30.0"]
    rendered = subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True).stdout
    if not MANIFEST.read_text().endswith("".join(f"{line}\n" for line in rendered.splitlines() if line)):
        sys.exit(f"FAILED: {MANIFEST} is not the output of the chart")
    chart.check()


def read_everywhere(pods: Pods, count: int, content: str) -> None:
    def has(ordinal: int) -> bool:
        return pods.request(ordinal, "GET", "/v1/cs/configs", dataId="a", group="g") == (200, content)

    for ordinal in range(count):
        wait(
            f"pod {ordinal} has {content}",
            partial(has, ordinal),
            10,
        )


def run(pods: Pods) -> None:
    def ready(*ordinals: int) -> str:
        return f"{max(wait(f'pod {one} is ready', partial(pods.is_ready, one)) for one in ordinals):.1f} s"

    def write(content: str) -> None:
        wait(
            "a write",
            lambda: pods.request(1, "POST", "/v1/cs/configs", dataId="a", group="g", content=content)[0] == 200,
        )

    for ordinal in (0, 1, 2):
        pods.start(ordinal)
    print(f"three pods form a cluster: {ready(0, 1, 2)}")
    write("one")
    for ordinal in (3, 4):
        pods.start(ordinal)
    print(f"two more join: {ready(3, 4)}")
    wait("five members", lambda: pods.members() == 5)
    for ordinal in range(5):
        pods.stop(ordinal)
        pods.start(ordinal)
        print(f"pod {ordinal} comes back with another address: {ready(ordinal)}")
    write("two")
    read_everywhere(pods, 5, "two")
    for ordinal in (0, 3):
        pods.stop(ordinal, signal.SIGKILL)
        shutil.rmtree(pods.folder / pods.name(ordinal))
        pods.start(ordinal)
        print(f"pod {ordinal} has lost its disk and rejoins: {ready(ordinal)}")
        wait("five members", lambda: pods.members() == 5)
    read_everywhere(pods, 5, "two")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, default=ROOT / "target/release/rnacos")
    server: Path = parser.parse_args().server.resolve()
    manifest: list[dict[str, Any]] = list(yaml.safe_load_all(MANIFEST.read_text()))
    check(manifest)
    stateful_set = next(one for one in manifest if one["kind"] == "StatefulSet")
    folder = Path(tempfile.mkdtemp(prefix="rnacos-pods-"))
    pods = Pods(server, folder, stateful_set)
    try:
        run(pods)
    except TimeoutError as error:
        print(f"FAILED: {error}; logs: {folder}", file=sys.stderr)
        return 1
    finally:
        pods.close()
    shutil.rmtree(folder)
    print("passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
