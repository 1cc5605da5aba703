"""Controls nacos-sdk-python 2.x and 3.x (asyncio, gRPC) by the line protocol of tests/suites/sdk."""

import asyncio
import json
import os
import sys
import threading
from importlib.metadata import version

import modern_ai
import modern_naming
from v2.nacos import ClientConfigBuilder, ConfigParam, GRPCConfig, NacosConfigService, TLSConfig
from v2.nacos.common.nacos_exception import NacosException

SCRATCH = os.getcwd()
services = {}


def say(line):
    sys.stdout.write(json.dumps(line) + "\n")
    sys.stdout.flush()


async def connect(command):
    scheme = "https://" if "ca" in command else ""
    config = (
        ClientConfigBuilder()
        .server_address(",".join(scheme + server for server in command["servers"]))
        .namespace_id(command.get("namespace", ""))
        .username(command.get("username"))
        .password(command.get("password"))
        .log_dir(os.path.join(SCRATCH, "log"))
        .cache_dir(os.path.join(SCRATCH, "cache", command["client"]))
        .grpc_config(GRPCConfig(grpc_timeout=command.get("timeoutMs", 5000)))
        .build()
    )
    if "ca" in command:
        # Without a certificate of the client this SDK cannot use TLS.
        config.tls_config = TLSConfig(True, True, command["ca"], command["certificate"], command["key"])
    if command.get("domain") == "naming":
        return await modern_naming.connect(command, config)
    if command.get("domain") == "ai":
        return await modern_ai.connect(command, config)
    services[command["client"]] = await NacosConfigService.create_config_service(config)
    return True


def listener_of(name):
    async def on_change(_tenant, _data_id, _group, content):
        say({"event": "change", "listener": name, "content": content})

    return on_change


def resume_listening(proxy):
    """Restarts the listener task if the SDK has cancelled it by closing its own connection. Returns whether it had."""
    if not proxy.listen_task.cancelled():
        return False
    proxy.listen_task = asyncio.create_task(proxy._execute_config_listen_task())
    return True


def is_connected(service):
    """Whether a client of any kind has a connection, and no reconnect is queued."""
    client = service.grpc_client_proxy.rpc_client
    # The task that reads the queue ends if one of its requests is cancelled. The health check then reconnects.
    will_reconnect = not client.reconnection_chan.empty() and not client.reconnection_task.done()
    return client.is_running() and not will_reconnect


async def run(command):
    op = command["op"]
    if op == "connect":
        return await connect(command)
    if op == "connected":
        return is_connected((modern_ai.clients | modern_naming.registries)[command["client"]])
    if command.get("domain") == "ai":
        return await modern_ai.run(command, say)
    if command["client"] in modern_naming.registries:
        return await modern_naming.run(command, say)
    service = services[command["client"]]
    if op == "close":
        await services.pop(command["client"]).shutdown()
        return True
    if op == "resume":
        return resume_listening(service.grpc_client_proxy)
    data_id, group = command["dataId"], command["group"]
    if op == "listen":
        await service.add_listener(data_id, group, listener_of(command["listener"]))
        return True
    param = ConfigParam(
        data_id=data_id,
        group=group,
        content=command.get("content", ""),
        type=command.get("type") or "",
        cas_md5=command.get("md5", ""),
        beta_ips=command.get("ips", ""),
        tag=command.get("tag", ""),
    )
    if op == "get":
        # This SDK returns "" if the config does not exist.
        return await service.get_config(param) or None
    if op in ("publish", "cas", "beta", "tag"):
        return await service.publish_config(param)
    if op == "remove":
        return await service.remove_config(param)
    raise ValueError(f"unsupported: {op}")


async def answer(command):
    try:
        say({"id": command["id"], "ok": await run(command)})
    except NacosException as error:
        say({"id": command["id"], "error": f"NacosException {error.error_code}: {error}"})
    except asyncio.CancelledError:
        say({"id": command["id"], "error": "the SDK has cancelled the request by replacing its connection"})
    except Exception as error:  # report every error to the driver
        say({"id": command["id"], "error": f"{type(error).__name__}: {error}"})


def read(loop, commands):
    for line in sys.stdin:
        loop.call_soon_threadsafe(commands.put_nowait, json.loads(line))
    loop.call_soon_threadsafe(commands.put_nowait, {"op": "quit"})


async def main():
    commands = asyncio.Queue()
    threading.Thread(target=read, args=(asyncio.get_running_loop(), commands), daemon=True).start()
    say({"event": "ready", "sdk": "nacos-sdk-python " + version("nacos-sdk-python")})
    running = set()
    while (command := await commands.get())["op"] != "quit":
        task = asyncio.create_task(answer(command))
        running.add(task)
        task.add_done_callback(running.discard)
    os._exit(0)


asyncio.run(main())
