"""The AI registry API of nacos-sdk-python 3.x, controlled by the line protocol of tests/suites/sdk."""

import base64
import logging

clients = {}


async def connect(command, config):
    # Version 2.x of the SDK has no such part.
    from v2.nacos.ai.nacos_ai_service import NacosAIService

    clients[command["client"]] = await NacosAIService.create_ai_service(config)
    # Each client adds a handler for the same file, so every line would be written once per client.
    del logging.getLogger("naming").handlers[1:]
    return True


async def run(command, say):
    from v2.nacos.ai.model import ai_param

    registry, op = clients[command["client"]], command["op"]
    name, version = command.get("name"), command.get("version")
    if op == "close":
        await clients.pop(command["client"]).shutdown()
        return True
    if op == "subscribe":
        return await subscribe(registry, command, say)
    if op == "resume":
        return await resume_polling(registry, command["kind"], name)
    if op == "release":
        return await registry.release_mcp_server(
            ai_param.ReleaseMcpServerParam(
                server_spec=command["server"], tool_spec=command["tools"], mcp_endpoint_spec=command.get("endpoint")
            )
        )
    if op == "server":
        return shown(await registry.get_mcp_server(ai_param.GetMcpServerParam(mcp_name=name, version=version)))
    if op == "serve":
        return await registry.register_mcp_server_endpoint(
            ai_param.RegisterMcpServerEndpointParam(
                mcp_name=name, version=version, address=command["address"], port=command["port"]
            )
        )
    if op == "release-card":
        options = {"set_as_latest": command["latest"]} if "latest" in command else {}
        return await registry.release_agent_card(
            ai_param.ReleaseAgentCardParam(agent_card=command["card"], registration_type=command["type"], **options)
        )
    if op == "card":
        return shown(await registry.get_agent_card(ai_param.GetAgentCardParam(agent_name=name, version=version)))
    if op == "serve-agent":
        return await registry.register_agent_endpoint(
            ai_param.RegisterAgentEndpointParam(
                agent_name=name, version=version, address=command["address"], port=command["port"]
            )
        )
    if op == "prompt":
        return shown(await registry.get_prompt(ai_param.GetPromptParam(prompt_key=name, label=command.get("label"))))
    if op == "skill":
        archive = await registry.download_skill_zip(ai_param.DownloadSkillParam(skill_name=name))
        return base64.b64encode(archive).decode()
    raise ValueError(f"unsupported: {op}")


async def subscribe(registry, command, say):
    from v2.nacos.ai.model import ai_param

    async def on_change(*values):
        # The value is the last argument, after its names.
        say({"event": "ai", "listener": command["listener"], "value": shown(values[-1])})

    name, kind = command["name"], command["kind"]
    if kind == "server":
        param = ai_param.SubscribeMcpServerParam(mcp_name=name, subscribe_callback=on_change)
        return shown(await registry.subscribe_mcp_server(param))
    if kind == "card":
        param = ai_param.SubscribeAgentCardParam(agent_name=name, subscribe_callback=on_change)
        return shown(await registry.subscribe_agent_card(param))
    param = ai_param.SubscribePromptParam(prompt_key=name, subscribe_callback=on_change)
    return shown(await registry.subscribe_prompt(param))


async def resume_polling(registry, kind, name):
    """Restarts a subscription if the SDK has cancelled its task by closing its connection. Returns whether it had."""
    tasks = {
        "server": registry.mcp_server_cache_holder.task,
        "card": registry.agent_info_cache_holder.task,
        "prompt": registry.prompt_cache_holder.tasks,
    }[kind]
    key = f"{name}::latest"
    if not tasks[key].done():
        return False
    del tasks[key]
    if kind == "server":
        await registry.mcp_server_cache_holder.add_mcp_server_update_task(name, None)
    elif kind == "card":
        await registry.agent_info_cache_holder.add_agent_update_task(name, None)
    else:
        registry.prompt_cache_holder._add_update_task(name, None, None)
    return True


def shown(value):
    return value and value.model_dump(mode="json", by_alias=True)
