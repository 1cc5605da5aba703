"""The documents that applications and operators publish, and the answers in those that clients receive."""

import io
import zipfile
from typing import Any
from urllib.parse import urlsplit

from model import Answer

Json = dict[str, Any]
TOOLS = {"tools": [{"name": "forecast", "description": "Returns the weather", "inputSchema": {"type": "object"}}]}


def mcp_server(name: str, version: str) -> Json:
    return {
        "name": name,
        "description": "Weather of any city",
        "protocol": "mcp-streamable",
        "frontProtocol": "mcp-streamable",
        "versionDetail": {"version": version},
        "remoteServerConfig": {"exportPath": "/mcp"},
    }


def server_json(name: str, version: str, address: str) -> Json:
    """An MCP server with a fixed address, in the format of the MCP Registry."""
    remotes = [{"type": "streamable-http", "url": f"http://{address}/mcp"}]
    return {"name": name, "description": "A hosted server", "version": version, "remotes": remotes}


def agent_card(name: str, version: str, address: str) -> Json:
    return {
        "name": name,
        "version": version,
        "url": f"http://{address}",
        "description": "Books trips",
        "protocolVersion": "0.3.0",
        "preferredTransport": "JSONRPC",
        "capabilities": {},
        "skills": [],
        "defaultInputModes": ["text"],
        "defaultOutputModes": ["text"],
    }


def skill_file(name: str, text: str) -> str:
    return f"---\nname: {name}\ndescription: Tidies a directory\n---\n{text}\n"


def parse_mcp_server(server: Json) -> Answer:
    addresses = frozenset(f"{one['address']}:{one['port']}" for one in server.get("backendEndpoints") or [])
    return Answer(server["versionDetail"]["version"], addresses, bool(server["versionDetail"].get("is_latest")))


def parse_agent_card(card: Json) -> Answer:
    return Answer(card["version"], frozenset([urlsplit(card["url"]).netloc]), bool(card.get("latestVersion")))


def parse_skill(name: str, archive: bytes) -> Answer:
    with zipfile.ZipFile(io.BytesIO(archive)) as files:
        return Answer(files.read(f"{name}/SKILL.md").decode().splitlines()[-1])
