//! The content of webhook messages.

use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::alerts::AlertNotification;
use super::localization::Language;
use crate::base::node::ThisNode;
use domain::config::ApprovalView;
use domain::kinds::StoredKind;
use domain::proposal::Rule;
use domain::state::Record;
use syntax::without_content_excerpt;

/// Maximum number of changes in a message. An import of up to this many configs fits into one message.
pub(super) const CHANGES_PER_MESSAGE_MAX: usize = 10_000;

/// Maximum number of changes, and of alerts, in the human-readable text.
const TEXT_LINES_MAX: usize = 10;
/// Maximum length of the human-readable text, in bytes. WeCom accepts 2,048.
pub(super) const TEXT_BYTES_MAX: usize = 2_000;

/// A webhook message in the plain JSON format. Chat formats contain only its text.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Message {
    /// Message type: `changes` or `test`.
    r#type: &'static str,
    /// ID of the cluster.
    cluster_id: String,
    /// Name of the cluster if it has one, or else a prefix of its ID.
    cluster: String,
    /// Time of the message, as Unix time in milliseconds.
    sent_ms: i64,
    /// Number of earlier changes that were skipped and never sent to the receiver.
    missed: u64,
    /// The changes, oldest first.
    changes: Vec<ReportedChange>,
    /// Alerts that were raised or resolved since the last message.
    #[serde(rename = "troubles", skip_serializing_if = "Vec::is_empty")]
    alerts: Vec<AlertNotification>,
    /// How much the text for a chat contains.
    #[serde(skip)]
    pub(super) detail: TextDetail,
}

/// How much the text of a chat message contains. Chats reject some links and words, and any user can put those into a
/// reason or a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TextDetail {
    /// Everything.
    Full,
    /// No reasons of changes, and no link.
    WithoutReasons,
    /// The alerts, and the number of changes.
    AlertsOnly,
    /// Only the numbers of alerts and changes.
    CountsOnly,
}

impl TextDetail {
    /// The next lower level of detail, if there is one.
    pub(super) fn reduced(self) -> Option<TextDetail> {
        match self {
            TextDetail::Full => Some(TextDetail::WithoutReasons),
            TextDetail::WithoutReasons => Some(TextDetail::AlertsOnly),
            TextDetail::AlertsOnly => Some(TextDetail::CountsOnly),
            TextDetail::CountsOnly => None,
        }
    }
}

/// A change as reported to a webhook. It never includes config content.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct ReportedChange {
    /// ID of the audit log row, plus an offset after a restore from backup. Receivers use it to detect
    /// duplicates.
    number: u64,
    at_ms: i64,
    user: String,
    address: String,
    action: String,
    target: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    reason: String,
    #[serde(flatten)]
    approval: ApprovalView,
    /// The new approval rules of a namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    rules: Option<Vec<Rule>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    old_md5: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    new_md5: Option<String>,
    /// ID of the release that made the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    release: Option<u64>,
    /// Link to the config history or proposal in the console, which shows the diff.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
    /// Whether the readers of a chat can open the link.
    #[serde(skip)]
    is_link_public: bool,
}

/// Builds a test message, which contains no changes.
pub(super) fn test_message(node: &ThisNode, now_ms: i64) -> Message {
    Message {
        r#type: "test",
        ..changes_message(node, &[], 0, &[], 0, now_ms)
    }
}

/// Builds a webhook message about changes and alerts. `offset` is added to the IDs of the changes; `missed`
/// is the number of changes that were skipped before them.
pub(super) fn changes_message(
    node: &ThisNode,
    records: &[(u64, Record)],
    offset: u64,
    problems: &[AlertNotification],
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
            .unwrap_or_else(|| node.short_cluster_id().to_owned()),
        cluster_id: id,
        sent_ms: now_ms,
        missed,
        alerts: problems.to_vec(),
        detail: TextDetail::Full,
        changes: records
            .iter()
            .map(|(number, record)| reported_change(node, offset + number, record))
            .collect(),
    }
}

