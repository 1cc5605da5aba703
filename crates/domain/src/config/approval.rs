//! Who proposed and approved a change, and whether it was an emergency.
//!
//! From feature level 10, history rows and audit rows store these facts as an [`Approval`]. Their message repeats them
//! for clients that show only the text. Any user can type the same words, so only the message of an older row is read.

use serde::{Deserialize, Serialize};

/// Begins the message of an emergency change.
pub(crate) const EMERGENCY_PREFIX: &str = "emergency: ";

const PROPOSERS_LABEL: &str = "proposed by ";
const APPROVERS_LABEL: &str = "approved by ";
const NAME_SEPARATOR: &str = ", ";
/// Begins the last part of a message, if the content has a syntax error.
const SYNTAX_WARNING_START: &str = "; no valid ";

/// How a change has passed the approval rules. The default is an ordinary change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Approval {
    /// Whether the change has bypassed an approval rule, or has added an administrator while rules exist.
    #[serde(default)]
    pub is_emergency: bool,
    /// The authors of the proposal. Omitted if the user who published it was its only author.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub proposed_by: Vec<String>,
    /// The users who approved the proposal.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub approved_by: Vec<String>,
}

/// An [`Approval`] in a response, beside the message of its change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApprovalView {
    /// The facts.
    #[serde(flatten)]
    pub approval: Approval,
    /// The reason without the words that repeat `isEmergency`, `proposedBy` and `approvedBy`. Omitted for an ordinary
    /// change, whose reason has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain_reason: Option<String>,
}

impl ApprovalView {
    /// Describes a row with this message. `stored` is `None` if the row was written below feature level 10.
    pub fn of_row(stored: Option<&Approval>, message: &str) -> ApprovalView {
        let approval = stored
            .cloned()
            .unwrap_or_else(|| Approval::from_old_message(message));
        let plain_reason = (!approval.is_ordinary()).then(|| approval.remove_from(message));
        ApprovalView {
            approval,
            plain_reason,
        }
    }

    /// `None` for an ordinary change, so that the responses of Nacos routes get no additional fields for it.
    pub fn unless_ordinary(self) -> Option<ApprovalView> {
        (!self.approval.is_ordinary()).then_some(self)
    }

    /// The text to show beside the facts. `message` is that of the row.
    pub fn reason<'a>(&'a self, message: &'a str) -> &'a str {
        self.plain_reason.as_deref().unwrap_or(message)
    }

    /// Whether the author gave this reason. It may follow the reason for an emergency, and precede a syntax warning.
    pub fn has_reason(&self, message: &str, wanted: &str) -> bool {
        let is_at_start = |text: &str| {
            let rest = text.strip_prefix(wanted);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(SYNTAX_WARNING_START))
        };
        let reason = self.reason(message);
        if !self.approval.is_emergency {
            return is_at_start(message) || is_at_start(reason);
        }

        let mut later_parts = reason
            .match_indices("; ")
            .filter_map(|(at, separator)| reason.get(at + separator.len()..));
        is_at_start(message) || later_parts.any(is_at_start)
    }
}

impl Approval {
    /// Whether the change was no emergency, and involved no other user.
    pub fn is_ordinary(&self) -> bool {
        *self == Approval::default()
    }

    /// The proposers and approvers, such as `proposed by ann, approved by bob`; `None` if there are none.
    pub fn describe_users(&self) -> Option<String> {
        let lists = [
            (PROPOSERS_LABEL, &self.proposed_by),
            (APPROVERS_LABEL, &self.approved_by),
        ];
        let parts = lists
            .into_iter()
            .filter(|(_, names)| !names.is_empty())
            .map(|(label, names)| format!("{label}{}", names.join(NAME_SEPARATOR)));
        let parts = Vec::from_iter(parts);
        (!parts.is_empty()).then(|| parts.join(NAME_SEPARATOR))
    }

