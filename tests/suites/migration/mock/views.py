"""The JSON of instances and configs that both ports of the mock send."""

from typing import Any

from .configs import Config, now_ms
from .naming import Instance, Service


def host(service: Service, one: Instance) -> dict[str, Any]:
    shown = {
        "ip": one.place.ip,
        "port": one.place.port,
        "weight": one.weight,
        "healthy": one.healthy,
        "enabled": one.enabled,
        "ephemeral": service.is_ephemeral,
        "clusterName": one.place.cluster,
        "serviceName": service.key.grouped,
        "metadata": one.metadata,
        "instanceHeartBeatInterval": one.time_ms("preserved.heart.beat.interval"),
        "instanceHeartBeatTimeOut": one.time_ms("preserved.heart.beat.timeout"),
        "ipDeleteTimeout": one.time_ms("preserved.ip.delete.timeout"),
    }
    if one.id:
        shown["instanceId"] = one.id
    if not one.metadata:
        shown["instanceIdGenerator"] = "simple"
    return shown


def service_info(major: int, service: Service, clusters: str, healthy_only: bool = False) -> dict[str, Any]:
    hosts, is_protected = service.served(clusters, healthy_only)
    return {
        "name": service.key.name,
        "groupName": service.key.group,
        "clusters": clusters,
        "cacheMillis": 10000,
        "hosts": [host(service, one) for one in hosts],
        "lastRefTime": now_ms(),
        "checksum": "",
        "allIPs" if major == 2 else "allIps": False,
        "reachProtectionThreshold": is_protected,
        "valid": True,
    }


def config_for_sdk(config: Config) -> dict[str, Any]:
    return {
        "content": config.content,
        "encryptedDataKey": config.data_key,
        "contentType": config.type,
        "md5": config.md5,
        "lastModified": config.modified_ms,
        "beta": bool(config.beta_ips),
    }
