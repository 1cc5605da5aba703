//! Webhook alerts that the leader sends in addition to change events: services without instances, unreachable nodes,
//! blocked logins, and failed backups.
//!
//! Alerts have no audit log rows. A message reports the alerts that were raised or resolved since the previous message.
//! The alerts that the receiver has accepted are stored with the webhook's delivery position, up to a size limit.
//! Delivery is therefore at least once: a new leader may resend an alert.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::filter::{WebhookEventKind, WebhookFilter};
use domain::kinds::{AuditSubject, StoredKind};
use domain::model::{NamespaceId, ServiceKey};

/// Maximum size of the alerts that are stored with a webhook's delivery position, in bytes.
const STORED_ALERTS_BYTES_MAX: usize = 8_192;
/// Number of tracked alerts above which the alerts of services that have left the lost-service list are
/// evicted.
const KNOWN_ALERTS_MAX: usize = 2_000;
/// Maximum number of alert notifications that are queued for a webhook. Above this limit, the newest ones
/// about services and logins are dropped.
const QUEUED_NOTIFICATIONS_MAX: usize = 5_000;

/// A problem that is reported to webhooks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Alert {
    pub(super) kind: WebhookEventKind,
    /// The affected object: `namespace:group:naming/service`, or the address of a node or of a client.
    pub(super) target: String,
    /// Details of the problem, as reported by the affected node.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) reason: String,
}

impl Alert {
    /// The key by which alerts are deduplicated; it does not include the reason.
    fn dedup_key(&self) -> (WebhookEventKind, &str) {
        (self.kind, &self.target)
    }

    /// Priority when alerts must be dropped because of a size limit; lower ranks are kept first. Service and
    /// login alerts rank last, because clients can trigger any number of them.
    fn priority_rank(&self) -> u8 {
        match self.kind {
            WebhookEventKind::Node => 0,
            WebhookEventKind::Backup | WebhookEventKind::Proxy => 1,
            WebhookEventKind::Service => 2,
            WebhookEventKind::Login
            | WebhookEventKind::Config
            | WebhookEventKind::Proposal
            | WebhookEventKind::Administration => 3,
        }
    }

    fn service(&self) -> Option<ServiceKey> {
        let subject = AuditSubject::from_resource_string(StoredKind::Service, &self.target)?;
        let (group, name) = subject.item()?;
        Some(ServiceKey::new(
            &NamespaceId::new(subject.namespace()?),
            group,
            name,
        ))
    }
}

/// A raised or resolved alert in a webhook message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AlertNotification {
    #[serde(flatten)]
    pub(super) alert: Alert,
    /// Whether the alert is resolved.
    pub(super) is_over: bool,
}

/// The alerts found by one of the leader's periodic cluster checks.
#[derive(Debug, Default)]
pub(super) struct AlertCheckResult {
    pub(super) active: BTreeSet<Alert>,
    /// Nodes that were unreachable in this check. Existing alerts for them stay active, even if they have not
    /// been unreachable long enough to raise a new one.
    pub(super) unreachable: BTreeSet<Alert>,
}

/// The alert state of one webhook.
#[derive(Debug, Default)]
pub(super) struct WebhookAlerts {
    /// The active alerts, as the receiver will know them once it has accepted all queued notices.
    known: BTreeSet<Alert>,
    /// Alert notifications waiting to be sent, by priority, and then oldest first.
    pub(super) waiting: Vec<AlertNotification>,
}

impl WebhookAlerts {
    pub(super) fn new(stored: BTreeSet<Alert>) -> WebhookAlerts {
        WebhookAlerts {
            known: stored,
            waiting: Vec::new(),
        }
    }

    /// Queues a notice for each alert that was raised or resolved. `has_instances` reports whether a service has
    /// recovered, because the list of lost services also evicts entries. Returns the number of notices that were
    /// dropped.
    pub(super) fn update(
        &mut self,
        filter: &WebhookFilter,
        found: &AlertCheckResult,
        has_instances: impl Fn(&ServiceKey) -> bool,
    ) -> u64 {
        let going_on: BTreeSet<_> = found
            .active
            .iter()
            .chain(&found.unreachable)
            .map(Alert::dedup_key)
            .collect();
        let is_over = |alert: &Alert| match alert.kind {
            WebhookEventKind::Service => alert.service().is_none_or(|key| has_instances(&key)),
            _ => !going_on.contains(&alert.dedup_key()),
        };
        let (over, known): (BTreeSet<_>, BTreeSet<_>) =
            std::mem::take(&mut self.known).into_iter().partition(is_over);
        let identities: BTreeSet<_> = known.iter().map(Alert::dedup_key).collect();
        let is_new = |alert: &&Alert| {
            let is_wanted = alert.kind != WebhookEventKind::Service
                || filter.matches_resource(StoredKind::Service, &alert.target);
            let is_of_services =
                alert.kind == WebhookEventKind::Proxy && filter.has_kind(WebhookEventKind::Service);
            (filter.has_kind(alert.kind) || is_of_services)
                && is_wanted
                && !identities.contains(&alert.dedup_key())
                && !is_over(alert)
        };
        let started: Vec<_> = found.active.iter().filter(is_new).cloned().collect();
        self.known = known;
        self.known.extend(started.iter().cloned());
        if self.known.len() > KNOWN_ALERTS_MAX {
            self.known.retain(|alert| going_on.contains(&alert.dedup_key()));
        }
        // No notice is sent when a login lockout or a proxy failure alert ends.
        let over = over
            .into_iter()
            .filter(|alert| !matches!(alert.kind, WebhookEventKind::Login | WebhookEventKind::Proxy));
        let notices = over
            .map(|alert| (alert, true))
            .chain(started.into_iter().map(|alert| (alert, false)));
        self.waiting
            .extend(notices.map(|(alert, is_over)| AlertNotification { alert, is_over }));
        self.waiting.sort_by_key(|notice| notice.alert.priority_rank());
        let left_out = self.waiting.len().saturating_sub(QUEUED_NOTIFICATIONS_MAX);
        self.waiting.truncate(QUEUED_NOTIFICATIONS_MAX);
        left_out as u64
    }

