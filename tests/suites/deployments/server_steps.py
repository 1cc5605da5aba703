"""Steps that change MCP servers and agents. Each returns False if it does not apply to the current state."""

import documents
from client import SdkError
from model import NOT_FOUND, Rejected, ServerEntry, ServerVersion, ordinal
from scenario import CARD_PORT, Scenario

PROVIDERS_MAX = 3
# A FastMCP server reports the version of its library, which the registry does not know.
LIBRARY_VERSION = "9.0.0"


def served_version(scenario: Scenario, entry: ServerEntry) -> str | None:
    answer = scenario.checker.served[str(entry)]
    return None if answer == NOT_FOUND else answer.value


def deployable_versions(scenario: Scenario) -> list[str]:
    """The versions in production whose providers can register."""
    model = scenario.prod.model
    own = [version.number for version in model.weather.online() if version.provided_by == version.number]
    return [number for number in own if number not in model.travel.deleted]


def deploy(scenario: Scenario, version: str) -> None:
    """Starts a provider. A rolling update then stops the others, while a canary runs next to them."""
    prod = scenario.prod
    old = list(prod.providers)
    is_rolling = scenario.random.random() < 0.55
    scenario.start_provider(prod, version)
    for provider in old:
        if is_rolling or len(prod.providers) > PROVIDERS_MAX:
            scenario.stop_provider(prod, provider)


def deploy_to_test(scenario: Scenario) -> bool:
    test = scenario.test
    old = list(test.providers)
    scenario.start_provider(test, scenario.new_version())
    for provider in old:
        scenario.stop_provider(test, provider)
    return True


def upgrade(scenario: Scenario) -> bool:
    """Deploys the version of the test namespace, a hotfix with a lower number than the highest, or a new version."""
    known = scenario.prod.model.weather.versions
    tested = [provider.version for provider in scenario.test.providers if provider.version not in known]
    if tested:
        version = tested[0]
    elif len(known) > 1 and scenario.random.random() < 0.2:
        version = f"1.{min(map(ordinal, known))[1]}.{next(scenario.counter)}"
    else:
        version = scenario.new_version()
    deploy(scenario, version)
    return True


def redeploy(scenario: Scenario) -> bool:
    """Deploys a known version: a rollback of the deployment, a new replica, or a pipeline that runs again."""
    versions = deployable_versions(scenario)
    if not versions:
        return False
    deploy(scenario, scenario.random.choice(versions))
    return True


def redeploy_withdrawn(scenario: Scenario) -> bool:
    """A provider of an offline version starts, and asks to become the latest."""
    server = scenario.prod.model.weather
    offline = [one.number for one in server.versions.values() if not one.is_online and one.provided_by == one.number]
    if not offline:
        return False
    provider = scenario.connect_provider(scenario.prod, scenario.random.choice(offline))
    provider.release_mcp_server(server.name, as_latest=True)
    try:
        provider.register_mcp_server(server.name)
    except SdkError as error:
        scenario.log(f"  the server rejects its endpoint: {error}")
    else:
        server.providers.setdefault(provider.version, set()).add(provider.address)
    scenario.check()
    scenario.stop_provider(scenario.prod, provider)
    return True


def stop(scenario: Scenario) -> bool:
    if not scenario.prod.providers:
        return False
    scenario.stop_provider(scenario.prod, scenario.random.choice(scenario.prod.providers))
    return True


def roll_back(scenario: Scenario) -> bool:
    """Rolls back in the console, from the version that clients get to a lower one."""
    model = scenario.prod.model
    entries = [model.maps] if scenario.random.random() < 0.2 else [model.weather, model.travel]
    is_applied = False
    for entry in entries:
        bad = served_version(scenario, entry)
        targets = [version.number for version in entry.online() if bad and ordinal(version.number) < ordinal(bad)]
        if bad is None or not targets:
            continue
        target = scenario.random.choice(sorted(targets, key=ordinal)[-2:])
        scenario.log(f"roll back {entry} from {bad} to {target}")
        scenario.prod.operator.roll_back_server(entry, target)
        entry.roll_back(bad, target)
        scenario.checker.check_readable(entry, bad)
        is_applied = True
    return is_applied


def withdraw(scenario: Scenario) -> bool:
    """Takes a version of an MCP server offline, usually the one that clients get."""
    model = scenario.prod.model
    entry = scenario.random.choice([model.weather, model.weather, model.maps])
    served = served_version(scenario, entry)
    if served is None:
        return False
    number = served if scenario.random.random() < 0.8 else scenario.random.choice(entry.online()).number
    scenario.log(f"take {number} of {entry} offline")
    scenario.prod.operator.console("POST", entry, "/offline", version=number)
    entry.withdraw(number)
    return True


