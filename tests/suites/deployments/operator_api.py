"""What an operator or a pipeline does to one namespace: commands, and the requests of the console."""

import json
from typing import Any

import documents
from documents import Json
from model import Entry, Rejected, ServerEntry, TextEntry, TextVersion
from testkit import Node, Output, Refused, check

LABEL = "stable"
# The route of each kind of entry, and the parameter that has the name.
ROUTES = {
    "mcp": ("mcp", "mcpName"),
    "agent": ("a2a", "agentName"),
    "prompt": ("prompt", "promptKey"),
    "skill": ("skills", "skillName"),
}


class Operator:
    def __init__(self, node: Node, namespace: str) -> None:
        self.node = node
        self.namespace = namespace
        node.request("POST", "/v1/console/namespaces", customNamespaceId=namespace, namespaceName=namespace)

    def console(self, method: str, entry: Entry, path: str = "", **fields: object) -> Any:
        route, parameter = ROUTES[entry.kind]
        fields = {"namespaceId": self.namespace, parameter: entry.name, **fields}
        return self.node.json(method, f"/v3/console/ai/{route}{path}", **fields)

    def read(self, entry: Entry, path: str = "", **fields: object) -> Any:
        """Returns None if the entry does not exist."""
        try:
            return self.console("GET", entry, path, **fields)
        except Refused as refusal:
            if refusal.status == 404:
                return None
            raise

    def command(self, *words: str, **options: Any) -> Output:
        return self.node.run_remotely(*words, "--namespace", self.namespace, **options)

    def put(self, entry: ServerEntry, document: Json) -> None:
        self.command(entry.kind, "put", "-", stdin=json.dumps(document))

    def build(self, entry: TextEntry, text: str) -> Output:
        """Publishes a text as every build of a pipeline does."""
        if entry.kind == "prompt":
            return self.command("prompt", "put", entry.name, stdin=text, code=None)
        directory = self.node.folder / "builds" / self.namespace / entry.name
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "SKILL.md").write_text(documents.skill_file(entry.name, text))
        return self.command("skill", "push", str(directory), code=None)

    def roll_back_server(self, entry: ServerEntry, target: str) -> None:
        if entry.kind == "mcp":
            self.console("POST", entry, "/online", version=target, latest=True)
            return
        if entry.versions[target].rolled_back is not Rejected.NO:
            self.console("POST", entry, "/latest", version=target)
            return
        # The request of Nacos also rolls back, but cannot return to a version that was rolled back.
        card = self.console("GET", entry, version=target, registrationType="URL")
        card.pop("latestVersion", None)
        self.console("PUT", entry, agentCard=card, registrationType=card["registrationType"], setAsLatest=True)

    def roll_back_text(self, entry: TextEntry, target: str, number: str) -> None:
        self.console("POST", entry, "/draft", basedOnVersion=target, targetVersion=number, publish=True)

    def server_versions(self, entry: ServerEntry) -> dict[str, bool]:
        """Whether each version is online."""
        if entry.kind == "agent":
            return {row["version"]: True for row in self.read(entry, "/version/list") or []}
        page = self.read(entry, "/versions", pageNo=1, pageSize=100) or {"pageItems": []}
        return {row["version"]: row["status"] == "online" for row in page["pageItems"]}

    def released_addresses(self, entry: ServerEntry, number: str) -> frozenset[str]:
        """The fixed address of an MCP server, or the address in the card of an agent."""
        if entry.kind == "mcp":
            return documents.parse_mcp_server(self.console("GET", entry, version=number)).addresses
        return documents.parse_agent_card(self.console("GET", entry, version=number, registrationType="URL")).addresses

    def read_text_versions(self, entry: TextEntry) -> None:
        """Adds the new versions and the label to the model."""
        details = self.read(entry, "/governance" if entry.kind == "prompt" else "")
        if details is None:
            return
        for row in details["versionDetails" if entry.kind == "prompt" else "versions"]:
            number = row["version"]
            if number not in entry.versions:
                entry.versions[number] = TextVersion(number, self.text(entry, number))
            is_online = row["status"] == "online"
            check(is_online == entry.versions[number].is_online, f"version {number} of {entry} is {row['status']}")
        entry.labelled = details["labels"].get(LABEL)

    def text(self, entry: TextEntry, number: str) -> str:
        if entry.kind == "prompt":
            return str(self.console("GET", entry, "/version", version=number)["template"])
        fields = {"namespaceId": self.namespace, "skillName": entry.name, "version": number}
        reply = self.node.exchange("GET", "/v3/console/ai/skills/version/download", fields)
        return documents.parse_skill(entry.name, reply.expect_ok(f"download {entry}").body).value

    def listed_names(self, kind: str) -> list[str]:
        page = {"namespaceId": self.namespace, "search": "blur", "pageNo": 1, "pageSize": 100}
        rows = self.node.json("GET", f"/v3/admin/ai/{ROUTES[kind][0]}/list", **page)["pageItems"]
        return [row["name"] for row in rows]

    def stored_names(self) -> list[str]:
        """The names of the MCP servers in the configs that gateways read."""
        return [json.loads(row["content"])["name"] for row in self.configs("mcp-server-versions")]

    def configs(self, group: str = "") -> list[Json]:
        return self.node.pages("/v1/cs/configs", search="accurate", tenant=self.namespace, group=group, dataId="")
