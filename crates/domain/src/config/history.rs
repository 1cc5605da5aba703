//! Earlier versions of configs.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Approval, ApprovalView, ConfigId, VersionSelector};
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
    /// The approvers and the emergency flag; `None` below feature level 10, and for imported changes.
    pub approval: Option<Approval>,
    /// ID of the release that made the config change; 0 below feature level 4, and for imported changes.
    pub release: u64,
}

impl ConfigHistoryRow {
    /// The approvers and the emergency flag, whatever the feature level of the row.
    pub fn approval_view(&self) -> ApprovalView {
        ApprovalView::of_row(self.approval.as_ref(), &self.message)
    }

    /// Drops the content, which can have 10 MiB. Use it for each row that is kept only for its other fields.
    #[must_use]
    pub fn without_content(self) -> ConfigHistoryRow {
        ConfigHistoryRow {
            content: Bytes::new(),
            ..self
        }
    }
}

/// The size of a part of the config history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct HistorySize {
    /// Number of history entries.
    pub entries: u64,
    /// Their size before compression.
    pub bytes: u64,
}

impl HistorySize {
    pub(crate) fn add_entry(&mut self, bytes: usize) {
        self.entries += 1;
        self.bytes += bytes as u64;
    }
}
