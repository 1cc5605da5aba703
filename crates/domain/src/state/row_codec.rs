//! The tables of the state and the encoding of their rows.
//!
//! | table | key | row |
//! |---|---|---|
//! | 1 membership | empty | log index and encoding of the current configuration |
//! | 2 level | empty | the feature level; 1 if absent |
//! | 3 sessions | node ID | newest session of a node |
//! | 4 outcomes | node ID, block number | outcomes of up to 64 operations of that session |
//! | 5 namespaces | ID | a user-created namespace |
//! | 6 configs | config key | the stable version |
//! | 7 grays | config key, 0, name | a gray version |
//! | 8 history ranges | config key | the range of history rows |
//! | 9 history | config key, 0, sequence number | a history row |
//! | 10 history days | days since the epoch, config key | empty: this config has rows on that day |
//! | 11 naming services | service key | the settings of a service |
//! | 12 naming clusters | service key, 0, cluster | the settings of a cluster |
//! | 13 naming instances | service key, 0, endpoint | a persistent instance |
//! | 14 naming overrides | service key, 0, endpoint | operator overrides for an instance |
//! | 15 naming switches | name | value |
//! | 16 users | name | a user |
//! | 17 roles | role, 0, user | empty: the user has the role |
//! | 18 permissions | role, 0, resource, 0, actions | empty: the role has the permission |
//! | 19 access settings | name | value |
//! | 20 audit range | empty | the range of audit rows |
//! | 21 audit | number | who changed what |
//! | 22 locks | kind, 0, name | the holder and the waiters of a distributed lock |
//! | 23 API tokens | name | a token for scripts and tools |
//! | 24 logouts | session ID in decimal | the time until which the logout of a console session is kept |
//! | 32 registry sync task | empty | the remote registry that is synced, and the progress |
//! | 33 sync state records | kind, config key or service key, 0, endpoint | the sync state of one entry |
//! | 34 mirrored instances | service key, 0, endpoint | a copy of a remote instance |
//! | 40 prompts and skills | kind, 0, namespace, 0, name | a prompt or a skill with its versions |
//! | 41 prompt and skill contents | as above, 0, version | the content of a version |
//! | 48 proposals | ID | a proposal without its contents |
//! | 49 proposal contents | ID | the changes in a proposal |
//! | 50 approval rules | namespace | which configs can change only through approved proposals |
//! | 51 credential indexes | user | log index at which the password or external account was last set |
//! | 52 secrets | namespace, 0, name | the encrypted versions of a secret |
//!
//! Numbers in keys are 8 bytes, big-endian, so that rows sort numerically. A config key is
//! `namespace 0 group 0 data_id`, a service key `namespace 0 group@@service`, and an endpoint `ip 0 port cluster` with
//! the port in two bytes. Strings in keys never contain a zero byte. Rows are protobuf (`tables.proto`).

pub(super) mod access;
mod approval;
pub(super) mod audit;
pub(super) mod follow;
pub(super) mod lock;
pub(super) mod naming;
pub(super) mod prompts_and_skills;
pub(super) mod proposal;

use std::sync::Arc;

use std::borrow::Cow;

use bytes::{BufMut, Bytes};
use prost::Message;
use proto::tables as wire;
use raft::{Boot, Configuration, Incarnation, Index, NodeId};
use storage::{StateLayout, StorageError, Table, TablesBatch};

use super::command::{
    CommandError, link_from_wire, link_to_wire, md5_from_wire, rule_from_wire, rule_to_wire,
    source_from_wire, type_from_wire, type_to_wire, version_selector_from_wire, version_selector_to_wire,
};
use super::dedup::{OUTCOME_BLOCK_SIZE, Session};
use super::outcome::Outcome;
use crate::config::provenance::Provenance;
use crate::config::{
    ConfigHistoryRow, ConfigId, Entry, EntryWithAuthor, GrayVersion, HistoryId, Operation,
    PackedHistoryRange, VersionSelector,
};
use crate::follow::reason_without_credentials;
use crate::model::{Attributes, ConfigKey, HttpDate, NamespaceId, SecretPins};
use crate::namespace::Namespace;
use crate::secret::{Secret, SecretId};

