//! The metrics page. Queue lengths and log positions are read at scrape time.

mod cluster;
mod nacos;

use super::services::Services;
use engine::clock;
use engine::metrics::{Buckets, Dns, Page, names, process};

impl Services {
    /// The page in the text format of Prometheus; `None` if metrics are disabled.
    pub fn metrics_page(&self) -> Option<String> {
        if !self.operation.metrics.is_shown {
            return None;
        }
        let mut page = Page::new();
        page.count(&names::BUILD, &[("version", env!("CARGO_PKG_VERSION"))], 1);
        let uptime = clock::now().saturating_duration_since(self.node.started);
        page.number(&names::UPTIME, &[], uptime.as_secs_f64());
        self.operation.metrics.http.render(&mut page);
        self.operation.metrics.grpc.render(&mut page);
        let status = self.cluster.log.consensus().status();
        cluster::raft(&mut page, &status, self.cluster.log.consensus().applied());
        self.cluster.render_replica_metrics(&mut page);
        self.cluster.render_consistency_metrics(&mut page);
        self.cluster.notices.render(&mut page);
        cluster::peers(
            &mut page,
            &self.cluster.notices.transport.peers(),
            self.cluster.notices.transport.unknown_receiver_drops(),
        );
        cluster::queues(&mut page, &self.cluster.log.consensus().queues());
        page.count(
            &names::FEATURE_LEVEL,
            &[],
            u64::from(self.configs.state.feature_level()),
        );
        page.count(
            &names::FEATURE_LEVEL_KNOWN,
            &[],
            u64::from(self.node.feature_level),
        );
        let (operations, bytes) = self.cluster.log.consensus().load();
        page.count(&names::PENDING_OPERATIONS, &[], operations as u64);
        page.count(&names::PENDING_BYTES, &[], bytes as u64);
        self.render_log_metrics(&mut page);
        self.operation.backups.render(&mut page);
        self.migration.follow.render(&mut page);
        self.operation.webhooks.render(&mut page);
        page.count(&names::CONFIGS, &[], self.configs.state.config_count() as u64);
        page.count(
            &names::CONFIG_VARIANTS,
            &[],
            self.configs.state.gray_count() as u64,
        );
        page.count(
            &names::NAMESPACES,
            &[],
            self.configs.state.namespaces().len().saturating_sub(1) as u64,
        );
        self.naming.subscribers.render_naming_metrics(&mut page);
        page.count(&names::NAMING_KEPT, &[], self.naming.proxied.kept_count() as u64);
        self.render_push_metrics(&mut page);
        Dns::render(self.naming.dns.as_ref().map(|dns| &*dns.counters), &mut page);
        page.count(&names::REFUSABLE, &[], self.access.observed.would_reject_count());
        page.count(&names::REFUSED, &[], self.access.observed.rejected_count());
        let most = self.clients.busiest.max_per_second(clock::now());
        page.number(&names::BUSIEST_CLIENT, &[], most);
        self.clients.admission.render(&mut page);
        self.render_nacos_metrics(&mut page);
        process::render(&mut page);
        page.count(
            &names::LOG_LINES_DROPPED,
            &[],
            (self.operation.metrics.log_lines_dropped)(),
        );
        Some(page.finish())
    }

    /// Metrics of notifications to listeners and subscribers.
    fn render_push_metrics(&self, page: &mut Page) {
        let (waiting, keys, watches) = self.configs.push.load();
        page.count(&names::PUSH_WAITING, &[], waiting as u64);
        page.count(&names::PUSH_KEYS, &[], keys as u64);
        page.count(&names::PUSH_WATCHES, &[], watches as u64);
        self.configs.push.metrics.render(page);
        let (clients, services, subscriptions) = self.naming.subscribers.naming_push.load();
        page.count(&names::NAMING_CLIENTS, &[], clients as u64);
        page.count(&names::NAMING_SUBSCRIBED, &[], services as u64);
        page.count(&names::NAMING_SUBSCRIPTIONS, &[], subscriptions as u64);
        self.naming.subscribers.naming_push.metrics.render(page);
    }

    fn render_log_metrics(&self, page: &mut Page) {
        use std::sync::atomic::Ordering::Relaxed;
        let log = &self.node.writer;
        page.count(&names::LOG_SYNCS, &[], log.syncs.load(Relaxed));
        page.histogram(
            &names::LOG_SYNC_DURATION,
            &[],
            &buckets(&log.sync_us.counts(), log.sync_us.sum(), 1e-6),
        );
        page.histogram(
            &names::LOG_BATCH,
            &[],
            &buckets(&log.batch_entries.counts(), log.batch_entries.sum(), 1.0),
        );
        page.count(&names::LOG_ENTRIES, &[], log.entries.load(Relaxed));
        page.count(&names::LOG_BYTES, &[], log.bytes.load(Relaxed));
        page.count(&names::LOG_MARKS, &[], log.mark_writes.load(Relaxed));
        page.count(&names::DISK_FREE, &[], log.free_bytes.load(Relaxed));
        let verdict = self.configs.state.verifier().verdict();
        page.count(&names::TABLES_DAMAGED, &[], verdict.damage().len() as u64);
        let since_1970 = verdict
            .verified_at
            .and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
        page.count(
            &names::TABLES_VERIFIED,
            &[],
            since_1970.map_or(0, |time| time.as_secs()),
        );
    }
}

/// Converts a histogram of the log writer to the unit of the metric.
fn buckets(counts: &[(Option<u64>, u64)], sum: u64, unit: f64) -> Buckets {
    Buckets {
        bounds: counts
            .iter()
            .filter_map(|(bound, _)| bound.map(|bound| bound as f64 * unit))
            .collect(),
        counts: counts.iter().map(|(_, count)| *count).collect(),
        sum: sum as f64 * unit,
    }
}
