//! Handles peer queries ([`super::questions`]) by dispatching them by topic.

use std::sync::Arc;

use bytes::Bytes;

use super::clients::LISTED_MAX;
use super::questions::{NamedService, Question, written};
use super::services::Services;
use super::webhooks::troubles_here;
use domain::model::{ConfigKey, NamespaceId, ServiceKey};
use engine::cluster::ANSWER_BYTES_MAX;

impl Services {
    /// Handles a peer query; `None` if this version does not support the query.
    pub async fn answer_node(self: Arc<Self>, question: Bytes) -> Option<Bytes> {
        let question = serde_json::from_slice(&question).ok()?;
        let answer = match question {
            Question::Load {} => written(&self.cluster.load()),
            Question::Subscribers {
                namespace,
                group,
                service,
                first,
            } => {
                let service = ServiceKey::new(&NamespaceId::new(&namespace), &group, &service);
                written(&self.naming.subscribers.watchers(&service, first))
            }
            Question::Listeners {
                namespace,
                group,
                data_id,
            } => {
                let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                written(&self.configs.listeners.answer_listeners(&key))
            }
            Question::Arrival {
                namespace,
                group,
                data_id,
                newest,
            } => {
                let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                let mut arrival = self.configs.listeners.arrival_here(&key, &newest);
                arrival.describe_clients(&self.clients);
                written(&arrival)
            }
            Question::NotifyLate {
                namespace,
                group,
                data_id,
            } => {
                let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                written(&self.configs.listeners.notify_late_here(&key))
            }
            Question::ServiceNotes(services) => {
                let services: Vec<_> = services.iter().map(NamedService::key).collect();
                written(&self.naming.subscribers.notes_here(&services))
            }
            Question::Links(wanted) => written(&self.links_here(&wanted)),
            Question::Reach {
                namespace,
                group,
                data_id,
                kind,
                expression,
            } => {
                let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
                written(&self.configs.listeners.reach_here(&key, &kind, &expression).ok()?)
            }
            Question::Listened { ip } => written(&self.configs.listeners.answer_listened(&ip)),
            Question::ClientMetrics(asked) => written(&self.clients.metrics_here(&asked).await),
            Question::Observed {} => written(&self.access.observed.rows()),
            Question::Busiest {} => written(&self.clients.busiest_here()),
            Question::Logins {} => written(&self.access.logins()),
            Question::LastLogins { users } => written(&self.access.last_logins(&users)),
            Question::Strangers {} => written(&self.access.strangers()),
            Question::Member {} => written(&self.cluster.member_here()),
            Question::ClientAddresses {} => written(&self.cluster.client_addresses()),
            Question::Trends { day } => written(&self.cluster.trends.points(day)),
            Question::Health { instances } => written(&self.naming.health.answer(&instances)),
            Question::RegistryClient { id } => written(&self.naming.subscribers.client_here(&id)),
            Question::EndLogins { logins } => written(&self.access.note_ended(&logins)),
            Question::EndedLogins {} => written(&self.access.ended_logins()),
            Question::DismissLost(service) => written(&self.naming.subscribers.lost.dismiss(&service.key())),
            Question::DropKept {} => written(&self.naming.proxied.drop_here()),
            Question::Departed { at_ms, service, ip } => {
                let service = service.as_ref().map(NamedService::key);
                written(&self.clients.departures.around(at_ms, service.as_ref(), &ip))
            }
            Question::Deliveries(hook) => written(&self.operation.webhooks.attempts.of(&hook)),
            Question::Troubles {} => written(&troubles_here(
                &self.access,
                &self.operation.backups,
                &self.naming.proxied,
                &self.node,
            )),
            Question::Clients { part, most } => {
                written(&self.clients.with(&part, most.unwrap_or(LISTED_MAX)))
            }
            Question::KeepClients { keep, to } => {
                written(&self.clients.move_all_but(keep, to.as_deref()).ok()?)
            }
            Question::ImportJob {} => written(&self.migration.imports.status_here()),
            Question::CancelImport {} => written(&self.migration.imports.cancel_here()),
            Question::Points { at } => written(&self.cluster.points_at(&at)),
        };
        answer.filter(|answer| answer.len() < ANSWER_BYTES_MAX)
    }
}
