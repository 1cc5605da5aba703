"""Checks how the Helm chart renders its values, and which values it rejects. Needs no cluster."""

import json
import subprocess
from pathlib import Path
from typing import Any

import kubernetes_validate
import yaml

CHART = Path(__file__).resolve().parents[3] / "packaging/helm"
VERSION = "1.32"

# The only required value.
CHOICE: dict[str, Any] = {"clientAuthentication": True}

EVERYTHING: dict[str, Any] = {
    "clientAuthentication": "observe",
    "name": "shop",
    "replicas": 5,
    "maintenance": True,
    "backupUpload": {"secretName": "upload"},
    "image": {"repository": "registry.example.com:5000/rnacos", "tag": 20260101, "pullSecrets": ["registry"]},
    "existingSecret": "shop-secret",
    "resources": {"limits": {"memory": "8Gi"}},
    "storage": {"size": "1.5Ti", "className": "fast"},
    "tls": {"secretName": "certificate"},
    "secretsKey": {"secretName": "keys", "key": "shop.key"},
    "backup": {"existingClaim": "backups", "every": "6h", "keep": 28},
    "service": {"type": "LoadBalancer", "annotations": {"a": "b"}, "loadBalancerSourceRanges": ["10.0.0.0/8"]},
    "ingress": {"enabled": True, "host": "nacos.example.com", "className": "nginx", "tlsSecretName": "console"},
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}, "endpoint": {"interval": "15s"}},
    "env": {
        "RNACOS_CONFIG_MAX_CONTENT": 10485760,
        "RNACOS_COMPRESS": False,
        "RNACOS_CLUSTER_COLOUR": "#ff0000",
        "RNACOS_CLUSTER_NAME": '上海: {"a", b}',
        "RNACOS_DNS_PORT": 5353,
        "RNACOS_HTTP_TLS_REQUIRED": True,
        "RNACOS_SHUTDOWN_TIMEOUT_SECOND": 60,
        "RNACOS_LDAP_BIND_PASSWORD": {"secretKeyRef": {"name": "ldap", "key": "password"}},
    },
    "extraVolumes": [{"name": "ldap", "configMap": {"name": "ldap"}}],
    "extraVolumeMounts": [{"name": "ldap", "mountPath": "/ldap"}],
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "dedicated", "operator": "Exists"}],
    "affinity": {"nodeAffinity": {}},
    "topologySpreadConstraints": [{"topologyKey": "rack", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}],
    "priorityClassName": "high",
    "podLabels": {"team": "shop"},
    "podAnnotations": {"a": "b"},
    "podSecurityContext": {"runAsUser": None},
}

# Invalid values, each with a part of the expected error message.
REFUSED: list[tuple[dict[str, Any], str]] = [
    ({"clientAuthentication": ""}, "clientAuthentication: true      # recommended"),
    # With `helm upgrade --reuse-values` from an older chart, the value is absent.
    ({"clientAuthentication": None}, "clientAuthentication: true      # recommended"),
    ({"clientAuthentication": "optional"}, "clientAuthentication: true      # recommended"),
    ({"clientAuthentication": None, "env": {"RNACOS_ENABLE_OPEN_API_AUTH": True}}, "set `clientAuthentication`"),
    ({"clientAuthentication": False, "env": {"RNACOS_ENABLE_OPEN_API_AUTH": True}}, "set `clientAuthentication`"),
    ({"env": {"RNACOS_ENABLE_OPEN_API_AUTH": False}}, "set `clientAuthentication`"),
    ({"clientAuthentication": False, "env": {"NACOS_AUTH_ENABLE": True}}, "set `clientAuthentication`"),
    ({"replicaCount": 3}, "replicaCount"),
    ({"maintenance": ["rnacos-3"]}, "is not a pod"),
    ({"service": {"onlyPod": "nacos-0"}}, "is not a pod"),
    ({"replicas": 0}, "replicas"),
    ({"storage": {"class": "fast"}}, "class"),
    ({"storage": {"size": "10"}}, "size"),
    ({"existingSecret": ""}, "existingSecret"),
    ({"name": "nacos"}, "must differ"),
    ({"ingress": {"enabled": True}}, "ingress.host"),
    ({"podLabels": {"app": "other"}}, "Remove `app`"),
    ({"env": {"RNACOS_RAFT_AUTO_INIT": True}}, "follow from `replicas`"),
    ({"env": {"RNACOS_DATA_DIR": "/tmp"}}, "must stay on the volume"),
    ({"env": {"RNACOS_BACKUP_KEEP": 3}, "backup": {"existingClaim": "backups"}}, "follows from `backup`"),
    ({"env": {"RNACOS_SECRETS_KEY_FILE": "/key"}, "secretsKey": {"secretName": "keys"}}, "follows from `secretsKey`"),
    ({"secretsKey": {"secretName": "keys", "key": ""}}, "secretsKey"),
    ({"env": {"RNACOS_MEMORY": {"value": "1GiB"}}}, "RNACOS_MEMORY"),
]


def helm(values: dict[str, Any]) -> subprocess.CompletedProcess[str]:
    command = ["helm", "template", "nacos", str(CHART), "--kube-version", VERSION, "--values", "-"]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)


def render(values: dict[str, Any]) -> dict[str, Any]:
    """The objects, by kind and name. Each is checked against the schema of Kubernetes, if that has one for it."""
    result = helm(CHOICE | values)
    assert result.returncode == 0, result.stderr
    objects = {f"{one['kind']}/{one['metadata']['name']}": one for one in yaml.safe_load_all(result.stdout)}
    for one in objects.values():
        if one["kind"] != "ServiceMonitor":
            kubernetes_validate.validate(one, VERSION, strict=True)
    return objects


