"""Fills a Nacos server with realistic production data through its API. Idempotent."""

from contextlib import ExitStack

import testkit
from registry import GROUP, PUBLIC, Registry, tenant, wait

PROD = "shop-prod"
# Ids, names and descriptions.
NAMESPACES = [
    (PROD, "生产环境", "线上 production"),
    ("shop_test", "测试", "for tests"),
    ("shop-empty", "empty", "unused"),
]
# Applications use this namespace, but nobody has created it.
UNCREATED = "shop-staging"
ENCRYPTED = (PROD, GROUP, "cipher-aes-database.properties")
SECRET = "password=never-in-plain-text"
BETA = (PROD, GROUP, "order.yaml")
BETA_ONLY = (PROD, GROUP, "beta-only.yaml")
TAGGED, TAG = (PROD, GROUP, "gateway.json"), "canary"
# A config with a history, and the number of times that it is published.
REVISED, REVISIONS = (PROD, "billing", "limits.properties"), 4
# More than one page of any list.
BULK = 520
# Users with their passwords and roles; the applications log in as the first.
USERS = {"shop": ("shop-Secret-1", "shop-writers"), "auditor": ("auditor-Secret-2", "shop-readers")}
PERMISSIONS = [("shop-writers", PROD, "rw"), ("shop-readers", PROD, "r"), ("shop-readers", PUBLIC, "r")]
TEXTS = {
    "yaml": "server:\n  port: 8080\n名字: 订单\n",
    "properties": "a=1\r\nb=2\r\n",
    "json": '{"routes": [{"id": "a", "uri": "lb://order?x=1&y=%20+"}]}',
    "xml": '<?xml version="1.0"?>\n<a b="c">&amp;</a>',
    "html": "<p>It's</p>",
    "text": "  blanks around it, a \\ and a tab\t\n\n",
}


def fill(nacos: Registry, stack: ExitStack) -> None:
    """The instances point to servers of this process. They are deregistered when the stack ends."""
    namespaces(nacos)
    configs(nacos)
    accounts(nacos)
    services(nacos, stack)


def namespaces(nacos: Registry) -> None:
    known = {row["namespace"] for row in nacos.namespace_rows()}
    for id, name, description in NAMESPACES:
        if id not in known:
            nacos.create_namespace(id, name, description)


def configs(nacos: Registry) -> None:
    for namespace in (PUBLIC, PROD, "shop_test"):
        for kind, text in TEXTS.items():
            about = {"appName": "shop", "desc": f'说明: a "{kind}" file\u2028of {namespace}', "configTags": "core,团队"}
            nacos.publish(namespace, "shop", f"sample.{kind}", text, type=kind, **about)
    for number in range(BULK):
        nacos.publish(PROD, f"bulk-{number % 7}", f"service-{number}.properties", f"number={number}", type="properties")
    for number in range(REVISIONS):
        nacos.publish(*REVISED, f"limit={number}", type="properties")
    nacos.publish(PROD, GROUP, "large.txt", "0123456789 一二三\n" * 4000)
    nacos.publish(PROD, GROUP, "com.shop.Greeter:1.0.0:provider:order", "{}")
    nacos.publish(UNCREATED, GROUP, "order.yaml", "stage: true", type="yaml")
    nacos.publish(*ENCRYPTED, SECRET, type="properties")
    nacos.publish(*BETA, "version: 1", type="yaml")
    nacos.publish(*BETA, "version: 2", beta="127.0.0.8,127.0.0.9", type="yaml")
    nacos.publish(*BETA_ONLY, "version: 0", beta="127.0.0.9", type="yaml")
    nacos.publish(*TAGGED, "[]", type="json")
    nacos.publish(*TAGGED, '["canary"]', type="json", tag=TAG)
    # Nacos serves a config only after it has copied it from its database.
    wait("the last config is served", lambda: nacos.config(*TAGGED, tag=TAG) == '["canary"]')


