"""Steps that change prompts and skills. Each returns False if it does not apply to the current state."""

from model import NOT_FOUND, TextEntry, ordinal
from operator_api import LABEL
from scenario import Environment, Scenario
from testkit import check


def build(scenario: Scenario, environment: Environment, text: str) -> None:
    scenario.log(f"build in {environment.model.id} with {text}")
    for entry in environment.model.texts():
        with scenario.node.upload_slots:
            output = environment.operator.build(entry, text)
        # The command may fail if clients do not get its text.
        check(output.code == 0 or (output.code == 1 and text in entry.rejected), f"the build of {entry}: {output}")
        entry.build(text)
        environment.operator.read_text_versions(entry)


def choose_text(scenario: Scenario, repeat_probability: float) -> str:
    """A new text, or one that production has or had."""
    earlier = sorted({version.text for entry in scenario.prod.model.texts() for version in entry.versions.values()})
    rejected = [text for text in earlier if text in scenario.prod.model.prompt.rejected]
    if earlier and scenario.random.random() < repeat_probability:
        return scenario.random.choice(earlier + 2 * rejected)
    return f"text-{next(scenario.counter)}"


def build_in_prod(scenario: Scenario) -> bool:
    build(scenario, scenario.prod, choose_text(scenario, 0.45))
    return True


def build_in_test(scenario: Scenario) -> bool:
    text = choose_text(scenario, 0.3)
    build(scenario, scenario.test, text)
    for entry in scenario.test.model.texts():
        entry.settle(text)
    return True


def served_entries(environment: Environment) -> list[TextEntry]:
    return [entry for entry in environment.model.texts() if entry.served != NOT_FOUND.value]


def roll_back_text(scenario: Scenario) -> bool:
    operator = scenario.prod.operator
    is_applied = False
    for entry in served_entries(scenario.prod):
        bad = entry.served_version()
        lower = [one for one in entry.online() if ordinal(one.number) < ordinal(bad.number) and one.text != bad.text]
        if not lower:
            continue
        target = scenario.random.choice(lower[:2])
        major, minor, patch = max(map(ordinal, entry.versions))
        number = f"{major}.{minor}.{patch + 1}"
        scenario.log(f"roll back {entry} from {bad.number} to {target.number} ({target.text}), as {number}")
        operator.roll_back_text(entry, target.number, number)
        entry.roll_back(target)
        operator.read_text_versions(entry)
        is_applied = True
    return is_applied


def withdraw_text(scenario: Scenario) -> bool:
    entries = served_entries(scenario.prod)
    for entry in entries:
        version = entry.served_version()
        scenario.log(f"take {version.number} ({version.text}) of {entry} offline")
        scenario.prod.operator.console("POST", entry, "/offline", version=version.number)
        entry.withdraw(version)
    return bool(entries)


def bring_text_online(scenario: Scenario) -> bool:
    entry = scenario.random.choice(scenario.prod.model.texts())
    offline = [version for version in entry.versions.values() if not version.is_online]
    if not offline:
        return False
    version = scenario.random.choice(offline)
    scenario.log(f"bring {version.number} ({version.text}) of {entry} online")
    scenario.prod.operator.console("POST", entry, "/online", version=version.number)
    entry.bring_online(version)
    return True


def label(scenario: Scenario) -> bool:
    environment = scenario.random.choice([scenario.test, scenario.test, scenario.prod])
    prompt = environment.model.prompt
    if not prompt.online():
        return False
    version = scenario.random.choice(prompt.online())
    scenario.log(f"label {version.number} ({version.text}) of {prompt} in {environment.model.id}")
    environment.operator.console("PUT", prompt, "/labels", labels={LABEL: version.number})
    prompt.labelled = version.number
    return True
