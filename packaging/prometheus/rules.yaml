# Generated from docs/reference/alerts.md: REWRITE=1 cargo test --workspace --test project docs
groups:
  - name: rnacos
    rules:
      - alert: RnacosNodeDown
        expr: "up{job=\"rnacos\"} == 0"
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "A node is down"
          description: "Check its log, then start it"
          runbook: docs/operations/runbooks/alerts.md#nodedown
      - alert: RnacosDataDiffer
        expr: "rnacos_state_differs > 0"
        labels:
          severity: critical
        annotations:
          summary: "Members have different data"
          description: "Replace the divergent node"
          runbook: docs/operations/runbooks/alerts.md#datadiffer
      - alert: RnacosTablesDamaged
        expr: "rnacos_tables_damaged > 0"
        labels:
          severity: critical
        annotations:
          summary: "A data file is missing or corrupt"
          description: "Check the disk and repair the node"
          runbook: docs/operations/runbooks/alerts.md#tablesdamaged
      - alert: RnacosLogConflict
        expr: "rnacos_raft_conflict == 1"
        labels:
          severity: critical
        annotations:
          summary: "The node has committed entries that its leader does not have"
          description: "Back up its data, then replace it"
          runbook: docs/operations/runbooks/alerts.md#logconflict
      - alert: RnacosNodeSuspect
        expr: "rnacos_raft_suspect == 1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The node may have lost writes"
          description: "Run rnacos cluster status"
          runbook: docs/operations/runbooks/alerts.md#nodesuspect
      - alert: RnacosNodeWithoutLeader
        expr: "rnacos_raft_leader == 0"
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "The node has no leader and rejects writes"
          description: "Check the quorum and the network"
          runbook: docs/operations/runbooks/alerts.md#nodewithoutleader
      - alert: RnacosNoLeader
        expr: "sum(rnacos_raft_role{role=\"leader\"}) == 0"
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "The cluster has no leader and rejects writes"
          description: "Start enough nodes for a quorum"
          runbook: docs/operations/runbooks/alerts.md#noleader
      - alert: RnacosCommitsStalled
        expr: "rnacos_raft_uncommitted_bytes > 0 and rnacos_raft_committed_index == rnacos_raft_committed_index offset 1m"
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The leader cannot commit writes"
          description: "Check the disks of the followers, and the network"
          runbook: docs/operations/runbooks/alerts.md#commitsstalled
      - alert: RnacosNodeLagging
        expr: "rnacos_replica_state{state=\"lagging\"} == 1"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The node is not applying entries"
          description: "Check its disk and network"
          runbook: docs/operations/runbooks/alerts.md#nodelagging
      - alert: RnacosClockMismatch
        expr: "rnacos_clock_mismatch > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Clocks differ by over 60 s"
          description: "Fix time synchronization"
          runbook: docs/operations/runbooks/alerts.md#clockmismatch
      - alert: RnacosDiskFull
        expr: "rnacos_disk_space > 0"
        labels:
          severity: critical
        annotations:
          summary: "The node is low on disk space"
          description: "Free or add space"
          runbook: docs/operations/runbooks/alerts.md#diskfull
      - alert: RnacosBackupMissing
        expr: "time() - rnacos_backup_last_success_timestamp_seconds > 2 * 86400"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "No backup for two days"
          description: "Check the log and the backup volume"
          runbook: docs/operations/runbooks/alerts.md#backupmissing
      - alert: RnacosFollowBehind
        expr: "rnacos_follow_lag_seconds > 120"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Sync is over two minutes behind"
          description: "Run rnacos follow status"
          runbook: docs/operations/runbooks/alerts.md#followbehind
      - alert: RnacosFollowDiffers
        expr: "rnacos_follow_differences > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Local and remote data differ"
          description: "Run rnacos follow status"
          runbook: docs/operations/runbooks/alerts.md#followdiffers
      - alert: RnacosFollowStandsStill
        expr: "rnacos_follow_standstill_seconds > 0"
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: "Sync has stalled"
          description: "Run rnacos follow status"
          runbook: docs/operations/runbooks/alerts.md#followstandsstill
      - alert: RnacosFollowHalted
        expr: "rnacos_follow_halted > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Sync has paused automatically"
          description: "Run rnacos follow status"
          runbook: docs/operations/runbooks/alerts.md#followhalted
      - alert: RnacosFollowStale
        expr: "rnacos_follow_stale_copies > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The remote registry is not responding"
          description: "Check the registry and the network"
          runbook: docs/operations/runbooks/alerts.md#followstale
      - alert: RnacosFollowRemovals
        expr: "rnacos_follow_waiting_removals > 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A bulk deletion needs confirmation"
          description: "Review the pending deletions"
          runbook: docs/operations/runbooks/alerts.md#followremovals
      - alert: RnacosWebhookStopped
        expr: "rnacos_webhooks_stopped > 0"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A webhook has failed for a day"
          description: "Fix the receiver and resend"
          runbook: docs/operations/runbooks/alerts.md#webhookstopped
      - alert: RnacosDiskFullTomorrow
        expr: "predict_linear(rnacos_disk_free_bytes[6h], 86400) < 1e9"
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The volume will be nearly full within a day"
          description: "Free or add space"
          runbook: docs/operations/runbooks/alerts.md#diskfulltomorrow
      - alert: RnacosClusterSplit
        expr: "rnacos_cluster_split > 0"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The members form separate clusters"
          description: "Run rnacos cluster status"
          runbook: docs/operations/runbooks/alerts.md#clustersplit
      - alert: RnacosMemberUnreachable
        expr: "rnacos_peer_connected{lane=\"control\"} == 0"
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: "The node cannot connect to a member"
          description: "Check the member, DNS, firewall and token"
          runbook: docs/operations/runbooks/alerts.md#memberunreachable
      - alert: RnacosApplyingBehind
        expr: "rnacos_raft_last_index - rnacos_raft_applied_index > 10000"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The node applies entries too slowly"
          description: "Check its CPU and disk"
          runbook: docs/operations/runbooks/alerts.md#applyingbehind
      - alert: RnacosNodeBehind
        expr: "max(rnacos_raft_committed_index) - min(rnacos_raft_applied_index) > 10000"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node is not catching up"
          description: "Check its disk and network"
          runbook: docs/operations/runbooks/alerts.md#nodebehind
      - alert: RnacosTablesUnverified
        expr: "time() - rnacos_tables_verified_timestamp_seconds > 2 * 86400"
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "Checksums were not verified for two days"
          description: "Check the log and the disk"
          runbook: docs/operations/runbooks/alerts.md#tablesunverified
      - alert: RnacosDataNotCompared
        expr: "time() - rnacos_state_compared_timestamp_seconds > 300 and ignoring (kind) rnacos_raft_members{kind=\"voter\"} > 1"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Data was not compared for 5 minutes"
          description: "Check member versions"
          runbook: docs/operations/runbooks/alerts.md#datanotcompared
      - alert: RnacosLeaderChangesOften
        expr: "increase(rnacos_raft_leader_changes_total[30m]) > 12"
        labels:
          severity: warning
        annotations:
          summary: "The leader changes too often"
          description: "Check disks, network and machines"
          runbook: docs/operations/runbooks/alerts.md#leaderchangesoften
      - alert: RnacosSnapshotsDamaged
        expr: "increase(rnacos_raft_snapshots_refused_total[1h]) > 1"
        labels:
          severity: warning
        annotations:
          summary: "Snapshots arrive corrupt"
          description: "Check the leader's hardware"
          runbook: docs/operations/runbooks/alerts.md#snapshotsdamaged
      - alert: RnacosRequestFailedServer
        expr: "increase(rnacos_http_panics_total[5m]) + increase(rnacos_grpc_panics_total[5m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "A request caused a panic"
          description: "Report the bug"
          runbook: docs/operations/runbooks/alerts.md#requestfailedserver
      - alert: RnacosDiskSlow
        expr: "histogram_quantile(0.99, rate(rnacos_log_sync_duration_seconds_bucket[5m])) > 0.1"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Slow fsync delays writes"
          description: "Use a faster or dedicated disk"
          runbook: docs/operations/runbooks/alerts.md#diskslow
      - alert: RnacosQueuesLong
        expr: "rnacos_peer_queue_bytes > 8e6 or rnacos_queue_length > 1000"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The node cannot keep up"
          description: "Check CPU, disk and network"
          runbook: docs/operations/runbooks/alerts.md#queueslong
      - alert: RnacosCapacityLow
        expr: "rnacos_capacity_used{of!=\"answers\"} > 0.8"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A memory budget is over 80% full"
          description: "Add memory or nodes"
          runbook: docs/operations/runbooks/alerts.md#capacitylow
      - alert: RnacosServiceTooWide
        expr: "rnacos_naming_wide_list_bytes > 0"
        labels:
          severity: warning
        annotations:
          summary: "An instance list exceeds 3 MiB"
          description: "Reduce the list or raise the SDK limit"
          runbook: docs/operations/runbooks/alerts.md#servicetoowide
      - alert: RnacosClientsRefused
        expr: "increase(rnacos_config_listeners_refused_total[5m]) + increase(rnacos_naming_subscriptions_refused_total[5m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "Listeners or subscriptions are rejected"
          description: "Add memory or nodes"
          runbook: docs/operations/runbooks/alerts.md#clientsrefused
      - alert: RnacosConnectionsRefused
        expr: "increase(rnacos_http_connections_refused_total[5m]) + ignoring (reason) increase(rnacos_grpc_connections_refused_total{reason=\"too_many\"}[5m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "Connections are rejected"
          description: "Raise the limit or add nodes"
          runbook: docs/operations/runbooks/alerts.md#connectionsrefused
      - alert: RnacosClientBusy
        expr: "rnacos_busiest_client_requests_per_second > 500"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A client sends over 500 requests per second"
          description: "Run rnacos clients"
          runbook: docs/operations/runbooks/alerts.md#clientbusy
      - alert: RnacosNodeOverloaded
        expr: "avg_over_time(rnacos_pressure[5m]) > 0.5"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The node is overloaded"
          description: "Run rnacos clients"
          runbook: docs/operations/runbooks/alerts.md#nodeoverloaded
      - alert: RnacosRequestsDelayed
        expr: "rate(rnacos_requests_delayed_total{reason!=\"observed\"}[5m]) > 1"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests are being throttled"
          description: "Run rnacos clients"
          runbook: docs/operations/runbooks/alerts.md#requestsdelayed
      - alert: RnacosInstancesKept
        expr: "rnacos_naming_kept_instances > 0"
        labels:
          severity: warning
        annotations:
          summary: "Instances behind a failed proxy are still listed"
          description: "Check the proxy"
          runbook: docs/operations/runbooks/alerts.md#instanceskept
      - alert: RnacosApplicationsRefused
        expr: "increase(rnacos_requests_refused_total[10m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "Applications are denied access, or an approval rule rejects their writes"
          description: "Run rnacos clients --refused"
          runbook: docs/operations/runbooks/alerts.md#applicationsrefused
      - alert: RnacosFilesRunOut
        expr: "process_open_fds / process_max_fds > 0.9"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "File descriptors are running out"
          description: "Raise the open file limit"
          runbook: docs/operations/runbooks/alerts.md#filesrunout
      - alert: RnacosGrayReleaseOld
        expr: "rnacos_config_oldest_gray_release_age_seconds > 7 * 86400"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A gray release has run for over a week"
          description: "Promote or stop it"
          runbook: docs/operations/runbooks/alerts.md#grayreleaseold
      - alert: RnacosRegistryNotReady
        expr: "rnacos_naming_ready == 0"
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The service registry is not serving reads"
          description: "Start the other nodes"
          runbook: docs/operations/runbooks/alerts.md#registrynotready
      - alert: RnacosCertificateEnds
        expr: "rnacos_certificate_notice_timestamp_seconds <= time() and rnacos_certificate_expires_timestamp_seconds > time()"
        labels:
          severity: warning
        annotations:
          summary: "A certificate expires soon"
          description: "Renew it"
          runbook: docs/operations/runbooks/alerts.md#certificateends
      - alert: RnacosCertificateEnded
        expr: "rnacos_certificate_expires_timestamp_seconds <= time()"
        labels:
          severity: critical
        annotations:
          summary: "A certificate has expired"
          description: "Renew it"
          runbook: docs/operations/runbooks/alerts.md#certificateended
      - alert: RnacosCertificateUnusable
        expr: "rnacos_certificate_files_unusable == 1"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "New certificate files are invalid"
          description: "Fix the files"
          runbook: docs/operations/runbooks/alerts.md#certificateunusable
      - alert: RnacosApiTokenEnds
        expr: "rnacos_api_token_notice_timestamp_seconds <= time()"
        labels:
          severity: warning
        annotations:
          summary: "An API token expires soon or has expired"
          description: "Replace or revoke it"
          runbook: docs/operations/runbooks/alerts.md#apitokenends
      - alert: RnacosSecretsUnresolvable
        expr: "rnacos_secrets_unresolvable_configs > 0"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The node cannot serve configs that use secrets"
          description: "Restore the key file or set the secrets again"
          runbook: docs/operations/runbooks/alerts.md#secretsunresolvable
      - alert: RnacosRotationBlocked
        expr: "rnacos_secrets_blocked_rotations > 0"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A scheduled rotation of a secret is outdated or has failed"
          description: "Withdraw it, and set the secret again if needed"
          runbook: docs/operations/runbooks/alerts.md#rotationblocked
      - alert: RnacosPeerInClearText
        expr: "rnacos_peer_clear_text == 1"
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Two nodes communicate in plaintext"
          description: "Require TLS between nodes"
          runbook: docs/operations/runbooks/alerts.md#peerincleartext
      - alert: RnacosUpgradeUnfinished
        expr: "rnacos_feature_level < rnacos_feature_level_known"
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "An upgrade is incomplete"
          description: "Finish the upgrade"
          runbook: docs/operations/runbooks/alerts.md#upgradeunfinished
