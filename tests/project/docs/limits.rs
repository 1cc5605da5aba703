//! The tables of limits in the manual. [`super::constants`] fills in the values.

const LIMITS_PAGE_PATH: &str = "docs/reference/limits.md";

/// For each generated table of limits: its documentation page, marker name and template.
pub(super) const TABLES: &[(&str, &str, &str)] = &[
    (LIMITS_PAGE_PATH, "http-limits", HTTP_LIMITS_TEMPLATE),
    (LIMITS_PAGE_PATH, "grpc-limits", GRPC_LIMITS_TEMPLATE),
    (LIMITS_PAGE_PATH, "name-limits", NAME_LIMITS_TEMPLATE),
    (LIMITS_PAGE_PATH, "internal-limits", INTERNAL_LIMITS_TEMPLATE),
    ("docs/internals/peer-protocol.md", "lanes", LANE_LIMITS_TEMPLATE),
    (
        "docs/internals/peer-protocol.md",
        "links",
        PEER_LINK_LIMITS_TEMPLATE,
    ),
    ("docs/guides/ai-registry.md", "ai-limits", AI_LIMITS_TEMPLATE),
];

const HTTP_LIMITS_TEMPLATE: &str = "\
| Item | Limit | When exceeded |
|---|---|---|
| config | `RNACOS_CONFIG_MAX_CONTENT`, at most {crates/settings/src/lib CONTENT_BYTES_MAX} | 400 |
| request body; import file | {crates/http/src/server/limits BODY_BYTES_MAX}; {crates/http/src/server/limits UPLOAD_BYTES_MAX} | 413 |
| concurrent imports over {crates/http/src/server/limits DISK_UPLOAD_THRESHOLD_BYTES} | {crates/http/src/server/limits UPLOADS_MAX} | 503 |
| free space for such an import | twice the file, and {crates/service/src/base/node FREE_BYTES_MIN} | 507 |
| all bodies over {crates/http/src/server/limits BUDGET_EXEMPT_BODY_BYTES_MAX}, in total | [request budget](../operations/capacity.md#memory-for-requests) | 503 |
| request line | {crates/http/src/server/limits LONG_LINE_BYTES_MAX} for POST and PUT, otherwise 64 KiB | 414 |
| headers | {crates/http/src/server/limits HEADERS_MAX}, together {crates/http/src/server/limits HEADER_BYTES_MAX} | 431 |
| request header timeout | {crates/http/src/server/limits HEAD_TIMEOUT} | closed |
| pause within a body | {crates/http/src/server/limits BODY_IDLE_TIMEOUT} | 408, closed |
| idle connection | {crates/http/src/server/limits KEEP_ALIVE_TIMEOUT} | closed |
| connections | `RNACOS_HTTP_CONNECTIONS_MAX`, and [a 10% reserve](../operations/overload.md#connections) | 503, closed |
| [expensive reads](../operations/overload.md#expensive-reads) | {crates/service/src/clients/expensive_reads MEMORY_BUDGET_BYTES} together | wait, then 503 |
| parameters | {crates/http/src/form PARAMETERS_MAX} | 400 |
| [values in JSON and lists](#values-in-a-request) | {proto/src/json_weight WEIGHT_MAX}; in the specification of an MCP server without its tools, or in an agent or skill card, {crates/service/src/ai OBJECT_WEIGHT_MAX} | 413 |
| page of a config's history; of `/v2/ns/service/list` | {crates/http/src/config/history PAGE_SIZE_MAX}; {crates/http/src/naming/v2 PAGE_SIZE_MAX} entries | truncated, as in Nacos |
| subscribers of a service in a list | {crates/service/src/naming/subscribers RESPONSE_BYTES_MAX} for each node, about 30,000 | 400 |
| instances found by a partial address | {crates/service/src/naming/find INSTANCES_MAX} | 400 |
| configs of a long poll | {crates/service/src/config/listen LISTENED_CONFIGS_MAX} | 400 |
| memory for listeners | [memory budget](../operations/capacity.md#memory-budgets); for one client 1/{crates/engine/src/push/listeners WATCHER_QUOTA_DIVISOR} of the remainder | 503 after 1 to 3 s |
";

const GRPC_LIMITS_TEMPLATE: &str = "\
| Item | Limit | When exceeded |
|---|---|---|
| connections | [memory budget](../operations/capacity.md#memory-budgets) or `RNACOS_GRPC_CONNECTIONS_MAX`, [a 10% reserve](../operations/overload.md#connections), and {crates/engine/src/listener peer_reserve} of other nodes | closed |
| concurrent requests of a connection | {crates/engine/src/listener streams_max} | stream rejected |
| concurrent requests of all connections | {crates/service/src/clients/load_monitor CONCURRENT_GRPC_REQUESTS_MAX} | error 503, not executed; [some requests are exempt](../operations/overload.md#exempt-requests) |
| [throttled](../operations/overload.md#throttling) requests of a connection | {crates/service/src/clients/admission QUEUED_PER_CONNECTION_MAX} | error 503, not executed |
| elements of a list; entries of a map | {proto/src/nacos/value LIST_ITEMS_MAX}; {proto/src/nacos/value MAP_ENTRIES_MAX} | error 502 |
| [values](#values-in-a-request) in a request | {proto/src/json_weight WEIGHT_MAX} | error 502 |
| request or response | {proto/src/grpc MESSAGE_BYTES_MAX}, uncompressed | gRPC status 8 |
| message on a client's stream | {proto/src/grpc MESSAGE_BYTES_MAX}, complete within {crates/grpc/src/body BODY_TIMEOUT} | closed |
| large or incomplete requests; incomplete stream messages from {crates/grpc/src/body RESERVATION_STEP_BYTES} | {crates/grpc/src/body CONNECTION_BODY_BYTES_MAX} for each connection, and the [request budget](../operations/capacity.md#memory-for-requests) | gRPC status 8; for streams, closed |
| request body timeout | {crates/grpc/src/body BODY_TIMEOUT} | gRPC status 4 |
| unread responses | {crates/grpc/src/session RESPONSES_BYTES_MAX}, {crates/grpc/src/session RESPONSE_TIMEOUT} | stream reset |
| unread pushes | {crates/grpc/src/message_queue QUEUED_BYTES_MAX} | pushed again later |
| headers | {crates/engine/src/listener header_bytes_max} | 431 |
| request before the connection setup | waits {crates/grpc/src/session REGISTRATION_TIMEOUT} | error: not registered |
";

const NAME_LIMITS_TEMPLATE: &str = "\
| Item | Limit |
|---|---|
| namespace ID | {crates/domain/src/model/validate NAMESPACE_ID_MAX} characters: letters, digits, `_`, `-` |
| Data ID; group | {crates/domain/src/model/validate DATA_ID_MAX}; {crates/domain/src/model/validate GROUP_MAX} characters: letters, digits, `_`, `-`, `.`, `:`; not `.` or `..` |
| service name | {crates/domain/src/model/validate SERVICE_NAME_MAX} characters of ASCII (any with `RNACOS_PARAM_CHECK=false`); no whitespace, no `@@`, no `@` at the start |
| cluster name | {crates/domain/src/model/validate CLUSTER_NAME_MAX} characters: letters, digits, `-`; in queries also `_` |
| content | {crates/domain/src/model/validate CONTENT_MAX}, or less with `RNACOS_CONFIG_MAX_CONTENT` |
| tag of a gray version | {crates/domain/src/model/validate TAG_MAX} characters |
| tags of a config | {crates/domain/src/model/validate tags}, of {crates/domain/src/model/validate tag} characters each |
| metadata of an instance or service | {crates/domain/src/model/validate METADATA_MAX} characters, names and values together, or `RNACOS_NAMING_METADATA_MAX` |
| namespaces | {crates/domain/src/namespace NAMESPACES_MAX} |
| namespaces in a chain of parents; descendants of a namespace | {crates/domain/src/namespace/links CHAIN_LENGTH_MAX}; {crates/domain/src/namespace/links DESCENDANTS_MAX} |
| gray versions of a config | {crates/domain/src/config/gray GRAY_VERSIONS_MAX} |
| secret name | {crates/domain/src/secret NAME_LENGTH_MAX} characters: letters, digits, `_`, `-`, `.` |
| value of a secret | {crates/domain/src/secret VALUE_BYTES_MAX}; content with the values of its secrets, {crates/settings/src/lib CONTENT_BYTES_MAX} |
| secrets of a config | {crates/domain/src/secret SECRETS_PER_CONFIG_MAX} |
| versions of a secret | the newest {crates/domain/src/secret RETAINED_RECENT_VERSIONS}, and those that are released or pinned; {crates/domain/src/secret VERSIONS_MAX} in total |
| key file for secrets | {crates/engine/src/secret_keys FILE_BYTES_MAX} |
| configs in one long poll | {crates/service/src/config/listen LISTENED_CONFIGS_MAX} |
| patterns of a connection; names that match one | {crates/service/src/fuzzy PATTERNS_MAX}; {crates/engine/src/push/patterns MATCHES_PER_PATTERN_MAX} |
| gRPC message | {proto/src/grpc MESSAGE_BYTES_MAX}, so larger content requires HTTP |
| history | {src/server/tasks/retention HISTORY_RETENTION_MS}, and `RNACOS_CONFIG_HISTORY_MAX` entries of a config |
";

const INTERNAL_LIMITS_TEMPLATE: &str = "\
| Log and state | Limit | When exceeded |
|---|---|---|
| operations in flight on a node | {crates/engine/src/consensus/pending PENDING_OPERATIONS_MAX} and {crates/engine/src/consensus/pending PENDING_BYTES_MAX} | rejected `Overloaded` (503), nothing written |
| uncommitted bytes of a leader | {raft/src/config uncommitted_bytes_max} | rejected `Overloaded` |
| one entry | {raft/src/config entry_bytes_max} | rejected `TooLarge` |
| bytes queued for applying | {raft/src/config unapplied_bytes_max} | the rest waits, until the limits above reject writes |
| appends in flight to a follower | {raft/src/config inflight_count_max} and {raft/src/config inflight_bytes_max} | the follower gets more when it responds |
| reads waiting for a leader's first commit | {raft/src/config readers_max}, for two election timeouts | the caller must retry |
| log kept for slow followers | {raft/src/config retained_bytes_max} for one that does not respond; up to a third of the free space for one that does | the follower gets a snapshot |

| Clients and registry | Limit | When exceeded |
|---|---|---|
| configs watched by one connection | {crates/service/src/config/watch WATCHED_CONFIGS_MAX}, and the [memory for listeners](#http) | rejected (503) |
| unacknowledged config notifications | {crates/engine/src/push/outbox UNACKED_PUSHES_MAX} per connection | the rest waits for an acknowledgement or its timeout ({crates/grpc/src/handlers/config/listen ACK_TIMEOUT}) |
| watched patterns | {crates/service/src/fuzzy PATTERNS_MAX} per connection, {crates/engine/src/push/patterns PATTERNS_MAX} distinct patterns per node; {crates/engine/src/push/patterns MATCHES_PER_PATTERN_MAX} matches each | error 50310; additional matches omitted, 50311 |
| memory for service subscriptions | [memory budget](../operations/capacity.md#memory-budgets); a client gets 1/{crates/engine/src/push/listeners WATCHER_QUOTA_DIVISOR} of the remainder | rejected (503) |
| subscriptions; instances of one connection | {crates/service/src/naming/client SUBSCRIPTIONS_PER_CONNECTION_MAX}; {crates/service/src/naming/client INSTANCES_PER_CONNECTION_MAX} | rejected (503), nothing changed |
| instances of one batch | {crates/service/src/naming/client BATCH_INSTANCES_MAX} | rejected (400), nothing changed |
| instances of all nodes, with metadata and operator settings | [memory budget](../operations/capacity.md#memory-budgets) | writes that need more memory are rejected (503), nothing changed |
| forwarded requests without a response | {crates/engine/src/discovery/network PENDING_FORWARDS_MAX} and {crates/engine/src/discovery/network PENDING_METADATA_BYTES_MAX} of metadata per node, {crates/engine/src/discovery/network FORWARD_TIMEOUT} each | handled on this node |
| unacknowledged service lists | {crates/service/src/naming/watch UNACKNOWLEDGED_BYTES_MAX} per client, or one list | the rest waits and is sent in its newest state |
| UDP subscriptions | {crates/engine/src/push/udp SUBSCRIBERS_MAX} and {crates/engine/src/push/udp NAME_BYTES_MAX} of names per node, {crates/engine/src/push/udp SUBSCRIPTIONS_PER_ADDRESS_MAX} per address; one datagram in {crates/engine/src/push/udp MIN_PUSH_INTERVAL}, with {crates/engine/src/push/udp SEND_ATTEMPTS_MAX} attempts | not notified; the client polls |
| health checks in flight | {crates/engine/src/probe/runner CONCURRENT_CHECKS_MAX} per node, {crates/engine/src/probe/prober LOOKUPS_MAX} of them resolving a name; {crates/engine/src/probe/prober CONNECT_TIMEOUT} to connect, {crates/engine/src/probe/prober RESPONSE_TIMEOUT} and {crates/engine/src/probe/prober RESPONSE_BYTES_MAX} for a response | the others wait |
| metadata that operators set for an instance | {crates/domain/src/state OVERRIDE_METADATA_BYTES_MAX} | rejected (21004) |
| a member's response to an operator's query | {crates/service/src/peer_queries PEER_QUERY_TIMEOUT} and {crates/engine/src/cluster/limits CALL_REPLY_BYTES_MAX}; of these {crates/service/src/naming/subscribers RESPONSE_BYTES_MAX} for subscribers, {crates/service/src/config/listeners RESPONSE_BYTES_MAX} for an address's configs | the member counts as unresponsive; additional subscribers are only counted, additional configs omitted |
| instances in a health query to other nodes | {crates/service/src/naming/health QUERIED_INSTANCES_MAX} in a request | additional instances show only the local state |
| clients of one address that are queried for their cached configs | {crates/grpc/src/config_metrics CLIENTS_MAX}, {crates/grpc/src/config_metrics RESPONSE_TIMEOUT} each, {crates/grpc/src/config_metrics RESPONSES_BYTES_MAX} together | the others are omitted |
";

const LANE_LIMITS_TEMPLATE: &str = "\
| Lane | Traffic | Queue | Connected |
|---|---|---|---|
| control | heartbeats, votes, acknowledgements, ReadIndex, snapshot replies | {crates/engine/src/cluster/limits CONTROL_QUEUE_BYTES} | always |
| log | appends, forwarded proposals | {crates/engine/src/cluster/limits LOG_QUEUE_BYTES} | always |
| bulk | snapshot chunks | {crates/engine/src/cluster/limits SNAPSHOT_QUEUE_BYTES} | on demand; closed after {crates/engine/src/cluster/limits ON_DEMAND_IDLE_TIMEOUT} without a message |
";

const PEER_LINK_LIMITS_TEMPLATE: &str = "\
| Link | Traffic | Queue | When the queue is full |
|---|---|---|---|
| `Distro` | records | {crates/engine/src/cluster/limits DISTRO_QUEUE_BYTES} | the sender restarts the link from what the peer has confirmed |
| `Forward` | clients' requests for the responsible node | {crates/engine/src/cluster/limits FORWARD_QUEUE_BYTES} | the receiving node handles the request itself |
";

const AI_LIMITS_TEMPLATE: &str = "\
| Item | Limit |
|---|---|
| tools of a version | {crates/domain/src/model/validate CONTENT_MAX} |
| template of a prompt | {crates/domain/src/ai/prompt TEMPLATE_BYTES_MAX} |
| skill | {crates/domain/src/ai/skill FILES_MAX} files, {crates/domain/src/ai/skill ZIP_BYTES_MAX} compressed, {crates/domain/src/ai/skill UNPACKED_BYTES_MAX} uncompressed; no links, and no paths outside its directory |
| versions of a prompt or skill | {crates/domain/src/ai/prompts_and_skills VERSIONS_MAX} |
| skill uploads extracted concurrently | {crates/service/src/ai/prompts_and_skills CONCURRENT_UPLOADS_MAX}; others are rejected (503) |
";
