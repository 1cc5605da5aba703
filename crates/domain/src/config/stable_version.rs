//! The stable version of a config, which Nacos calls the formal version.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;

use super::provenance::Provenance;
use crate::model::{Attributes, ConfigKey, HttpDate, Md5, Md5Hex};

/// ID of a config, used in lists and for deletion by ID. It is derived from the log index of the first publish. A
/// config that is removed and published again gets a new ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigId(pub u64);

/// The content and metadata of a config's stable version, kept in memory and shared between threads. 100,000 configs of
/// 1 KiB fit into 200 MiB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Namespace, group and Data ID.
    pub key: ConfigKey,
    /// ID of the config.
    pub id: ConfigId,
    /// The config content, in UTF-8. It must have its own allocation, since a slice would keep an entire log
    /// entry or network frame in memory.
    pub content: Bytes,
    /// MD5 of the content.
    pub md5: Md5,
    /// `md5` in the hexadecimal form used in responses.
    pub md5_hex: Md5Hex,
    /// Attributes of the config.
    pub attributes: Arc<Attributes>,
    /// Creation time on the proposing node's clock, as Unix time in milliseconds.
    pub created_ms: i64,
    /// Time of the latest publish, as Unix time in milliseconds.
    pub modified_ms: i64,
    /// `modified_ms` in the format of the `Last-Modified` header.
    pub last_modified: HttpDate,
    /// The change that made this version.
    pub provenance: Provenance,
    /// Cached range of this config's history rows, which saves a table lookup on the next write.
    pub history: PackedHistoryRange,
}

impl Entry {
    /// The content as text.
    pub fn text(&self) -> Cow<'_, str> {
        let (text, _) = encoding_rs::UTF_8.decode_without_bom_handling(&self.content);
        text
    }

    /// A hash that changes whenever applications may get different content.
    pub fn content_id(&self) -> Md5 {
        content_id(self.md5, &self.attributes)
    }
}

/// The MD5 of the stored content, combined with the pinned secret versions if there are any.
pub(super) fn content_id(md5: Md5, attributes: &Attributes) -> Md5 {
    match &attributes.secret_versions {
        pins if pins.is_empty() => md5,
        pins => Md5::of(format!("{md5}{pins}").as_bytes()),
    }
}

/// The range of a config's history rows, packed into 64 bits (`state/history_ranges.rs`); 0 if it is not
/// known. It is ignored when configs are compared.
#[derive(Clone, Copy, Debug, Default)]
pub struct PackedHistoryRange(pub u64);

impl PartialEq for PackedHistoryRange {
    fn eq(&self, _: &PackedHistoryRange) -> bool {
        true
    }
}

impl Eq for PackedHistoryRange {}

/// The stable version of a config with the author of its latest publish, which is read from the tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryWithAuthor {
    /// The config's content and metadata, as cached in memory.
    pub entry: Entry,
    /// Author of the latest publish (`createUser` in Nacos, which also overwrites it on every publish).
    pub user: String,
    /// Client address of the latest publish (`createIp`).
    pub ip: String,
}
