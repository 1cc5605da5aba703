//! Detects problems in the cluster, so that webhooks can report them as alerts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::Webhooks;
use super::alerts::{Alert, AlertCheckResult};
use super::filter::WebhookEventKind;
use crate::access::Access;
use crate::backup::Backups;
use crate::base::node::ThisNode;
use crate::naming::proxied_clients::ProxiedClients;
use crate::peer_queries::{PeerQuerier, PeerQuery};
use domain::model::ServiceKey;
use engine::clock;
use engine::discovery::Discovery;

/// Interval of the leader's checks for alerts. A node must be unreachable twice in a row, so that a restart
/// is not reported.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Time for which a locked-out address counts as an active alert, in milliseconds.
const LOCKOUT_ALERT_MS: i64 = 300_000;

/// The background task that collects alerts, with the services that it queries.
pub struct AlertMonitor {
    /// The webhooks that receive the detected alerts.
    pub webhooks: Arc<Webhooks>,
    /// Reports the addresses that are locked out.
    pub access: Arc<Access>,
    /// Reports whether backups fail.
    pub backups: Arc<Backups>,
    /// Reports the proxies that have failed.
    pub proxied: Arc<ProxiedClients>,
    /// Returns the services that have lost all instances.
    pub lost_services: Box<dyn Fn() -> Vec<ServiceKey> + Send + Sync>,
    /// Reports the members that this node is connected to.
    pub discovery: Arc<Discovery>,
    /// Queries the alerts that only other nodes know.
    pub peers: PeerQuerier,
}

impl AlertMonitor {
    /// Checks for problems while this node is the leader. Runs until its task is cancelled.
    pub async fn run(self) {
        let mut silent = BTreeSet::new();
        loop {
            let webhooks = &self.webhooks;
            if !webhooks.has_enabled_webhooks() {
                silent.clear();
                webhooks.alerts.store(None);
                webhooks.wait_until(Webhooks::has_enabled_webhooks).await;
            }
            sleep(CHECK_INTERVAL).await;
            if !webhooks.log.consensus().status().leads() || !webhooks.has_enabled_webhooks() {
                silent.clear();
                webhooks.alerts.store(None);
                continue;
            }
            let mut found = local_alerts(&self.access, &self.backups, &self.proxied, &webhooks.node);
            for others in self
                .peers
                .query_connected::<BTreeSet<Alert>>(&PeerQuery::Alerts {})
                .await
            {
                found.extend(others);
            }
            found.extend(self.unavailable_service_alerts());
            let now_silent = self.unreachable_node_alerts();
            found.extend(now_silent.intersection(&silent).cloned());
            silent = now_silent;
            webhooks.alerts.store(Some(Arc::new(AlertCheckResult {
                active: found,
                unreachable: silent.clone(),
            })));
        }
    }

    fn unavailable_service_alerts(&self) -> impl Iterator<Item = Alert> {
        let lost = (self.lost_services)().into_iter();
        lost.map(|service| Alert {
            kind: WebhookEventKind::Service,
            target: domain::access::Resource::service(&service).to_string(),
            reason: String::new(),
        })
    }

    /// Members that this node has no connection to.
    fn unreachable_node_alerts(&self) -> BTreeSet<Alert> {
        let living = self.discovery.reachable_members();
        let status = self.webhooks.log.consensus().status();
        let members = status.raft.configuration.members.values();
        let silent = members.filter(|member| !living.contains(&member.id.0));
        silent
            .map(|member| Alert {
                kind: WebhookEventKind::Node,
                target: format!("{} ({})", member.id.0, member.address),
                reason: String::new(),
            })
            .collect()
    }
}

/// The alerts that are known only to this node. Handles [`PeerQuery::Alerts`].
pub(crate) fn local_alerts(
    access: &Access,
    backups: &Backups,
    proxied: &ProxiedClients,
    node: &ThisNode,
) -> BTreeSet<Alert> {
    let since_ms = clock::wall_ms() - LOCKOUT_ALERT_MS;
    let rejected = access.locked_out_since(since_ms).into_iter();
    let mut found: BTreeSet<_> = rejected
        .map(|address| Alert {
            kind: WebhookEventKind::Login,
            target: address,
            reason: String::new(),
        })
        .collect();
    found.extend(proxied.failed_proxies().into_iter().map(|proxy| Alert {
        kind: WebhookEventKind::Proxy,
        target: proxy.to_string(),
        reason: String::new(),
    }));
    let failure = backups.results().failure;
    if !failure.is_empty() {
        found.insert(Alert {
            kind: WebhookEventKind::Backup,
            target: node.address(),
            reason: failure.chars().take(200).collect(),
        });
    }
    found
}
