//! Metrics with the names that Nacos uses, for existing dashboards (nacos-protocol.md, "Metrics").

use crate::service_layer::Services;
use engine::metrics::{MetricsWriter, names};

impl Services {
    /// Adds `nacos_monitor` and the durations of requests. Queues that exist only in a Java server are shown as empty.
    pub(super) fn render_nacos_metrics(&self, page: &mut MetricsWriter) {
        let http = &self.operation.metrics.http;
        let grpc = &self.operation.metrics.grpc;
        let reads =
            http.requests_for_route("GET", "/v1/cs/configs") + grpc.requests_of_type("ConfigQueryRequest");
        let writes =
            http.requests_for_route("POST", "/v1/cs/configs") + grpc.requests_of_type("ConfigPublishRequest");
        let connections = grpc.registered.load(std::sync::atomic::Ordering::Relaxed);
        let (waiting, _, _) = self.configs.push.watch_counts();
        let (services, instances) = self
            .naming
            .registry
            .discovery
            .with_registry(|registry, _| (registry.listed_service_count(), registry.instance_count()));
        let pushes = self.naming.subscribers.naming_push.metrics.statistics(false);
        let leads = self.cluster.log.consensus().status().leads();
        let long_polls = self.configs.push.long_poll_count().min(waiting) as f64;
        let core = [("longConnection", connections as f64)];
        let config = [
            ("configCount", self.configs.state.config_count() as f64),
            ("getConfig", reads as f64),
            ("publish", writes as f64),
            ("longPolling", long_polls),
            ("longConnection", connections as f64),
            ("notifyTask", 0.0),
            ("notifyClientTask", 0.0),
            ("dumpTask", 0.0),
        ];
        let naming = [
            ("serviceCount", services as f64),
            // Nacos 1 calls the service count `domCount`.
            ("domCount", services as f64),
            ("ipCount", instances as f64),
            (
                "subscriberCount",
                self.naming.subscribers.subscription_count() as f64,
            ),
            ("leaderStatus", f64::from(u8::from(leads))),
            (
                "pushPendingTaskCount",
                self.naming.subscribers.naming_push.pending_service_count() as f64,
            ),
            ("totalPush", pushes.total as f64),
            ("failedPush", pushes.total.saturating_sub(pushes.succeeded) as f64),
            ("avgPushCost", pushes.average_ms),
            ("maxPushCost", pushes.longest_ms),
        ];
        for (module, numbers) in [
            ("config", &config[..]),
            ("core", &core[..]),
            ("naming", &naming[..]),
        ] {
            for (name, number) in numbers {
                page.add_float(
                    &names::NACOS_MONITOR,
                    &[("module", module), ("name", name)],
                    *number,
                );
            }
        }
        for (version, listeners) in [("v1", long_polls), ("v2", waiting as f64 - long_polls)] {
            page.add_float(
                &names::NACOS_CONFIG_SUBSCRIBER,
                &[("module", "config"), ("version", version)],
                listeners,
            );
        }
        http.render_nacos_metrics(page);
        grpc.render_nacos_metrics(page);
    }
}
