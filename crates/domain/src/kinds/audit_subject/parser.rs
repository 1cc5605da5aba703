//! Parses audit targets of all versions.
//!
//! Names are stored without quotes, and may contain spaces and parentheses. So the action decides which notes can
//! follow a name, and they are cut from the end. All that remains is the name.

use serde::Deserialize;

use super::{AuditNote, AuditSubject, SubjectType};
use crate::access::Actions;
use crate::kinds::{Action, StoredKind, document};
use crate::model::{NamespaceId, parse_rfc3339_ms};
use crate::{namespace, syntax};

/// The text between the group and the name of a resource.
const RESOURCE_TYPES: [(&str, SubjectType); 4] = [
    (":config/", SubjectType::Config),
    (":naming/", SubjectType::Service),
    (":ai/", SubjectType::AiEntry),
    (":secret/", SubjectType::Secret),
];

impl AuditSubject {
    /// Parses the subject from the action and target of an audit row.
    pub fn from_audit_row(action: Action, target: &str) -> AuditSubject {
        AuditSubject::from_audit_row_with_accounts(action, target, &|_, _| false)
    }

    /// Like [`AuditSubject::from_audit_row`]. A role assignment and a new token have two names with only a space between
    /// them. If a name contains spaces too, `exists` decides, by whether a user, role or token has a name.
    pub fn from_audit_row_with_accounts(
        action: Action,
        target: &str,
        exists: &dyn Fn(SubjectType, &str) -> bool,
    ) -> AuditSubject {
        use StoredKind as K;
        let mut kinds = K::ALL.iter().copied();
        let kind = match action {
            Action::SwitchSet => K::from_switch_name(target),
            _ => kinds
                .find(|kind| kind.audit_actions().contains(&action))
                .unwrap_or(K::Audit),
        };
        let parsed = parse_target(action, kind, target, exists);
        AuditSubject {
            kind,
            ..parsed.unwrap_or_else(|| named(SubjectType::Unknown, target))
        }
    }

    /// Parses a string of the form `namespace:group:type/name`, without notes.
    pub fn from_resource_string(kind: StoredKind, text: &str) -> Option<AuditSubject> {
        Some(AuditSubject {
            kind,
            ..parse_resource(text)?
        })
    }

    fn with_notes(mut self, notes: impl IntoIterator<Item = AuditNote>) -> AuditSubject {
        self.notes.extend(notes);
        self
    }
}

/// Returns the subject without its kind; `None` if the target does not have the format of its action.
fn parse_target(
    action: Action,
    kind: StoredKind,
    target: &str,
    exists: &dyn Fn(SubjectType, &str) -> bool,
) -> Option<AuditSubject> {
    use Action as A;
    use SubjectType as T;
    match action {
        A::ConfigPublish | A::ConfigRemove => parse_config(target),
        A::ServiceCreate
        | A::ServiceUpdate
        | A::ServiceDelete
        | A::PromptChange
        | A::PromptDelete
        | A::SkillChange
        | A::SkillDelete
        | A::SecretDelete => parse_resource(target),
        A::ClusterUpdate => parse_cluster(target),
        A::InstanceUpdate => parse_instance(target),
        A::SecretSet => parse_secret_version(target),
        A::SecretExport => parse_secret_export(target),
        A::ProposalOpen
        | A::ProposalChange
        | A::ProposalSchedule
        | A::ProposalApprove
        | A::ProposalReject
        | A::ProposalWithdraw
        | A::ProposalPublish
        | A::ProposalFail => parse_proposal(target),
        A::NamespaceCreate | A::NamespaceUpdate | A::NamespaceDelete | A::ApprovalsSet => {
            Some(namespace_subject(target))
        }
        A::NamespaceLink => parse_parent_change(target),
        A::SwitchSet => parse_switch(kind, target),
        A::WebhookSet | A::WebhookRemove => Some(named(T::Webhook, target)),
        A::LimitAdd | A::LimitRemove => Some(parse_limit(target)),
        A::UserCreate => Some(parse_user(
            target,
            " (the first administrator)",
            AuditNote::FirstAdministrator,
        )),
        A::UserPassword => Some(parse_user(target, " (logins stay valid)", AuditNote::LoginsKept)),
        A::UserDelete | A::UserLock | A::UserUnlock => Some(named(T::User, target)),
        A::UserLogin => parse_login(target),
        A::UserLink => parse_link(target),
        A::RoleBind | A::RoleUnbind => parse_role_assignment(target, exists),
        A::RoleDelete => Some(named(T::Role, target)),
        A::PermissionGrant | A::PermissionRevoke => parse_permission(target),
        A::TokenCreate => parse_new_token(target, exists),
        A::TokenRevoke => Some(named(T::Token, target)),
        A::LoginsRequire => parse_authentication(target),
        A::FollowBegin | A::FollowPause | A::FollowResume | A::FollowConfirm | A::FollowFinish => {
            Some(named(T::Registry, target))
        }
        A::AuditLost => None,
    }
}