def all_values_are_rendered() -> None:
    assert EVERYTHING.keys() == yaml.safe_load((CHART / "values.yaml").read_text()).keys()
    objects = render(EVERYTHING)
    pod = objects["StatefulSet/shop"]["spec"]["template"]["spec"]
    for name in ("nodeSelector", "tolerations", "affinity", "topologySpreadConstraints", "priorityClassName"):
        assert pod[name] == EVERYTHING[name], name
    assert "runAsUser" not in pod["securityContext"]
    assert pod["terminationGracePeriodSeconds"] == 80
    container = pod["containers"][0]
    assert container["image"] == "registry.example.com:5000/rnacos:20260101"
    assert {one["name"] for one in container["volumeMounts"]} == {"data", *(one["name"] for one in pod["volumes"])}
    settings = {one["name"]: one.get("value", one.get("valueFrom")) for one in container["env"]}
    assert settings["RNACOS_RAFT_MEMBERS"] == ",".join(f"shop-{number}.shop:9848" for number in range(5))
    for name, value in EVERYTHING["env"].items():
        assert settings[name] == (json.dumps(value) if isinstance(value, int) else value), name
    ports = [(one["port"], one.get("protocol", "TCP")) for one in objects["Service/nacos"]["spec"]["ports"]]
    assert ports == [(8848, "TCP"), (9848, "TCP"), (5353, "UDP"), (5353, "TCP")]

    job = objects["CronJob/shop-backup"]["spec"]["jobTemplate"]["spec"]["template"]
    assert job["metadata"]["labels"]["app"] != "shop", "the Services would select the pods of the job"
    assert job["spec"]["initContainers"][0]["command"][-1] == "https://nacos:8848"
    assert "--allow-stale" not in job["spec"]["initContainers"][0]["command"]

    # Prometheus would scrape a node twice if two Services matched.
    monitor = objects["ServiceMonitor/shop"]["spec"]
    services = [one["metadata"] for one in objects.values() if one["kind"] == "Service"]
    (scraped,) = (one for one in services if monitor["selector"]["matchLabels"].items() <= one["labels"].items())
    assert scraped["labels"][monitor["jobLabel"]] == "rnacos"


def client_authentication_has_no_default() -> None:
    assert "Choose whether applications must log in" in helm({}).stderr
    for value, expected in ((True, "true"), (False, "false"), ("false", "false"), ("observe", "observe")):
        objects = render({"clientAuthentication": value})
        with_same_setting = render({"clientAuthentication": value, "env": {"RNACOS_ENABLE_OPEN_API_AUTH": expected}})
        assert with_same_setting["StatefulSet/rnacos"]["spec"] == objects["StatefulSet/rnacos"]["spec"]
        variables = objects["StatefulSet/rnacos"]["spec"]["template"]["spec"]["containers"][0]["env"]
        assert [one["value"] for one in variables if one["name"] == "RNACOS_ENABLE_OPEN_API_AUTH"] == [expected]


def key_file_is_mounted_only_if_set() -> None:
    def pod_spec(values: dict[str, Any]) -> Any:
        return render(values)["StatefulSet/rnacos"]["spec"]["template"]["spec"]

    pod = pod_spec({"secretsKey": EVERYTHING["secretsKey"]})
    (volume,) = pod["volumes"]
    (item,) = volume["secret"]["items"]
    assert (volume["secret"]["secretName"], item["key"]) == ("keys", "shop.key")
    container = pod["containers"][0]
    (mount,) = (one for one in container["volumeMounts"] if one["name"] == volume["name"])
    assert "subPath" not in mount, "updates of the Secret would not reach the pod"
    assert {"name": "RNACOS_SECRETS_KEY_FILE", "value": f"{mount['mountPath']}/{item['path']}"} in container["env"]

    # With `helm upgrade --reuse-values` from an older chart, the value is absent.
    default = pod_spec({})
    assert pod_spec(dict.fromkeys(["secretsKey", "maintenance", "backupUpload"])) == default
    assert "volumes" not in default
    assert "RNACOS_SECRETS_KEY_FILE" not in {one["name"] for one in default["containers"][0]["env"]}


def other_values_change_no_fixed_field() -> None:
    """Only `name` and `storage` affect immutable StatefulSet fields. An upgrade rejects changes to them."""
    released = yaml.safe_load_all((Path(__file__).parent / "manifest-0.3.yaml").read_text())
    before = next(one for one in released if one["kind"] == "StatefulSet")["spec"]
    after = render({name: value for name, value in EVERYTHING.items() if name not in ("name", "storage")})
    spec = after["StatefulSet/rnacos"]["spec"]
    assert {name for name in before | spec if before.get(name) != spec.get(name)} == {"replicas", "template"}
    assert not [name for name in after if name.startswith(("Secret/", "PersistentVolumeClaim/"))]


def check() -> None:
    lint = ["helm", "lint", "--strict", "--quiet", "--kube-version", VERSION, "--set", "clientAuthentication=true"]
    subprocess.run([*lint, str(CHART)], check=True)
    all_values_are_rendered()
    client_authentication_has_no_default()
    key_file_is_mounted_only_if_set()
    other_values_change_no_fixed_field()
    for values, said in REFUSED:
        result = helm(CHOICE | values)
        assert result.returncode != 0, values
        assert said in result.stderr, result.stderr
    print(f"the chart uses all its values, and refuses {len(REFUSED)} wrong ones")


if __name__ == "__main__":
    check()
