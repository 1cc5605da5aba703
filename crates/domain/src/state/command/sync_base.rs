//! Encoding of sync bases, in the log, in rows, and for the command line.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use proto::command as wire;

use super::CommandError;
use super::config::md5_from_wire;
use super::follow::{check_string_length, convert_batch, sync_entry_from_wire, sync_entry_to_wire};
use crate::follow::{
    Field, Fingerprint, ItemBase, KnownRegistry, PendingWrite, RegistryId, Sides, SyncGuard, SyncKey,
    SyncSide, Synced,
};

const INVALID: CommandError = CommandError::Malformed("invalid sync base");

/// Encodes the base of an item as text.
pub fn encode_item_base(key: &SyncKey, base: &ItemBase) -> String {
    STANDARD.encode(update_to_wire(key, Some(base)).encode_to_vec())
}

/// Decodes the output of [`encode_item_base`].
///
/// # Errors
/// The text is not such output.
pub fn decode_item_base(text: &str) -> Result<(SyncKey, ItemBase), CommandError> {
    let bytes = STANDARD.decode(text).map_err(|_cause| INVALID)?;
    let (key, base) = update_from_wire(wire::SyncBaseUpdate::decode(&*bytes).map_err(|_cause| INVALID)?)?;
    Ok((key, base.ok_or(INVALID)?))
}

pub(super) fn update_to_wire(key: &SyncKey, base: Option<&ItemBase>) -> wire::SyncBaseUpdate {
    wire::SyncBaseUpdate {
        key: Some(sync_entry_to_wire(&(key.clone(), None))),
        base: base.map(base_to_wire),
    }
}

pub(super) fn update_from_wire(
    update: wire::SyncBaseUpdate,
) -> Result<(SyncKey, Option<ItemBase>), CommandError> {
    Ok((
        sync_entry_from_wire(update.key.ok_or(INVALID)?)?.0,
        update.base.map(base_from_wire).transpose()?,
    ))
}

/// The guard is nested as bytes, so that it does not enlarge the envelope of every other command.
pub(super) fn encode_guard(guard: &SyncGuard) -> bytes::Bytes {
    let guard = wire::SyncGuard {
        registry: guard.registry.0,
        update: Some(update_to_wire(&guard.key, Some(&guard.base))),
        expected: guard.expected.as_ref().map(print_to_wire),
    };
    guard.encode_to_vec().into()
}

pub(super) fn decode_guard(bytes: bytes::Bytes) -> Result<SyncGuard, CommandError> {
    let guard = wire::SyncGuard::decode(bytes).map_err(|_cause| INVALID)?;
    let (key, base) = update_from_wire(guard.update.ok_or(INVALID)?)?;
    Ok(SyncGuard {
        registry: RegistryId(guard.registry),
        key,
        expected: print_from_wire(guard.expected)?,
        base: base.ok_or(INVALID)?,
    })
}

pub(in crate::state) fn base_to_wire(base: &ItemBase) -> wire::SyncBase {
    wire::SyncBase {
        revision: base.revision,
        synced: synced_to_wire(&base.synced),
        synced_at: base.synced_at,
        pending: base.pending.as_ref().map(|it| wire::SyncPending {
            after: synced_to_wire(&it.after),
            fields: it.fields.iter().map(|field| field.0).collect(),
            at_ms: it.at_ms,
        }),
        conflict: base.conflict.map(|md5| md5.to_bytes()),
        undecided: base.undecided.as_ref().map(|it| wire::SyncVersions {
            local: it.local.as_ref().map(print_to_wire),
            remote: it.remote.as_ref().map(print_to_wire),
        }),
        copied: base.is_copied,
        chosen: base.is_chosen,
        registered: base.is_registered,
        distrusted: base.is_distrusted,
        held_deletion_is_local: base.held_deletion.map(|side| side == SyncSide::Local),
    }
}

pub(in crate::state) fn base_from_wire(base: wire::SyncBase) -> Result<ItemBase, CommandError> {
    let pending = base.pending.map(|it| {
        Ok(PendingWrite {
            after: synced_from_wire(it.after)?,
            fields: it.fields.into_iter().map(Field).collect(),
            at_ms: it.at_ms,
        })
    });
    Ok(ItemBase {
        revision: base.revision,
        synced: synced_from_wire(base.synced)?,
        synced_at: base.synced_at,
        pending: pending.transpose()?,
        conflict: base.conflict.map(|md5| md5_from_wire(&md5)).transpose()?,
        undecided: base.undecided.map(versions_from_wire).transpose()?,
        is_copied: base.copied,
        is_chosen: base.chosen,
        is_registered: base.registered,
        is_distrusted: base.distrusted,
        held_deletion: base.held_deletion_is_local.map(|is_local| {
            if is_local {
                SyncSide::Local
            } else {
                SyncSide::Remote
            }
        }),
    })
}

fn synced_to_wire(synced: &Synced) -> Option<wire::SyncVersions> {
    synced.as_ref().map(|it| wire::SyncVersions {
        local: Some(print_to_wire(&it.local)),
        remote: (it.remote != it.local).then(|| print_to_wire(&it.remote)),
    })
}

fn synced_from_wire(versions: Option<wire::SyncVersions>) -> Result<Synced, CommandError> {
    let Sides { local, remote } = versions_from_wire(versions.unwrap_or_default())?;
    Ok(local.map(|local| Sides {
        remote: remote.unwrap_or_else(|| local.clone()),
        local,
    }))
}

fn versions_from_wire(versions: wire::SyncVersions) -> Result<Sides<Option<Fingerprint>>, CommandError> {
    Ok(Sides {
        local: print_from_wire(versions.local)?,
        remote: print_from_wire(versions.remote)?,
    })
}

fn print_to_wire(print: &Fingerprint) -> wire::SyncFingerprint {
    let (fields, digests) = print
        .fields
        .iter()
        .map(|(field, digest)| (field.0, *digest))
        .unzip();
    wire::SyncFingerprint {
        md5: print.md5.to_bytes(),
        fields,
        digests,
    }
}

fn print_from_wire(print: Option<wire::SyncFingerprint>) -> Result<Option<Fingerprint>, CommandError> {
    let Some(print) = print else { return Ok(None) };
    if print.fields.len() != print.digests.len() {
        return Err(INVALID);
    }
    Ok(Some(Fingerprint {
        md5: md5_from_wire(&print.md5)?,
        fields: print.fields.into_iter().map(Field).zip(print.digests).collect(),
    }))
}

pub(in crate::state) fn registry_to_wire(it: &KnownRegistry) -> wire::SyncRegistry {
    let numbers = |ids: &[RegistryId]| ids.iter().map(|id| id.0).collect();
    wire::SyncRegistry {
        id: it.id.0,
        address: it.address.clone(),
        aliases: numbers(&it.aliases),
        resembles: numbers(&it.resembles),
        carried_over: it.is_carried_over,
        used_at: it.used_at,
        dropped_at: it.dropped_at,
    }
}

pub(in crate::state) fn registry_from_wire(it: wire::SyncRegistry) -> Result<KnownRegistry, CommandError> {
    Ok(KnownRegistry {
        id: RegistryId(it.id),
        address: check_string_length(it.address)?.into(),
        aliases: convert_batch(it.aliases, |id| Ok(RegistryId(id)))?,
        resembles: convert_batch(it.resembles, |id| Ok(RegistryId(id)))?,
        is_carried_over: it.carried_over,
        used_at: it.used_at,
        dropped_at: it.dropped_at,
    })
}