/// `namespace:group:type/name`. A group can contain colons, and a name can contain anything.
fn parse_resource(text: &str) -> Option<AuditSubject> {
    let (namespace, rest) = text.split_once(':')?;
    let splits = RESOURCE_TYPES
        .iter()
        .filter_map(|(separator, found)| Some((rest.split_once(separator)?, *found)));
    let ((group, name), found) = splits.min_by_key(|((group, _), _)| group.len())?;
    let has_group = matches!(found, SubjectType::Config | SubjectType::Service);
    Some(AuditSubject {
        namespace_id: Some(namespace_or_public(namespace).to_owned()),
        group_name: has_group.then(|| group.to_owned()),
        ..named(found, name)
    })
}

/// `RESOURCE[ variant NAME]`. The name of a gray version has no spaces.
fn parse_config(target: &str) -> Option<AuditSubject> {
    match target.rsplit_once(" variant ") {
        Some((config, name)) if !name.contains(' ') => {
            Some(parse_resource(config)?.with_notes([AuditNote::GrayVersion {
                name: name.to_owned(),
            }]))
        }
        _ => parse_resource(target),
    }
}

/// `RESOURCE cluster NAME`
fn parse_cluster(target: &str) -> Option<AuditSubject> {
    let (service, name) = target.rsplit_once(" cluster ")?;
    Some(parse_resource(service)?.with_notes([AuditNote::Cluster {
        name: name.to_owned(),
    }]))
}

/// `RESOURCE IP:PORT:CLUSTER[ and N more][ (CHANGE, …)]`
fn parse_instance(target: &str) -> Option<AuditSubject> {
    let (rest, changes) = cut_parentheses(target).unwrap_or((target, ""));
    let (rest, more) = cut_more(rest);
    let (service, endpoint) = rest.rsplit_once(' ')?;
    let instance = endpoint
        .rsplit_once(':')
        .map(|(address, cluster)| AuditNote::Instance {
            address: address.to_owned(),
            cluster: cluster.to_owned(),
        });
    let subject = parse_resource(service)?.with_notes(instance).with_notes(more);
    Some(subject.with_notes(list_items(changes).map(parse_instance_change)))
}

fn parse_instance_change(text: &str) -> AuditNote {
    let end_time = || {
        let time = text.strip_prefix("taken out until ")?.strip_suffix(" UTC")?;
        let until_ms = Some(parse_rfc3339_ms(&format!("{}Z", time.replace(' ', "T")))?);
        Some(AuditNote::TakenOffline { until_ms })
    };
    let weight = || {
        let weight: f64 = text.strip_prefix("weight ")?.parse().ok()?;
        weight.is_finite().then_some(AuditNote::Weight { weight })
    };
    match text {
        "taken out" => AuditNote::TakenOffline { until_ms: None },
        "put back" => AuditNote::BroughtOnline,
        "metadata" => AuditNote::Metadata,
        _ => end_time().or_else(weight).unwrap_or_else(|| AuditNote::Other {
            text: text.to_owned(),
        }),
    }
}

/// `RESOURCE[ version N]`
fn parse_secret_version(target: &str) -> Option<AuditSubject> {
    match cut_number(target, " version ") {
        Some((secret, version)) => {
            Some(parse_resource(secret)?.with_notes([AuditNote::SecretVersion { version }]))
        }
        None => parse_resource(target),
    }
}

/// `RESOURCE in GROUP/DATA_ID`. The name of a secret has no spaces, but the Data ID can have some.
fn parse_secret_export(target: &str) -> Option<AuditSubject> {
    let secret = parse_resource(target)?;
    let (name, config) = secret.name.split_once(" in ")?;
    Some(AuditSubject {
        name: name.to_owned(),
        notes: vec![AuditNote::ExportedIn {
            config: config.to_owned(),
        }],
        ..secret
    })
}