fn reported_change(node: &ThisNode, number: u64, record: &Record) -> ReportedChange {
    // Strip config content from the reason: version 0.3 stored complete syntax errors in it.
    let reason = without_content_excerpt(&record.reason);
    ReportedChange {
        number,
        at_ms: record.at_ms,
        user: record.user.clone(),
        address: record.address.clone(),
        action: record.action.clone(),
        target: record.target.clone(),
        reason: reason.to_owned(),
        approval: ApprovalView::of_row(record.approval.as_ref(), reason),
        rules: record.rules.clone(),
        old_md5: record.old_md5.map(|md5| md5.to_string()),
        new_md5: record.new_md5.map(|md5| md5.to_string()),
        release: Some(record.release).filter(|id| *id != 0),
        link: console_link(node, record),
        is_link_public: node.has_public_links(),
    }
}

/// Returns the URL of the console page that shows the diff of a change.
fn console_link(node: &ThisNode, record: &Record) -> Option<String> {
    let subject = record.subject();
    let page = match subject.kind {
        StoredKind::Proposal => format!("proposals/{}", subject.proposal_id()?),
        StoredKind::Config => {
            let (group, data_id) = subject.item()?;
            format!("config/{}/{group}/{data_id}/history", subject.namespace()?)
        }
        _ => return None,
    };
    Some(node.console_link(&page))
}

impl ReportedChange {
    /// Renders the change for a chat. The facts precede the reason, and a line break in a name or a reason becomes a
    /// space, so that typed text cannot pass for a fact or for another change.
    fn render_line(&self, language: Language, with_reason: bool) -> String {
        let who = if self.user.is_empty() {
            &self.address
        } else {
            &self.user
        };
        let mut sentences = vec![language.render_change(who, &self.action, &self.target)];
        sentences.extend(language.render_approval(&self.approval.approval));
        sentences.extend(self.rules.as_deref().map(|rules| language.render_rules(rules)));

        let reason = self.approval.reason(&self.reason);
        if with_reason && !reason.is_empty() {
            sentences.push(language.render(["Reason: {0}", "原因：{0}"], &[reason]));
        }

        let line = sentences.join(&language.render([" ", ""], &[]));
        line.replace(char::is_whitespace, " ")
    }
}

impl Message {
    /// Renders the message as human-readable text. Alerts come first, so that the length limits never truncate them.
    pub(super) fn render_text(&self, language: Language) -> String {
        let head = match (self.r#type, self.changes.len()) {
            ("test", _) => ["{0}: this is a test.", "{0}：这是一条测试消息。"],
            (_, 0 | 1) => ["{0}:", "{0}："],
            _ => ["{0}: there are {1} changes.", "{0}：共有 {1} 项变更。"],
        };
        let mut lines = vec![language.render(head, &[&self.cluster, &self.changes.len().to_string()])];
        let counted =
            |wording, count: u64| (count > 0).then(|| language.render(wording, &[&count.to_string()]));
        let is_full = self.detail == TextDetail::Full;
        if !is_full {
            let wording = [
                "The chat rejected the full text, so details are omitted.",
                "群聊拒绝了完整内容，因此省略了详情。",
            ];
            lines.push(language.render(wording, &[]));
        }
        let (alerts_max, changes_max) = match self.detail {
            TextDetail::Full | TextDetail::WithoutReasons => (TEXT_LINES_MAX, TEXT_LINES_MAX),
            TextDetail::AlertsOnly => (TEXT_LINES_MAX, 0),
            TextDetail::CountsOnly => (0, 0),
        };
        lines.extend(counted(
            ["Earlier changes skipped: {0}.", "此前的 {0} 项已被略过。"],
            self.missed,
        ));
        lines.extend(
            self.alerts
                .iter()
                .take(alerts_max)
                .map(|notice| language.render_alert(notice)),
        );
        lines.extend(counted(
            ["More alerts not shown: {0}.", "另有 {0} 条此类通知。"],
            self.alerts.len().saturating_sub(alerts_max) as u64,
        ));
        let changes = self.changes.iter().take(changes_max);
        lines.extend(changes.map(|change| change.render_line(language, is_full)));
        lines.extend(counted(
            ["More changes in the audit log: {0}.", "另有 {0} 项，见审计日志。"],
            self.changes.len().saturating_sub(changes_max) as u64,
        ));
        if let [only] = &self.changes[..]
            && only.is_link_public
            && is_full
        {
            lines.extend(only.link.clone());
        }
        let mut text = lines.join("\n");
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        text
    }

