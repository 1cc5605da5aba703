# Tests of the alerts that take hours or days, in the form of minutes.test.yaml. They are evaluated less often, which saves
# half a minute.
rule_files: [../../../packaging/prometheus/rules.yaml]
evaluation_interval: 1m
tests:
  # The value is 0 until the first backup is made, and after a restart until the newest one is found.
  - name: BackupMissing
    interval: 1m
    input_series:
      - {series: 'rnacos_backup_last_success_timestamp_seconds{instance="ill"}', values: 0x5 360x2900}
      - {series: 'rnacos_backup_last_success_timestamp_seconds{instance="well"}', values: 0x5 360x1440 86760x1440}
      - {series: 'rnacos_backup_last_success_timestamp_seconds{instance="makes none"}', values: NaN+0x2900}
    promql_expr_test:
      - {eval_time: 48h10m, expr: &firing 'count by (alertname, instance, peer) (ALERTS{alertstate="firing"})'}
      - {eval_time: 48h17m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosBackupMissing", instance="ill"}'}]}

  - name: DiskFullTomorrow
    interval: 1m
    input_series:
      - {series: 'rnacos_disk_free_bytes{instance="ill"}', values: 20e9-2e7x70}
      - {series: 'rnacos_disk_free_bytes{instance="well"}', values: 20e9-1e7x70}
    promql_expr_test:
      - {eval_time: 1h, expr: *firing}
      - {eval_time: 1h2m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosDiskFullTomorrow", instance="ill"}'}]}

  - name: GrayReleaseOld
    interval: 1m
    input_series:
      - {series: 'rnacos_config_oldest_gray_release_age_seconds{instance="ill"}', values: 601200+60x80}
      - {series: 'rnacos_config_oldest_gray_release_age_seconds{instance="ended"}', values: 601200+60x64 0x16}
      - {series: 'rnacos_config_oldest_gray_release_age_seconds{instance="well"}', values: 0+60x80}
    promql_expr_test:
      - {eval_time: 1h8m, expr: *firing}
      - {eval_time: 1h12m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosGrayReleaseOld", instance="ill"}'}]}

  - name: SnapshotsDamaged
    interval: 1m
    input_series:
      - {series: 'rnacos_raft_snapshots_refused_total{instance="ill"}', values: 0x60 1 2 2}
      - {series: 'rnacos_raft_snapshots_refused_total{instance="well"}', values: 0x60 0 1 1}
    promql_expr_test:
      - {eval_time: 1h, expr: *firing}
      - {eval_time: 1h3m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosSnapshotsDamaged", instance="ill"}'}]}

  - name: UpgradeUnfinished
    interval: 1m
    input_series:
      - {series: 'rnacos_feature_level{instance="ill"}', values: 1x1500}
      - {series: 'rnacos_feature_level_known{instance="ill"}', values: 2x1500}
      - {series: 'rnacos_feature_level{instance="well"}', values: 1x1000 2x500}
      - {series: 'rnacos_feature_level_known{instance="well"}', values: 2x1500}
    promql_expr_test:
      - {eval_time: 23h, expr: *firing}
      - {eval_time: 24h, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosUpgradeUnfinished", instance="ill"}'}]}

  # The value is 0 from a start until the first pass has ended.
  - name: TablesUnverified
    interval: 1m
    input_series:
      - {series: 'rnacos_tables_verified_timestamp_seconds{instance="ill"}', values: 0x5 360x3300}
      - {series: 'rnacos_tables_verified_timestamp_seconds{instance="well"}', values: 0x5 360x1440 86760x1440 173160x420}
    promql_expr_test:
      - {eval_time: 54h, expr: *firing}
      - {eval_time: 54h10m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="RnacosTablesUnverified", instance="ill"}'}]}
