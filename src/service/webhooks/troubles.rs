//! What the leader sees beside changes: services without instances, silent nodes, refused logins, failed backups.
//!
//! Changes have numbered rows and arrive at least once. What is here has none: a message tells what differs from the last
//! one, so each trouble is told at most once when it begins, and once when it is over. The set that was told is stored
//! with the position of the hook, so that a new leader repeats nothing.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::hook::{ConfigTarget, Filter, Kind};
use domain::model::{NamespaceId, ServiceKey};

/// Maximum length of all troubles that a hook remembers, in bytes. Further ones are not reported.
const REMEMBERED_BYTES_MAX: usize = 8_192;

/// Something that is wrong.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::service) struct Trouble {
    pub(super) kind: Kind,
    /// What it concerns: `namespace:group:naming/service`, the address of a node or of a client.
    pub(super) target: String,
    /// What a node says of it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) reason: String,
}

/// A trouble in a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct TroubleNotice {
    #[serde(flatten)]
    pub(super) trouble: Trouble,
    /// Whether it has ended.
    pub(super) is_over: bool,
}

impl TroubleNotice {
    /// A line for people.
    pub(super) fn text(&self) -> String {
        let Trouble { kind, target, reason } = &self.trouble;
        match (kind, self.is_over) {
            (Kind::Service, false) => format!("{target} has no instances any more"),
            (Kind::Service, true) => format!("{target} has instances again"),
            (Kind::Node, false) => format!("node {target} does not answer"),
            (Kind::Node, true) => format!("node {target} is back"),
            (Kind::Login, _) => format!("logins from {target} are refused: too many wrong passwords"),
            (Kind::Backup, false) => format!("the backup of node {target} has failed: {reason}"),
            (Kind::Backup, true) => format!("the backup of node {target} succeeds again"),
            _ => target.clone(),
        }
    }
}

impl Filter {
    /// Whether a hook is told of a trouble. Patterns hold for the namespace, group and name of a service.
    fn covers_trouble(&self, trouble: &Trouble) -> bool {
        let is_wanted = self.kinds.is_empty() || self.kinds.contains(&trouble.kind);
        is_wanted
            && (trouble.kind != Kind::Service
                || service_in(&trouble.target).is_some_and(|one| self.covers(one)))
    }
}

/// A service by the names that filters use.
fn service_in(target: &str) -> Option<ConfigTarget<'_>> {
    let (namespace, rest) = target.split_once(':')?;
    let (group, data_id) = rest.split_once(":naming/")?;
    Some(ConfigTarget {
        namespace,
        group,
        data_id,
    })
}

fn key_of(target: &str) -> Option<ServiceKey> {
    let ConfigTarget {
        namespace,
        group,
        data_id,
    } = service_in(target)?;
    Some(ServiceKey::new(&NamespaceId::new(namespace), group, data_id))
}

/// What differs from the troubles that were reported, and what is reported then. `has_instances` tells whether a service is back: the
/// list of lost services forgets, too.
pub(super) fn news(
    filter: &Filter,
    reported: &BTreeSet<Trouble>,
    present: &BTreeSet<Trouble>,
    has_instances: impl Fn(&ServiceKey) -> bool,
) -> (Vec<TroubleNotice>, BTreeSet<Trouble>) {
    let is_over = |trouble: &&Trouble| match trouble.kind {
        Kind::Service => key_of(&trouble.target).is_none_or(|key| has_instances(&key)),
        // Another reason is the same trouble.
        _ => !present
            .iter()
            .any(|one| (one.kind, &one.target) == (trouble.kind, &trouble.target)),
    };
    let over: BTreeSet<_> = reported.iter().filter(is_over).cloned().collect();
    let mut after: BTreeSet<_> = reported.difference(&over).cloned().collect();
    let length = |trouble: &Trouble| trouble.target.len() + trouble.reason.len() + 64;
    let mut bytes: usize = after.iter().map(length).sum();
    let mut news: Vec<_> = over
        .into_iter()
        // Nobody needs to know when guessing has ended.
        .filter(|trouble| trouble.kind != Kind::Login)
        .map(|trouble| TroubleNotice {
            trouble,
            is_over: true,
        })
        .collect();
    for trouble in present.iter().filter(|trouble| filter.covers_trouble(trouble)) {
        let is_reported = after
            .iter()
            .any(|one| (one.kind, &one.target) == (trouble.kind, &trouble.target));
        bytes += length(trouble);
        if is_reported || bytes > REMEMBERED_BYTES_MAX {
            continue;
        }
        after.insert(trouble.clone());
        news.push(TroubleNotice {
            trouble: trouble.clone(),
            is_over: false,
        });
    }
    (news, after)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trouble(kind: Kind, target: &str) -> Trouble {
        Trouble {
            kind,
            target: target.to_owned(),
            reason: String::new(),
        }
    }

    #[test]
    fn each_trouble_is_told_once_when_it_begins_and_once_when_it_is_over() {
        let node = trouble(Kind::Node, "2 (10.0.0.2:9848)");
        let service = trouble(Kind::Service, "prod:g:naming/pay");
        let other = trouble(Kind::Service, "dev:g:naming/pay");
        let guessing = trouble(Kind::Login, "10.0.0.9");
        let filter = Filter {
            namespace_id: "prod".to_owned(),
            ..Filter::default()
        };
        let present = BTreeSet::from([node.clone(), service.clone(), other, guessing.clone()]);
        let (news, reported) = super::news(&filter, &BTreeSet::new(), &present, |_| false);
        let texts: Vec<_> = news.iter().map(TroubleNotice::text).collect();
        assert_eq!(
            texts,
            [
                "prod:g:naming/pay has no instances any more",
                "node 2 (10.0.0.2:9848) does not answer",
                "logins from 10.0.0.9 are refused: too many wrong passwords",
            ]
        );
        assert_eq!(
            super::news(&filter, &reported, &present, |_| false),
            (Vec::new(), reported.clone())
        );
        // A leader that was restarted knows of no lost service, but the service is still empty.
        let (news, reported) = super::news(&filter, &reported, &BTreeSet::new(), |_| false);
        assert_eq!(
            news.iter().map(TroubleNotice::text).collect::<Vec<_>>(),
            ["node 2 (10.0.0.2:9848) is back"]
        );
        let (news, reported) = super::news(&filter, &reported, &BTreeSet::new(), |_| true);
        assert_eq!(
            news.iter().map(TroubleNotice::text).collect::<Vec<_>>(),
            ["prod:g:naming/pay has instances again"]
        );
        assert!(reported.is_empty());
    }
}
