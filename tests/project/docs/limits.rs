//! The tables of limits in the manual. [`super::constants`] fills in the values.

/// Page, marker and template of each table.
pub(super) const TABLES: &[(&str, &str, &str)] = &[
    ("docs/api.md", "http-limits", HTTP),
    ("docs/api.md", "grpc-limits", GRPC),
    ("docs/nacos-protocol.md", "name-limits", NAMES),
    ("docs/architecture.md", "internal-limits", INTERNAL),
    ("docs/peer-protocol.md", "lanes", LANES),
    ("docs/peer-protocol.md", "links", LINKS),
    ("docs/ai.md", "ai-limits", AI),
];

const HTTP: &str = "\
| What | Limit | Beyond it |
|---|---|---|
| config | `RNACOS_CONFIG_MAX_CONTENT`, at most {crates/engine/src/settings CONTENT_BYTES_MAX} | 400 |
| request body; import file | {src/http/door/limits BODY_BYTES_MAX}; {src/http/door/limits UPLOAD_BYTES_MAX} | 413 |
| concurrent imports over {src/http/door/limits UPLOAD_FROM_BYTES} | {src/http/door/limits UPLOADS_MAX} | 503 |
| free space for such an import | twice the file, and {src/service/node FREE_BYTES_MIN} | 507 |
| all bodies over {src/http/door/limits BODY_SMALL_BYTES_MAX} together | {src/http/door/limits BODIES_BYTES_MAX} | 503 |
| request line | {src/http/door/limits LONG_LINE_BYTES_MAX} for POST and PUT, otherwise 64 KiB | 414 |
| headers | {src/http/door/limits HEADERS_MAX}, together {src/http/door/limits HEADER_BYTES_MAX} | 431 |
| time for the request head | {src/http/door/limits HEAD_WAIT} | closed |
| pause within a body | {src/http/door/limits BODY_WAIT} | 408, closed |
| idle connection | {src/http/door/limits KEEP_ALIVE} | closed |
| connections | `RNACOS_HTTP_CONNECTIONS_MAX`, and [a further tenth](overload.md#connections) | 503, closed |
| [expensive reads](overload.md#expensive-reads) | {src/service/clients/expensive BYTES_MAX} together | wait, then 503 |
| parameters | {src/http/form PARAMETERS_MAX} | 400 |
| page of a config's history; of `/v2/ns/service/list` | {src/http/config/history PAGE_SIZE_MAX}; {src/http/naming/v2 PAGE_SIZE_MAX} entries | shortened, as in Nacos |
| subscribers of a service in a list | {src/service/naming/subscribers ANSWER_BYTES_MAX} for each node, about 30,000 | 400 |
| instances found by a part of an address | {src/service/naming/find INSTANCES_MAX} | 400 |
| configs of a long poll | {src/service/config/listen LISTENED_MAX} | 400 |
| memory for listeners | [a share of the memory](operations.md#capacity), at least {crates/engine/src/capacity WATCH_BYTES_MIN}; for one client 1/{crates/engine/src/push/listeners SHARE_OF_ROOM} of the free part | 503 after 1 to 3 s |
";

const GRPC: &str = "\
| What | Limit | Beyond it |
|---|---|---|
| connections | [a share of the memory](operations.md#capacity) or `RNACOS_GRPC_CONNECTIONS_MAX`, [a further tenth](overload.md#connections), and {crates/engine/src/listener/mod peer_reserve} of other nodes | closed |
| concurrent requests of a connection | {crates/engine/src/listener/mod streams_max} | stream refused |
| concurrent requests of all connections | {src/service/clients/pressure REQUESTS_MAX} | error 503, nothing was done; [lifelines](overload.md#lifelines) pass |
| [delayed](overload.md) requests of a connection | {src/service/clients/admission WAITING_MAX} | error 503, nothing was done |
| request or answer | {proto/src/grpc MESSAGE_BYTES_MAX}, uncompressed | gRPC status 8 |
| message on a client's stream | {proto/src/grpc MESSAGE_BYTES_MAX}, complete within {src/grpc/body BODY_WITHIN} | closed |
| large or incomplete requests; incomplete stream messages from {src/grpc/body STEP_BYTES} | {src/grpc/body CONNECTION_BODIES_BYTES_MAX} for each connection, {src/grpc/body BODIES_BYTES_MAX} in all | gRPC status 8; for streams, closed |
| time for a request after its head | {src/grpc/body BODY_WITHIN} | gRPC status 4 |
| unread answers | {src/grpc/conversation ANSWERS_BYTES_MAX}, {src/grpc/conversation ANSWER_WITHIN} | stream reset |
| unread pushes | {src/grpc/message_queue WAITING_BYTES_MAX} | pushed again later |
| headers | {crates/engine/src/listener/mod header_bytes_max} | 431 |
| request before the connection setup | waits {src/grpc/conversation REGISTRATION_WITHIN} | error: not registered |
";

const NAMES: &str = "\
| What | Limit |
|---|---|
| namespace id | {crates/domain/src/model/validate NAMESPACE_ID_MAX} characters: letters, digits, `_`, `-` |
| data id; group | {crates/domain/src/model/validate DATA_ID_MAX}; {crates/domain/src/model/validate GROUP_MAX} characters: letters, digits, `_`, `-`, `.`, `:`; not `.` or `..` |
| service name | {crates/domain/src/model/validate SERVICE_NAME_MAX} characters of ASCII (any with `RNACOS_PARAM_CHECK=false`); no white space, no `@@`, no `@` at the start |
| cluster name | {crates/domain/src/model/validate CLUSTER_NAME_MAX} characters: letters, digits, `-`; in queries also `_` |
| content | {crates/domain/src/model/validate CONTENT_MAX}, or less with `RNACOS_CONFIG_MAX_CONTENT` |
| tag of a variant | {crates/domain/src/model/validate TAG_MAX} characters |
| tags of a config | {crates/domain/src/model/validate tags}, of {crates/domain/src/model/validate tag} characters each |
| metadata of an instance or service | {crates/domain/src/model/validate METADATA_MAX} characters, names and values together, or `RNACOS_NAMING_METADATA_MAX` |
| namespaces | {crates/domain/src/namespace NAMESPACES_MAX} |
| variants of a config | {crates/domain/src/config/gray VARIANTS_MAX} |
| configs in one long poll | {src/service/config/listen LISTENED_MAX} |
| patterns of a connection; names that match one | {src/service/fuzzy PATTERNS_MAX}; {crates/engine/src/push/patterns MATCHES_MAX} |
| gRPC message | {proto/src/grpc MESSAGE_BYTES_MAX}, so the largest contents need HTTP |
| history | {src/server/retention HISTORY_KEPT_MS}, and `RNACOS_CONFIG_HISTORY_MAX` entries of a config |
";

const INTERNAL: &str = "\
| log and state | limit | at the limit |
|---|---|---|
| operations in flight on a node | {crates/engine/src/consensus/pending OPERATIONS_MAX} and {crates/engine/src/consensus/pending PENDING_BYTES_MAX} | refused `Overloaded` (503), nothing written |
| uncommitted bytes of a leader | {raft/src/config uncommitted_bytes_max} | refused `Overloaded` |
| one entry | {raft/src/config entry_bytes_max} | refused `TooLarge` |
| bytes handed to the applier | {raft/src/config unapplied_bytes_max} | the rest waits, until the limits above refuse writes |
| appends in flight to a follower | {raft/src/config inflight_count_max} and {raft/src/config inflight_bytes_max} | the follower gets more when it answers |
| reads waiting for a leader's first commit | {raft/src/config readers_max}, for two election timeouts | the caller is told to retry |
| log kept for slow followers | {raft/src/config retained_bytes_max} for one that does not answer; up to a third of the free space for one that does | the follower gets a snapshot |

| clients and registry | limit | at the limit |
|---|---|---|
| configs watched by one connection | {src/service/config/watch WATCHED_MAX}, and its memory ([api.md](api.md#limits-of-the-http-port)) | refused (503) |
| unacknowledged config notifications | {crates/engine/src/push/outbox OUTSTANDING_MAX} a connection | the rest waits for an acknowledgement or its timeout ({src/grpc/handlers/config/listen ACK_WITHIN}) |
| watched patterns | {src/service/fuzzy PATTERNS_MAX} a connection, {crates/engine/src/push/patterns PATTERNS_MAX} different ones a node; {crates/engine/src/push/patterns MATCHES_MAX} matches each | error 50310; further matches left out, 50311 |
| memory for service subscriptions | [a share of the memory](operations.md#capacity), at least {crates/engine/src/capacity WATCH_BYTES_MIN}; a client gets 1/{crates/engine/src/push/listeners SHARE_OF_ROOM} of what is left | refused (503) |
| subscriptions; instances of one connection | {src/service/naming/client SUBSCRIBED_MAX}; {src/service/naming/client KEPT_MAX} | refused (503), nothing changed |
| instances of one batch | {src/service/naming/client BATCH_MAX} | refused (400), nothing changed |
| records of all nodes | [a share of the memory](operations.md#capacity); a node always writes {crates/engine/src/capacity OWN_RECORDS_MIN} of its own | new instances are refused (503), nothing changed |
| forwarded requests without an answer | {crates/engine/src/discovery/network WAITING_MAX} a node, {crates/engine/src/discovery/network FORWARD_WITHIN} each | handled on this node |
| unacknowledged service lists | {src/service/naming/watch UNACKNOWLEDGED_BYTES_MAX} a client, or one list | the rest waits and is sent in its newest state |
| UDP subscriptions | {crates/engine/src/push/udp SUBSCRIBERS_MAX} a node, {crates/engine/src/push/udp PER_ADDRESS_MAX} an address; one datagram in {crates/engine/src/push/udp REST}, with {crates/engine/src/push/udp TRIES} tries | not notified; the client polls |
| health checks in flight | {crates/engine/src/probe/runner UNDER_WAY_MAX} a node, {crates/engine/src/probe/ask LOOKUPS_MAX} of them resolving a name; {crates/engine/src/probe/ask CONNECT_TIMEOUT} to connect, {crates/engine/src/probe/ask ANSWER_TIMEOUT} and {crates/engine/src/probe/ask ANSWER_BYTES_MAX} for an answer | the others wait |
| metadata that operators set for an instance | {crates/domain/src/state/mod OVERRIDE_TEXT_MAX} | refused (21004) |
| a member's answer to an operator's query | {src/service/questions WITHIN} and {crates/engine/src/cluster/limits ANSWER_BYTES_MAX}; of these {src/service/naming/subscribers ANSWER_BYTES_MAX} for subscribers, {src/service/config/listening ANSWER_BYTES_MAX} for an address's configs | counts as silent; further subscribers are only counted, further configs left out |
| instances whose health other nodes are asked about | {src/service/naming/health ASKED_MAX} in a request | of further ones, only what this node knows is shown |
| clients of an address that are asked what they hold | {src/grpc/metering CLIENTS_MAX}, {src/grpc/metering ANSWER_WITHIN} each, {src/grpc/metering ANSWERS_BYTES_MAX} together | the others are left out |
";

const LANES: &str = "\
| lane | carries | queue | connected |
|---|---|---|---|
| control | heartbeats, votes, acknowledgements, ReadIndex, snapshot replies | {crates/engine/src/cluster/limits CONTROL_QUEUE_BYTES} | always |
| log | appends, forwarded proposals | {crates/engine/src/cluster/limits LOG_QUEUE_BYTES} | always |
| bulk | pieces of snapshots | {crates/engine/src/cluster/limits BULK_QUEUE_BYTES} | on demand; closed after {crates/engine/src/cluster/limits IDLE_LANE} without a message |
";

const LINKS: &str = "\
| link | carries | queue | when the queue is full |
|---|---|---|---|
| `Distro` | records | {crates/engine/src/cluster/limits DISTRO_QUEUE_BYTES} | the sender restarts the link from what the peer has confirmed |
| `Forward` | clients' requests for the responsible node | {crates/engine/src/cluster/limits FORWARD_QUEUE_BYTES} | the asked node handles the request itself |
";

const AI: &str = "\
| What | Limit |
|---|---|
| tools of a version | {crates/domain/src/model/validate CONTENT_MAX} |
| template of a prompt | {crates/domain/src/ai/prompt TEMPLATE_BYTES_MAX} |
| skill | {crates/domain/src/ai/skill FILES_MAX} files, {crates/domain/src/ai/skill PACKED_MAX} packed, {crates/domain/src/ai/skill UNPACKED_MAX} unpacked; no links, no paths out of its folder |
| versions of a prompt or skill | {crates/domain/src/ai/resource VERSIONS_MAX} |
| uploads of skills that are unpacked at the same time | {src/service/ai/resources UPLOADS_MAX}; others are refused (503) |
";