def accounts(nacos: Registry) -> None:
    known = {row["username"] for row in nacos.pages(nacos.route("/auth/users", "/auth/user/list"), search="accurate")}
    if USERS.keys() <= known:
        return
    for user, (password, role) in USERS.items():
        add_user(nacos, user, password)
        nacos.json("POST", nacos.route("/auth/roles", "/auth/role"), role=role, username=user)
    for role, namespace, action in PERMISSIONS:
        resource = f"{namespace if nacos.major >= 3 else tenant(namespace)}:*:*"
        path = nacos.route("/auth/permissions", "/auth/permission")
        # Nacos knows a new role only after it has renewed its cache.
        grant = {"role": role, "resource": resource, "action": action}
        wait(f"the role {role}", lambda: nacos.request("POST", path, **grant), pause=1)  # noqa: B023


def add_user(nacos: Registry, user: str, password: str) -> None:
    nacos.json("POST", nacos.route("/auth/users", "/auth/user"), username=user, password=password)


def services(nacos: Registry, stack: ExitStack) -> None:
    # These answer the health checks of Nacos.
    ports = [stack.enter_context(testkit.Web(lambda _: testkit.Reply(200))).server_port for _ in range(3)]
    register(nacos, stack, PROD, "database", ports[0], weight=2.5, metadata={"role": "主"})
    register(nacos, stack, PROD, "database", ports[1], clusterName="BJ")
    register(nacos, stack, PROD, "database", ports[2], clusterName="BJ")
    register(nacos, stack, PUBLIC, "mail", ports[0], groupName="shop")
    # Nacos 1 refuses such a name.
    if nacos.major > 1:
        register(nacos, stack, PROD, "providers:com.shop.Legacy$Inner::", ports[1])
    register(nacos, stack, UNCREATED, "database", ports[2])
    start_order(nacos, stack, ports[0])

    wait("the instances are served", lambda: nacos.served(PROD, "database").keys() == set(ports))
    # In a cluster, another node may be responsible for the application.
    wait("the application is served", lambda: nacos.served(PROD, "order"))
    nacos.edit(PROD, "database", "BJ", ports[1], weight=5.0)
    nacos.edit(PROD, "database", "BJ", ports[2], enabled=False)
    for service, is_ephemeral in (("database", False), ("order", True)):
        key = {"namespaceId": PROD, "groupName": GROUP, "serviceName": service, "ephemeral": is_ephemeral}
        settings = {"protectThreshold": 0.5, "metadata": {"owner": "shop"}, "selector": {"type": "none"}}
        nacos.json("PUT", nacos.route("/ns/service", "/admin/ns/service"), **key, **settings)
    cluster = {"namespaceId": PROD, "groupName": GROUP, "clusterName": "BJ", "metadata": {"room": "7"}}
    checker = {"type": "HTTP", "path": "/health", "headers": "", "expectedResponseCode": 200}
    check = {"checkPort": 80, "useInstancePort4Check": True, "healthChecker": checker}
    service = "database" if nacos.major >= 3 else f"{GROUP}@@database"
    nacos.json("PUT", nacos.route("/ns/cluster", "/admin/ns/cluster"), serviceName=service, **cluster, **check)
    wait("the edits are served", lambda: nacos.served(PROD, "database") == {ports[0]: 2.5, ports[1]: 5.0})


def start_order(nacos: Registry, stack: ExitStack, port: int) -> None:
    """Registers an application that needs no heartbeats during the test."""
    patient = {"preserved.heart.beat.timeout": "86400000", "preserved.ip.delete.timeout": "86400000"}
    register(nacos, stack, PROD, "order", port, ephemeral=True, metadata=patient)


def register(nacos: Registry, stack: ExitStack, namespace: str, service: str, port: int, **more: object) -> None:
    key = {"namespaceId": namespace, "serviceName": service, "ip": testkit.HOST, "port": port, "ephemeral": False}
    fields = {"groupName": GROUP, "clusterName": "DEFAULT"} | key | more
    # A cluster that has just started is slow to store its first instance.
    wait(f"the registration for {service}", lambda: nacos.request("POST", "/v1/ns/instance", **fields), pause=1)
    stack.callback(nacos.request, "DELETE", "/v1/ns/instance", **fields)
