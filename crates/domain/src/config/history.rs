//! Earlier versions of configs.

use std::sync::Arc;

use bytes::Bytes;

use super::{ConfigId, VersionSelector};
use crate::model::{Attributes, ConfigKey, Md5};

/// ID of a history row (`nid` in Nacos), unique in the cluster. It is derived from the log index, so later rows have
/// higher IDs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HistoryId(pub u64);

/// Number of low ID bits that distinguish the config changes within one log entry. The high bits are the log
/// index.
pub(crate) const CHANGE_POSITION_BITS: u32 = 12;

impl HistoryId {
    /// Log index of the entry that applied the config change.
    pub fn log_index(self) -> u64 {
        self.0 >> CHANGE_POSITION_BITS
    }
}

/// Whether a history message contains the reason that the author gave. The server may prepend an emergency
/// note, and append the proposer, the approvers and a syntax warning.
pub fn message_contains_reason(message: &str, reason: &str) -> bool {
    let is_at_start = |text: &str| {
        let added = ["; no valid ", " (proposed by ", " (approved by "];
        let rest = text.strip_prefix(reason);
        rest.is_some_and(|rest| rest.is_empty() || added.iter().any(|added| rest.starts_with(added)))
    };
    let mut after_emergency = message
        .match_indices("; ")
        .filter_map(|(at, _)| message.get(at + 2..));
    is_at_start(message) || message.starts_with("emergency: ") && after_emergency.any(is_at_start)
}

/// Kind of a config change. It determines which content the history row contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    /// A config or gray version was created. The history row contains the new content.
    Insert,
    /// The version was replaced. The history row contains the previous content, so that rolling back to the
    /// row restores it.
    Update,
    /// The version was removed. The history row contains the removed content.
    Delete,
}

impl Operation {
    /// Returns the operation code used by Nacos: `I`, `U` or `D`.
    pub fn as_str(self) -> &'static str {
        match self {
            Operation::Insert => "I",
            Operation::Update => "U",
            Operation::Delete => "D",
        }
    }
}

/// A row of a config's history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigHistoryRow {
    /// ID of the history row.
    pub id: HistoryId,
    /// Key of the changed config.
    pub key: ConfigKey,
    /// ID of the config or gray version at the time of the change.
    pub config_id: ConfigId,
    /// Kind of the config change.
    pub operation: Operation,
    /// The changed version. Shown as publish type `stable`, or as `gray` with the name and rule of the gray version.
    pub version: VersionSelector,
    /// The [base](super::gray_base) of the recorded gray version, if it had one.
    pub gray_base: Option<Md5>,
    /// The config content before or after the change, depending on the [`Operation`].
    pub content: Bytes,
    /// MD5 of `content`.
    pub md5: Md5,
    /// Attributes of the version.
    pub attributes: Arc<Attributes>,
    /// Whether `attributes` is complete. Rows from feature levels below 3 have only type, application and encrypted
    /// data key.
    pub has_all_attributes: bool,
    /// Time of the config change, as Unix time in milliseconds.
    pub at_ms: i64,
    /// Author; empty when unknown.
    pub user: Box<str>,
    /// Client address; empty when unknown.
    pub ip: Box<str>,
    /// The author's message; empty if there is none.
    pub message: Box<str>,
    /// ID of the release that made the config change; 0 below feature level 4, and for imported changes.
    pub release: u64,
}

impl ConfigHistoryRow {
    /// Drops the content, which can have 10 MiB. Use it for each row that is kept only for its other fields.
    #[must_use]
    pub fn without_content(self) -> ConfigHistoryRow {
        ConfigHistoryRow {
            content: Bytes::new(),
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn author_reason_is_found_in_annotated_history_message() {
        for message in [
            "r7",
            "r7; no valid YAML, line 1, column 4",
            "r7 (proposed by ann, approved by bob)",
            "emergency: down; really; r7",
            "emergency: down; r7; no valid JSON, line 1, column 1",
        ] {
            assert!(message_contains_reason(message, "r7"), "{message}");
        }
        for message in ["", "r70", "r7; hotfix", "undo: r7", "fix; r7", "emergency: r7"] {
            assert!(!message_contains_reason(message, "r7"), "{message}");
        }
    }
}
