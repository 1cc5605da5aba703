//! A digest of the whole replicated state. Nodes compare digests to check that their states are equal.
//!
//! The digest is the wrapping 128-bit sum of the hashes of all included rows. A change subtracts the hash of the old
//! row and adds that of the new one, so a write costs two short hashes regardless of the size of the state. The digest
//! depends neither on the order of rows nor on how the log was split into ranges. After startup or a snapshot
//! installation, it is computed from all rows (`LoadedState`).
//!
//! | Included data | Hashed fields |
//! |---|---|
//! | configs and their gray versions | key, ID, MD5, secret versions, times, type, application, tags and encrypted data key |
//! | namespaces, feature level, membership | all fields |
//! | persistent instances; settings of services, clusters and instances; naming switches; users, roles, permissions, API tokens, logouts, access settings; locks; secrets | the stored row |
//!
//! The digest excludes history rows, the other attributes and the author of a config, and the outcomes of operations.
//! It is always compared together with the checksum of the last applied entry (`DigestPoint`). That checksum depends on
//! all earlier entries, so diverging *logs* are detected even if the digests are equal.
//!
//! IMPORTANT: nodes of different versions compare these values. Increment [`DIGEST_VERSION`] when you change what is
//! hashed or how; otherwise the fixed-workload test in `tests/digest.rs` fails.

use std::ops::{AddAssign, SubAssign};

use raft::{Configuration, Index};
use storage::Table;
use xxhash_rust::xxh3::xxh3_128;

use super::row_codec;
use crate::config::{Entry, GrayVersion};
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
        FieldEncoder::for_table(table)
            .append_bytes(key)
            .append_bytes(row)
            .hash()
    }

    pub(super) fn of_config(entry: &Entry) -> Digest {
        let mut fields = FieldEncoder::for_table(row_codec::CONFIGS)
            .append_bytes(entry.key.as_bytes())
            .append_u64(entry.id.0)
            .append_bytes(entry.content_id().as_bytes())
            .append_str(entry.attributes.kind.as_str())
            .append_u64(entry.created_ms as u64)
            .append_u64(entry.modified_ms as u64)
            .append_str(&entry.attributes.encrypted_data_key)
            .append_str(&entry.attributes.app_name);
        for tag in &entry.attributes.tags {
            fields = fields.append_str(tag);
        }
        fields.hash()
    }

    pub(super) fn of_gray_version(gray: &GrayVersion) -> Digest {
        FieldEncoder::for_table(row_codec::GRAY_VERSIONS)
            .append_bytes(gray.key.as_bytes())
            .append_str(&gray.name)
            .append_u64(gray.id.0)
            .append_bytes(gray.content_id().as_bytes())
            .append_str(gray.attributes.kind.as_str())
            .append_u64(gray.created_ms as u64)
            .append_u64(gray.modified_ms as u64)
            .append_str(&gray.attributes.encrypted_data_key)
            .append_str(&gray.attributes.app_name)
            .append_str(&gray.user)
            .append_str(&gray.ip)
            .append_str(gray.rule.kind.as_str())
            .append_str(&gray.rule.version)
            .append_str(&gray.rule.expression)
            .append_u64(gray.rule.priority as u64)
            .hash()
    }

    pub(super) fn of_namespace(id: &NamespaceId, namespace: &Namespace) -> Digest {
        let mut fields = FieldEncoder::for_table(row_codec::NAMESPACES)
            .append_str(id.as_str())
            .append_str(&namespace.name)
            .append_str(&namespace.description)
            .append_u64(namespace.created_index)
            .append_u64(namespace.created_ms as u64)
            .append_u64(namespace.modified_ms as u64);
        // A namespace that has never had a parent keeps the digest that older versions compute.
        if let Some(link) = &namespace.link {
            fields = fields
                .append_str(link.parent.as_str())
                .append_u64(link.services.into());
        }
        for ancestor in &namespace.former_ancestors {
            fields = fields
                .append_u64(namespace.is_deleted.into())
                .append_str(ancestor.as_str());
        }
        fields.hash()
    }

    pub(super) fn of_membership(membership: Option<&(Index, Configuration)>) -> Digest {
        membership.map_or_else(Digest::default, |(index, configuration)| {
            Digest::of_row(
                row_codec::MEMBERSHIP,
                row_codec::SINGLETON_KEY,
                &row_codec::encode_membership(*index, configuration),
            )
        })
    }

    pub(super) fn of_feature_level(level: u32) -> Digest {
        FieldEncoder::for_table(row_codec::FEATURE_LEVEL)
            .append_u64(level.into())
            .hash()
    }
}

/// The concatenated fields of a row. Strings are length-prefixed, so different rows never have the same encoding.
struct FieldEncoder(Vec<u8>);

impl FieldEncoder {
    fn for_table(table: Table) -> FieldEncoder {
        let mut fields = Vec::with_capacity(INITIAL_CAPACITY);
        fields.push(table.0);
        FieldEncoder(fields)
    }

    fn append_bytes(mut self, bytes: &[u8]) -> FieldEncoder {
        self.0.extend_from_slice(&(bytes.len() as u64).to_le_bytes());
        self.0.extend_from_slice(bytes);
        self
    }

    fn append_str(self, text: &str) -> FieldEncoder {
        self.append_bytes(text.as_bytes())
    }

    fn append_u64(mut self, number: u64) -> FieldEncoder {
        self.0.extend_from_slice(&number.to_le_bytes());
        self
    }

    fn hash(self) -> Digest {
        Digest(xxh3_128(&self.0))
    }
}

/// Initial capacity, enough for most configs.
const INITIAL_CAPACITY: usize = 256;
