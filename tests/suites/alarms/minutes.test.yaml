# Tests of the alerts that take minutes: `promtool test rules tests/suites/alarms/minutes.test.yaml`.
#
# In each test, `ill` has the problem, and the other instances have not. `firing` lists the alerts that fire: none at
# the first time, and exactly this one at the second. Time begins at 0, and so does `time()`.
rule_files: [../../../packaging/prometheus/rules.yaml]
evaluation_interval: 10s
tests:
  - name: NodeDown
    interval: 10s
    input_series:
      - {series: 'up{job="rnacos", instance="ill"}', values: 1 0x5}
      - {series: 'up{job="rnacos", instance="restarted"}', values: 1 0 0 0 1 1}
      - {series: 'up{job="other", instance="foreign"}', values: 0x6}
    promql_expr_test:
      - {eval_time: 30s, expr: &firing 'count by (alertname, instance, peer) (ALERTS{alertstate="firing"})'}
      - {eval_time: 40s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosNodeDown", instance="ill"}'}]}

  - name: DataDiffer
    interval: 10s
    input_series:
      - {series: 'rnacos_state_differs{instance="ill"}', values: 0 1}
      - {series: 'rnacos_state_differs{instance="well"}', values: 0 0}
    promql_expr_test:
      - {eval_time: 0s, expr: *firing}
      - {eval_time: 10s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosDataDiffer", instance="ill"}'}]}

  - name: LogConflict
    interval: 10s
    input_series:
      - {series: 'rnacos_raft_conflict{instance="ill"}', values: 0 1}
      - {series: 'rnacos_raft_conflict{instance="well"}', values: 0 0}
    promql_expr_test:
      - {eval_time: 0s, expr: *firing}
      - {eval_time: 10s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosLogConflict", instance="ill"}'}]}

  - name: TablesDamaged
    interval: 10s
    input_series:
      - {series: 'rnacos_tables_damaged{instance="ill"}', values: 0 1}
      - {series: 'rnacos_tables_damaged{instance="well"}', values: 0 0}
    promql_expr_test:
      - {eval_time: 0s, expr: *firing}
      - {eval_time: 10s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosTablesDamaged", instance="ill"}'}]}

  - name: NodeSuspect
    interval: 1m
    input_series:
      - {series: 'rnacos_raft_suspect{instance="ill"}', values: 1x6}
      - {series: 'rnacos_raft_suspect{instance="restored"}', values: 1 1 1 1 0 0 0}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosNodeSuspect", instance="ill"}'}]}

  - name: NodeLagging
    interval: 30s
    input_series:
      - {series: 'rnacos_replica_state{instance="ill", state="lagging"}', values: 1 1 1}
      - {series: 'rnacos_replica_state{instance="recovered", state="lagging"}', values: 1 1 0}
      - {series: 'rnacos_replica_state{instance="healthy", state="current"}', values: 1 1 1}
    promql_expr_test:
      - {eval_time: 50s, expr: *firing}
      - {eval_time: 1m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosNodeLagging", instance="ill"}'}]}

  - name: CommitsStalled
    interval: 10s
    input_series:
      - {series: 'rnacos_raft_uncommitted_bytes{instance="ill"}', values: 80x9}
      - {series: 'rnacos_raft_committed_index{instance="ill"}', values: 7x9}
      - {series: 'rnacos_raft_uncommitted_bytes{instance="busy"}', values: 80x9}
      - {series: 'rnacos_raft_committed_index{instance="busy"}', values: 7+1x9}
      - {series: 'rnacos_raft_uncommitted_bytes{instance="idle"}', values: 0x8 80}
      - {series: 'rnacos_raft_committed_index{instance="idle"}', values: 7x9}
    promql_expr_test:
      - {eval_time: 80s, expr: *firing}
      - {eval_time: 90s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosCommitsStalled", instance="ill"}'}]}

  - name: ClockMismatch
    interval: 30s
    input_series:
      - {series: 'rnacos_clock_mismatch{instance="ill"}', values: 2 2 2}
      - {series: 'rnacos_clock_mismatch{instance="corrected"}', values: 2 2 0}
    promql_expr_test:
      - {eval_time: 50s, expr: *firing}
      - {eval_time: 1m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosClockMismatch", instance="ill"}'}]}

  - name: NodeWithoutLeader
    interval: 10s
    input_series:
      - {series: 'rnacos_raft_leader{instance="ill"}', values: 2 0 0}
      - {series: 'rnacos_raft_leader{instance="voting"}', values: 2 0 3}
    promql_expr_test:
      - {eval_time: 10s, expr: *firing}
      - {eval_time: 20s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosNodeWithoutLeader", instance="ill"}'}]}

  - name: NoLeader
    interval: 10s
    input_series:
      - {series: 'rnacos_raft_role{role="leader", instance="a"}', values: 1 0 0 0 0 0}
      - {series: 'rnacos_raft_role{role="leader", instance="b"}', values: 0 0 1 0 0 0}
      - {series: 'rnacos_raft_role{role="follower", instance="b"}', values: 1 1 0 1 1 1}
    promql_expr_test:
      - {eval_time: 30s, expr: *firing}
      - {eval_time: 40s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosNoLeader"}'}]}

  - name: DiskFull
    interval: 10s
    input_series:
      - {series: 'rnacos_disk_space{instance="ill"}', values: 0 1}
      - {series: 'rnacos_disk_space{instance="well"}', values: 0 0}
    promql_expr_test:
      - {eval_time: 0s, expr: *firing}
      - {eval_time: 10s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosDiskFull", instance="ill"}'}]}

  # The lane `bulk` is connected only when needed.
  - name: MemberUnreachable
    interval: 10s
    input_series:
      - {series: 'rnacos_peer_connected{lane="control", peer="3", instance="ill"}', values: 1 0 0}
      - {series: 'rnacos_peer_connected{lane="control", peer="2", instance="ill"}', values: 1 0 1}
      - {series: 'rnacos_peer_connected{lane="bulk", peer="2", instance="ill"}', values: 0 0 0}
    promql_expr_test:
      - {eval_time: 10s, expr: *firing}
      - eval_time: 20s
        expr: *firing
        exp_samples: [{value: 1, labels: '{alertname="RnacosMemberUnreachable", instance="ill", peer="3"}'}]

  - name: ApplyingBehind
    interval: 10s
    input_series:
      - {series: 'rnacos_raft_last_index{instance="ill"}', values: 20000x7}
      - {series: 'rnacos_raft_applied_index{instance="ill"}', values: 9999x7}
      - {series: 'rnacos_raft_last_index{instance="well"}', values: 20000x7}
      - {series: 'rnacos_raft_applied_index{instance="well"}', values: 10000x7}
    promql_expr_test:
      - {eval_time: 50s, expr: *firing}
      - {eval_time: 1m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosApplyingBehind", instance="ill"}'}]}

  - name: NodeBehind
    interval: 1m
    input_series:
      - {series: 'rnacos_raft_committed_index{instance="a"}', values: 20000x20}
      - {series: 'rnacos_raft_applied_index{instance="a"}', values: 20000x20}
      - {series: 'rnacos_raft_applied_index{instance="b"}', values: 10000x9 9999x10}
    promql_expr_test:
      - {eval_time: 14m, expr: *firing}
      - {eval_time: 15m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosNodeBehind"}'}]}

  # The value is 0 after a start, until the first comparison.
  - name: DataNotCompared
    interval: 10s
    input_series:
      - {series: 'rnacos_state_compared_timestamp_seconds{instance="ill"}', values: 10x40}
      - {series: 'rnacos_raft_members{kind="voter", instance="ill"}', values: 3x40}
      - {series: 'rnacos_state_compared_timestamp_seconds{instance="restarted"}', values: 0+10x34 0 0 0 380x3}
      - {series: 'rnacos_raft_members{kind="voter", instance="restarted"}', values: 3x40}
      - {series: 'rnacos_state_compared_timestamp_seconds{instance="alone"}', values: 0x40}
      - {series: 'rnacos_raft_members{kind="voter", instance="alone"}', values: 1x40}
    promql_expr_test:
      - {eval_time: 6m10s, expr: *firing}
      - {eval_time: 6m20s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosDataNotCompared", instance="ill"}'}]}

  # Three rolling restarts of a cluster with three nodes are no problem.
  - name: LeaderChangesOften
    interval: 1m
    input_series:
      - {series: 'rnacos_raft_leader_changes_total{instance="ill"}', values: 1+1x30}
      - {series: 'rnacos_raft_leader_changes_total{instance="restarted"}', values: 1x9 2 3 1 2x5 3 4 1 2x5 3 4 1x5}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - {eval_time: 30m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosLeaderChangesOften", instance="ill"}'}]}

  - name: RequestFailedServer
    interval: 1m
    input_series:
      - {series: 'rnacos_http_panics_total{instance="ill"}', values: 0x5 0 0}
      - {series: 'rnacos_grpc_panics_total{instance="ill"}', values: 0x5 1 1}
      - {series: 'rnacos_http_panics_total{instance="well"}', values: 7x7}
      - {series: 'rnacos_grpc_panics_total{instance="well"}', values: 0x7}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing}
      - {eval_time: 7m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosRequestFailedServer", instance="ill"}'}]}

  # A hundredth of the syncs may be slow.
  - name: DiskSlow
    interval: 1m
    input_series:
      - {series: 'rnacos_log_sync_duration_seconds_bucket{le="0.1", instance="ill"}', values: 0+98x12}
      - {series: 'rnacos_log_sync_duration_seconds_bucket{le="+Inf", instance="ill"}', values: 0+100x12}
      - {series: 'rnacos_log_sync_duration_seconds_bucket{le="0.25", instance="ill"}', values: 0+100x12}
      - {series: 'rnacos_log_sync_duration_seconds_bucket{le="0.1", instance="well"}', values: 0+100x12}
      - {series: 'rnacos_log_sync_duration_seconds_bucket{le="0.25", instance="well"}', values: 0+101x12}
      - {series: 'rnacos_log_sync_duration_seconds_bucket{le="+Inf", instance="well"}', values: 0+101x12}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing}
      - {eval_time: 7m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosDiskSlow", instance="ill"}'}]}

  - name: QueuesLong
    interval: 10s
    input_series:
      - {series: 'rnacos_peer_queue_bytes{peer="2", lane="log", instance="ill"}', values: 9e6x7}
      - {series: 'rnacos_queue_length{queue="apply", instance="ill too"}', values: 1001x7}
      - {series: 'rnacos_peer_queue_bytes{peer="2", lane="log", instance="well"}', values: 8e6x7}
      - {series: 'rnacos_queue_length{queue="apply", instance="well"}', values: 1000x7}
    promql_expr_test:
      - {eval_time: 50s, expr: *firing}
      - eval_time: 1m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="RnacosQueuesLong", instance="ill", peer="2"}'}
          - {value: 1, labels: '{alertname="RnacosQueuesLong", instance="ill too"}'}

  - name: CapacityLow
    interval: 1m
    input_series:
      - {series: 'rnacos_capacity_used{of="connections", instance="ill"}', values: 0.81x6}
      - {series: 'rnacos_capacity_used{of="connections", instance="well"}', values: 0.8x6}
      - {series: 'rnacos_capacity_used{of="answers", instance="well"}', values: 1x6}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosCapacityLow", instance="ill"}'}]}

  - name: ServiceTooWide
    interval: 1m
    input_series:
      - {series: 'rnacos_naming_wide_list_bytes{service="g@@a", instance="ill"}', values: _x3 3200000x3}
    promql_expr_test:
      - {eval_time: 2m, expr: *firing}
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosServiceTooWide", instance="ill"}'}]}

  - name: ClientsRefused
    interval: 1m
    input_series:
      - {series: 'rnacos_config_listeners_refused_total{instance="ill"}', values: 0x5 1 1}
      - {series: 'rnacos_naming_subscriptions_refused_total{instance="ill"}', values: 0x7}
      - {series: 'rnacos_config_listeners_refused_total{instance="well"}', values: 7x7}
      - {series: 'rnacos_naming_subscriptions_refused_total{instance="well"}', values: 0x7}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing}
      - {eval_time: 7m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosClientsRefused", instance="ill"}'}]}

  - name: ConnectionsRefused
    interval: 1m
    input_series:
      - {series: 'rnacos_http_connections_refused_total{instance="ill"}', values: 0x7}
      - {series: 'rnacos_grpc_connections_refused_total{reason="too_many", instance="ill"}', values: 0x5 1 1}
      - {series: 'rnacos_grpc_connections_refused_total{reason="not_http2", instance="well"}', values: 0x5 1 1}
      - {series: 'rnacos_http_connections_refused_total{instance="well"}', values: 7x7}
      - {series: 'rnacos_grpc_connections_refused_total{reason="too_many", instance="well"}', values: 0x7}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing}
      - {eval_time: 7m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosConnectionsRefused", instance="ill"}'}]}

  - name: ClientBusy
    interval: 1m
    input_series:
      - {series: 'rnacos_busiest_client_requests_per_second{instance="ill"}', values: 501x6}
      - {series: 'rnacos_busiest_client_requests_per_second{instance="well"}', values: 500x6}
      - {series: 'rnacos_busiest_client_requests_per_second{instance="for a moment"}', values: 0 900 900 0 900 900 900}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosClientBusy", instance="ill"}'}]}

  - name: NodeOverloaded
    interval: 1m
    input_series:
      - {series: 'rnacos_pressure{instance="ill"}', values: 1x6}
      - {series: 'rnacos_pressure{instance="well"}', values: 0x6}
      - {series: 'rnacos_pressure{instance="for a moment"}', values: 0 0 1 0 0 1 0}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosNodeOverloaded", instance="ill"}'}]}

  - name: RequestsDelayed
    interval: 1m
    input_series:
      - {series: 'rnacos_requests_delayed_total{instance="ill", reason="limit"}', values: 0+6000x12}
      - {series: 'rnacos_requests_delayed_total{instance="well", reason="limit"}', values: 0+10x12}
      - {series: 'rnacos_requests_delayed_total{instance="well", reason="observed"}', values: 0+6000x12}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - {eval_time: 12m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosRequestsDelayed", instance="ill"}'}]}

  - name: InstancesKept
    interval: 1m
    input_series:
      - {series: 'rnacos_naming_kept_instances{instance="ill"}', values: 0 80 0}
      - {series: 'rnacos_naming_kept_instances{instance="well"}', values: 0x2}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosInstancesKept", instance="ill"}'}]}
      - {eval_time: 2m, expr: *firing}

  - name: ApplicationsRefused
    interval: 1m
    input_series:
      - {series: 'rnacos_requests_refused_total{instance="ill"}', values: 0x3 1x3}
      - {series: 'rnacos_requests_refused_total{instance="well"}', values: 7x7}
    promql_expr_test:
      - {eval_time: 3m, expr: *firing}
      - {eval_time: 4m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosApplicationsRefused", instance="ill"}'}]}

  - name: FilesRunOut
    interval: 10s
    input_series:
      - {series: 'process_open_fds{instance="ill"}', values: 91x7}
      - {series: 'process_max_fds{instance="ill"}', values: 100x7}
      - {series: 'process_open_fds{instance="well"}', values: 90x7}
      - {series: 'process_max_fds{instance="well"}', values: 100x7}
    promql_expr_test:
      - {eval_time: 50s, expr: *firing}
      - {eval_time: 1m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosFilesRunOut", instance="ill"}'}]}

  - name: RegistryNotReady
    interval: 10s
    input_series:
      - {series: 'rnacos_naming_ready{instance="ill"}', values: 0x13}
      - {series: 'rnacos_naming_ready{instance="restarted"}', values: 0x10 1 1 1}
    promql_expr_test:
      - {eval_time: 1m50s, expr: *firing}
      - {eval_time: 2m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosRegistryNotReady", instance="ill"}'}]}

  - name: FollowBehind
    interval: 10s
    input_series:
      - {series: 'rnacos_follow_lag_seconds{instance="failing"}', values: 120 121x8}
      - {series: 'rnacos_follow_lag_seconds{instance="recovered"}', values: 120 121 120x7}
    promql_expr_test:
      - {eval_time: 60s, expr: *firing}
      - {eval_time: 70s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosFollowBehind", instance="failing"}'}]}

  - name: FollowDiffers
    interval: 10s
    input_series:
      - {series: 'rnacos_follow_differences{instance="failing"}', values: 0 1x8}
      - {series: 'rnacos_follow_differences{instance="recovered"}', values: 0 1 0x7}
    promql_expr_test:
      - {eval_time: 60s, expr: *firing}
      - {eval_time: 70s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosFollowDiffers", instance="failing"}'}]}

  - name: FollowStandsStill
    interval: 10s
    input_series:
      - {series: 'rnacos_follow_standstill_seconds{instance="failing"}', values: 0 1x3}
      - {series: 'rnacos_follow_standstill_seconds{instance="recovered"}', values: 0 1 0x2}
    promql_expr_test:
      - {eval_time: 10s, expr: *firing}
      - {eval_time: 20s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosFollowStandsStill", instance="failing"}'}]}

  - name: FollowHalted
    interval: 10s
    input_series:
      - {series: 'rnacos_follow_halted{instance="failing"}', values: 0 1x8}
      - {series: 'rnacos_follow_halted{instance="recovered"}', values: 0 1 0x7}
    promql_expr_test:
      - {eval_time: 60s, expr: *firing}
      - {eval_time: 70s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosFollowHalted", instance="failing"}'}]}

  - name: ClusterSplit
    interval: 10s
    input_series:
      - {series: 'rnacos_cluster_split{instance="failing"}', values: 0 1x8}
      - {series: 'rnacos_cluster_split{instance="recovered"}', values: 0 1 0x7}
    promql_expr_test:
      - {eval_time: 60s, expr: *firing}
      - {eval_time: 70s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosClusterSplit", instance="failing"}'}]}

  - name: FollowStale
    interval: 10s
    input_series:
      - {series: 'rnacos_follow_stale_copies{instance="failing"}', values: 0 1x8}
      - {series: 'rnacos_follow_stale_copies{instance="recovered"}', values: 0 1 0x7}
    promql_expr_test:
      - {eval_time: 60s, expr: *firing}
      - {eval_time: 70s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosFollowStale", instance="failing"}'}]}

  - name: FollowRemovals
    interval: 10s
    input_series:
      - {series: 'rnacos_follow_waiting_removals{instance="failing"}', values: 0 1x32}
      - {series: 'rnacos_follow_waiting_removals{instance="recovered"}', values: 0 1 0x31}
    promql_expr_test:
      - {eval_time: 300s, expr: *firing}
      - {eval_time: 310s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosFollowRemovals", instance="failing"}'}]}

  - name: WebhookStopped
    interval: 10s
    input_series:
      - {series: 'rnacos_webhooks_stopped{instance="failing"}', values: 0 1x62}
      - {series: 'rnacos_webhooks_stopped{instance="recovered"}', values: 0 1 0x61}
    promql_expr_test:
      - {eval_time: 600s, expr: *firing}
      - {eval_time: 610s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosWebhookStopped", instance="failing"}'}]}

  - name: CertificateEnds and CertificateEnded
    interval: 10s
    input_series:
      - {series: 'rnacos_certificate_notice_timestamp_seconds{port="grpc", instance="ill"}', values: 20x6}
      - {series: 'rnacos_certificate_expires_timestamp_seconds{port="grpc", instance="ill"}', values: 40x6}
      - {series: 'rnacos_certificate_notice_timestamp_seconds{port="grpc", instance="renewed"}', values: 20x1 90x6}
      - {series: 'rnacos_certificate_expires_timestamp_seconds{port="grpc", instance="renewed"}', values: 40x1 99x6}
    promql_expr_test:
      - {eval_time: 10s, expr: *firing}
      - {eval_time: 20s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosCertificateEnds", instance="ill"}'}]}
      - {eval_time: 40s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosCertificateEnded", instance="ill"}'}]}

  - name: CertificateUnusable
    interval: 10s
    input_series:
      - {series: 'rnacos_certificate_files_unusable{port="grpc", instance="ill"}', values: 0 1x9}
      - {series: 'rnacos_certificate_files_unusable{port="grpc", instance="half replaced"}', values: 0 1 0x8}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing}
      - {eval_time: 70s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosCertificateUnusable", instance="ill"}'}]}

  - name: ApiTokenEnds
    interval: 10s
    input_series:
      - {series: 'rnacos_api_token_notice_timestamp_seconds{instance="ill"}', values: 20x6}
      - {series: 'rnacos_api_token_notice_timestamp_seconds{instance="well"}', values: 900x6}
    promql_expr_test:
      - {eval_time: 10s, expr: *firing}
      - {eval_time: 20s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosApiTokenEnds", instance="ill"}'}]}

  - name: SecretsUnresolvable
    interval: 10s
    input_series:
      - {series: 'rnacos_secrets_unresolvable_configs{instance="no key"}', values: 0 2x9}
      - {series: 'rnacos_secrets_unresolvable_configs{instance="key reloaded"}', values: 0 2 2 0x7}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing}
      - {eval_time: 70s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosSecretsUnresolvable", instance="no key"}'}]}

  - name: RotationBlocked
    interval: 10s
    input_series:
      - {series: 'rnacos_secrets_blocked_rotations{instance="outdated"}', values: 0 1x9}
      - {series: 'rnacos_secrets_blocked_rotations{instance="withdrawn"}', values: 0 1 1 0x7}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing}
      - {eval_time: 70s, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosRotationBlocked", instance="outdated"}'}]}

  - name: PeerInClearText
    interval: 1m
    input_series:
      - {series: 'rnacos_peer_clear_text{peer="2", instance="ill"}', values: 1x65}
      - {series: 'rnacos_peer_clear_text{peer="2", instance="upgraded"}', values: 1x30 0x35}
    promql_expr_test:
      - {eval_time: 59m, expr: *firing}
      - {eval_time: 1h, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosPeerInClearText", instance="ill", peer="2"}'}]}
