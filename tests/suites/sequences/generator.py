"""Seeded random sequences. Most requests match the earlier ones; a few name another owner, cluster or kind."""

import random
from abc import ABC, abstractmethod

from steps import Step, is_http

KINDS = ("config", "grpc", "mixed", "config", "persistent", "http")
WRITES_PER_SEQUENCE = 13
METADATA = "meta=a:1 meta=a:2 meta=b:1 meta=a:3,b:3"

# Candidate steps and their weights.
Choices = dict[str, float]


class Generator(ABC):
    def __init__(self, seed: int, is_v3: bool) -> None:
        self.random = random.Random(seed)
        self.is_v3 = is_v3
        self.apis = "v3 v3 v3" if is_v3 else "v1 v1 v2"
        # The API for routes that v2 does not have.
        self.main_api = "v3" if is_v3 else "v1"

    @abstractmethod
    def setup(self) -> list[str]:
        """The first steps."""

    @abstractmethod
    def choices(self, is_early: bool) -> tuple[Choices, Choices]:
        """The candidates for the next write, and for the read that follows it."""

    def pick(self, words: str) -> str:
        return self.random.choice(words.split())

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def maybe(self, probability: float, words: str) -> str:
        return self.pick(words) if self.chance(probability) else ""

    def sdk(self) -> str:
        return self.pick("A B C")

    def api(self) -> str:
        return self.pick(self.apis)

    def any_client(self) -> str:
        return self.pick(f"A B C {self.apis}")

    def watches(self, name: str) -> Choices:
        if not self.is_v3:
            return {}
        pattern = self.pick(f"* * {name} {name}* *{name} *{name}*")
        return {f"{self.sdk()} watch pattern={pattern}": 2, f"{self.sdk()} unwatch": 0.4}

    def steps(self) -> list[Step]:
        texts = [f"{self.main_api} namespace"] if self.chance(0.4) else []
        if self.is_v3 and self.chance(0.5):
            texts.append(f"{self.sdk()} watch")
        texts += self.setup()
        for number in range(WRITES_PER_SEQUENCE):
            for choices in self.choices(is_early=number < 2):
                texts += self.random.choices(list(choices), list(choices.values()))
        return [Step.parse(" ".join(text.split())) for text in texts]


class NamingGenerator(Generator):
    def __init__(self, seed: int, is_v3: bool, kind: str) -> None:
        super().__init__(seed, is_v3)
        mixed = "A B v3 v3" if is_v3 else "A B v1 v2"
        clients = {"grpc": "A B C", "http": self.apis}.get(kind, mixed)
        self.owners = self.random.sample(clients.split(), 3)
        self.clusters = [self.maybe(0.35, "cluster=X") for _ in self.owners]
        self.used_addresses: list[int] = []
        self.is_persistent = kind == "persistent"
        self.is_unchecked = self.is_persistent and self.chance(0.6)

    def selection(self) -> str:
        return self.maybe(0.4, "clusters=X clusters=DEFAULT clusters=X,DEFAULT")

    def setup(self) -> list[str]:
        steps = [f"{self.main_api} create", f"{self.main_api} unchecked"] if self.is_unchecked else []
        steps.append(f"{self.sdk()} subscribe")
        if not self.is_v3 and self.chance(0.5):
            steps.append(f"v1 subscribe {self.selection()}")
        return steps

    def choices(self, is_early: bool) -> tuple[Choices, Choices]:
        at = self.random.randrange(3)
        if not is_early and self.chance(0.8):
            at = self.random.choice(self.used_addresses)
        self.used_addresses.append(at)

        owner = self.owners[at] if self.chance(0.88) else self.random.choice(self.owners)
        cluster = self.clusters[at] if self.chance(0.92) else self.maybe(0.5, "cluster=X")
        is_persistent = self.is_persistent != self.chance(0.03)
        kind = "ephemeral=false" if is_persistent else ""
        svc = self.maybe(0.08, "svc=t")
        place = f"{svc} at={at} {cluster}"

        traits = f"{self.maybe(0.3, 'weight=2 weight=0.5 weight=0')} {self.maybe(0.5, METADATA)}"
        flags = self.maybe(0.12, "enabled=false")
        has_manual_health = self.is_unchecked and not svc
        keeps_health = has_manual_health if is_persistent else not is_http(owner)
        if keeps_health:
            flags += f" {self.maybe(0.2, 'healthy=false')}"
        enabled = self.maybe(0.7, "enabled=false enabled=true")
        threshold = f"threshold={self.pick('0 0.5 0.7 1')}"
        labelled = self.random.choice([place, svc])

        writes: Choices = {
            f"{owner} register {place} {kind} {traits} {flags}": 60 if is_early else 6,
            f"{owner} deregister {place} {kind}": 3.5,
            f"{self.api()} update {place} {kind} {traits} {enabled}": 4,
            f"{self.api()} patch {place} {traits} {enabled}": 0.7,
            f"{self.api()} {self.pick('label label unlabel')} {labelled} {kind} {self.pick(METADATA)}": 1.2,
            f"{self.sdk()} subscribe {svc} {self.selection()}": 2,
            f"{self.sdk()} unsubscribe {svc}": 0.6,
            f"{self.sdk()} disconnect": 1.2,
            f"{self.api()} create {svc} {threshold} {self.maybe(0.5, 'ephemeral=true')}": 0.6,
            f"{self.api()} protect {svc} {threshold} {self.maybe(0.4, METADATA)}": 1.5,
        }
        if not is_persistent and is_http(owner):
            full = "" if self.is_v3 else self.maybe(0.5, "full=1")
            writes[f"{self.api()} beat {place} {full} {traits}"] = 3
        elif not is_persistent:
            addresses = self.pick(f"{at} {at},{at + 4} {at},{at + 4},{at + 7} {at + 4}")
            writes[f"{owner} batch {svc} at={addresses} {cluster} {traits} {flags}"] = 2
        if has_manual_health:
            writes[f"{self.main_api} health {place} healthy={self.pick('false false true')}"] = 3
        if not self.is_unchecked:
            writes[f"{self.api()} delete {svc}"] = 0.8

        reads: Choices = {
            self.list_step(svc): 6,
            f"{self.api()} instance {place}": 2,
            f"{self.api()} service {svc}": 1,
            f"{self.any_client()} services {self.maybe(0.5, 'size=1')}": 2,
            f"{self.main_api} catalog {svc} {cluster}": 1,
            f"{self.main_api} overview": 0.5,
            f"{self.api()} subscribers {svc}": 0.5,
        }
        return writes | self.watches("s"), reads

    def list_step(self, svc: str) -> str:
        client = self.any_client()
        # Without a cluster, Nacos 3.0 lists only DEFAULT. rnacos follows Nacos 3.2, which lists all clusters.
        selection = self.pick("clusters=X clusters=DEFAULT") if client == "v3" else self.selection()
        return f"{client} list {svc} {selection} {self.maybe(0.5, 'healthy=1')}"


