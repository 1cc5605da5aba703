//! Name, type and description of every metric. The table in docs/metrics.md is generated from this file.

/// Type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Counter: never decreases while the process runs.
    Counter,
    /// Gauge: can rise and fall.
    Gauge,
    /// Histogram: buckets, sum and count.
    Histogram,
    /// Summary: sum and count.
    Summary,
}

impl Kind {
    /// Name of the type in the Prometheus text format.
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram => "histogram",
            Kind::Summary => "summary",
        }
    }
}

/// A metric. All its time series share these fields.
#[derive(Clone, Copy, Debug)]
pub struct Family {
    /// Name. Its last word is the unit.
    pub name: &'static str,
    /// Type.
    pub kind: Kind,
    /// Description in one sentence.
    pub help: &'static str,
}

macro_rules! families {
    ($($(#[$doc:meta])* $constant:ident = $kind:ident $name:literal $help:literal;)*) => {
        $(
            #[doc = $help]
            pub const $constant: Family = Family { name: $name, kind: Kind::$kind, help: $help };
        )*
        /// All metrics, in the order in which they are shown.
        pub const FAMILIES: &[Family] = &[$($constant),*];
    };
}

families! {
    BUILD = Gauge "rnacos_build_info" "Always 1. The label has the version.";
    UPTIME = Gauge "rnacos_uptime_seconds" "Time since the server started.";
    CAPACITY_USED = Gauge "rnacos_capacity_used" "Part of a limit that is in use, from 0 to 1. The label `of` is `memory`, `connections`, `registry`, `listeners` (with subscriptions) or `answers`.";
    HTTP_REQUESTS = Counter "rnacos_http_requests_total" "Answered HTTP requests, by route and status class.";
    HTTP_DURATION = Histogram "rnacos_http_request_duration_seconds" "Time from the parsed request head to the complete answer, by route.";
    HTTP_IN_FLIGHT = Gauge "rnacos_http_requests_in_flight" "HTTP requests being served.";
    HTTP_CONNECTIONS = Gauge "rnacos_http_connections" "Open HTTP connections.";
    HTTP_CONNECTIONS_REFUSED = Counter "rnacos_http_connections_refused_total" "HTTP connections refused because too many were open.";
    HTTP_ACCEPT_ERRORS = Counter "rnacos_http_accept_errors_total" "HTTP connections that could not be accepted, for example because file descriptors ran out.";
    HTTP_PANICS = Counter "rnacos_http_panics_total" "HTTP requests whose handler panicked. They were answered with 500.";
    GRPC_REQUESTS = Counter "rnacos_grpc_requests_total" "Answered unary gRPC requests, by type and result.";
    GRPC_DURATION = Histogram "rnacos_grpc_request_duration_seconds" "Time from the complete request to the complete answer, by type.";
    GRPC_IN_FLIGHT = Gauge "rnacos_grpc_requests_in_flight" "Unary gRPC requests being served.";
    GRPC_CONNECTIONS = Gauge "rnacos_grpc_connections" "Open connections of the gRPC port, by kind: registered clients, other nodes, and connections that are neither.";
    GRPC_ACCEPTED = Counter "rnacos_grpc_connections_accepted_total" "Connections accepted on the gRPC port.";
    GRPC_CONNECTIONS_REFUSED = Counter "rnacos_grpc_connections_refused_total" "Refused connections of the gRPC port, by reason: too many connections, no HTTP/2, clear text although clients must use TLS, or no client certificate.";
    GRPC_ACCEPT_ERRORS = Counter "rnacos_grpc_accept_errors_total" "Connections that the gRPC port could not accept, for example because file descriptors ran out.";
    GRPC_OVERRUN = Counter "rnacos_grpc_requests_refused_total" "gRPC requests refused because too many requests, or too many bytes, were being processed.";
    GRPC_MALFORMED = Counter "rnacos_grpc_malformed_total" "gRPC requests and stream messages that could not be decoded.";
    GRPC_SETUPS = Counter "rnacos_grpc_setups_total" "Connection setups of clients, by result.";
    GRPC_PANICS = Counter "rnacos_grpc_panics_total" "gRPC requests whose handler panicked. They were answered with 500.";
    GRPC_PUSHES = Counter "rnacos_grpc_pushes_total" "Messages pushed to clients, including retries.";
    GRPC_PUSH_RESULTS = Counter "rnacos_grpc_push_results_total" "Pushes that need an acknowledgement, by result.";
    GRPC_PUSH_RETRIES = Counter "rnacos_grpc_push_retries_total" "Pushes repeated after a failure, or because the client did not fetch the change.";
    GRPC_PUSHES_GIVEN_UP = Counter "rnacos_grpc_pushes_given_up_total" "Pushes that failed after the last retry. The connection is closed.";
    GRPC_DETECTIONS = Counter "rnacos_grpc_detections_total" "Probes sent to silent clients to check whether they are alive.";
    GRPC_DETECTION_CLOSES = Counter "rnacos_grpc_detection_closes_total" "Client connections closed because the client did not answer a probe, or did not read.";
    GRPC_RESETS = Counter "rnacos_grpc_resets_total" "Clients asked to move to another node.";
    RAFT_TERM = Gauge "rnacos_raft_term" "Current term.";
    RAFT_ROLE = Gauge "rnacos_raft_role" "1 for the current role of this node, 0 for the other roles.";
    RAFT_LEADER = Gauge "rnacos_raft_leader" "Node id of the leader. 0: no known leader.";
    RAFT_LAST = Gauge "rnacos_raft_last_index" "Index of the last log entry.";
    RAFT_DURABLE = Gauge "rnacos_raft_durable_index" "Index of the last log entry that is on the disk of this node.";
    RAFT_COMMITTED = Gauge "rnacos_raft_committed_index" "Index of the last log entry that this node knows to be committed.";
    RAFT_APPLIED = Gauge "rnacos_raft_applied_index" "Index of the last log entry that this node has applied.";
    RAFT_BASE = Gauge "rnacos_raft_base_index" "Index before the first log entry that this node still has.";
    RAFT_UNCOMMITTED = Gauge "rnacos_raft_uncommitted_bytes" "Bytes of log entries that this leader has appended but that are not committed.";
    RAFT_MEMBERS = Gauge "rnacos_raft_members" "Members of the cluster, by kind.";
    REPLICA_STATE = Gauge "rnacos_replica_state" "1 for the state of this node: starting, current, lagging or isolated.";
    CLOCK_MISMATCH = Gauge "rnacos_clock_mismatch" "1: the clock of this node is more than 60 s away from that of a member, and no majority agrees. 2: it is that far from a majority. Otherwise 0.";
    RAFT_SUSPECT = Gauge "rnacos_raft_suspect" "1 while this node may have lost part of its log. It then counts for no majority.";
    RAFT_CONFLICT = Gauge "rnacos_raft_conflict" "1 while this node has committed entries that its leader does not have. The log has details.";
    RAFT_ELECTIONS = Counter "rnacos_raft_elections_total" "Elections this node has started.";
    RAFT_ELECTIONS_WON = Counter "rnacos_raft_elections_won_total" "Elections this node has won.";
    RAFT_LEADERLESS = Counter "rnacos_raft_leaderless_seconds_total" "Time during which this node knew no leader.";
    RAFT_LEADER_CHANGES = Counter "rnacos_raft_leader_changes_total" "Leader changes that this node has seen.";
    RAFT_SNAPSHOTS = Counter "rnacos_raft_snapshots_installed_total" "Snapshots this node has installed.";
    RAFT_SNAPSHOTS_MADE = Counter "rnacos_raft_snapshots_made_total" "Snapshots this node has made for members that are far behind.";
    RAFT_SNAPSHOTS_REFUSED = Counter "rnacos_raft_snapshots_refused_total" "Snapshots this node has received damaged and refused. It requests them again.";
    RAFT_PEER_MATCHED = Gauge "rnacos_raft_peer_matched_index" "Index of the last log entry known to be on the disk of another node (leader only).";
    RAFT_PEER_INFLIGHT = Gauge "rnacos_raft_peer_inflight" "Append messages to another node that are not answered (leader only).";
    RAFT_PEER_ACTIVE = Gauge "rnacos_raft_peer_active" "1 if the other node has answered within the last election timeout (leader only).";
    RAFT_PEER_SNAPSHOT = Gauge "rnacos_raft_peer_takes_snapshot" "1 while another node is being sent a snapshot (leader only).";
    STATE_DIFFERS = Gauge "rnacos_state_differs" "Members whose data differ from the data of this node after the same log entry.";
    STATE_COMPARED = Gauge "rnacos_state_compared_timestamp_seconds" "Unix time at which this node last compared its data with another member. 0: never.";
    PEER_CONNECTED = Gauge "rnacos_peer_connected" "1 while there is a connection to another node, by lane: control (heartbeats, votes, acknowledgements), log, bulk (snapshots, connected only when needed).";
    PEER_QUEUE = Gauge "rnacos_peer_queue_bytes" "Bytes waiting to be sent to another node, by lane.";
    PEER_SENT_MESSAGES = Counter "rnacos_peer_sent_messages_total" "Messages sent to another node, by lane.";
    PEER_SENT_BYTES = Counter "rnacos_peer_sent_bytes_total" "Bytes sent to another node, by lane.";
    PEER_DROPPED = Counter "rnacos_peer_dropped_messages_total" "Messages to another node that were dropped because there was no connection or the queue was full. Raft sends them again.";
    PEER_CONNECTS = Counter "rnacos_peer_connects_total" "Connections opened to another node, by lane.";
    PEER_FAILED_DIALS = Counter "rnacos_peer_failed_dials_total" "Failed attempts to connect to another node.";
    PEER_UNKNOWN = Counter "rnacos_peer_unknown_messages_total" "Messages dropped because the address of the receiving node was unknown.";
    PEER_CLEAR_TEXT = Gauge "rnacos_peer_clear_text" "1 if connections with another node use clear text, although this node prefers TLS and both have a certificate.";
    CERTIFICATE_EXPIRES = Gauge "rnacos_certificate_expires_timestamp_seconds" "Unix time at which a certificate that this node uses ends, by port, kind (server, client_authority), subject, and place in its file.";
    CERTIFICATE_NOTICE = Gauge "rnacos_certificate_notice_timestamp_seconds" "Unix time from which this node announces the end of a certificate: 14 days before it, or after two thirds of a shorter life than 42 days.";
    CERTIFICATE_UNUSABLE = Gauge "rnacos_certificate_files_unusable" "1 while the present contents of certificate files cannot be used, and the node keeps what it has read before.";
    API_TOKEN_EXPIRES = Gauge "rnacos_api_token_expires_timestamp_seconds" "Unix time at which an API token ends.";
    API_TOKEN_NOTICE = Gauge "rnacos_api_token_notice_timestamp_seconds" "Unix time from which this node announces the end of an API token.";
    QUEUE_LENGTH = Gauge "rnacos_queue_length" "Length of an internal queue: peer_messages (batches), requests, completions, log (writes), apply (ranges of entries), load (reads of the log).";
    INBOX_BYTES = Gauge "rnacos_peer_messages_waiting_bytes" "Bytes of messages received from other nodes that wait to be processed.";
    INBOX_DROPPED = Counter "rnacos_peer_messages_dropped_total" "Messages received from other nodes and dropped because too many were waiting. Raft sends them again.";
    FEATURE_LEVEL = Gauge "rnacos_feature_level" "Feature level of the cluster. It rises when the versions of all members support the next level.";
    FEATURE_LEVEL_KNOWN = Gauge "rnacos_feature_level_known" "Highest feature level that the version of this node supports.";
    PENDING_OPERATIONS = Gauge "rnacos_pending_operations" "Writes of clients of this node that are not applied.";
    PENDING_BYTES = Gauge "rnacos_pending_bytes" "Bytes of the writes of clients of this node that are not applied.";
    DISK_SPACE = Gauge "rnacos_disk_space" "Free space on the data volume. 0: enough, 1: low (writes are refused unless a majority has space), 2: critical (deletes are refused too).";
    LOG_FAILED = Gauge "rnacos_log_failed" "1 after a failed write or sync of the log. The node is then read-only and stops.";
    LOG_SYNCS = Counter "rnacos_log_syncs_total" "Syncs of the log.";
    LOG_SYNC_DURATION = Histogram "rnacos_log_sync_duration_seconds" "Time to write and sync a batch of the log.";
    LOG_BATCH = Histogram "rnacos_log_batch_entries" "Log entries in one synced batch.";
    LOG_ENTRIES = Counter "rnacos_log_entries_total" "Log entries written and synced.";
    LOG_BYTES = Counter "rnacos_log_bytes_total" "Bytes of log entries written and synced.";
    LOG_MARKS = Counter "rnacos_log_mark_writes_total" "Writes of the mark file, which records how far the log is synced.";
    BACKUP_TIME = Gauge "rnacos_backup_last_success_timestamp_seconds" "Unix time at which the last successful scheduled backup of this node began (RNACOS_BACKUP_DIR). 0: none so far. NaN: this node makes no backups.";
    FOLLOW_LAG = Gauge "rnacos_follow_lag_seconds" "Time since this cluster and the registry that it follows were compared completely. NaN: it follows none, or has paused.";
    FOLLOW_COPIES = Gauge "rnacos_follow_copies" "Copies of instances that are registered on the other side, here and in the followed registry.";
    FOLLOW_WAITING = Gauge "rnacos_follow_waiting_removals" "Removals on one side that are not carried out on the other yet.";
    WEBHOOKS_STOPPED = Gauge "rnacos_webhooks_stopped" "Webhooks that the server has given up, because their receivers have accepted no message for a day.";
    FOLLOW_STALE = Gauge "rnacos_follow_stale_copies" "Copies of instances, and of read-only configs, that may be outdated, because the followed registry does not answer.";
    FOLLOW_DIFFERENCES = Gauge "rnacos_follow_differences" "Services and configs of which applications have got something else here than in the followed registry for ten seconds.";
    FOLLOW_STANDSTILL = Gauge "rnacos_follow_standstill_seconds" "Time for which copying from and to the followed registry has stood still. 0 below five seconds.";
    FOLLOW_HALTED = Gauge "rnacos_follow_halted" "1 if following has paused by itself, because the other site was restored or another cluster has taken over.";
    BACKUP_FAILURES = Counter "rnacos_backup_failures_total" "Failed scheduled backups of this node.";
    DISK_FREE = Gauge "rnacos_disk_free_bytes" "Free bytes on the data volume.";
    TABLES_DAMAGED = Gauge "rnacos_tables_damaged" "Files of the log and the state of this node that are missing or do not match their checksums.";
    TABLES_VERIFIED = Gauge "rnacos_tables_verified_timestamp_seconds" "Unix time at which this node last finished comparing all its tables with their checksums. 0: not since its start.";
    CONFIGS = Gauge "rnacos_configs" "Configs on this node.";
    CONFIG_VARIANTS = Gauge "rnacos_config_variant_keys" "Configs with beta, tag or other variants.";
    NAMESPACES = Gauge "rnacos_namespaces" "Namespaces created by users.";
    NAMING_READY = Gauge "rnacos_naming_ready" "1 while this node answers reads of the service registry. 0 while it loads the registry, or waits for clients after a restart.";
    NAMING_SERVICES = Gauge "rnacos_naming_services" "Services that lists show: those with an instance, and those that an operator has created.";
    NAMING_INSTANCES = Gauge "rnacos_naming_instances" "Instances of all services, including unhealthy and disabled ones.";
    NAMING_OWN_RECORDS = Gauge "rnacos_naming_own_records" "Instance records that this node has written, including deregistrations.";
    NAMING_KEPT = Gauge "rnacos_naming_kept_instances" "Instances that this node keeps because their proxy has failed, until their clients register again (RNACOS_NAMING_KEEP_LOST).";
    NAMING_COPIES = Gauge "rnacos_naming_copies" "Copies of instance records of other nodes.";
    NAMING_ANSWER_BYTES = Gauge "rnacos_naming_answer_bytes" "Bytes of cached service lists.";
    NAMING_WIDE_LIST = Gauge "rnacos_naming_wide_list_bytes" "Size of each list of instances from 3 MiB on that clients of this node have read, by namespace and service.";
    NAMING_UDP = Gauge "rnacos_naming_udp_subscriptions" "Subscriptions of clients that are notified over UDP.";
    NAMING_FORWARDED = Gauge "rnacos_naming_forwarded_in_flight" "HTTP writes being forwarded to the node that is responsible for the service.";
    DISTRO_PEERS = Gauge "rnacos_distro_peers" "Nodes with which this node exchanges instances.";
    DISTRO_BEHIND = Gauge "rnacos_distro_unconfirmed" "Changes of instances on this node that the slowest other node has not confirmed.";
    DISTRO_ABSENT = Gauge "rnacos_distro_absent_origins" "Unreachable nodes whose instance records are still kept.";
    PUSH_WAITING = Gauge "rnacos_config_listeners_waiting" "Clients that wait for changes of configs: long polls, and gRPC connections that have listened or are expected to.";
    PUSH_KEYS = Gauge "rnacos_config_listened_keys" "Configs with at least one listener on this node.";
    PUSH_WATCHES = Gauge "rnacos_config_watches" "Pairs of a waiting client and a config that it listens to.";
    PUSH_NOTIFICATIONS = Counter "rnacos_config_notifications_total" "Changed configs named in answers to listeners.";
    PUSH_REFUSED = Counter "rnacos_config_listeners_refused_total" "Listeners refused because there were too many listened configs.";
    PUSH_DELAY = Histogram "rnacos_config_notification_delay_seconds" "Time from applying a change on this node to the answer that names it, for listeners that were waiting.";
    NAMING_CLIENTS = Gauge "rnacos_naming_clients" "gRPC clients on this node that have registered or subscribed.";
    NAMING_SUBSCRIBED = Gauge "rnacos_naming_subscribed_services" "Services with at least one subscriber on this node.";
    NAMING_SUBSCRIPTIONS = Gauge "rnacos_naming_subscriptions" "Pairs of a client and a service that it subscribes to.";
    NAMING_PUSHES = Counter "rnacos_naming_pushes_total" "Pushes of services to subscribers, by result. Failed pushes are repeated.";
    NAMING_SUBSCRIBERS_REFUSED = Counter "rnacos_naming_subscriptions_refused_total" "Subscriptions refused because there were too many.";
    NAMING_PUSH_DELAY = Histogram "rnacos_naming_push_delay_seconds" "Time from a change of a service on this node to the push.";
    NAMING_PUSH_COST = Histogram "rnacos_naming_push_cost_seconds" "Time from the push of a service to its acknowledgement.";
    DNS_QUESTIONS = Counter "rnacos_dns_questions_total" "Messages to the DNS port, by `transport` and `result`. docs/dns.md explains the results.";
    DNS_CONNECTIONS = Gauge "rnacos_dns_connections" "Open TCP connections to the DNS port.";
    DNS_EVICTED = Counter "rnacos_dns_connections_evicted_total" "TCP connections to the DNS port that were closed to make room for new ones.";
    NACOS_MONITOR = Gauge "nacos_monitor" "Metrics of this node under their names in Nacos (labels `module` and `name`), for dashboards made for Nacos.";
    NACOS_CONFIG_SUBSCRIBER = Gauge "nacos_config_subscriber" "Clients of this node that listen to configs, as in Nacos: by long polls (`version=\"v1\"`) or over gRPC (`v2`).";
    NACOS_HTTP = Summary "http_server_requests_seconds" "Answered HTTP requests, by route, as in Nacos.";
    NACOS_GRPC = Summary "grpc_server_requests_seconds" "Answered unary gRPC requests, by type, as in Nacos.";
    PROCESS_CPU = Counter "process_cpu_seconds_total" "User and system CPU time.";
    PROCESS_RSS = Gauge "process_resident_memory_bytes" "Resident memory.";
    PROCESS_VSIZE = Gauge "process_virtual_memory_bytes" "Virtual memory.";
    PROCESS_FDS = Gauge "process_open_fds" "Open file descriptors.";
    PROCESS_FDS_MAX = Gauge "process_max_fds" "Limit of open file descriptors.";
    PROCESS_THREADS = Gauge "process_threads" "Threads.";
    SYSTEM_CPU = Gauge "system_cpu_usage" "Share of the machine's CPU time that was used since the previous reading, from 0 to 1, as in Nacos.";
    SYSTEM_LOAD = Gauge "system_load_average_1m" "Load average of the machine during the last minute, as in Nacos.";
    REFUSABLE = Counter "rnacos_requests_without_rights_total" "Requests of applications that were served although a login would refuse them (RNACOS_ENABLE_OPEN_API_AUTH=observe).";
    REFUSED = Counter "rnacos_requests_refused_total" "Requests of applications that were refused for lack of a login or a permission. `rnacos clients --refused` names the clients.";
    BUSIEST_CLIENT = Gauge "rnacos_busiest_client_requests_per_second" "Requests per second of the client that sent the most during the last complete minute. `rnacos clients` names it.";
    PRESSURE = Gauge "rnacos_pressure" "1 while this node has more work than it can do at once, and may slow its busiest clients down. Otherwise 0.";
    DELAYED = Counter "rnacos_requests_delayed_total" "Requests that had to wait, by reason: `pressure`, a `limit`, or a place for an `expensive` read. `observed` counts those that a limit would delay. `rnacos clients` names the clients.";
    SHED = Counter "rnacos_requests_shed_total" "Requests and connections that got 503 because they would have waited too long, by the same reasons.";
    LOG_LINES_DROPPED = Counter "rnacos_log_lines_dropped_total" "Log lines dropped because standard error was blocked.";
}

/// Renders all metrics as a Markdown table.
pub fn markdown() -> String {
    let mut text = String::from("| Metric | Kind | Meaning |\n|---|---|---|\n");
    for family in FAMILIES {
        text.push_str(&format!(
            "| `{}` | {} | {} |\n",
            family.name,
            family.kind.as_str(),
            family.help
        ));
    }
    text
}