/// `[RESOURCE |NAMESPACE ]proposal ID[ and N more]`. A proposal that changes approval rules names their namespace.
fn parse_proposal(target: &str) -> Option<AuditSubject> {
    let (rest, more) = cut_more(target);
    let (first, id) = cut_number(rest, "proposal ")?;
    let subject = match first.strip_suffix(' ') {
        Some(first) => parse_resource(first).unwrap_or_else(|| namespace_subject(first)),
        None => AuditSubject::default(),
    };
    Some(subject.with_notes([AuditNote::Proposal { id }]).with_notes(more))
}

/// `NAMESPACE (OLD -> NEW)`
fn parse_parent_change(target: &str) -> Option<AuditSubject> {
    let (namespace, change) = cut_parentheses(target)?;
    let (old, new) = change.split_once(" -> ")?;
    let old = parse_parent(old).map(|(parent, services)| AuditNote::PreviousParent { parent, services });
    let new = parse_parent(new).map(|(parent, services)| AuditNote::Parent { parent, services });
    Some(namespace_subject(namespace).with_notes(old).with_notes(new))
}

/// `parent NAMESPACE[ with services]`, or `no parent`.
fn parse_parent(text: &str) -> Option<(String, bool)> {
    let link = text.strip_prefix("parent ")?;
    let parent = link.strip_suffix(" with services");
    Some((parent.unwrap_or(link).to_owned(), parent.is_some()))
}

/// `NAME=VALUE`. The settings of namespaces and groups are stored as switches.
fn parse_switch(kind: StoredKind, target: &str) -> Option<AuditSubject> {
    let (name, value) = target.split_once('=')?;
    let subject = match (
        document::namespace_from_document_name(name),
        name.strip_prefix("quota:group:"),
    ) {
        (Some(namespace), _) => namespace_subject(namespace),
        (None, Some(group)) => named(SubjectType::Group, group),
        (None, None) => named(SubjectType::Switch, name),
    };
    let notes = match subject.r#type {
        _ if value.is_empty() => vec![AuditNote::Reset],
        SubjectType::Switch => vec![AuditNote::Value {
            value: value.to_owned(),
        }],
        // A long document is not recorded.
        _ => parse_document(kind, value).unwrap_or_default(),
    };
    Some(subject.with_notes(notes))
}

fn parse_document(kind: StoredKind, json: &str) -> Option<Vec<AuditNote>> {
    #[derive(Deserialize)]
    struct Quota {
        quota: u64,
    }
    match kind {
        StoredKind::SyntaxRule => {
            let rules: syntax::Rules = serde_json::from_str(json).ok()?;
            Some(vec![AuditNote::SyntaxCheck {
                mode: rules.mode,
                exceptions: rules.patterns.len(),
            }])
        }
        StoredKind::Quota => {
            let Quota { quota } = serde_json::from_str(json).ok()?;
            Some(vec![AuditNote::Quota { configs: quota }])
        }
        StoredKind::NamespaceSetting => {
            let settings: namespace::Settings = serde_json::from_str(json).ok()?;
            let colour = settings.colour.map(|colour| AuditNote::Colour { colour });
            let keys = Vec::from_iter(settings.may_differ);
            let keys = (!keys.is_empty()).then_some(AuditNote::EnvironmentKeys { keys });
            Some(colour.into_iter().chain(keys).collect())
        }
        _ => None,
    }
}

/// `ID[ (CONDITIONS)]`
fn parse_limit(target: &str) -> AuditSubject {
    match target.strip_suffix(')').and_then(|rest| rest.split_once(" (")) {
        Some((id, conditions)) => named(SubjectType::Limit, id).with_notes([AuditNote::Limit {
            conditions: conditions.to_owned(),
        }]),
        None => named(SubjectType::Limit, target),
    }
}

/// `USER[SUFFIX]`, where the suffix stands for `note`.
fn parse_user(target: &str, suffix: &str, note: AuditNote) -> AuditSubject {
    match target.strip_suffix(suffix) {
        Some(user) => named(SubjectType::User, user).with_notes([note]),
        None => named(SubjectType::User, target),
    }
}

/// `USER (ROLE, …)`
fn parse_login(target: &str) -> Option<AuditSubject> {
    let (user, roles) = cut_parentheses(target)?;
    Some(named(SubjectType::User, user).with_notes(list_items(roles).map(role_note)))
}

/// `USER (SOURCE)`
fn parse_link(target: &str) -> Option<AuditSubject> {
    let (user, source) = cut_parentheses(target)?;
    Some(
        named(SubjectType::User, user).with_notes([AuditNote::AccountSource {
            source: source.to_owned(),
        }]),
    )
}