class ConfigGenerator(Generator):
    def __init__(self, seed: int, is_v3: bool) -> None:
        super().__init__(seed, is_v3)
        self.has_gray_versions = self.chance(0.6)
        self.contents = ["p"]
        self.listeners = "A B C" if is_v3 else "A B C v1"

    def setup(self) -> list[str]:
        return [f"{self.pick(self.listeners)} listen"]

    def choices(self, is_early: bool) -> tuple[Choices, Choices]:
        id = self.maybe(0.12, "id=d")
        cas = f"cas={self.random.choice(self.contents[-2:])}"
        content = self.pick("p q r s")
        self.contents.append(content)
        publish = f"{self.any_client()} publish {id} content={content} {self.maybe(0.4, 'type=yaml type=properties')}"
        options = ("appName=m appName=n", "desc=u desc=v", "tags=x tags=y")
        attributes = " ".join(self.maybe(0.2, words) for words in options)

        writes: Choices = {
            f"{publish} {attributes} {self.maybe(0.08, 'key=k key=l')}": 15 if is_early else 5,
            f"{publish} {attributes} {cas}": 2.5,
            f"{self.any_client()} remove {id}": 2,
            f"{self.pick(self.listeners)} listen {id}": 3,
            f"{self.sdk()} unlisten {id}": 0.6,
            f"{self.sdk()} disconnect": 0.6,
        }
        reads: Choices = {
            f"{self.any_client()} get {id}": 3,
            f"{self.main_api} detail {id}": 3,
            f"{self.api()} history {id}": 1,
            f"{self.main_api} search {self.maybe(0.5, 'mode=blur')} {self.maybe(0.6, 'size=1 tags=x appName=m')}": 1.5,
        }
        if self.has_gray_versions:
            tag = f"tag={self.pick('blue blue red')}"
            writes[f"{publish} beta={self.pick('A B A,C A,v1')} {self.maybe(0.1, cas)}"] = 2.5
            writes[f"{publish} {tag} {self.maybe(0.1, cas)}"] = 1.5
            writes[f"{self.main_api} stopbeta {id}"] = 1
            writes[f"{self.any_client()} remove {id} {tag}"] = 0.3
            reads[f"{self.any_client()} get {id} {tag}"] = 1.5
            reads[f"{self.main_api} beta {id}"] = 1
        return writes | self.watches("c"), reads


def generate(seed: int, is_v3: bool) -> tuple[str, list[Step]]:
    """Returns the name and the steps of a sequence."""
    kind = KINDS[seed % len(KINDS)]
    if kind == "config":
        return f"config-{seed}", ConfigGenerator(seed, is_v3).steps()
    return f"naming-{kind}-{seed}", NamingGenerator(seed, is_v3, kind).steps()
