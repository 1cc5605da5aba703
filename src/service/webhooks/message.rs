//! What a message says.

use serde::Serialize;

use super::sentences::Language;
use super::troubles::TroubleNotice;
use crate::service::node::ThisNode;
use domain::kinds::{Action, StoredKind, Subject};
use domain::state::Record;
use domain::syntax::without_quotes;

/// Maximum number of changes in a message. An import of this many configs is one message.
pub(super) const CHANGES_MAX: usize = 10_000;

/// Number of changes, and of troubles, in the text for people.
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
    /// Number in the audit log, plus the offset of a restored cluster. A receiver that gets a change twice recognizes it by this number.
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
    /// Id of the release that has made the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    release: Option<u64>,
    /// The history of a config, or a proposal, in the console, which shows the difference.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
}

/// A message without changes.
pub(super) fn test(node: &ThisNode, now_ms: i64) -> Message {
    Message {
        r#type: "test",
        ..changes(node, &[], 0, &[], 0, now_ms)
    }
}

/// A message about changes and troubles. `offset` is added to the numbers of the changes; `missed` were left out before them.
pub(super) fn changes(
    node: &ThisNode,
    records: &[(u64, Record)],
    offset: u64,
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
                number: offset + number,
                at_ms: record.at_ms,
                user: record.user.clone(),
                address: record.address.clone(),
                action: record.action.clone(),
                target: record.target.clone(),
                // Nodes of version 0.3 add whole syntax errors to reasons.
                reason: without_quotes(&record.reason).to_owned(),
                old_md5: record.old_md5.map(|md5| md5.to_string()),
                new_md5: record.new_md5.map(|md5| md5.to_string()),
                release: Some(record.release).filter(|id| *id != 0),
                link: link(node, record),
            })
            .collect(),
    }
}

/// The page in the console that shows the difference.
fn link(node: &ThisNode, record: &Record) -> Option<String> {
    let subject = Subject::of(Action::from_name(&record.action)?, &record.target);
    let page = match subject.kind {
        StoredKind::Proposal => format!("proposals/{}", Record::proposal_in(&record.target)?.0),
        StoredKind::Config => {
            let (group, data_id) = subject.item?;
            format!("config/{}/{group}/{data_id}/history", subject.namespace?)
        }
        _ => return None,
    };
    Some(format!("{}/nacos/#/{page}", node.url()))
}

impl Message {
    /// A few sentences for people. Troubles come first, so that no limit cuts them off.
    pub(super) fn text(&self, language: Language) -> String {
        let head = match (self.r#type, self.changes.len()) {
            ("test", _) => ["{0}: this is a test.", "{0}：这是一条测试消息。"],
            (_, 0 | 1) => ["{0}:", "{0}："],
            _ => ["{0}: there are {1} changes.", "{0}：共有 {1} 项变更。"],
        };
        let mut lines = vec![language.say(head, &[&self.cluster, &self.changes.len().to_string()])];
        let counted = |wording, count: u64| (count > 0).then(|| language.say(wording, &[&count.to_string()]));
        let beyond = |count: usize| count.saturating_sub(LINES_MAX) as u64;
        lines.extend(counted(
            ["{0} earlier ones were left out.", "此前的 {0} 项已被略过。"],
            self.missed,
        ));
        lines.extend(
            self.troubles
                .iter()
                .take(LINES_MAX)
                .map(|notice| language.trouble(notice)),
        );
        lines.extend(counted(
            ["There are {0} more such notices.", "另有 {0} 条此类通知。"],
            beyond(self.troubles.len()),
        ));
        lines.extend(self.changes.iter().take(LINES_MAX).map(|change| {
            let who = if change.user.is_empty() {
                &change.address
            } else {
                &change.user
            };
            language.change(who, &change.action, &change.target, &change.reason)
        }));
        lines.extend(counted(
            ["The audit log has {0} more.", "另有 {0} 项，见审计日志。"],
            beyond(self.changes.len()),
        ));
        if let [only] = &self.changes[..] {
            lines.extend(only.link.clone());
        }
        let mut text = lines.join("\n");
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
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
