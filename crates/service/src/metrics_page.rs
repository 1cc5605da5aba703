//! The metrics page. Queue lengths and log positions are read at scrape time.

mod cluster;
mod nacos;

use super::service_layer::Services;
use engine::clock;
use engine::metrics::{DnsMetrics, HistogramSnapshot, MetricsWriter, names, process};

impl Services {
    /// The metrics page in the Prometheus text format; `None` if metrics are disabled.
    pub fn metrics_page(&self) -> Option<String> {
        if !self.operation.metrics.is_enabled {
            return None;
        }
        let mut page = MetricsWriter::new();
        page.add_integer(&names::BUILD, &[("version", env!("CARGO_PKG_VERSION"))], 1);
        let uptime = clock::now().saturating_duration_since(self.node.started);
        page.add_float(&names::UPTIME, &[], uptime.as_secs_f64());
        self.operation.metrics.http.render(&mut page);
        self.operation.metrics.grpc.render(&mut page);
        let status = self.cluster.log.consensus().status();
        cluster::render_raft_metrics(&mut page, &status, self.cluster.log.consensus().applied());
        self.cluster.render_replica_metrics(&mut page);
        self.cluster.render_consistency_metrics(&mut page);
        self.cluster.notices.render_metrics(&mut page);
        cluster::render_peer_metrics(
            &mut page,
            &self.cluster.notices.transport.peers(),
            self.cluster.notices.transport.unroutable_message_count(),
        );
        cluster::render_queue_metrics(&mut page, &self.cluster.log.consensus().queues());
        page.add_integer(
            &names::FEATURE_LEVEL,
            &[],
            u64::from(self.configs.state.feature_level()),
        );
        page.add_integer(
            &names::FEATURE_LEVEL_KNOWN,
            &[],
            u64::from(self.node.feature_level),
        );
        let (operations, bytes) = self.cluster.log.consensus().load();
        page.add_integer(&names::PENDING_OPERATIONS, &[], operations as u64);
        page.add_integer(&names::PENDING_BYTES, &[], bytes as u64);
        self.render_log_metrics(&mut page);
        self.operation.backups.render_metrics(&mut page);
        self.migration_hooks.render_metrics(&mut page);
        self.operation.webhooks.render_metrics(&mut page);
        self.render_config_metrics(&mut page);
        self.naming.subscribers.render_naming_metrics(&mut page);
        page.add_integer(
            &names::NAMING_KEPT,
            &[],
            self.naming.proxied.retained_instance_count() as u64,
        );
        self.render_push_metrics(&mut page);
        DnsMetrics::render(self.naming.dns.as_ref().map(|dns| &*dns.counters), &mut page);
        page.add_integer(
            &names::REFUSABLE,
            &[],
            self.access.unauthorized_requests.unenforced_denial_count(),
        );
        page.add_integer(
            &names::REFUSED,
            &[],
            self.access.unauthorized_requests.rejected_count()
                + self.access.unapproved_writes.log.rejected_count(),
        );
        let max = self.clients.request_stats.max_request_rate(clock::now());
        page.add_float(&names::BUSIEST_CLIENT, &[], max);
        self.clients.admission.render_metrics(&mut page);
        self.render_nacos_metrics(&mut page);
        process::render(&mut page);
        page.add_integer(
            &names::LOG_LINES_DROPPED,
            &[],
            (self.operation.metrics.log_lines_dropped)(),
        );
        Some(page.finish())
    }

    /// Renders the numbers of configs, gray versions and namespaces.
    fn render_config_metrics(&self, page: &mut MetricsWriter) {
        page.add_integer(&names::CONFIGS, &[], self.configs.state.config_count() as u64);
        page.add_integer(
            &names::CONFIGS_WITH_GRAY_VERSIONS,
            &[],
            self.configs.state.gray_config_count() as u64,
        );
        let oldest_gray_ms = self.configs.state.oldest_gray_release_ms();
        let age_ms = oldest_gray_ms.map_or(0, |started_ms| clock::wall_ms() - started_ms);
        let age_seconds = u64::try_from(age_ms / 1_000).unwrap_or_default();
        page.add_integer(&names::OLDEST_GRAY_RELEASE_AGE, &[], age_seconds);
        page.add_integer(
            &names::NAMESPACES,
            &[],
            self.configs.state.namespaces().len().saturating_sub(1) as u64,
        );
    }

    /// Metrics of notifications to listeners and subscribers.
    fn render_push_metrics(&self, page: &mut MetricsWriter) {
        let (waiting, keys, watches) = self.configs.push.watch_counts();
        page.add_integer(&names::PUSH_WAITING, &[], waiting as u64);
        page.add_integer(&names::PUSH_KEYS, &[], keys as u64);
        page.add_integer(&names::PUSH_WATCHES, &[], watches as u64);
        self.configs.push.metrics.render(page);
        let (clients, services, subscriptions) = self.naming.subscribers.naming_push.subscription_counts();
        page.add_integer(&names::NAMING_CLIENTS, &[], clients as u64);
        page.add_integer(&names::NAMING_SUBSCRIBED, &[], services as u64);
        page.add_integer(&names::NAMING_SUBSCRIPTIONS, &[], subscriptions as u64);
        self.naming.subscribers.naming_push.metrics.render(page);
    }

    fn render_log_metrics(&self, page: &mut MetricsWriter) {
        use std::sync::atomic::Ordering::Relaxed;
        let log = &self.node.writer;
        page.add_integer(&names::LOG_SYNCS, &[], log.syncs.load(Relaxed));
        page.add_histogram(
            &names::LOG_SYNC_DURATION,
            &[],
            &to_metric_buckets(&log.sync_us.counts(), log.sync_us.sum(), 1e-6),
        );
        page.add_histogram(
            &names::LOG_BATCH,
            &[],
            &to_metric_buckets(&log.batch_entries.counts(), log.batch_entries.sum(), 1.0),
        );
        page.add_integer(&names::LOG_ENTRIES, &[], log.entries.load(Relaxed));
        page.add_integer(&names::LOG_BYTES, &[], log.bytes.load(Relaxed));
        page.add_integer(&names::LOG_MARKS, &[], log.mark_writes.load(Relaxed));
        page.add_integer(&names::DISK_FREE, &[], log.free_bytes.load(Relaxed));
        let verdict = self.configs.state.table_verifier().latest_report();
        page.add_integer(
            &names::TABLES_DAMAGED,
            &[],
            verdict.corruption_messages().len() as u64,
        );
        let since_1970 = verdict
            .verified_at
            .and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
        page.add_integer(
            &names::TABLES_VERIFIED,
            &[],
            since_1970.map_or(0, |time| time.as_secs()),
        );
    }
}

/// Converts a histogram of the log writer to the unit of the metric.
fn to_metric_buckets(counts: &[(Option<u64>, u64)], sum: u64, unit: f64) -> HistogramSnapshot {
    HistogramSnapshot {
        bounds: counts
            .iter()
            .filter_map(|(bound, _)| bound.map(|bound| bound as f64 * unit))
            .collect(),
        counts: counts.iter().map(|(_, count)| *count).collect(),
        sum: sum as f64 * unit,
    }
}
