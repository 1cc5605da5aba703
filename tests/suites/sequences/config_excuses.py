"""Decides whether a difference in the config center is deliberate."""

import itertools
from collections import Counter
from typing import NamedTuple

from excuses import Excuse
from steps import Difference, Step

HISTORY_ROWS_MAX = 100


class Read(NamedTuple):
    content: str
    type: str | None
    data_key: str
    has_correct_md5: bool


def is_gray_publish(step: Step) -> bool:
    return step.verb == "publish" and ("beta" in step.values or "tag" in step.values)


def is_read_result(value: object) -> bool:
    return isinstance(value, list) and len(value) == len(Read._fields)


def explain_read(nacos: Read, rnacos: Read, changes: list[Step]) -> Excuse | None:
    # The types with which a gray version of this content was published, and the data key of the stable version.
    gray_types = set()
    stable: dict[str, str] = {}
    for step in changes:
        if is_gray_publish(step):
            if step.values["content"] == rnacos.content:
                gray_types.add(step.values.get("type") or stable.get("type", "text"))
        elif step.verb == "publish":
            stable = step.values
        elif step.verb == "remove" and "tag" not in step.values:
            stable = {}

    if nacos._replace(type=rnacos.type) == rnacos and rnacos.type in gray_types:
        return Excuse.OWN_TYPE
    if nacos._replace(data_key=rnacos.data_key) == rnacos and stable and rnacos.data_key == stable.get("key", ""):
        return Excuse.CACHED_KEY
    return None


def successful_changes(difference: Difference, data_id: str) -> list[Step]:
    succeeded = (recorded.step for recorded in difference.history if recorded.observation["answer"] == "ok")
    return [step for step in succeeded if step.data_id == data_id]


def had_only_gray_versions(changes: list[Step]) -> bool:
    """Whether only gray versions were published since the config was last deleted."""
    since_deletion = itertools.takewhile(lambda step: step.verb != "remove", reversed(changes))
    publishes = [step for step in since_deletion if step.verb == "publish"]
    return bool(publishes) and all(map(is_gray_publish, publishes))


def count_repetitions(changes: list[Step]) -> int:
    """The number of publishes with the content that their version already had."""
    contents: dict[tuple[bool, str | None], str] = {}
    count = 0
    for step in changes:
        if step.verb == "publish":
            version = "beta" in step.values, step.values.get("tag")
            count += contents.get(version) == step.values["content"]
            contents[version] = step.values["content"]
    return count


def omits_only_repetitions(difference: Difference, changes: list[Step]) -> bool:
    """Whether the histories differ by no more updates than there were repetitions."""
    nacos_total, nacos_rows = difference.nacos
    rnacos_total, rnacos_rows = difference.rnacos
    missing = Counter(nacos_rows) - Counter(rnacos_rows)
    are_updates = all(row.startswith("U") for row in missing)
    is_subset = missing.total() == nacos_total - rnacos_total
    return are_updates and is_subset and 0 < missing.total() <= count_repetitions(changes)


def keeps_only_description(difference: Difference, changes: list[Step]) -> bool:
    """Whether rnacos also has the last description that was published, as Nacos 3.3 would."""
    description = None
    for step in changes:
        if step.verb == "publish" and not is_gray_publish(step):
            description = step.values.get("desc", description)
        elif step.verb == "remove" and "tag" not in step.values:
            description = None
    is_cleared = isinstance(difference.nacos, dict) and "desc" not in difference.nacos
    return is_cleared and difference.rnacos == {**difference.nacos, "desc": description}


def explain_watch(difference: Difference) -> Excuse | None:
    missing = set(difference.nacos) - set(difference.rnacos)
    are_gray = all(had_only_gray_versions(successful_changes(difference, key[0])) for key in missing)
    return Excuse.WATCH_GRAY_ONLY if are_gray and set(difference.rnacos) < set(difference.nacos) else None


def explain(difference: Difference) -> Excuse | None:
    if difference.key.startswith("watched"):
        return explain_watch(difference)
    step = difference.step
    is_answer = difference.key == "answer"
    changes = successful_changes(difference, step.data_id if is_answer else difference.key[0])
    gray_publishes = list(filter(is_gray_publish, changes))

    if is_read_result(difference.nacos) and is_read_result(difference.rnacos):
        if excuse := explain_read(Read(*difference.nacos), Read(*difference.rnacos), changes):
            return excuse
    if step.verb == "detail" and keeps_only_description(difference, changes):
        return Excuse.KEPT_DESCRIPTION
    removes_gray = step.verb == "stopbeta" or (step.verb == "remove" and "tag" in step.values)
    if removes_gray and difference.history[-1].was_rejected:
        return Excuse.LENIENT if is_answer else Excuse.NACOS_FAILS
    if step.verb == "remove" and not removes_gray:
        return None
    if step.verb == "history" and difference.rnacos[0] == HISTORY_ROWS_MAX < difference.nacos[0]:
        return Excuse.HISTORY_LIMIT
    if step.verb == "history" and omits_only_repetitions(difference, changes):
        return Excuse.REPEATED_PUBLISH
    if step.verb == "get" and "tag" in step.values and any("beta" in gray.values for gray in gray_publishes):
        return Excuse.EXACT_TAG
    if any("cas" in gray.values for gray in gray_publishes[1:]):
        return Excuse.GRAY_CAS
    since_first_gray = itertools.dropwhile(lambda change: not is_gray_publish(change), changes)
    if step.verb in ("history", "beta") and any(change.verb == "remove" for change in since_first_gray):
        return Excuse.DELETES_GRAY
    rejected = [recorded.step for recorded in difference.history if recorded.was_rejected]
    tags = {other.values.get("tag") for other in rejected if other.verb == "remove" and other.data_id == step.data_id}
    if is_answer and (step.verb == "history" and tags or step.verb == "get" and step.values.get("tag") in tags):
        return Excuse.NACOS_FAILS
    return None