pub(super) use crate::kinds::tables::{
    CONFIGS, FEATURE_LEVEL, GRAY_VERSIONS, HISTORY, HISTORY_DAY_INDEX, HISTORY_RANGES, MEMBERSHIP,
    NAMESPACES, OPERATION_OUTCOMES, SECRETS, SESSIONS,
};

/// Describes the layout of the state machine tables to the storage repair code.
pub const STATE_REPAIR_LAYOUT: StateLayout = StateLayout {
    discardable: DISCARDABLE_TABLES,
    membership: Some(|tables| {
        let row = tables
            .get(MEMBERSHIP, SINGLETON_KEY)?
            .map(read_membership)
            .transpose();
        let row = row.map_err(|_malformed| StorageError::StateRecord { what: "membership" })?;
        Ok(row.map(|(_, configuration)| configuration))
    }),
};

/// The tables from which an operator may discard damaged rows, with names for the report. The rest of the state stays
/// consistent, and no user, permission or approval rule is lost.
const DISCARDABLE_TABLES: &[(Table, &str)] = &[
    (CONFIGS, "configs"),
    (GRAY_VERSIONS, "gray versions"),
    (HISTORY_RANGES, "config history heads"),
    (HISTORY, "history"),
    (HISTORY_DAY_INDEX, "history days"),
    (audit::AUDIT, "audit"),
];

/// Key of the row in tables that have a single row.
pub(super) const SINGLETON_KEY: &[u8] = &[];

/// A row that cannot be decoded: it was written by a newer version, or was damaged in a way that the database's
/// checksums did not detect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("failed to decode a row of table {table} ({why}); this node may need a newer server version")]
pub struct RowError {
    /// Name of the table.
    pub table: &'static str,
    /// Description of the problem.
    pub why: String,
}

/// Range of the existing rows in a config's history: those numbered `oldest..next`, except for rows discarded
/// as corrupt ([`DISCARDABLE_TABLES`]).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct HistoryRowRange {
    /// Sequence number of the oldest history row.
    pub(super) oldest: u64,
    /// Sequence number that the next history row will get.
    pub(super) next: u64,
    /// Day of the newest history row, in days since the Unix epoch. The table of history days has a row for each day on
    /// which this config has history rows.
    pub(super) day: u64,
    /// Whether the newest row records a publish that changed nothing. Always false below feature level 9.
    pub(super) ends_with_repetition: bool,
    /// The deletion of the stable version, while there is no new one. It expires with the history.
    pub(super) deletion: Provenance,
}

/// Encodes a row directly into the batch. Used for the rows that every publish writes.
pub(super) fn put(batch: &mut TablesBatch, table: Table, key: &[u8], row: &impl Message) {
    batch.put_with(table, key, |out| row.encode_raw(out));
}

pub(super) fn encode_membership(index: Index, configuration: &Configuration) -> Bytes {
    wire::MembershipRow {
        index: index.0,
        configuration: configuration.encode(),
    }
    .encode_to_vec()
    .into()
}

pub(super) fn read_membership(row: Bytes) -> Result<(Index, Configuration), RowError> {
    let error = row_error("membership");
    let row = wire::MembershipRow::decode(row).map_err(&error)?;
    let configuration = Configuration::decode(&row.configuration).map_err(row_error("membership"))?;
    Ok((Index(row.index), configuration))
}

pub(super) fn encode_feature_level(level: u32, restored_ms: u64) -> Bytes {
    wire::LevelRow { level, restored_ms }.encode_to_vec().into()
}

/// Reads the time of the last restore from the feature level row; 0 if the cluster was never restored.
pub(super) fn read_restore_time_ms(row: Option<Bytes>) -> Result<u64, RowError> {
    let row = wire::LevelRow::decode(row.unwrap_or_default());
    Ok(row.map_err(row_error("level"))?.restored_ms)
}

pub(super) fn read_feature_level(row: Bytes) -> Result<u32, RowError> {
    Ok(wire::LevelRow::decode(row).map_err(row_error("level"))?.level)
}

pub(super) fn session_key(node: NodeId) -> [u8; 8] {
    node.0.to_be_bytes()
}

pub(super) fn encode_session(session: &Session) -> Bytes {
    let row = wire::SessionRow {
        incarnation: session.incarnation.0,
        boot: session.boot.0,
        closed: session.closed,
        low_watermark: session.low_watermark,
    };
    row.encode_to_vec().into()
}

