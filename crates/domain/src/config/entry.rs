//! The formal version of a config.

use std::sync::Arc;

use bytes::Bytes;

use crate::model::{Attributes, ConfigKey, HttpDate, Md5, Md5Hex};

/// Id of a config, used in lists and for deleting by id. It is derived from the log index of the first publish. A
/// config that is removed and published again gets a new id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigId(pub u64);

/// The data needed to read, find and copy a config, kept in memory and shared by readers. 100,000 configs of 1 KiB fit
/// into 200 MiB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Namespace, group and data id.
    pub key: ConfigKey,
    /// Id of the config.
    pub id: ConfigId,
    /// UTF-8 text. It must have an allocation of its own, since a slice would keep a whole log entry or network frame
    /// in memory.
    pub content: Bytes,
    /// MD5 of the content.
    pub md5: Md5,
    /// `md5` in the text form used in answers.
    pub md5_hex: Md5Hex,
    /// What it has beside its text.
    pub attributes: Arc<Attributes>,
    /// Time of the publish that created it, on the proposer's clock, ms since the epoch.
    pub created_ms: i64,
    /// Time of the newest publish, ms since the epoch.
    pub modified_ms: i64,
    /// `modified_ms` in the format of the `Last-Modified` header.
    pub last_modified: HttpDate,
    /// Used by the next write only.
    pub history: HistoryMark,
}

/// Position of a config's history rows, as packed by the state machine (`state/heads.rs`); 0 if it is not known. It is
/// ignored when configs are compared.
#[derive(Clone, Copy, Debug, Default)]
pub struct HistoryMark(pub u64);

impl PartialEq for HistoryMark {
    fn eq(&self, _: &HistoryMark) -> bool {
        true
    }
}

impl Eq for HistoryMark {}

/// The formal version of a config with the author of its newest publish, who is read from the tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Detail {
    /// The part that is kept in memory.
    pub entry: Entry,
    /// Author of the newest publish (`createUser` of Nacos, which also replaces it with every publish).
    pub user: String,
    /// Client address of the newest publish (`createIp`).
    pub ip: String,
}
