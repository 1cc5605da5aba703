//! Selects the changes that a webhook is notified of.

use serde::{Deserialize, Serialize};

use domain::access::Resource;
use domain::ai::mcp;
use domain::config::Pattern;
use domain::kinds::{Action, AuditSubject, StoredKind, WebhookTopic};
use domain::proposal::ProposedChange;
use domain::state::{ReadError, Record};

/// A kind of event that a webhook can subscribe to.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[schemars(rename = "WebhookEventKind")]
#[serde(rename_all = "lowercase")]
pub enum WebhookEventKind {
    /// A config was published or deleted.
    Config,
    /// A proposal was opened, approved or published.
    Proposal,
    /// An administrator changed a user, permission, namespace, service or switch.
    Administration,
    /// A service lost its last instance, or recovered.
    Service,
    /// A node became unreachable, or recovered.
    Node,
    /// Logins from an address are blocked because of too many failed attempts.
    Login,
    /// A backup failed, or backups succeed again.
    Backup,
    /// A proxy failed, and the instances behind it are kept registered. Sent to webhooks that subscribe to `Service`.
    Proxy,
}

/// The events that a webhook subscribes to. Empty strings and lists match all events, and `*` is a wildcard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "WebhookFilter")]
#[serde(rename_all = "camelCase", default)]
pub struct WebhookFilter {
    /// Kinds of events.
    pub kinds: Vec<WebhookEventKind>,
    /// Namespace pattern; applies only to events that belong to a namespace.
    pub namespace_id: String,
    /// Group pattern for configs and services.
    pub group_name: String,
    /// Pattern for the Data ID of a config or the name of a service.
    pub data_id: String,
}

impl WebhookFilter {
    /// An audit row as it is sent to the webhook; `None` if the filter excludes it. `proposed` returns the
    /// configs of a proposal.
    pub(super) fn filter_audit_row(
        &self,
        mut record: Record,
        proposed: impl FnOnce(u64) -> Result<Vec<ProposedChange>, ReadError>,
    ) -> Result<Option<Record>, ReadError> {
        let Some(action) = Action::from_name(&record.action) else {
            // The namespace of the row cannot be determined.
            let is_told = self.has_kind(WebhookEventKind::Administration) && self.namespace_id.is_empty();
            return Ok(is_told.then_some(record));
        };
        let subject = AuditSubject::from_audit_row(action, &record.target);
        let kind = match subject.kind.webhook_topic() {
            Some(WebhookTopic::Config) => WebhookEventKind::Config,
            Some(WebhookTopic::Proposal) => WebhookEventKind::Proposal,
            Some(WebhookTopic::Administration) | None => WebhookEventKind::Administration,
        };
        if !self.has_kind(kind) {
            return Ok(None);
        }
        if self.matches_subject(&subject) {
            return Ok(Some(record));
        }
        // The audit log row of a proposal names only its first config. The webhook gets the first one that
        // matches its filter.
        let Some(id) = subject.proposal_id() else {
            return Ok(None);
        };
        let configs = proposed(id)?;
        let mut names = configs
            .iter()
            .map(|config| Resource::config(&config.key()).to_match_string());
        let Some(name) = names.find(|name| self.matches_resource(StoredKind::Proposal, name)) else {
            return Ok(None);
        };
        let more = subject.more_count().map(|count| format!(" and {count} more"));
        record.target = format!("{name} proposal {id}{}", more.unwrap_or_default());
        Ok(Some(record))
    }

    pub(super) fn has_kind(&self, kind: WebhookEventKind) -> bool {
        self.kinds.is_empty() || self.kinds.contains(&kind)
    }

    /// Whether the patterns match a string of the form `namespace:group:type/name`.
    pub(super) fn matches_resource(&self, kind: StoredKind, text: &str) -> bool {
        AuditSubject::from_resource_string(kind, text).is_some_and(|subject| self.matches_subject(&subject))
    }

    /// Whether the patterns match the namespace, group and name of the changed resource; missing parts are
    /// ignored.
    fn matches_subject(&self, subject: &AuditSubject) -> bool {
        let matches = |pattern: &str, text: &str| Pattern::blur(pattern).matches(text);
        let has_namespace = subject.namespace().is_none_or(|namespace| {
            // Match in both directions, because the namespace in a permission can itself contain wildcards.
            matches(&self.namespace_id, namespace) || matches(namespace, &self.namespace_id)
        });
        let has_item = subject.item().is_none_or(|(group, name)| {
            // MCP tool configs can contain credentials, so they are never sent to a webhook.
            group != mcp::MCP_TOOLS_GROUP && matches(&self.group_name, group) && matches(&self.data_id, name)
        });
        has_namespace && has_item
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The audit target that is delivered to a webhook filtered to the namespace `dev`, if any. Every
    /// proposal has a config in `prod` and one in `dev`.
    fn delivered_target(action: Action, target: &str) -> Option<String> {
        let filter = WebhookFilter {
            namespace_id: "dev".to_owned(),
            ..WebhookFilter::default()
        };
        let record = Record {
            action: action.name().to_owned(),
            target: target.to_owned(),
            ..Record::default()
        };
        let config = |namespace: &str| ProposedChange {
            namespace_id: namespace.to_owned(),
            group_name: "g".to_owned(),
            data_id: "a".to_owned(),
            ..ProposedChange::default()
        };
        let proposed = |id| {
            Ok(if id == 7 {
                vec![config("prod"), config("dev")]
            } else {
                Vec::new()
            })
        };
        filter
            .filter_audit_row(record, proposed)
            .expect("reads")
            .map(|record| record.target)
    }

    #[test]
    fn namespace_filter_excludes_other_namespaces() {
        for (action, target) in [
            (Action::ConfigRemove, "NS:g:config/a variant beta"),
            (Action::ServiceCreate, "NS:g:naming/vault"),
            (Action::ClusterUpdate, "NS:g:naming/vault cluster c"),
            (
                Action::InstanceUpdate,
                "NS:g:naming/vault 10.9.8.7:1:DEFAULT (taken out)",
            ),
            (Action::PromptChange, "NS:*:ai/greeting"),
            (Action::NamespaceUpdate, "NS"),
            (Action::ApprovalsSet, "NS"),
            (Action::ProposalOpen, "NS proposal 8"),
            (Action::SwitchSet, "syntax:NS={}"),
            (Action::SwitchSet, "quota:namespace:NS={}"),
            (Action::PermissionGrant, "team NS:*:* rw"),
        ] {
            let own = target.replace("NS", "dev");
            assert_eq!(delivered_target(action, &own), Some(own.clone()));
            assert_eq!(
                delivered_target(action, &target.replace("NS", "prod")),
                None,
                "{target}"
            );
        }
        assert!(delivered_target(Action::PermissionGrant, "team *:*:* r").is_some());
        assert!(delivered_target(Action::UserCreate, "ann").is_some());
        let shared = delivered_target(Action::ProposalOpen, "prod:g:config/a proposal 7 and 1 more");
        assert_eq!(shared.as_deref(), Some("dev:g:config/a proposal 7 and 1 more"));
    }
}