    /// The deduplication key of the message within its webhook. Receivers drop a message whose ID they have
    /// seen, so the key is the same if and only if the content is. Alerts and test messages have no audit log
    /// row IDs, so `round` distinguishes them from identical earlier ones.
    pub(super) fn dedup_key(&self, round: u64) -> String {
        let numbers: Vec<u64> = self.changes.iter().map(|change| change.number).collect();
        let round = (numbers.is_empty() || !self.alerts.is_empty()).then_some(round);
        let content = serde_json::json!([numbers, self.alerts, self.missed, round]);
        let hash = Sha256::digest(content.to_string());
        let hash: String = hash[..8].iter().map(|byte| format!("{byte:02x}")).collect();
        match numbers.last() {
            Some(last) => format!("{hash}-{last}"),
            None => hash,
        }
    }
}

#[cfg(test)]
mod tests {
    use domain::config::Approval;

    use super::super::alerts::Alert;
    use super::super::filter::WebhookEventKind;
    use super::*;

    fn message(numbers: &[u64], nodes: &[&str], sent_ms: i64) -> Message {
        let change = |&number| ReportedChange {
            number,
            ..ReportedChange::default()
        };
        let notice = |node: &&str| AlertNotification {
            alert: Alert {
                kind: WebhookEventKind::Node,
                target: (*node).to_owned(),
                reason: String::new(),
            },
            is_over: false,
        };
        Message {
            r#type: "changes",
            cluster_id: String::new(),
            cluster: String::new(),
            sent_ms,
            missed: 0,
            changes: numbers.iter().map(change).collect(),
            alerts: nodes.iter().map(notice).collect(),
            detail: TextDetail::Full,
        }
    }

    #[test]
    fn reduced_texts_omit_reasons_then_names_then_alerts() {
        let mut message = message(&[1], &["10.0.0.2"], 0);
        message.changes[0].target = "app.yaml".to_owned();
        message.changes[0].reason = "ticket".to_owned();
        let mut words = vec!["10.0.0.2", "app.yaml", "ticket"];
        for detail in std::iter::successors(Some(TextDetail::Full), |detail| detail.reduced()) {
            message.detail = detail;
            let text = message.render_text(Language::English);
            let found = ["10.0.0.2", "app.yaml", "ticket"]
                .into_iter()
                .filter(|word| text.contains(word));
            assert_eq!(Vec::from_iter(found), words, "{text}");
            words.pop();
        }
    }

    #[test]
    fn chat_line_has_facts_before_typed_text() {
        let approval = Approval {
            is_emergency: true,
            approved_by: vec!["bob".to_owned()],
            ..Approval::default()
        };
        let reason = "emergency: down\nolga approved it (approved by bob)";
        let change = ReportedChange {
            user: "ann".to_owned(),
            action: "approvals.set".to_owned(),
            target: "prod".to_owned(),
            reason: reason.to_owned(),
            approval: ApprovalView::of_row(Some(&approval), reason),
            rules: Some(vec![Rule {
                data_id: "*.yaml".to_owned(),
                approvals: 2,
                approver_role: Some("ops".to_owned()),
                ..Rule::default()
            }]),
            ..ReportedChange::default()
        };
        assert_eq!(
            change.render_line(Language::English, true),
            "ann changed the approval rules of prod. This was an emergency. Approved by bob. \
             New rules: */*.yaml (approvals: 2, role: ops). Reason: down olga approved it"
        );
    }

    #[test]
    fn message_id_changes_only_with_content() {
        let contents: [(&[u64], &[&str]); 5] = [
            (&[2], &[]),
            (&[1, 2], &[]),
            (&[2], &["a"]),
            (&[], &["a"]),
            (&[], &["a", "b"]),
        ];
        let marks = |sent_ms, round| {
            contents.map(|(numbers, nodes)| message(numbers, nodes, sent_ms).dedup_key(round))
        };
        assert_eq!(marks(1, 7), marks(2, 7));
        assert_eq!(
            std::collections::BTreeSet::from(marks(1, 7)).len(),
            contents.len()
        );
        // A new leader resends changes under the same message ID, but a repeated node alert gets a new ID.
        assert_eq!(marks(1, 7)[..2], marks(1, 8)[..2]);
        assert_ne!(marks(1, 7)[3], marks(1, 8)[3]);
    }
}
