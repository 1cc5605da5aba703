//! Determines from an audit log row which object was changed.

use super::{Action, StoredKind, document};
use crate::model::NamespaceId;

/// The object that an audit log row refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuditSubject<'a> {
    /// The kind of the object. Gray versions, MCP servers and agents count as configs.
    pub kind: StoredKind,
    /// The namespace in the audit row; `public` for the default one. For a permission, it may contain `*`.
    pub namespace: Option<&'a str>,
    /// The group and name, for a config, a service, or a proposal that changes configs.
    pub item: Option<(&'a str, &'a str)>,
}

impl<'a> AuditSubject<'a> {
    /// Parses the subject from the action and target of an audit row.
    pub fn from_audit_row(action: Action, target: &'a str) -> AuditSubject<'a> {
        use StoredKind as K;
        let mut kinds = K::ALL.iter().copied();
        let kind = match action {
            Action::SwitchSet => K::from_switch_name(target),
            _ => kinds
                .find(|kind| kind.audit_actions().contains(&action))
                .unwrap_or(K::Audit),
        };
        let resource = |kind| AuditSubject::from_resource_string(kind, target);
        let within = |namespace: Option<&'a str>| AuditSubject {
            kind,
            namespace: namespace.map(namespace_or_public),
            item: None,
        };
        match kind {
            K::Config
            | K::Gray
            | K::McpServer
            | K::Agent
            | K::Service
            | K::Override
            | K::Prompt
            | K::Skill
            | K::Secret => resource(kind).unwrap_or(within(None)),
            // The target of a proposal that changes approval rules is a namespace instead of a config.
            K::Proposal => {
                let namespace = target.rsplit_once(" proposal ").map(|(namespace, _)| namespace);
                resource(kind).unwrap_or(within(namespace))
            }
            K::Namespace | K::ApprovalRule => within(Some(target)),
            K::SyntaxRule | K::NamespaceSetting | K::Quota => within(document::namespace_from_document_name(
                target.split('=').next().unwrap_or(target),
            )),
            // The target consists of a role, a resource pattern and actions.
            K::Permission => {
                let pattern = target.rsplit(' ').nth(1);
                within(pattern.and_then(|pattern| Some(pattern.split_once(':')?.0)))
            }
            K::Membership
            | K::Session
            | K::History
            | K::Instance
            | K::Switch
            | K::Webhook
            | K::ClientLimit
            | K::User
            | K::Role
            | K::Token
            | K::LoginSetting
            | K::SigningSecret
            | K::Logout
            | K::Audit
            | K::Lock
            | K::Follow => within(None),
        }
    }

    /// Parses the subject from a string that starts with `namespace:group:type/name`.
    pub fn from_resource_string(kind: StoredKind, text: &'a str) -> Option<AuditSubject<'a>> {
        let (namespace, rest) = text.split_once(':')?;
        let (front, name) = rest.split_once('/')?;
        let (group, resource_type) = front.rsplit_once(':')?;
        // The text after the first space describes the change.
        let name = name.split(' ').next().unwrap_or(name);
        Some(AuditSubject {
            kind,
            namespace: Some(namespace_or_public(namespace)),
            item: (!matches!(resource_type, "ai" | "secret")).then_some((group, name)),
        })
    }
}

fn namespace_or_public(namespace: &str) -> &str {
    if namespace.is_empty() {
        NamespaceId::PUBLIC
    } else {
        namespace
    }
}
