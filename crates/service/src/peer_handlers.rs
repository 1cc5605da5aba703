//! Handles peer queries ([`super::peer_queries`]) by dispatching each to the responsible service.

use std::sync::Arc;

use bytes::Bytes;

use super::config::delivery_status::describe_listeners;
use super::peer_queries::{PeerQuery, QueriedService, encode_json};
use super::service_layer::Services;
use super::webhooks::local_alerts;
use domain::model::{ConfigKey, NamespaceId, ServiceKey};
use domain::naming::Filter;
use engine::cluster::BoxFuture;
use engine::cluster::CALL_REPLY_BYTES_MAX;

impl Services {
    /// Handles a peer query; `None` if this version does not support the query.
    pub fn handle_peer_query(self: Arc<Self>, question: Bytes) -> BoxFuture<'static, Option<Bytes>> {
        Box::pin(async move {
            let question = serde_json::from_slice(&question).ok()?;
            let response = match question {
                PeerQuery::Load {} => encode_json(&self.cluster.local_load()),
                PeerQuery::Subscribers {
                    namespace,
                    group,
                    service,
                    first,
                } => {
                    let service = ServiceKey::new(&NamespaceId::new(&namespace), &group, &service);
                    encode_json(&self.naming.subscribers.local_subscribers(&service, first))
                }
                PeerQuery::Listeners {
                    namespace,
                    group,
                    data_id,
                } => {
                    let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                    encode_json(&self.configs.listeners.handle_listeners_query(&key))
                }
                PeerQuery::Arrival {
                    namespace,
                    group,
                    data_id,
                    newest,
                } => {
                    let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                    let mut arrival = self.configs.listeners.local_delivery_status(&key, &newest);
                    describe_listeners(&mut arrival, &self.clients);
                    encode_json(&arrival)
                }
                PeerQuery::NotifyLate {
                    namespace,
                    group,
                    data_id,
                } => {
                    let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                    encode_json(&self.configs.listeners.notify_outdated_locally(&key))
                }
                PeerQuery::ServiceNotes(services) => {
                    let services: Vec<_> = services.iter().map(QueriedService::key).collect();
                    encode_json(&self.naming.subscribers.local_service_stats(&services))
                }
                PeerQuery::Links(wanted) => encode_json(&self.local_client_dependencies(&wanted)),
                PeerQuery::Reach {
                    namespace,
                    group,
                    data_id,
                    kind,
                    expression,
                } => {
                    let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                    encode_json(
                        &self
                            .configs
                            .listeners
                            .local_gray_rule_matches(&key, &kind, &expression)
                            .ok()?,
                    )
                }
                PeerQuery::GrayCandidates {
                    namespace,
                    group,
                    data_id,
                    name,
                } => {
                    let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                    encode_json(&self.configs.listeners.local_gray_candidates(&key, &name))
                }
                PeerQuery::Listened { ip } => {
                    encode_json(&self.configs.listeners.handle_listened_configs_query(&ip))
                }
                PeerQuery::ClientMetrics(asked) => {
                    self.configs.check_may_query_client_caches(&asked).ok()?;
                    encode_json(&self.clients.local_metrics(&asked).await)
                }
                PeerQuery::Observed {} => encode_json(&self.access.unauthorized_requests.recent_summaries()),
                PeerQuery::UnapprovedWrites {} => {
                    encode_json(&self.access.unapproved_writes.log.recent_summaries())
                }
                PeerQuery::Busiest {} => encode_json(&self.clients.local_busiest_clients()),
                PeerQuery::Logins {} => encode_json(&self.access.logins()),
                PeerQuery::LastLogins { users } => encode_json(&self.access.last_logins(&users)),
                PeerQuery::Strangers {} => encode_json(&self.access.unlinked_accounts()),
                PeerQuery::Member {} => encode_json(&self.cluster.local_member_state()),
                PeerQuery::ClientAddresses {} => encode_json(&self.cluster.client_addresses()),
                PeerQuery::Trends { day } => encode_json(&self.cluster.trends.points(day)),
                PeerQuery::Health { instances } => encode_json(&self.naming.health.handle_query(&instances)),
                PeerQuery::RegistryClient { id } => encode_json(&self.naming.subscribers.local_client(&id)),
                PeerQuery::DismissLost(service) => {
                    encode_json(&self.naming.subscribers.lost.dismiss(&service.key()))
                }
                PeerQuery::FailedProxies {} => encode_json(&self.naming.proxied.failed_proxies()),
                PeerQuery::DropKept {} => encode_json(&self.naming.proxied.drop_retained_instances_locally()),
                PeerQuery::Reconnected(closed) => {
                    encode_json(&self.naming.early_closes.find_reconnected_locally(&closed))
                }
                PeerQuery::Departed { at_ms, service, ip } => {
                    let service = service.as_ref().map(QueriedService::key);
                    encode_json(&self.clients.recent_disconnects.find_disconnects_near_time(
                        at_ms,
                        service.as_ref(),
                        &ip,
                    ))
                }
                PeerQuery::Deliveries(hook) => {
                    encode_json(&self.operation.webhooks.attempts.for_webhook(&hook))
                }
                PeerQuery::Alerts {} => encode_json(&local_alerts(
                    &self.access,
                    &self.operation.backups,
                    &self.naming.proxied,
                    &self.node,
                )),
                PeerQuery::Clients { part, most } => encode_json(&self.clients.find_matching(&part, most)),
                PeerQuery::KeepClients { keep, to } => {
                    encode_json(&self.clients.redirect_excess_clients(keep, to.as_deref()).ok()?)
                }
                PeerQuery::ImportJob {} => self.migration_hooks.local_import_status(),
                PeerQuery::CancelImport {} => self.migration_hooks.cancel_local_import(),
                PeerQuery::SecretKeys {} => encode_json(&self.configs.releases.resolver.fingerprints()),
                PeerQuery::SecretListeners(check) => {
                    encode_json(&self.configs.releases.resolver.denied_listeners(&check).await)
                }
                PeerQuery::Config(read) => encode_json(&self.serve_relayed_config(read).await?),
                PeerQuery::InstanceList {
                    service,
                    clusters,
                    healthy_only,
                    own_only,
                    caller,
                } => {
                    let filter = Filter {
                        clusters: clusters.into(),
                        healthy_only,
                        with_disabled: false,
                        own_only,
                    };
                    encode_json(&self.serve_relayed_list(&service, &filter, caller).await?)
                }
                PeerQuery::Points { at } => encode_json(&self.cluster.digests_at_indexes(&at)),
            };
            response.filter(|response| response.len() < CALL_REPLY_BYTES_MAX)
        })
    }
}
