"""What must hold for the servers after each step of `--idle`. Each check yields a line for everything that is wrong."""

import re
import time

from testkit import CheckFailed, Refused, eventually, send, wait

# Routes that need a login as soon as an administrator exists.
ADMINISTRATIVE_ROUTES = (
    "/v1/auth/users",
    "/v3/auth/user/list",
    "/v3/admin/cs/config",
    "/v3/admin/ns/instance/list",
    "/v3/console/cs/config",
    "/v3/console/rnacos/backup",
)
# Routes that need a login if client authentication is on.
CLIENT_ROUTES = (
    "/v1/cs/configs",
    "/v2/cs/config",
    "/v3/client/cs/config",
    "/v1/ns/instance/list",
    "/v2/ns/instance/list",
    "/v3/client/ns/instance/list",
)
# The config and the service that change after each step, with the parameter names of all API versions.
WATCHED = {"dataId": "idle.yaml", "group": "IDLE", "groupName": "IDLE", "serviceName": "idle"}
# The largest difference between a timestamp and the clock, in seconds.
CLOCK_TOLERANCE = 300
# The warnings that are right, as regular expressions. Some follow from the checks, and some from a step or an origin.
ANONYMOUS_REQUEST = r'denied request: GET .*client="" application="" user=""'
FORBIDDEN_HEALTH_CHECK = r"skipping health checks of this instance"
MISSING_PEER = r"failed to connect to peer|the connection was closed during the handshake|failed to transfer leadership"
ENDED_LOGIN = r'denied request|login failed user="applications"'
STEP_WARNINGS = {
    "begin": (MISSING_PEER, r"audit: local command"),
    "own-password": (ENDED_LOGIN,),
    "kill-node": (MISSING_PEER,),
    "restore": (MISSING_PEER,),
    "earlier-backup": (MISSING_PEER, ENDED_LOGIN),
    "grow": (MISSING_PEER,),
    "first-secret": (MISSING_PEER,),
    "next-secret": (MISSING_PEER,),
    "40-days": (MISSING_PEER, ENDED_LOGIN),
    "short-lock": (ENDED_LOGIN,),
}
ORIGIN_WARNINGS = {
    "compatible": (r"NACOS_AUTH_TOKEN has no effect", r"imports::initial", r"the initial data is not imported"),
    # A restore turns off the webhooks and the schedule of this data.
    "0.7": (r"webhook \d is disabled", r"the rotation scheduled as proposal"),
}


def anonymous_requests(site):
    routes = ADMINISTRATIVE_ROUTES + (CLIENT_ROUTES if site.cluster.requires_logins else ())
    fields = WATCHED | {"pageNo": 1, "pageSize": 10, "search": "accurate"}
    for node in site.cluster.nodes:
        for route in routes:
            status = send("GET", f"{node.url}/nacos{route}", fields).status
            if status not in (401, 403):
                yield f"node {node} answers GET {route} without a login with status {status}"


def list_lead(cluster, node):
    """How far the timestamp of an instance list is ahead of the node's clock, in seconds."""
    listed = wait("a list", lambda: node.json("GET", "/v1/ns/instance/list", **WATCHED), retried=(Refused,))
    return listed["lastRefTime"] / 1000 - time.time() - cluster.clock_offset


def timestamps(site):
    cluster = site.cluster
    for node in cluster.nodes:
        lead = list_lead(cluster, node)
        if not -CLOCK_TOLERANCE < lead < cluster.inherited_lead + CLOCK_TOLERANCE:
            yield f"the list timestamp of node {node} is {lead:+.0f} s from the clock"
        modified = node.json("GET", "/v3/admin/cs/config", **WATCHED)["modifyTime"] / 1000
        lead = modified - time.time() - cluster.clock_offset
        if abs(lead) > CLOCK_TOLERANCE:
            yield f"the config timestamp of node {node} is {lead:+.0f} s from the clock"


def cluster_status(site):
    for node in site.cluster.nodes:

        def status(node=node):
            return node.run_locally("cluster", "status", code=None)

        try:
            eventually("cluster status", status, lambda output: output.code == 0, 20 * site.patience, 1)
        except CheckFailed:
            yield f"`cluster status` on node {node} has {status()}"


def unexpected_warnings(site):
    expected = [ANONYMOUS_REQUEST, FORBIDDEN_HEALTH_CHECK]
    expected += [*STEP_WARNINGS.get(site.step, ()), *ORIGIN_WARNINGS.get(site.origin, ())]
    for node in site.cluster.nodes:
        for line in site.unread_lines(node):
            is_warning = re.match(r"\S+ +(WARN|ERROR) ", line)
            if is_warning and not any(re.search(pattern, line) for pattern in expected):
                yield f"node {node} logs: {line[:400]}"


CHECKS = (anonymous_requests, timestamps, cluster_status, unexpected_warnings)
