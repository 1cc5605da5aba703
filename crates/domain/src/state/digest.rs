//! A digest of the whole replicated state. Nodes compare digests to check that their states are equal.
//!
//! The digest is the wrapping 128-bit sum of the hashes of all included rows. A change subtracts the hash of the old
//! row and adds that of the new one, so a write costs two short hashes regardless of the size of the state. The digest
//! depends neither on the order of rows nor on how the log was split into ranges. After startup or a snapshot
//! installation, it is computed from all rows (`LoadedState`).
//!
//! | Included data | Hashed fields |
//! |---|---|
//! | configs and their gray versions | key, ID, MD5, times, type, application, tags and encrypted data key |
//! | namespaces, feature level, membership | all fields |
//! | persistent instances; settings of services, clusters and instances; naming switches; users, roles, permissions, API tokens, access settings; locks | the stored row |
//!
//! The digest excludes history rows, the other attributes and the author of a config, and the outcomes of operations.
//! It is always compared together with the checksum of the last applied entry (`DigestPoint`). That checksum depends on
//! all earlier entries, so diverging *logs* are detected even if the digests are equal.
//!
//! IMPORTANT: nodes of different versions compare these values. Increment [`DIGEST_VERSION`] when you change what is hashed
//! or how; otherwise the fixed-workload test in `tests/digest.rs` fails.

use std::ops::{AddAssign, SubAssign};

use raft::{Configuration, Index};
use storage::Table;
use xxhash_rust::xxh3::xxh3_128;

use super::rows;
use crate::config::{Entry, Gray};
use crate::model::NamespaceId;
use crate::namespace::Namespace;

/// Version of the digest algorithm. Digests of different versions cannot be compared.
pub const DIGEST_VERSION: u32 = 1;

/// A sum of hashes of rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Digest(pub u128);

impl AddAssign for Digest {
    fn add_assign(&mut self, other: Digest) {
        self.0 = self.0.wrapping_add(other.0);
    }
}

impl SubAssign for Digest {
    fn sub_assign(&mut self, other: Digest) {
        self.0 = self.0.wrapping_sub(other.0);
    }
}

impl Digest {
    /// Hash of a row in its stored form.
    pub(super) fn of_row(table: Table, key: &[u8], row: &[u8]) -> Digest {
        FieldEncoder::of(table).bytes(key).bytes(row).hash()
    }

    pub(super) fn of_config(entry: &Entry) -> Digest {
        let mut fields = FieldEncoder::of(rows::CONFIGS)
            .bytes(entry.key.as_bytes())
            .number(entry.id.0)
            .bytes(entry.md5.as_bytes())
            .text(entry.attributes.kind.as_str())
            .number(entry.created_ms as u64)
            .number(entry.modified_ms as u64)
            .text(&entry.attributes.encrypted_data_key)
            .text(&entry.attributes.app_name);
        for tag in &entry.attributes.tags {
            fields = fields.text(tag);
        }
        fields.hash()
    }

    pub(super) fn of_gray(gray: &Gray) -> Digest {
        FieldEncoder::of(rows::GRAYS)
            .bytes(gray.key.as_bytes())
            .text(&gray.name)
            .number(gray.id.0)
            .bytes(gray.md5.as_bytes())
            .text(gray.attributes.kind.as_str())
            .number(gray.created_ms as u64)
            .number(gray.modified_ms as u64)
            .text(&gray.attributes.encrypted_data_key)
            .text(&gray.attributes.app_name)
            .text(&gray.user)
            .text(&gray.ip)
            .text(gray.rule.kind.as_str())
            .text(&gray.rule.version)
            .text(&gray.rule.expression)
            .number(gray.rule.priority as u64)
            .hash()
    }

    pub(super) fn of_namespace(id: &NamespaceId, namespace: &Namespace) -> Digest {
        FieldEncoder::of(rows::NAMESPACES)
            .text(id.as_str())
            .text(&namespace.name)
            .text(&namespace.description)
            .number(namespace.created_index)
            .number(namespace.created_ms as u64)
            .number(namespace.modified_ms as u64)
            .hash()
    }

    pub(super) fn of_membership(membership: Option<&(Index, Configuration)>) -> Digest {
        membership.map_or_else(Digest::default, |(index, configuration)| {
            Digest::of_row(
                rows::MEMBERSHIP,
                rows::SINGLETON_KEY,
                &rows::membership(*index, configuration),
            )
        })
    }

    pub(super) fn of_level(level: u32) -> Digest {
        FieldEncoder::of(rows::LEVEL).number(level.into()).hash()
    }
}

/// The concatenated fields of a row. Strings are length-prefixed, so different rows never have the same encoding.
struct FieldEncoder(Vec<u8>);

impl FieldEncoder {
    fn of(table: Table) -> FieldEncoder {
        let mut fields = Vec::with_capacity(INITIAL_CAPACITY);
        fields.push(table.0);
        FieldEncoder(fields)
    }

    fn bytes(mut self, bytes: &[u8]) -> FieldEncoder {
        self.0.extend_from_slice(&(bytes.len() as u64).to_le_bytes());
        self.0.extend_from_slice(bytes);
        self
    }

    fn text(self, text: &str) -> FieldEncoder {
        self.bytes(text.as_bytes())
    }

    fn number(mut self, number: u64) -> FieldEncoder {
        self.0.extend_from_slice(&number.to_le_bytes());
        self
    }

    fn hash(self) -> Digest {
        Digest(xxh3_128(&self.0))
    }
}

/// Initial capacity, enough for most configs.
const INITIAL_CAPACITY: usize = 256;
