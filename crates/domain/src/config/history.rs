//! Earlier versions of configs.

use std::sync::Arc;

use bytes::Bytes;

use super::{ConfigId, Variant};
use crate::model::{Attributes, ConfigKey, Md5};

/// Number of a history row (`nid` of Nacos), unique in the cluster. It is derived from the log index, so later rows
/// have higher numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HistoryId(pub u64);

/// Kind of a change. It determines which content the history row contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    /// A config or variant was created. The row contains the new content.
    Insert,
    /// It was replaced. The row contains the previous content, so that rolling back to the row restores it.
    Update,
    /// It was removed. The row contains the removed content.
    Delete,
}

impl Operation {
    /// `I`, `U` or `D`.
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
pub struct History {
    /// Number of the row.
    pub id: HistoryId,
    /// The config.
    pub key: ConfigKey,
    /// Id of the config or variant at the time of the change.
    pub config_id: ConfigId,
    /// Kind of the change.
    pub operation: Operation,
    /// The changed version. Shown as publish type `formal`, or as `gray` with the name and rule of the variant.
    pub variant: Variant,
    /// The content, see [`Operation`].
    pub content: Bytes,
    /// MD5 of `content`.
    pub md5: Md5,
    /// What the version had beside `content`.
    pub attributes: Arc<Attributes>,
    /// Whether `attributes` has all of them. Rows of feature levels below 3 have only type, application and encrypted
    /// data key.
    pub is_whole: bool,
    /// Time of the change, ms since the epoch.
    pub at_ms: i64,
    /// Author; empty when unknown.
    pub user: Box<str>,
    /// Client address; empty when unknown.
    pub ip: Box<str>,
    /// Message of the author; empty for none.
    pub message: Box<str>,
}