def delete_agent_version(scenario: Scenario) -> bool:
    """An agent has no offline versions, so it is withdrawn by deleting one."""
    agent = scenario.prod.model.travel
    number = served_version(scenario, agent)
    if number is None or len(agent.versions) < 2:
        return False
    scenario.log(f"delete {number} of {agent}")
    scenario.prod.operator.command("agent", "rm", agent.name, "--release", number)
    agent.delete(number)
    scenario.checker.allow(scenario.prod.model)
    scenario.stop_version(scenario.prod, number)
    return True


def bring_online(scenario: Scenario) -> bool:
    model = scenario.prod.model
    offline = [(entry, one) for entry in model.servers() for one in entry.versions.values() if not one.is_online]
    if not offline:
        return False
    entry, version = scenario.random.choice(offline)
    # If the node has restarted since the withdrawal, it has rejected these providers.
    scenario.stop_version(scenario.prod, version.number)
    scenario.log(f"bring {version.number} of {entry} online")
    scenario.prod.operator.console("POST", entry, "/online", version=version.number)
    entry.bring_online(version.number)
    return True


def edit_mcp_server(scenario: Scenario) -> bool:
    """Edits the output of `mcp get`, and publishes it under a new version number."""
    operator = scenario.prod.operator
    server = scenario.prod.model.weather
    served = served_version(scenario, server)
    if served is None or server.versions[served].provided_by is None:
        return False
    original = server.versions[served]
    if not server.addresses(original):
        return False

    number = scenario.new_version()
    scenario.log(f"edit {served} of {server}, and put it as {number}")
    document = operator.command("mcp", "get", server.name).json
    document["description"] = f"Edited as {number}"
    document["version"] = document["versionDetail"]["version"] = number
    operator.put(server, document)

    # The copy keeps a reference to an ordinary service, and gets its own service in place of a generated one.
    provided_by = original.provided_by if scenario.is_wrapped else number
    server.release(ServerVersion(number, provided_by), as_latest=True)
    return True


def put_agent(scenario: Scenario) -> bool:
    """An operator publishes the card of the next version, which the next deployment may then run."""
    model = scenario.prod.model
    if scenario.registration_type != "SERVICE":
        return False
    number = scenario.new_version()
    address = f"{model.host}:{CARD_PORT}"
    scenario.log(f"put {number} of {model.travel}")
    scenario.prod.operator.put(model.travel, documents.agent_card(model.travel.name, number, address))
    model.travel.release(ServerVersion(number, number, address), as_latest=True)
    if scenario.random.random() < 0.5:
        scenario.check()
        deploy(scenario, number)
    return True


def put_fixed_address(scenario: Scenario) -> bool:
    test = scenario.test
    prod = scenario.prod
    targets = [(test, test.model.maps), (prod, prod.model.maps), (prod, prod.model.weather)]
    environment, entry = scenario.random.choices(targets, [3, 3, 1])[0]
    number = scenario.new_version()
    address = f"{environment.model.host}:{scenario.new_port()}"
    scenario.log(f"put {number} of {entry} in {environment.model.id}, at {address}")
    environment.operator.put(entry, documents.server_json(entry.name, number, address))
    entry.release(ServerVersion(number, provided_by=None, address=address), as_latest=True)
    return True


def write_back(scenario: Scenario) -> bool:
    """Sends what `nacos-mcp-router` does when a user adds a server: its definition, with the version of a provider."""
    model = scenario.prod.model
    server = model.weather
    served = served_version(scenario, server)
    if served is None or not scenario.prod.providers:
        return False
    reported = scenario.random.choice([LIBRARY_VERSION, *(provider.version for provider in scenario.prod.providers)])
    if ordinal(reported) < ordinal(served):
        return False

    document = scenario.node.json("GET", "/v3/admin/ai/mcp", namespaceId=model.id, mcpName=server.name)
    document["versionDetail"] = {"version": reported}
    del document["backendEndpoints"]
    fields = {
        "namespaceId": model.id,
        "mcpName": server.name,
        "serverSpecification": document,
        "endpointSpecification": {"type": "REF", "data": document["remoteServerConfig"]["serviceRef"]},
        "toolSpecification": documents.TOOLS,
        "latest": "True",
    }
    reply = scenario.node.exchange("PUT", "/v3/admin/ai/mcp", fields)
    scenario.log(f"a router writes {served} of {server} back as {reported}: status {reply.status}")
    if not 400 <= reply.status < 500:
        reply.expect_ok("the router's update")
    if reported == served and server.versions[served].rolled_back is not Rejected.YES:
        server.may_mark(served)
    return True