/// `ROLE USER`. If neither exists, the role is assumed to have no spaces.
fn parse_role_assignment(target: &str, exists: &dyn Fn(SubjectType, &str) -> bool) -> Option<AuditSubject> {
    let rank =
        |(role, user): &(&str, &str)| (exists(SubjectType::User, user), exists(SubjectType::Role, role));
    let (role, user) = splits_at_spaces(target)
        .rev()
        .max_by(|one, other| rank(one).cmp(&rank(other)))?;
    Some(named(SubjectType::User, user).with_notes([role_note(role)]))
}

/// `NAME ROLE`. If neither exists, the role is assumed to have no spaces.
fn parse_new_token(target: &str, exists: &dyn Fn(SubjectType, &str) -> bool) -> Option<AuditSubject> {
    let rank =
        |(name, role): &(&str, &str)| (exists(SubjectType::Token, name), exists(SubjectType::Role, role));
    let (name, role) = splits_at_spaces(target).max_by(|one, other| rank(one).cmp(&rank(other)))?;
    Some(named(SubjectType::Token, name).with_notes([role_note(role)]))
}

/// `ROLE RESOURCE ACTIONS`. The resource begins with the first word that looks most like `namespace:group:…`, or is the
/// last word.
fn parse_permission(target: &str) -> Option<AuditSubject> {
    let (rest, actions) = target.rsplit_once(' ')?;
    let actions = Actions::parse(actions)?;
    let first_with_colons = |count| {
        splits_at_spaces(rest).find(|(_, resource)| {
            let first_word = resource.split(' ').next().unwrap_or_default();
            first_word.matches(':').count() >= count
        })
    };
    let (role, resource) = first_with_colons(2)
        .or_else(|| first_with_colons(1))
        .or_else(|| rest.rsplit_once(' '))?;
    let namespace = resource
        .split_once(':')
        .map(|(namespace, _)| namespace_or_public(namespace));
    Some(AuditSubject {
        namespace_id: namespace.map(str::to_owned),
        notes: vec![AuditNote::Permission {
            resource: resource.to_owned(),
            actions: actions.as_str().to_owned(),
        }],
        ..named(SubjectType::Role, role)
    })
}

/// `true` or `false`
fn parse_authentication(target: &str) -> Option<AuditSubject> {
    let is_required = target.parse().ok()?;
    Some(named(SubjectType::ClientAuthentication, "").with_notes([AuditNote::Authentication { is_required }]))
}

/// Cuts ` and N more` from the end.
fn cut_more(text: &str) -> (&str, Option<AuditNote>) {
    match text
        .strip_suffix(" more")
        .and_then(|rest| cut_number(rest, " and "))
    {
        Some((rest, count)) => (rest, Some(AuditNote::More { count })),
        None => (text, None),
    }
}

/// Cuts a label and the number after it from the end.
fn cut_number<'a>(text: &'a str, label: &str) -> Option<(&'a str, u64)> {
    let (rest, number) = text.rsplit_once(label)?;
    Some((rest, number.parse().ok()?))
}

/// Cuts ` (…)` from the end, and returns the text before and inside. The parentheses may be nested.
fn cut_parentheses(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_suffix(')')?;
    let openings = text.rmatch_indices(" (");
    let mut splits =
        openings.filter_map(|(at, opening)| Some((text.get(..at)?, text.get(at + opening.len()..)?)));
    splits
        .find(|(_, inside)| inside.matches('(').count() == inside.matches(')').count())
        .or_else(|| text.rsplit_once(" ("))
}

/// All ways to split a text at a space, from left to right.
fn splits_at_spaces(text: &str) -> impl DoubleEndedIterator<Item = (&str, &str)> {
    let spaces = text.match_indices(' ');
    spaces.filter_map(|(at, _)| Some((text.get(..at)?, text.get(at + 1..)?)))
}

fn list_items(list: &str) -> impl Iterator<Item = &str> {
    list.split(", ").filter(|item| !item.is_empty())
}

fn role_note(name: &str) -> AuditNote {
    AuditNote::Role {
        name: name.to_owned(),
    }
}

fn named(found: SubjectType, name: &str) -> AuditSubject {
    AuditSubject {
        r#type: found,
        name: name.to_owned(),
        ..AuditSubject::default()
    }
}

fn namespace_subject(id: &str) -> AuditSubject {
    let id = namespace_or_public(id);
    AuditSubject {
        namespace_id: Some(id.to_owned()),
        ..named(SubjectType::Namespace, id)
    }
}

fn namespace_or_public(namespace: &str) -> &str {
    if namespace.is_empty() {
        NamespaceId::PUBLIC
    } else {
        namespace
    }
}
