//! What a message says.

use serde::Serialize;

use super::hook::ConfigTarget;
use super::troubles::TroubleNotice;
use crate::service::node::ThisNode;
use crate::service::proposals::proposal_in;
use domain::state::Record;

/// Maximum number of changes in a message. An import of this many configs is one message.
pub(super) const CHANGES_MAX: usize = 10_000;

/// Number of changes in the text for people.
const LINES_MAX: usize = 10;
/// Maximum length of that text in bytes. WeCom accepts 2,048.
const TEXT_BYTES_MAX: usize = 2_000;

/// A message in the plain format. Other formats contain only its text.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Message {
    /// `changes` or `test`.
    r#type: &'static str,
    /// Id of the cluster.
    cluster_id: String,
    /// Name of the cluster, if it has one, or the beginning of its id.
    cluster: String,
    /// Time of the message, ms since 1970.
    sent_ms: i64,
    /// Number of changes before these that the receiver is not told of.
    missed: u64,
    /// In the order in which they were made.
    changes: Vec<ReportedChange>,
    /// What is wrong since the last message, or not any more.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    troubles: Vec<TroubleNotice>,
}

/// A change, without any content.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ReportedChange {
    /// Number in the audit log. A receiver that gets a change twice recognizes it by this number.
    number: u64,
    at_ms: i64,
    user: String,
    address: String,
    action: String,
    target: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    reason: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    old_md5: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    new_md5: Option<String>,
    /// The history of a config, or a proposal, in the console, which shows the difference.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
}

/// A message without changes.
pub(super) fn test(node: &ThisNode, now_ms: i64) -> Message {
    Message {
        r#type: "test",
        ..changes(node, &[], &[], 0, now_ms)
    }
}

/// A message about changes and troubles. `missed` changes were left out before these.
pub(super) fn changes(
    node: &ThisNode,
    records: &[(u64, Record)],
    troubles: &[TroubleNotice],
    missed: u64,
    now_ms: i64,
) -> Message {
    let id = node.cluster_id().to_owned();
    Message {
        r#type: "changes",
        cluster: node
            .cluster
            .title
            .clone()
            .unwrap_or_else(|| node.cluster_name().to_owned()),
        cluster_id: id,
        sent_ms: now_ms,
        missed,
        troubles: troubles.to_vec(),
        changes: records
            .iter()
            .map(|(number, record)| ReportedChange {
                number: *number,
                at_ms: record.at_ms,
                user: record.user.clone(),
                address: record.address.clone(),
                action: record.action.clone(),
                target: record.target.clone(),
                reason: record.reason.clone(),
                old_md5: record.old_md5.map(|md5| md5.to_string()),
                new_md5: record.new_md5.map(|md5| md5.to_string()),
                link: link(node, &record.target),
            })
            .collect(),
    }
}

/// The page in the console that shows the difference.
fn link(node: &ThisNode, target: &str) -> Option<String> {
    if let Some(id) = proposal_in(target) {
        return Some(format!("{}/nacos/#/proposals/{id}", node.url()));
    }
    let ConfigTarget {
        namespace,
        group,
        data_id,
    } = ConfigTarget::of(target)?;
    let namespace = if namespace.is_empty() { "public" } else { namespace };
    Some(format!(
        "{}/nacos/#/config/{namespace}/{group}/{data_id}/history",
        node.url()
    ))
}

impl Message {
    /// A few lines for people.
    pub(super) fn text(&self) -> String {
        let mut text = match (self.r#type, self.changes.len()) {
            ("test", _) => format!("{}: this is a test.", self.cluster),
            (_, 0) => format!("{}:", self.cluster),
            (_, 1) => format!("{}: 1 change", self.cluster),
            (_, count) => format!("{}: {count} changes", self.cluster),
        };
        if self.missed > 0 {
            text.push_str(&format!(" ({} earlier ones were left out)", self.missed));
        }
        for trouble in self.troubles.iter().take(LINES_MAX) {
            text.push('\n');
            text.push_str(&trouble.text());
        }
        for change in self.changes.iter().take(LINES_MAX) {
            let who = if change.user.is_empty() {
                &change.address
            } else {
                &change.user
            };
            text.push_str(&format!("\n{who}: {} {}", change.action, change.target));
            if !change.reason.is_empty() {
                text.push_str(&format!(" ({})", change.reason));
            }
        }
        if let Some(link) = self.changes.iter().find_map(|change| change.link.as_ref())
            && self.changes.len() == 1
        {
            text.push_str(&format!("\n{link}"));
        }
        if self.changes.len() > LINES_MAX {
            text.push_str("\n...");
        }
        let end = text.floor_char_boundary(TEXT_BYTES_MAX);
        text.truncate(end);
        text
    }

    /// What tells the message from others of the same hook: the number of its last change, or else its time.
    pub(super) fn mark(&self) -> String {
        match self.changes.last() {
            Some(change) => change.number.to_string(),
            None => format!("t{}", self.sent_ms),
        }
    }
}