pub(super) fn read_session(key: &[u8], row: Bytes) -> Result<(NodeId, Session), RowError> {
    let row = wire::SessionRow::decode(row).map_err(row_error("sessions"))?;
    let session = Session {
        incarnation: Incarnation(row.incarnation),
        boot: Boot(row.boot),
        closed: row.closed,
        low_watermark: row.low_watermark,
        outcomes: Default::default(),
    };
    Ok((NodeId(read_trailing_number(key, 0, "sessions")?), session))
}

pub(super) fn outcome_block_key(node: NodeId, block: u64) -> [u8; 16] {
    let mut key = [0; 16];
    key[..8].copy_from_slice(&node.0.to_be_bytes());
    key[8..].copy_from_slice(&block.to_be_bytes());
    key
}

/// Encodes a block of command outcomes. `None` for an empty block, whose row is removed.
pub(super) fn encode_outcome_block(
    outcomes: impl Iterator<Item = (u64, Outcome)>,
) -> Option<wire::ResultBlock> {
    let results: Vec<_> = outcomes
        .map(|(counter, outcome)| {
            let (kind, first, second) = outcome.as_row();
            wire::Result {
                counter,
                kind,
                first,
                second,
            }
        })
        .collect();
    (!results.is_empty()).then_some(wire::ResultBlock { results })
}

pub(super) fn read_outcome_block(key: &[u8], row: Bytes) -> Result<(NodeId, Vec<(u64, Outcome)>), RowError> {
    let table = "outcomes";
    let block = read_trailing_number(key, 8, table)?;
    let node = read_trailing_number(key.get(..8).unwrap_or_default(), 0, table)?;
    let row = wire::ResultBlock::decode(row).map_err(row_error(table))?;
    let outcomes = row.results.into_iter().map(|result| {
        let outcome = Outcome::from_row((result.kind, result.first, result.second));
        let outcome = outcome.filter(|_| result.counter / OUTCOME_BLOCK_SIZE == block);
        Ok((
            result.counter,
            outcome.ok_or_else(|| row_error(table)("unknown command result"))?,
        ))
    });
    Ok((NodeId(node), outcomes.collect::<Result<_, RowError>>()?))
}

pub(super) fn encode_namespace(namespace: &Namespace) -> Bytes {
    let row = wire::NamespaceRow {
        name: namespace.name.clone(),
        description: namespace.description.clone(),
        created_index: namespace.created_index,
        created_ms: namespace.created_ms,
        modified_ms: namespace.modified_ms,
        link: namespace.link.as_ref().map(link_to_wire),
        former_ancestors: Vec::from_iter(namespace.former_ancestors.iter().map(|id| id.as_str().to_owned())),
        deleted: namespace.is_deleted,
    };
    row.encode_to_vec().into()
}

pub(super) fn read_namespace(row: Bytes) -> Result<Namespace, RowError> {
    let row = wire::NamespaceRow::decode(row).map_err(row_error("namespaces"))?;
    let link = row.link.as_ref().map(link_from_wire).transpose();
    Ok(Namespace {
        link: link.map_err(row_error("namespaces"))?,
        former_ancestors: Vec::from_iter(row.former_ancestors.iter().map(|id| NamespaceId::new(id))),
        is_deleted: row.deleted,
        name: row.name,
        description: row.description,
        created_index: row.created_index,
        created_ms: row.created_ms,
        modified_ms: row.modified_ms,
    })
}

pub(super) fn encode_config(detail: &EntryWithAuthor) -> wire::ConfigRow {
    let entry = &detail.entry;
    let Attributes {
        kind,
        app_name,
        tags,
        description,
        purpose,
        effect,
        schema,
        encrypted_data_key,
        secret_versions,
    } = &*entry.attributes;
    wire::ConfigRow {
        id: entry.id.0,
        content: entry.content.clone(),
        md5: entry.md5.to_bytes(),
        r#type: type_to_wire(*kind).into(),
        created_ms: entry.created_ms,
        modified_ms: entry.modified_ms,
        app_name: app_name.as_ref().to_owned(),
        tags: tags.iter().map(|tag| tag.to_string()).collect(),
        description: optional_string_to_wire(description),
        purpose: optional_string_to_wire(purpose),
        effect: optional_string_to_wire(effect),
        schema: optional_string_to_wire(schema),
        encrypted_data_key: encrypted_data_key.as_ref().to_owned(),
        user: detail.user.clone(),
        ip: detail.ip.clone(),
        secrets: pins_to_wire(secret_versions),
        provenance: provenance_to_wire(entry.provenance),
    }
}

