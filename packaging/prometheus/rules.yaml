# Made from the table of alarms in docs/operations.md: REWRITE=1 cargo test --test project docs
groups:
  - name: rnacos
    rules:
      - alert: RnacosNodeDown
        expr: "up{job=\"rnacos\"} == 0"
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "a node does not answer; it also ends if its disk fails"
          description: "read the end of its log, repair what it names, then start it"
          runbook: docs/operations.md#alarms
      - alert: RnacosDataDiffer
        expr: "rnacos_state_differs > 0"
        labels:
          severity: critical
        annotations:
          summary: "members hold different data; some clients read wrong data"
          description: "follow Nodes hold different data"
          runbook: docs/operations.md#alarms
      - alert: RnacosTablesDamaged
        expr: "rnacos_tables_damaged > 0"
        labels:
          severity: critical
        annotations:
          summary: "a file of the node is missing or does not match its checksum"
          description: "A table is damaged"
          runbook: docs/operations.md#alarms
      - alert: RnacosLogConflict
        expr: "rnacos_raft_conflict == 1"
        labels:
          severity: critical
        annotations:
          summary: "the node has committed entries that its leader lacks, perhaps the only copy"
          description: "export from this node what the others lack, then replace the node"
          runbook: docs/operations.md#alarms
      - alert: RnacosNodeSuspect
        expr: "rnacos_raft_suspect == 1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the node may have lost writes, and no leader has restored them"
          description: "rnacos cluster status; if most nodes are affected, rnacos recover inspect"
          runbook: docs/operations.md#alarms
      - alert: RnacosNodeWithoutLeader
        expr: "rnacos_raft_leader == 0"
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "this node refuses writes"
          description: "start enough nodes for a majority; check the network"
          runbook: docs/operations.md#alarms
      - alert: RnacosNoLeader
        expr: "sum(rnacos_raft_role{role=\"leader\"}) == 0"
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "the cluster refuses writes"
          description: "start enough nodes for a majority; check the network"
          runbook: docs/operations.md#alarms
      - alert: RnacosNodeLagging
        expr: "rnacos_replica_state{state=\"lagging\"} == 1"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the node applies nothing, and sends its clients to other nodes"
          description: "A degraded cluster"
          runbook: docs/operations.md#alarms
      - alert: RnacosClockMismatch
        expr: "rnacos_clock_mismatch > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the clock of the node is over 60 s away from the majority (2), or no majority agrees (1)"
          description: "check the time synchronization; A wrong clock"
          runbook: docs/operations.md#alarms
      - alert: RnacosDiskFull
        expr: "rnacos_disk_space > 0"
        labels:
          severity: critical
        annotations:
          summary: "the node is low on space; unless a majority has enough, writes are refused (2: also deletes)"
          description: "free or add space"
          runbook: docs/operations.md#alarms
      - alert: RnacosBackupMissing
        expr: "time() - rnacos_backup_last_success_timestamp_seconds > 2 * 86400"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "no backup for two days (with RNACOS_BACKUP_EVERY=24h)"
          description: "read the log; check the volume of RNACOS_BACKUP_DIR"
          runbook: docs/operations.md#alarms
      - alert: RnacosFollowBehind
        expr: "rnacos_follow_lag_seconds > 120"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "changes in the followed registry do not arrive, or ours do not arrive there"
          description: "rnacos follow status has the reason"
          runbook: docs/operations.md#alarms
      - alert: RnacosFollowDiffers
        expr: "rnacos_follow_differences > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "applications get something else here than in the followed registry"
          description: "rnacos follow status names the service and the reason"
          runbook: docs/operations.md#alarms
      - alert: RnacosFollowStandsStill
        expr: "rnacos_follow_standstill_seconds > 0"
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: "nothing is copied from or to the followed registry"
          description: "rnacos follow status has the reason"
          runbook: docs/operations.md#alarms
      - alert: RnacosFollowHalted
        expr: "rnacos_follow_halted > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "following has paused by itself: the other site was restored, or another cluster has taken over"
          description: "rnacos follow status says what to do"
          runbook: docs/operations.md#alarms
      - alert: RnacosFollowStale
        expr: "rnacos_follow_stale_copies > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the followed registry does not answer; its copies are served and may be outdated"
          description: "look at the other registry and the network. If it is lost for good: rnacos follow finish --force"
          runbook: docs/operations.md#alarms
      - alert: RnacosFollowRemovals
        expr: "rnacos_follow_waiting_removals > 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "much was removed at once on one side, and an operator must confirm it"
          description: "Removals"
          runbook: docs/operations.md#alarms
      - alert: RnacosWebhookStopped
        expr: "rnacos_webhooks_stopped > 0"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "the receiver of a webhook has accepted nothing for a day"
          description: "repair the receiver, then \"Send again\" in the console"
          runbook: docs/operations.md#alarms
      - alert: RnacosDiskFullTomorrow
        expr: "predict_linear(rnacos_disk_free_bytes[6h], 86400) < 1e9"
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "the volume will soon be full"
          description: "free or add space"
          runbook: docs/operations.md#alarms
      - alert: RnacosMemberUnreachable
        expr: "rnacos_peer_connected{lane=\"control\"} == 0"
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: "this node cannot connect to a member"
          description: "start the member; check DNS, firewall and token"
          runbook: docs/operations.md#alarms
      - alert: RnacosApplyingBehind
        expr: "rnacos_raft_last_index - rnacos_raft_applied_index > 10000"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the node applies log entries too slowly"
          description: "check its CPU and disk"
          runbook: docs/operations.md#alarms
      - alert: RnacosNodeBehind
        expr: "max(rnacos_raft_committed_index) - min(rnacos_raft_applied_index) > 10000"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "a node does not catch up"
          description: "rnacos cluster status; check its disk and network"
          runbook: docs/operations.md#alarms
      - alert: RnacosTablesUnverified
        expr: "time() - rnacos_tables_verified_timestamp_seconds > 2 * 86400"
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "the node has not verified its tables for two days"
          description: "read the log; check the disk and the rights of the data folder"
          runbook: docs/operations.md#alarms
      - alert: RnacosDataNotCompared
        expr: "time() - rnacos_state_compared_timestamp_seconds > 300 and ignoring (kind) rnacos_raft_members{kind=\"voter\"} > 1"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the node has not compared its data for 5 minutes"
          description: "rnacos cluster status; check that all members run the same version"
          runbook: docs/operations.md#alarms
      - alert: RnacosLeaderChangesOften
        expr: "increase(rnacos_raft_leader_changes_total[30m]) > 12"
        labels:
          severity: warning
        annotations:
          summary: "the leader changes too often"
          description: "check for slow disks, lost packets, paused machines"
          runbook: docs/operations.md#alarms
      - alert: RnacosSnapshotsDamaged
        expr: "increase(rnacos_raft_snapshots_refused_total[1h]) > 1"
        labels:
          severity: warning
        annotations:
          summary: "snapshots arrive damaged"
          description: "check memory, disk and network of the leader; rnacos cluster transfer"
          runbook: docs/operations.md#alarms
      - alert: RnacosRequestFailedServer
        expr: "increase(rnacos_http_panics_total[5m]) + increase(rnacos_grpc_panics_total[5m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "a request caused a panic"
          description: "report it with the log lines"
          runbook: docs/operations.md#alarms
      - alert: RnacosDiskSlow
        expr: "histogram_quantile(0.99, rate(rnacos_log_sync_duration_seconds_bucket[5m])) > 0.1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "every write waits for a slow disk"
          description: "use a faster disk, or one for this node alone"
          runbook: docs/operations.md#alarms
      - alert: RnacosQueuesLong
        expr: "rnacos_peer_queue_bytes > 8e6 or rnacos_queue_length > 1000"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "a node cannot keep up with the load"
          description: "check CPU, disk and network"
          runbook: docs/operations.md#alarms
      - alert: RnacosCapacityLow
        expr: "rnacos_capacity_used{of!=\"answers\"} > 0.8"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the node is near a limit, at which it refuses clients or runs out of memory"
          description: "Capacity"
          runbook: docs/operations.md#alarms
      - alert: RnacosServiceTooWide
        expr: "rnacos_naming_wide_list_bytes > 0"
        labels:
          severity: warning
        annotations:
          summary: "the list of a service has over 3 MiB; SDKs get no changes once it exceeds their limit"
          description: "Large services and configs"
          runbook: docs/operations.md#alarms
      - alert: RnacosClientsRefused
        expr: "increase(rnacos_config_listeners_refused_total[5m]) + increase(rnacos_naming_subscriptions_refused_total[5m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "too many listeners or subscriptions"
          description: "add memory or nodes, or spread the clients"
          runbook: docs/operations.md#alarms
      - alert: RnacosConnectionsRefused
        expr: "increase(rnacos_http_connections_refused_total[5m]) + ignoring (reason) increase(rnacos_grpc_connections_refused_total{reason=\"too_many\"}[5m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "too many connections"
          description: "add nodes, or raise the limit that the log names; nothing if it says that too many connect at once"
          runbook: docs/operations.md#alarms
      - alert: RnacosClientBusy
        expr: "rnacos_busiest_client_requests_per_second > 500"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "one client sends very many requests"
          description: "rnacos clients"
          runbook: docs/operations.md#alarms
      - alert: RnacosNodeOverloaded
        expr: "avg_over_time(rnacos_pressure[5m]) > 0.5"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "a node has more work than it can do, and slows its busiest clients down"
          description: "A node is overloaded"
          runbook: docs/operations.md#alarms
      - alert: RnacosRequestsDelayed
        expr: "rate(rnacos_requests_delayed_total{reason!=\"observed\"}[5m]) > 1"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "requests wait because of pressure, a limit or expensive reads"
          description: "A node is overloaded"
          runbook: docs/operations.md#alarms
      - alert: RnacosInstancesKept
        expr: "rnacos_naming_kept_instances > 0"
        labels:
          severity: warning
        annotations:
          summary: "a proxy has failed; instances behind it are listed without a connection"
          description: "When a proxy restarts"
          runbook: docs/operations.md#alarms
      - alert: RnacosApplicationsRefused
        expr: "increase(rnacos_requests_refused_total[10m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "applications are refused for lack of a login or a permission"
          description: "rnacos clients --refused"
          runbook: docs/operations.md#alarms
      - alert: RnacosFilesRunOut
        expr: "process_open_fds / process_max_fds > 0.9"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "file descriptors run out"
          description: "raise the limit of open files"
          runbook: docs/operations.md#alarms
      - alert: RnacosRegistryNotReady
        expr: "rnacos_naming_ready == 0"
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "reads of the service registry are not answered"
          description: "start the other nodes; read the log"
          runbook: docs/operations.md#alarms
      - alert: RnacosCertificateEnds
        expr: "rnacos_certificate_notice_timestamp_seconds <= time() and rnacos_certificate_expires_timestamp_seconds > time()"
        labels:
          severity: warning
        annotations:
          summary: "a certificate ends soon, so its renewal has probably failed"
          description: "renew it; the new files are read without a restart"
          runbook: docs/operations.md#alarms
      - alert: RnacosCertificateEnded
        expr: "rnacos_certificate_expires_timestamp_seconds <= time()"
        labels:
          severity: critical
        annotations:
          summary: "clients refuse the node, or are refused (kind client_authority)"
          description: "renew it; remove an ended authority from its file"
          runbook: docs/operations.md#alarms
      - alert: RnacosCertificateUnusable
        expr: "rnacos_certificate_files_unusable == 1"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "new certificate files are unusable; the node keeps the old certificate"
          description: "rnacos cluster status names the files and the mistake"
          runbook: docs/operations.md#alarms
      - alert: RnacosApiTokenEnds
        expr: "rnacos_api_token_notice_timestamp_seconds <= time()"
        labels:
          severity: warning
        annotations:
          summary: "an API token ends soon or has ended"
          description: "create another one if it is needed, then revoke it"
          runbook: docs/operations.md#alarms
      - alert: RnacosPeerInClearText
        expr: "rnacos_peer_clear_text == 1"
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "two nodes use clear text, although both have a certificate"
          description: "rnacos cluster status has the reason; then set RNACOS_PEER_TLS=require"
          runbook: docs/operations.md#alarms
      - alert: RnacosUpgradeUnfinished
        expr: "rnacos_feature_level < rnacos_feature_level_known"
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "a member runs an older version, is dead, or has RNACOS_FEATURE_LEVEL_MAX"
          description: "upgrade or remove it, or remove the setting"
          runbook: docs/operations.md#alarms