    /// The alerts to store with the webhook's delivery position; `None` until the receiver has accepted all queued
    /// alert notifications.
    pub(super) fn alerts_to_persist(&self) -> Option<BTreeSet<Alert>> {
        if !self.waiting.is_empty() {
            return None;
        }
        let mut ranked: Vec<_> = self.known.iter().collect();
        ranked.sort_by_key(|problem| problem.priority_rank());
        let mut bytes = 0;
        let fitting = ranked.into_iter().take_while(|problem| {
            bytes += serde_json::json!(problem).to_string().len() + 1;
            bytes <= STORED_ALERTS_BYTES_MAX
        });
        Some(fitting.cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: &str = "2 (10.0.0.2:9848)";

    fn alert(kind: WebhookEventKind, target: &str) -> Alert {
        Alert {
            kind,
            target: target.to_owned(),
            reason: String::new(),
        }
    }

    fn check_result_with_alerts(problems: impl IntoIterator<Item = Alert>) -> AlertCheckResult {
        AlertCheckResult {
            active: problems.into_iter().collect(),
            unreachable: BTreeSet::new(),
        }
    }

    /// Simulates a successful delivery to a webhook for the namespace `prod`. Returns each alert's target,
    /// and whether it is resolved.
    fn deliver_alert_notifications(
        problems: &mut WebhookAlerts,
        found: &AlertCheckResult,
        have_instances: bool,
    ) -> Vec<(String, bool)> {
        let filter = WebhookFilter {
            namespace_id: "prod".to_owned(),
            ..WebhookFilter::default()
        };
        assert_eq!(problems.update(&filter, found, |_| have_instances), 0);
        let notices = problems.waiting.drain(..);
        notices
            .map(|notice| (notice.alert.target, notice.is_over))
            .collect()
    }

    #[test]
    fn alert_is_sent_once_when_raised_and_once_when_resolved() {
        let pay = "prod:g:naming/pay";
        let found = check_result_with_alerts([
            alert(WebhookEventKind::Node, NODE),
            alert(WebhookEventKind::Service, pay),
            alert(WebhookEventKind::Service, "dev:g:naming/pay"),
            alert(WebhookEventKind::Login, "10.0.0.9"),
        ]);
        let mut problems = WebhookAlerts::default();
        let started = [NODE, pay, "10.0.0.9"].map(|target| (target.to_owned(), false));
        assert_eq!(deliver_alert_notifications(&mut problems, &found, false), started);
        assert_eq!(deliver_alert_notifications(&mut problems, &found, false), []);

        // A new leader has an empty lost-service list, and has seen the node unreachable only once. It must
        // resolve neither alert.
        let mut problems = WebhookAlerts::new(problems.alerts_to_persist().expect("nothing waits"));
        let first_look = AlertCheckResult {
            active: BTreeSet::new(),
            unreachable: BTreeSet::from([alert(WebhookEventKind::Node, NODE)]),
        };
        assert_eq!(deliver_alert_notifications(&mut problems, &first_look, false), []);
        assert_eq!(
            deliver_alert_notifications(&mut problems, &check_result_with_alerts([]), false),
            [(NODE.to_owned(), true)]
        );
        assert_eq!(
            deliver_alert_notifications(&mut problems, &check_result_with_alerts([]), true),
            [(pay.to_owned(), true)]
        );
        assert_eq!(problems.alerts_to_persist(), Some(BTreeSet::new()));
    }

    #[test]
    fn alert_flood_does_not_hide_unreachable_node() {
        let services = |from: usize| {
            (from..from + 1_000)
                .map(|number| alert(WebhookEventKind::Service, &format!("prod:g:naming/s{number}")))
        };
        let mut problems = WebhookAlerts::default();
        for round in 0..4 {
            assert_eq!(
                deliver_alert_notifications(
                    &mut problems,
                    &check_result_with_alerts(services(round * 1_000)),
                    false
                )
                .len(),
                1_000
            );
            assert!(problems.known.len() <= KNOWN_ALERTS_MAX);
        }
        let logins =
            (0..QUEUED_NOTIFICATIONS_MAX).map(|number| alert(WebhookEventKind::Login, &number.to_string()));
        let found = check_result_with_alerts(logins.chain([alert(WebhookEventKind::Node, NODE)]));
        assert_eq!(problems.update(&WebhookFilter::default(), &found, |_| false), 1);
        assert_eq!(problems.waiting[0].alert.target, NODE);
        assert_eq!(
            problems.alerts_to_persist(),
            None,
            "a new leader must tell them, too"
        );

        problems.waiting.clear();
        let stored = problems.alerts_to_persist().expect("nothing waits");
        assert!(stored.contains(&alert(WebhookEventKind::Node, NODE)));
        assert!(serde_json::json!(stored).to_string().len() <= STORED_ALERTS_BYTES_MAX + 1);
    }
}