fn provenance_to_wire(provenance: Provenance) -> Option<wire::Provenance> {
    (provenance != Provenance::default()).then_some(wire::Provenance {
        revision: provenance.revision,
        source: provenance.source as u32,
    })
}

fn provenance_from_wire(provenance: Option<wire::Provenance>) -> Result<Provenance, CommandError> {
    let wire::Provenance { revision, source } = provenance.unwrap_or_default();
    Ok(Provenance {
        revision,
        source: source_from_wire(source)?,
    })
}

pub(super) fn read_config(key: &[u8], row: Bytes) -> Result<EntryWithAuthor, RowError> {
    let table = "configs";
    let key = ConfigKey::from_bytes(key).ok_or_else(|| row_error(table)("malformed row key"))?;
    let row = wire::ConfigRow::decode(row).map_err(row_error(table))?;
    let md5 = md5_from_wire(&row.md5).map_err(row_error(table))?;
    let attributes = Attributes {
        kind: type_from_wire(row.r#type).map_err(row_error(table))?,
        app_name: row.app_name.into(),
        tags: row.tags.into_iter().map(String::into_boxed_str).collect(),
        description: row.description.map(String::into_boxed_str),
        purpose: row.purpose.map(String::into_boxed_str),
        effect: row.effect.map(String::into_boxed_str),
        schema: row.schema.map(String::into_boxed_str),
        encrypted_data_key: row.encrypted_data_key.into(),
        secret_versions: pins_from_wire(row.secrets),
    };
    let entry = Entry {
        key,
        id: ConfigId(row.id),
        // The content is copied, because the slice returned by the database may keep a whole block in memory.
        content: Bytes::copy_from_slice(&row.content),
        md5,
        md5_hex: md5.hex(),
        attributes: attributes.into_shared(),
        created_ms: row.created_ms,
        modified_ms: row.modified_ms,
        last_modified: HttpDate::from_ms(row.modified_ms),
        provenance: provenance_from_wire(row.provenance).map_err(row_error(table))?,
        history: PackedHistoryRange::default(),
    };
    Ok(EntryWithAuthor {
        entry,
        user: row.user,
        ip: row.ip,
    })
}

/// Reads only the user who last changed a config.
pub(super) fn read_config_author(row: Bytes) -> Result<String, RowError> {
    let row = wire::ConfigRow::decode(row).map_err(row_error("configs"))?;
    Ok(row.user)
}

pub(super) fn gray_key(key: &ConfigKey, name: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(key.as_bytes().len() + 1 + name.len());
    bytes.put_slice(key.as_bytes());
    bytes.put_u8(0);
    bytes.put_slice(name.as_bytes());
    bytes
}

fn pins_to_wire(pins: &SecretPins) -> Vec<wire::SecretPin> {
    let to_wire = |(name, version): (&str, u64)| wire::SecretPin {
        name: name.to_owned(),
        version,
    };
    pins.iter().map(to_wire).collect()
}

fn pins_from_wire(pins: Vec<wire::SecretPin>) -> SecretPins {
    pins.into_iter().map(|pin| (pin.name, pin.version)).collect()
}

pub(super) fn read_secret(key: &[u8], row: Bytes) -> Result<(SecretId, Secret), RowError> {
    let id = std::str::from_utf8(key).ok().and_then(|key| key.split_once('\0'));
    let (namespace, name) = id.ok_or_else(|| row_error("secrets")("malformed row key"))?;
    let secret = super::decode_secret(row).map_err(row_error("secrets"))?;
    Ok((SecretId::new(&NamespaceId::new(namespace), name), secret))
}

fn optional_string_to_wire(text: &Option<Box<str>>) -> Option<String> {
    text.as_deref().map(str::to_owned)
}

/// Encodes the additional config attributes that gray version rows and history rows store since feature level 3.
fn extra_attributes_to_wire(attributes: &Attributes) -> wire::MoreAttributes {
    let Attributes {
        kind: _,
        app_name: _,
        encrypted_data_key: _,
        tags,
        description,
        purpose,
        effect,
        schema,
        secret_versions,
    } = attributes;
    wire::MoreAttributes {
        secrets: pins_to_wire(secret_versions),
        tags: tags.iter().map(|tag| tag.to_string()).collect(),
        description: optional_string_to_wire(description),
        purpose: optional_string_to_wire(purpose),
        effect: optional_string_to_wire(effect),
        schema: optional_string_to_wire(schema),
    }
}

/// Decodes the attributes of a gray version row or a history row.
fn attributes_from_wire(
    kind: i32,
    app_name: String,
    encrypted_data_key: String,
    more: Option<wire::MoreAttributes>,
) -> Result<Arc<Attributes>, CommandError> {
    let wire::MoreAttributes {
        tags,
        description,
        purpose,
        effect,
        schema,
        secrets,
    } = more.unwrap_or_default();
    let attributes = Attributes {
        kind: type_from_wire(kind)?,
        app_name: app_name.into(),
        tags: tags.into_iter().map(String::into_boxed_str).collect(),
        description: description.map(String::into_boxed_str),
        purpose: purpose.map(String::into_boxed_str),
        effect: effect.map(String::into_boxed_str),
        schema: schema.map(String::into_boxed_str),
        encrypted_data_key: encrypted_data_key.into(),
        secret_versions: pins_from_wire(secrets),
    };
    Ok(attributes.into_shared())
}

pub(super) fn encode_gray_version(gray: &GrayVersion) -> Bytes {
    let Attributes {
        kind,
        app_name,
        encrypted_data_key,
        ..
    } = &*gray.attributes;
    let row = wire::GrayRow {
        id: gray.id.0,
        content: gray.content.clone(),
        md5: gray.md5.to_bytes(),
        r#type: type_to_wire(*kind).into(),
        created_ms: gray.created_ms,
        modified_ms: gray.modified_ms,
        app_name: app_name.as_ref().to_owned(),
        encrypted_data_key: encrypted_data_key.as_ref().to_owned(),
        user: gray.user.as_ref().to_owned(),
        ip: gray.ip.as_ref().to_owned(),
        rule: Some(rule_to_wire(&gray.rule)),
        base: gray.base.map(|base| base.to_bytes()),
        provenance: provenance_to_wire(gray.provenance),
        // Below feature level 3, gray versions do not store these additional attributes.
        more: Some(extra_attributes_to_wire(&gray.attributes))
            .filter(|more| *more != wire::MoreAttributes::default()),
    };
    row.encode_to_vec().into()
}

pub(super) fn read_gray_version(key: &[u8], row: Bytes) -> Result<GrayVersion, RowError> {
    let table = "grays";
    let malformed = || row_error(table)("malformed row key");
    let end = key.iter().rposition(|&byte| byte == 0).ok_or_else(malformed)?;
    let (key, name) = key.split_at(end);
    let name = std::str::from_utf8(name.get(1..).unwrap_or_default()).map_err(row_error(table))?;
    let key = ConfigKey::from_bytes(key).ok_or_else(malformed)?;
    let row = wire::GrayRow::decode(row).map_err(row_error(table))?;
    let md5 = md5_from_wire(&row.md5).map_err(row_error(table))?;
    let rule = row
        .rule
        .ok_or_else(|| row_error(table)("the gray rule is missing"))?;
    let attributes = attributes_from_wire(row.r#type, row.app_name, row.encrypted_data_key, row.more)
        .map_err(row_error(table))?;
    Ok(GrayVersion {
        key,
        name: name.into(),
        rule: rule_from_wire(rule),
        base: row
            .base
            .as_deref()
            .map(md5_from_wire)
            .transpose()
            .map_err(row_error(table))?,
        provenance: provenance_from_wire(row.provenance).map_err(row_error(table))?,
        id: ConfigId(row.id),
        content: Bytes::copy_from_slice(&row.content),
        md5,
        md5_hex: md5.hex(),
        attributes,
        created_ms: row.created_ms,
        modified_ms: row.modified_ms,
        last_modified: HttpDate::from_ms(row.modified_ms),
        user: row.user.into(),
        ip: row.ip.into(),
    })
}

pub(super) fn encode_history_row_range(head: HistoryRowRange) -> wire::HistoryHead {
    wire::HistoryHead {
        oldest: head.oldest,
        next: head.next,
        day: head.day,
        ends_with_repetition: head.ends_with_repetition,
        deletion: provenance_to_wire(head.deletion),
    }
}

pub(super) fn read_history_row_range(row: Bytes) -> Result<HistoryRowRange, RowError> {
    let row = wire::HistoryHead::decode(row).map_err(row_error("history heads"))?;
    if row.oldest > row.next {
        return Err(row_error("history heads")(
            "invalid history range: the start is greater than the end",
        ));
    }
    Ok(HistoryRowRange {
        oldest: row.oldest,
        next: row.next,
        day: row.day,
        ends_with_repetition: row.ends_with_repetition,
        deletion: provenance_from_wire(row.deletion).map_err(row_error("history heads"))?,
    })
}

pub(super) fn history_key(key: &ConfigKey, sequence: u64) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(key.as_bytes().len() + 9);
    bytes.put_slice(key.as_bytes());
    bytes.put_u8(0);
    bytes.put_u64(sequence);
    bytes
}

/// Returns the key prefix of a config's history rows.
pub(super) fn history_prefix(key: &ConfigKey) -> Vec<u8> {
    [key.as_bytes(), &[0]].concat()
}

/// Extracts the sequence number from the key of a history row.
pub(super) fn read_history_sequence(key: &[u8]) -> Result<u64, RowError> {
    let sequence = key.last_chunk().copied().map(u64::from_be_bytes);
    sequence.ok_or_else(|| row_error("history")("malformed row key"))
}

/// Extracts the config key from the key of a history row.
pub(super) fn read_history_config_key(key: &[u8]) -> Result<ConfigKey, RowError> {
    let end = key.len().checked_sub(9);
    let config = end.and_then(|end| ConfigKey::from_bytes(key.get(..end)?));
    config.ok_or_else(|| row_error("history")("malformed row key"))
}

/// A history row in its stored form.
pub(super) struct StoredHistoryRow {
    /// The history row. Its content is omitted if `content_follows` is set.
    pub(super) row: ConfigHistoryRow,
    /// The content is stored in the next row of the stable version, or in the current config if there is no such row.
    pub(super) content_follows: bool,
}

/// Encodes a history row. The row for the creation of a stable version omits the content. That content stays current
/// until the config is replaced or deleted, and the history row for that change contains it. Rows are removed oldest
/// first, so the later row exists at least as long as this one. This halves the stored data for configs that are
/// written only once, which most are.
///
/// Imported rows always include their content, because the source registry may be missing changes between them.
pub(super) fn encode_history_row(row: &ConfigHistoryRow, day: u64, is_own: bool) -> wire::HistoryRow {
    let content_follows =
        is_own && row.operation == Operation::Insert && row.version == VersionSelector::Stable;
    let operation = match row.operation {
        Operation::Insert => wire::Operation::Insert,
        Operation::Update => wire::Operation::Update,
        Operation::Delete => wire::Operation::Delete,
    };
    let Attributes {
        kind,
        app_name,
        encrypted_data_key,
        ..
    } = &*row.attributes;
    wire::HistoryRow {
        nid: row.id.0,
        config_id: row.config_id.0,
        operation: operation.into(),
        variant: version_selector_to_wire(&row.version),
        gray_base: row.gray_base.map(|base| base.to_bytes()),
        content: if content_follows {
            Bytes::new()
        } else {
            row.content.clone()
        },
        md5: row.md5.to_bytes(),
        r#type: type_to_wire(*kind).into(),
        app_name: app_name.as_ref().to_owned(),
        encrypted_data_key: encrypted_data_key.as_ref().to_owned(),
        at_ms: row.at_ms,
        user: row.user.as_ref().to_owned(),
        ip: row.ip.as_ref().to_owned(),
        message: row.message.as_ref().to_owned(),
        day,
        content_follows,
        more: row
            .has_all_attributes
            .then(|| extra_attributes_to_wire(&row.attributes)),
        release: row.release,
        approval: row.approval.clone().map(approval::to_wire),
    }
}

/// Reads the day of a history row, from which its age is counted for retention.
pub(super) fn read_history_day(row: Bytes) -> Result<u64, RowError> {
    Ok(read_history_stamp(row)?.day)
}

/// When a history row was written.
pub(super) struct HistoryStamp {
    pub(super) id: u64,
    /// The time of the change. For an imported row, it is earlier than `day`.
    pub(super) at_ms: i64,
    pub(super) day: u64,
}

pub(super) fn read_history_stamp(row: Bytes) -> Result<HistoryStamp, RowError> {
    let row = wire::HistoryRow::decode(row).map_err(row_error("history"))?;
    Ok(HistoryStamp {
        id: row.nid,
        at_ms: row.at_ms,
        day: row.day,
    })
}

/// Reads the ID and day of a history row.
pub(super) fn read_history_id_and_day(row: Bytes) -> Result<super::HistoryRetentionBoundary, RowError> {
    let HistoryStamp { id, day, .. } = read_history_stamp(row)?;
    Ok(super::HistoryRetentionBoundary { id, day })
}

pub(super) fn read_history(key: &ConfigKey, row: Bytes) -> Result<StoredHistoryRow, RowError> {
    let table = "history";
    let row = wire::HistoryRow::decode(row).map_err(row_error(table))?;
    let operation = match wire::Operation::try_from(row.operation).map_err(row_error(table))? {
        wire::Operation::Insert => Operation::Insert,
        wire::Operation::Update => Operation::Update,
        wire::Operation::Delete => Operation::Delete,
    };
    let wrong = |error: CommandError| row_error(table)(error);
    let content_follows = row.content_follows;
    let has_all_attributes = row.more.is_some();
    let attributes =
        attributes_from_wire(row.r#type, row.app_name, row.encrypted_data_key, row.more).map_err(wrong)?;
    let row = ConfigHistoryRow {
        id: HistoryId(row.nid),
        key: key.clone(),
        config_id: ConfigId(row.config_id),
        operation,
        version: version_selector_from_wire(row.variant).map_err(wrong)?,
        gray_base: row
            .gray_base
            .as_deref()
            .map(md5_from_wire)
            .transpose()
            .map_err(wrong)?,
        md5: md5_from_wire(&row.md5).map_err(wrong)?,
        content: row.content,
        attributes,
        has_all_attributes,
        at_ms: row.at_ms,
        user: row.user.into(),
        ip: row.ip.into(),
        message: (&*reason_without_credentials(&row.message)).into(),
        approval: row.approval.map(approval::from_wire),
        release: row.release,
    };
    Ok(StoredHistoryRow { row, content_follows })
}

/// Strips the credentials of a synced registry from the reason in a history row.
pub(super) fn history_without_credentials(stored: Bytes) -> Result<Bytes, RowError> {
    let mut row = wire::HistoryRow::decode(stored.clone()).map_err(row_error("history"))?;
    let Cow::Owned(message) = reason_without_credentials(&row.message) else {
        return Ok(stored);
    };
    row.message = message;
    Ok(row.encode_to_vec().into())
}

pub(super) fn history_day_key(day: u64, key: &ConfigKey) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(8 + key.as_bytes().len());
    bytes.put_u64(day);
    bytes.put_slice(key.as_bytes());
    bytes
}

pub(super) fn read_history_day_key(key: &[u8]) -> Result<(u64, ConfigKey), RowError> {
    let malformed = || row_error("history days")("malformed row key");
    let (day, key) = key.split_at_checked(8).ok_or_else(malformed)?;
    let key = ConfigKey::from_bytes(key).ok_or_else(malformed)?;
    Ok((read_trailing_number(day, 0, "history days")?, key))
}

/// Reads the number in the 8 bytes at offset `at`, which must be the end of the key.
fn read_trailing_number(key: &[u8], at: usize, table: &'static str) -> Result<u64, RowError> {
    let bytes = key.get(at..).and_then(|bytes| <[u8; 8]>::try_from(bytes).ok());
    bytes
        .map(u64::from_be_bytes)
        .ok_or_else(|| row_error(table)("malformed row key"))
}

fn row_error<E: ToString>(table: &'static str) -> impl Fn(E) -> RowError {
    move |reason| RowError {
        table,
        why: reason.to_string(),
    }
}
