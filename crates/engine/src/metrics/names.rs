//! Name, type and description of every metric. The table in docs/reference/metrics.md is generated from this file.

/// Type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Counter: never decreases while the process runs.
    Counter,
    /// Gauge: can increase and decrease.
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

/// A metric family. All its time series share these fields.
#[derive(Clone, Copy, Debug)]
pub struct Family {
    /// Name of the metric. Its suffix is the unit.
    pub name: &'static str,
    /// Type of the metric.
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
    BUILD = Gauge "rnacos_build_info" "Always 1. The label contains the server version.";
    UPTIME = Gauge "rnacos_uptime_seconds" "Time since the server started.";
    CAPACITY_USED = Gauge "rnacos_capacity_used" "Fraction of a capacity limit in use, from 0 to 1. The label `of` is `memory`, `connections`, `registry`, \
         `listeners` (including subscriptions) or `answers` (the response cache).";
    HTTP_REQUESTS = Counter "rnacos_http_requests_total" "Completed HTTP requests, by route and status class.";
    HTTP_DURATION = Histogram "rnacos_http_request_duration_seconds" "Time from parsing the request headers to completing the response, by route.";
    HTTP_IN_FLIGHT = Gauge "rnacos_http_requests_in_flight" "HTTP requests being served.";
    HTTP_CONNECTIONS = Gauge "rnacos_http_connections" "Open HTTP connections.";
    HTTP_CONNECTIONS_REFUSED = Counter "rnacos_http_connections_refused_total" "HTTP connections rejected because too many were open.";
    HTTP_ACCEPT_ERRORS = Counter "rnacos_http_accept_errors_total" "HTTP connections that could not be accepted, for example because file descriptors ran out.";
    HTTP_PANICS = Counter "rnacos_http_panics_total" "HTTP requests whose handler panicked. They returned status 500.";
    GRPC_REQUESTS = Counter "rnacos_grpc_requests_total" "Completed unary gRPC requests, by type and result.";
    GRPC_DURATION = Histogram "rnacos_grpc_request_duration_seconds" "Time from receiving the complete request to completing the response, by gRPC request type.";
    GRPC_IN_FLIGHT = Gauge "rnacos_grpc_requests_in_flight" "Unary gRPC requests being served.";
    GRPC_CONNECTIONS = Gauge "rnacos_grpc_connections" "Open connections on the gRPC port, by kind: registered clients, peers, and others.";
    GRPC_ACCEPTED = Counter "rnacos_grpc_connections_accepted_total" "Connections accepted on the gRPC port.";
    GRPC_CONNECTIONS_REFUSED = Counter "rnacos_grpc_connections_refused_total" "Connections rejected on the gRPC port, by reason: too many connections, not HTTP/2, plaintext when TLS is \
         required, or no client certificate.";
    GRPC_ACCEPT_ERRORS = Counter "rnacos_grpc_accept_errors_total" "Connections that the gRPC port could not accept, for example because file descriptors ran out.";
    GRPC_OVERRUN = Counter "rnacos_grpc_requests_refused_total" "gRPC requests rejected because too many requests or bytes were in flight.";
    GRPC_MALFORMED = Counter "rnacos_grpc_malformed_total" "gRPC requests and stream messages that could not be decoded.";
    GRPC_SETUPS = Counter "rnacos_grpc_setups_total" "gRPC connection setup requests from clients, by result.";
    GRPC_PANICS = Counter "rnacos_grpc_panics_total" "gRPC requests whose handler panicked. They returned error code 500.";
    GRPC_PUSHES = Counter "rnacos_grpc_pushes_total" "Messages pushed to clients, including retries.";
    GRPC_PUSH_RESULTS = Counter "rnacos_grpc_push_results_total" "Pushes to gRPC clients that require an \
        acknowledgement, by result.";
    GRPC_PUSH_RETRIES = Counter "rnacos_grpc_push_retries_total" "Pushes retried after a failure, or because the client did not fetch the change.";
    GRPC_PUSHES_GIVEN_UP = Counter "rnacos_grpc_pushes_given_up_total" "Pushes that failed after the last retry. The connection is closed.";
    GRPC_DETECTIONS = Counter "rnacos_grpc_detections_total" "Liveness probes sent to idle clients.";
    GRPC_DETECTION_CLOSES = Counter "rnacos_grpc_detection_closes_total" "Client connections closed because the client did not respond to a probe, or stopped reading.";
    GRPC_RESETS = Counter "rnacos_grpc_resets_total" "Clients asked to reconnect to another node.";
    RAFT_TERM = Gauge "rnacos_raft_term" "Current term.";
    RAFT_ROLE = Gauge "rnacos_raft_role" "1 for the current raft role of this node, 0 for the other roles.";
    RAFT_LEADER = Gauge "rnacos_raft_leader" "Node ID of the leader, or 0 if no leader is known.";
    RAFT_LAST = Gauge "rnacos_raft_last_index" "Index of the last log entry.";
    RAFT_DURABLE = Gauge "rnacos_raft_durable_index" "Index of the last log entry persisted on this node.";
    RAFT_COMMITTED = Gauge "rnacos_raft_committed_index" "Index of the last log entry that this node knows to be committed.";
    RAFT_APPLIED = Gauge "rnacos_raft_applied_index" "Index of the last log entry that this node has applied.";
    RAFT_BASE = Gauge "rnacos_raft_base_index" "Index of the last log entry that this node has removed by compaction.";
    RAFT_UNCOMMITTED = Gauge "rnacos_raft_uncommitted_bytes" "Bytes of log entries that this leader has appended but not yet committed.";
    RAFT_MEMBERS = Gauge "rnacos_raft_members" "Members of the cluster, by kind: `voter`, or `other` for non-voting \
        members.";
    REPLICA_STATE = Gauge "rnacos_replica_state" "Replication state of this node (starting, current, lagging or isolated): 1 for the active state, 0 for the others.";
    CLOCK_MISMATCH = Gauge "rnacos_clock_mismatch" "Clock skew status. 1: this node's clock differs from another \
        member's by over 60 s, and no majority agrees on the time. 2: it differs from the majority by over 60 s. \
        Otherwise 0.";
    RAFT_SUSPECT = Gauge "rnacos_raft_suspect" "1 while this node may have lost part of its log. It does not count toward a quorum during that time.";
    RAFT_CONFLICT = Gauge "rnacos_raft_conflict" "1 while this node has committed entries that the leader does not have. See the server log for details.";
    RAFT_ELECTIONS = Counter "rnacos_raft_elections_total" "Elections this node has started.";
    RAFT_ELECTIONS_WON = Counter "rnacos_raft_elections_won_total" "Elections this node has won.";
    RAFT_LEADERLESS = Counter "rnacos_raft_leaderless_seconds_total" "Time during which this node had no known leader.";
    RAFT_LEADER_CHANGES = Counter "rnacos_raft_leader_changes_total" "Leader changes that this node has seen.";
    RAFT_SNAPSHOTS = Counter "rnacos_raft_snapshots_installed_total" "Snapshots this node has installed.";
    RAFT_SNAPSHOTS_MADE = Counter "rnacos_raft_snapshots_made_total" "Snapshots this node has created for members that are far behind.";
    RAFT_SNAPSHOTS_REFUSED = Counter "rnacos_raft_snapshots_refused_total" "Corrupt snapshots this node has received and rejected. It requests them again.";
    RAFT_PEER_MATCHED = Gauge "rnacos_raft_peer_matched_index" "Index of the last log entry known to be persisted on a peer (leader only).";
    RAFT_PEER_INFLIGHT = Gauge "rnacos_raft_peer_inflight" "Unacknowledged append messages sent to a peer (leader only).";
    RAFT_PEER_ACTIVE = Gauge "rnacos_raft_peer_active" "1 if the peer has responded within the last election timeout (leader only).";
    RAFT_PEER_SNAPSHOT = Gauge "rnacos_raft_peer_takes_snapshot" "1 while a snapshot is being sent to a peer (leader only).";
    STATE_DIFFERS = Gauge "rnacos_state_differs" "Members whose data differs from that of this node at the same log index.";
    STATE_COMPARED = Gauge "rnacos_state_compared_timestamp_seconds" "Unix time at which this node last compared its data with another member. 0: never.";
    PEER_CONNECTED = Gauge "rnacos_peer_connected" "1 while connected to a peer, by lane (connection type): control (heartbeats, votes, \
         acknowledgements), log, bulk (snapshots, connected on demand).";
    PEER_QUEUE = Gauge "rnacos_peer_queue_bytes" "Bytes waiting to be sent to a peer, by lane (connection type).";
    PEER_SENT_MESSAGES = Counter "rnacos_peer_sent_messages_total" "Messages sent to a peer, by lane (connection type).";
    PEER_SENT_BYTES = Counter "rnacos_peer_sent_bytes_total" "Bytes sent to a peer, by lane (connection type).";
    PEER_DROPPED = Counter "rnacos_peer_dropped_messages_total" "Messages to a peer that were dropped because there was no connection or the queue was full. Raft resends \
         them.";
    PEER_CONNECTS = Counter "rnacos_peer_connects_total" "Connections opened to a peer, by lane (connection type).";
    PEER_FAILED_DIALS = Counter "rnacos_peer_failed_dials_total" "Failed attempts to connect to a peer.";
    PEER_UNKNOWN = Counter "rnacos_peer_unknown_messages_total" "Messages dropped because the address of the receiving node was unknown.";
    PEER_CLEAR_TEXT = Gauge "rnacos_peer_clear_text" "1 if a peer connects in plaintext, although this node prefers TLS.";
    CERTIFICATE_EXPIRES = Gauge "rnacos_certificate_expires_timestamp_seconds" "Unix time at which a certificate used by this node expires, by port, kind (server, client_authority), \
         subject, and position in its file.";
    CERTIFICATE_NOTICE = Gauge "rnacos_certificate_notice_timestamp_seconds" "Unix time at which this node starts to warn about the expiry of a certificate: 14 days before expiry, or \
         after two thirds of its lifetime if that is shorter than 42 days.";
    CERTIFICATE_UNUSABLE = Gauge "rnacos_certificate_files_unusable" "1 while the current certificate files are invalid and the node continues to use the previously loaded ones.";
    UNRESOLVABLE_CONFIGS = Gauge "rnacos_secrets_unresolvable_configs" "Config versions that this node cannot serve, because an encryption key or a secret version is missing.";
    BLOCKED_ROTATIONS = Gauge "rnacos_secrets_blocked_rotations" "Scheduled rotations of secrets that are outdated or have failed, and are not withdrawn yet.";
    API_TOKEN_EXPIRES = Gauge "rnacos_api_token_expires_timestamp_seconds" "Earliest Unix time at which an API token expires.";
    API_TOKEN_NOTICE = Gauge "rnacos_api_token_notice_timestamp_seconds" "Earliest Unix time at which this node starts to warn about the expiry of an API token.";
    QUEUE_LENGTH = Gauge "rnacos_queue_length" "Length of each internal Raft queue: peer_messages (received batches), \
        requests (proposals and reads), completions (storage results), log (pending writes), apply (entry ranges to \
        apply), load (pending log reads).";
    INBOX_BYTES = Gauge "rnacos_peer_messages_waiting_bytes" "Bytes of messages received from peers and waiting to be processed.";
    INBOX_DROPPED = Counter "rnacos_peer_messages_dropped_total" "Messages received from peers and dropped because the queue was full. Raft resends them.";
    FEATURE_LEVEL = Gauge "rnacos_feature_level" "Feature level of the cluster. It increases when all members support the next level.";
    FEATURE_LEVEL_KNOWN = Gauge "rnacos_feature_level_known" "Highest feature level that the version of this node supports.";
    PENDING_OPERATIONS = Gauge "rnacos_pending_operations" "Client writes on this node that are not yet applied.";
    PENDING_BYTES = Gauge "rnacos_pending_bytes" "Bytes of client writes on this node that are not yet applied.";
    DISK_SPACE = Gauge "rnacos_disk_space" "Free space status of the data volume. 0: ok, 1: low (writes are rejected unless a majority has free space), \
         2: critical (deletes are rejected too).";
    LOG_FAILED = Gauge "rnacos_log_failed" "1 after a write or fsync of the raft log has failed. The node then becomes read-only and shuts down.";
    LOG_SYNCS = Counter "rnacos_log_syncs_total" "Fsyncs of the raft log.";
    LOG_SYNC_DURATION = Histogram "rnacos_log_sync_duration_seconds" "Time to write and fsync a batch of log entries.";
    LOG_BATCH = Histogram "rnacos_log_batch_entries" "Log entries written per fsync of the raft log.";
    LOG_ENTRIES = Counter "rnacos_log_entries_total" "Log entries written and synced.";
    LOG_BYTES = Counter "rnacos_log_bytes_total" "Bytes of log entries written and synced.";
    LOG_MARKS = Counter "rnacos_log_mark_writes_total" "Writes to the `mark` file, which records the last synced position of the raft log.";
    BACKUP_TIME = Gauge "rnacos_backup_last_success_timestamp_seconds" "Unix time at which the last successful scheduled backup of this node started (RNACOS_BACKUP_DIR). 0: none \
         yet. NaN: scheduled backups are disabled.";
    FOLLOW_LAG = Gauge "rnacos_follow_lag_seconds" "Time since registry sync (live migration) last fully compared this cluster with the remote \
         registry. NaN: sync is not configured, or is paused.";
    FOLLOW_COPIES = Gauge "rnacos_follow_copies" "Instances mirrored by registry sync (live migration), by `side`: `here` (into this cluster) or `there` (into the remote registry).";
    FOLLOW_WAITING = Gauge "rnacos_follow_waiting_removals" "Deletions that registry sync (live migration) has not yet propagated between this cluster and the remote registry.";
    WEBHOOKS_STOPPED = Gauge "rnacos_webhooks_stopped" "Webhooks that the server has disabled because no delivery succeeded for a day.";
    FOLLOW_STALE = Gauge "rnacos_follow_stale_copies" "Instances and read-only configs mirrored from a remote registry that may be stale because that registry is not responding.";
    FOLLOW_DIFFERENCES = Gauge "rnacos_follow_differences" "Services and configs that have differed between this \
         cluster and the remote registry for at least ten seconds during registry sync.";
    FOLLOW_STANDSTILL = Gauge "rnacos_follow_standstill_seconds" "How long sync with the remote registry has been \
        stalled. 0 for stalls shorter than five seconds.";
    FOLLOW_HALTED = Gauge "rnacos_follow_halted" "1 if registry sync was halted automatically because either side was restored from a backup, or another cluster has taken over the sync.";
    CLUSTER_SPLIT = Gauge "rnacos_cluster_split" "1 if a node that this node lists as a member belongs to another cluster.";
    BACKUP_FAILURES = Counter "rnacos_backup_failures_total" "Failed scheduled backups of this node.";
    DISK_FREE = Gauge "rnacos_disk_free_bytes" "Free bytes on the data volume.";
    TABLES_DAMAGED = Gauge "rnacos_tables_damaged" "Log and state files of this node that are missing or fail checksum verification.";
    TABLES_VERIFIED = Gauge "rnacos_tables_verified_timestamp_seconds" "Unix time at which this node last finished \
        verifying the checksums of all its LSM table files. 0 if no verification has finished since startup.";
    CONFIGS = Gauge "rnacos_configs" "Configs on this node.";
    CONFIGS_WITH_GRAY_VERSIONS = Gauge "rnacos_config_variant_keys" "Configs with beta, tag or other gray versions.";
    OLDEST_GRAY_RELEASE_AGE = Gauge "rnacos_config_oldest_gray_release_age_seconds" "Time since the oldest running gray release started; 0 if there is none.";
    NAMESPACES = Gauge "rnacos_namespaces" "Namespaces created by users.";
    NAMING_READY = Gauge "rnacos_naming_ready" "1 while this node serves reads of the service registry. 0 while it loads the registry, or waits for clients \
         after a restart.";
    NAMING_SERVICES = Gauge "rnacos_naming_services" "Services shown in service lists: those with at least one instance, and those created by an operator.";
    NAMING_INSTANCES = Gauge "rnacos_naming_instances" "Instances of all services, including unhealthy and disabled ones.";
    NAMING_OWN_RECORDS = Gauge "rnacos_naming_own_records" "Instance records that originate from this node, including \
        tombstones of deregistered instances.";
    NAMING_KEPT = Gauge "rnacos_naming_kept_instances" "Instances that this node keeps registered after a proxy \
         failure disconnected their clients, until the clients register again (RNACOS_NAMING_KEEP_LOST).";
    NAMING_COPIES = Gauge "rnacos_naming_copies" "Instance records replicated from other nodes.";
    NAMING_ANSWER_BYTES = Gauge "rnacos_naming_answer_bytes" "Bytes of cached instance list responses.";
    NAMING_WIDE_LIST = Gauge "rnacos_naming_wide_list_bytes" "Size of each instance list of 3 MiB or more that clients of this node have read, by namespace and service.";
    NAMING_UDP = Gauge "rnacos_naming_udp_subscriptions" "Subscriptions of clients that are notified over UDP.";
    NAMING_FORWARDED = Gauge "rnacos_naming_forwarded_in_flight" "HTTP writes being forwarded to the node that is responsible for the service.";
    DISTRO_PEERS = Gauge "rnacos_distro_peers" "Peers with which this node replicates instances.";
    DISTRO_BEHIND = Gauge "rnacos_distro_unconfirmed" "Instance changes on this node that the slowest peer has not acknowledged.";
    DISTRO_ABSENT = Gauge "rnacos_distro_absent_origins" "Unreachable peers whose replicated service instances this \
        node still keeps.";
    PUSH_WAITING = Gauge "rnacos_config_listeners_waiting" "Clients waiting for config changes: long polls, and gRPC connections that have added a listener or are expected to add one.";
    PUSH_KEYS = Gauge "rnacos_config_listened_keys" "Configs with at least one listener on this node.";
    PUSH_WATCHES = Gauge "rnacos_config_watches" "Config watches: one for each pair of a client and a config that it \
        listens to.";
    PUSH_NOTIFICATIONS = Counter "rnacos_config_notifications_total" "Config change notifications sent to listeners, one per changed config.";
    PUSH_REFUSED = Counter "rnacos_config_listeners_refused_total" "Config listeners rejected because the listener \
        limit was reached.";
    PUSH_DELAY = Histogram "rnacos_config_notification_delay_seconds" "Time from applying a config change on this node to notifying a waiting listener.";
    NAMING_CLIENTS = Gauge "rnacos_naming_clients" "gRPC clients on this node that have registered or subscribed.";
    NAMING_SUBSCRIBED = Gauge "rnacos_naming_subscribed_services" "Services with at least one subscriber on this node.";
    NAMING_SUBSCRIPTIONS = Gauge "rnacos_naming_subscriptions" "Service subscriptions: one per client and service.";
    NAMING_PUSHES = Counter "rnacos_naming_pushes_total" "Service pushes to subscribers, by result. Failed pushes are retried.";
    NAMING_SUBSCRIBERS_REFUSED = Counter "rnacos_naming_subscriptions_refused_total" "Subscriptions rejected because the limit was reached.";
    NAMING_PUSH_DELAY = Histogram "rnacos_naming_push_delay_seconds" "Time from a service change on this node to pushing it to a subscriber.";
    NAMING_PUSH_COST = Histogram "rnacos_naming_push_cost_seconds" "Time from pushing a service change to receiving the acknowledgement.";
    DNS_QUESTIONS = Counter "rnacos_dns_questions_total" "Messages received on the DNS port, by `transport` and `result`. docs/reference/dns.md explains the results.";
    DNS_CONNECTIONS = Gauge "rnacos_dns_connections" "Open TCP connections to the DNS port.";
    DNS_EVICTED = Counter "rnacos_dns_connections_evicted_total" "TCP connections to the DNS port that were evicted to accept new ones.";
    NACOS_MONITOR = Gauge "nacos_monitor" "Metrics of this node under their Nacos names (labels `module` and `name`), for Nacos dashboards.";
    NACOS_CONFIG_SUBSCRIBER = Gauge "nacos_config_subscriber" "Clients of this node that listen to configs, as in Nacos: by long polls (`version=\"v1\"`) or over gRPC (`v2`).";
    NACOS_HTTP = Summary "http_server_requests_seconds" "Completed HTTP requests, by route, under the Nacos metric name.";
    NACOS_GRPC = Summary "grpc_server_requests_seconds" "Completed unary gRPC requests, by type, under the Nacos metric name.";
    PROCESS_CPU = Counter "process_cpu_seconds_total" "User and system CPU time.";
    PROCESS_RSS = Gauge "process_resident_memory_bytes" "Resident memory.";
    PROCESS_VSIZE = Gauge "process_virtual_memory_bytes" "Virtual memory.";
    PROCESS_FDS = Gauge "process_open_fds" "Open file descriptors.";
    PROCESS_FDS_MAX = Gauge "process_max_fds" "Maximum number of open file descriptors.";
    PROCESS_THREADS = Gauge "process_threads" "Threads.";
    SYSTEM_CPU = Gauge "system_cpu_usage" "Fraction of the machine's CPU time used since the previous sample, from 0 to 1, as in Nacos.";
    SYSTEM_LOAD = Gauge "system_load_average_1m" "Load average of the machine during the last minute, as in Nacos.";
    REFUSABLE = Counter "rnacos_requests_without_rights_total" "Client requests that were served but would be rejected with authentication enabled \
         (RNACOS_ENABLE_OPEN_API_AUTH=observe).";
    REFUSED = Counter "rnacos_requests_refused_total" "Client requests rejected because of missing credentials or permissions, or by an approval rule. `rnacos clients --refused` lists \
         the clients.";
    BUSIEST_CLIENT = Gauge "rnacos_busiest_client_requests_per_second" "Requests per second of the busiest client in the last full minute. `rnacos clients` shows the client.";
    PRESSURE = Gauge "rnacos_pressure" "1 while this node is overloaded and may throttle its busiest clients. Otherwise 0.";
    DELAYED = Counter "rnacos_requests_delayed_total" "Delayed requests, by reason: `pressure` (overload), `limit` (a client limit), or `expensive` \
         (waiting for a slot for an expensive read). `observed` counts requests that a limit would delay if \
         it were enforced. `rnacos clients` lists the clients.";
    SHED = Counter "rnacos_requests_shed_total" "Requests and connections rejected with 503 because they would have waited too long, by the same reasons as \
         delayed requests.";
    LOG_LINES_DROPPED = Counter "rnacos_log_lines_dropped_total" "Log lines dropped because standard error was blocked.";
}

/// Renders all metrics as a Markdown table.
pub fn metrics_markdown_table() -> String {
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
