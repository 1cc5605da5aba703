"""Bugs of crates/domain/src/injected_bugs.rs, and the cases that must fail on a server that has them."""

# Each bug with the cases that must fail. Cases for any number of nodes are run with one node.
BROKEN = {
    # Cases for configs.
    "content-changed": ["unicode", "200k", "1m", "9m"],
    "remove-ignored": ["basics", "removal"],
    "cas-ignored": ["cas"],
    "gray-is-formal": ["beta", "tag"],
    "listen-blind": ["between"],
    "clients-unasked": ["held"],
    # Cases for configs and for services.
    "never-told": [
        "listen",
        "created",
        "burst",
        "3000",
        "10000",
        "restart",
        "stop",
        "kill",
        "rolling",
        "subscribe",
        "disabled",
        "udp",
        "n-restart",
        "n-kill",
        "n-rolling",
    ],
    "public-apart": ["namespaces", "groups"],
    "fuzzy-never-told": ["fuzzy", "watch"],
    # Cases for services.
    "words-lost": ["register", "batch", "select"],
    "not-deregistered": ["register", "subscribe", "watch", "persistent"],
    "batch-adds": ["batch"],
    "redo-changes": ["idle"],
    "redo-ignored": ["register", "n-kill"],
    "pushed-empty": ["batch", "subscribe", "gone", "n-kill", "n-rolling"],
    "dead-stay": ["select", "gone", "owners", "beats", "n-both"],
    "one-takes-all": ["owners"],
    "beats-ignored": ["gone", "owners", "beats"],
    "disabled-shown": ["disabled"],
    "clusters-ignored": ["clusters"],
    "groups-mixed": ["groups"],
    "pages-ignored": ["services"],
    "persistent-forgotten": ["persistent"],
    "empty-at-once": ["n-restart", "n-kill", "n-rolling"],
    "no-grace": ["n-both"],
}

# SDKs that pass a case in spite of the bug, given by a quirk or by their protocol.
POLLS = ("http",)
BEATS_NOT = ("grpc",)
# These SDKs query again after a reconnect, so they learn changes without a notification within the timeout.
IN_TIME = (*POLLS, "again")
THROUGH = {
    # Each poll of these SDKs compares the contents, so it finds changes without a notification.
    ("listen-blind", "between"): POLLS,
    ("never-told", "created"): ("compares",),
    ("never-told", "subscribe"): POLLS,
    ("never-told", "disabled"): POLLS,
    ("never-told", "n-restart"): IN_TIME,
    ("never-told", "n-kill"): IN_TIME,
    ("never-told", "n-rolling"): (*IN_TIME, "redo"),
    # A heartbeat registers its instance on the node that receives it.
    ("redo-ignored", "n-kill"): POLLS,
    ("pushed-empty", "subscribe"): POLLS,
    ("pushed-empty", "gone"): POLLS,
    ("pushed-empty", "n-kill"): POLLS,
    # This SDK subscribes again 30 s after a reconnect, and gets the list with the answer.
    ("pushed-empty", "n-rolling"): (*POLLS, "redo"),
    ("one-takes-all", "owners"): POLLS,
    # The other nodes keep instances with heartbeats until their own timeout.
    ("no-grace", "n-both"): POLLS,
    ("beats-ignored", "gone"): BEATS_NOT,
    ("beats-ignored", "owners"): BEATS_NOT,
    ("beats-ignored", "beats"): BEATS_NOT,
}


def is_unaffected(bug, case, sdk):
    return not {*sdk.quirks, "http" if sdk.http else "grpc"}.isdisjoint(THROUGH.get((bug, case), ()))