    /// Removes the words that the state machine has added to a message for these facts.
    fn remove_from(&self, message: &str) -> String {
        let text = match message.strip_prefix(EMERGENCY_PREFIX) {
            Some(rest) if self.is_emergency => rest,
            _ => message,
        };
        let note = self.describe_users().map(|users| format!("({users})"));
        match note.and_then(|note| text.rsplit_once(&note)) {
            Some((before, after)) => match before.strip_suffix(' ').unwrap_or(before) {
                "" => after.trim_start_matches("; ").to_owned(),
                before => format!("{before}{after}"),
            },
            None => text.to_owned(),
        }
    }

    /// Reads `[emergency: ]REASON[ (USERS)][; SYNTAX WARNING]`, the only record of a row from before feature level 10.
    fn from_old_message(message: &str) -> Approval {
        let users = last_parentheses(message).or_else(|| {
            let (before_warning, _) = message.rsplit_once(SYNTAX_WARNING_START)?;
            last_parentheses(before_warning)
        });
        let users = users.unwrap_or_default();

        let mut approval = Approval {
            is_emergency: message.starts_with(EMERGENCY_PREFIX),
            ..Approval::default()
        };
        if let Some(approvers) = users.strip_prefix(APPROVERS_LABEL) {
            approval.approved_by = split_names(approvers);
        } else if let Some(names) = users.strip_prefix(PROPOSERS_LABEL) {
            match names.split_once(&format!("{NAME_SEPARATOR}{APPROVERS_LABEL}")) {
                Some((proposers, approvers)) => {
                    approval.proposed_by = split_names(proposers);
                    approval.approved_by = split_names(approvers);
                }
                None => approval.proposed_by = split_names(names),
            }
        }
        approval
    }
}

/// The text inside the parentheses with which `text` ends.
fn last_parentheses(text: &str) -> Option<&str> {
    let (_, inside) = text.strip_suffix(')')?.rsplit_once('(')?;
    (!inside.contains(')')).then_some(inside)
}

fn split_names(names: &str) -> Vec<String> {
    names.split(NAME_SEPARATOR).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_row_is_read_from_its_message() {
        let read = |message| {
            let view = ApprovalView::of_row(None, message);
            let users = view.approval.describe_users().unwrap_or_default();
            format!("{}|{users}|{}", view.approval.is_emergency, view.reason(message))
        };
        for (message, expected) in [
            ("more (a lot)", "false||more (a lot)"),
            (" (approved by eve)", "false|approved by eve|"),
            ("fix (proposed by ann)", "false|proposed by ann|fix"),
            ("emergency: down; undo: release 7", "true||down; undo: release 7"),
            (
                "more (a lot) (proposed by ann, bob, approved by eve); no valid YAML, line 1, column 4",
                "false|proposed by ann, bob, approved by eve|more (a lot); no valid YAML, line 1, column 4",
            ),
        ] {
            assert_eq!(read(message), expected);
        }
    }

    #[test]
    fn message_of_row_with_fields_is_not_read() {
        let typed = "emergency: raise again (approved by olga)";
        let ordinary = ApprovalView::of_row(Some(&Approval::default()), typed);
        assert_eq!(ordinary, ApprovalView::default());

        let approval = Approval {
            approved_by: vec!["bob (ops), eve".to_owned()],
            ..Approval::default()
        };
        let message = format!("{typed} (approved by bob (ops), eve)");
        let approved = ApprovalView::of_row(Some(&approval), &message);
        assert_eq!(approved.approval, approval);
        assert_eq!(approved.reason(&message), typed);
    }

    #[test]
    fn author_reason_is_found_in_annotated_message() {
        let has_reason = |message| ApprovalView::of_row(None, message).has_reason(message, "r7");
        for message in [
            "r7",
            "r7; no valid YAML, line 1, column 4",
            "r7 (proposed by ann, approved by bob)",
            "emergency: down; really; r7",
            "emergency: down; r7; no valid JSON, line 1, column 1",
        ] {
            assert!(has_reason(message), "{message}");
        }
        for message in ["", "r70", "r7; hotfix", "undo: r7", "fix; r7", "emergency: r7"] {
            assert!(!has_reason(message), "{message}");
        }
        for typed in ["r7 (approved by bob)", "emergency: down; r7"] {
            assert!(!ApprovalView::default().has_reason(typed, "r7"), "{typed}");
        }
    }
}
