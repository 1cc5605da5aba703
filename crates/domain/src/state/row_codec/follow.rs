//! Rows of the registry sync task and its per-object sync state.

use bytes::{BufMut, Bytes};
use prost::Message;
use proto::tables as wire;
use storage::Table;

use super::naming::endpoint_key;
use super::{RowError, SINGLETON_KEY, row_error};
use crate::follow::{
    ItemBases, KnownRegistry, RegistryId, SyncKey, SyncKeyRange, SyncPhase, SyncProgressJson, SyncRecord,
    SyncTask,
};
use crate::model::{ConfigKey, Endpoint, NamespaceId, ServiceKey};
use crate::state::command::sync_base::{base_from_wire, base_to_wire, registry_from_wire, registry_to_wire};
use crate::state::command::{sync_record_from_wire, sync_record_to_wire, task_from_wire, task_to_wire};

pub(in crate::state) use crate::kinds::tables::{MIRRORED_INSTANCES, SYNC_BASES, SYNC_RECORDS, SYNC_TASK};

/// The tables that store the state of a sync with a remote registry.
pub(in crate::state) const TABLES: [Table; 4] = [SYNC_BASES, SYNC_TASK, SYNC_RECORDS, MIRRORED_INSTANCES];

const TASK_TABLE_NAME: &str = "synced registry";
const RECORDS_TABLE_NAME: &str = "sync records";

/// Key prefix bytes of sync state records.
const CONFIG_KEY_PREFIX: u8 = b'c';
const PERSISTENT_INSTANCE_KEY_PREFIX: u8 = b'p';
const REMOTE_MIRROR_KEY_PREFIX: u8 = b'm';
const NAMESPACE_KEY_PREFIX: u8 = b'n';
const GRAY_VERSION_KEY_PREFIX: u8 = b'g';
const SERVICE_KEY_PREFIX: u8 = b's';
/// Key of the row in [`SYNC_BASES`] that lists the registries.
pub(in crate::state) const REGISTRIES_KEY: &[u8] = b"r";

pub(in crate::state) fn encode_sync_task(task: &SyncTask, report: &str) -> Bytes {
    let row = wire::FollowTaskRow {
        task: Some(task_to_wire(task)),
        report: report.to_owned(),
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_sync_task(row: Bytes) -> Result<(SyncTask, SyncProgressJson), RowError> {
    let row = wire::FollowTaskRow::decode(row).map_err(row_error(TASK_TABLE_NAME))?;
    let task = row
        .task
        .ok_or_else(|| row_error(TASK_TABLE_NAME)("the row contains no registry sync task"))?;
    let task = task_from_wire(task).map_err(row_error(TASK_TABLE_NAME))?;
    Ok((task, row.report.into()))
}

/// Strips the password, and any credentials in the address, from the registry sync task row.
pub(in crate::state) fn strip_password(row: Bytes) -> Result<Bytes, RowError> {
    let (mut followed, report) = read_sync_task(row)?;
    followed.password = Box::default();
    followed.url = followed.redacted_url().into();
    Ok(encode_sync_task(&followed, &report))
}

/// Returns the registry sync task row for a restored cluster. The sync is paused until an operator resumes
/// it, because the original cluster may still be syncing.
/// `None` if it is already paused.
pub(in crate::state) fn pause_sync_for_restore(row: &Bytes) -> Option<Bytes> {
    // A backup is read completely before it is restored, so this row is known to be valid.
    let (mut followed, report) = read_sync_task(row.clone()).ok()?;
    if followed.phase == SyncPhase::Paused {
        return None;
    }
    followed.phase = SyncPhase::Paused;
    Some(encode_sync_task(&followed, &report))
}

pub(in crate::state) fn sync_record_key(about: &SyncKey) -> Vec<u8> {
    let (kind, rest) = match about {
        SyncKey::Config(key) => (CONFIG_KEY_PREFIX, key.as_bytes().to_vec()),
        SyncKey::Persistent(service, endpoint) => {
            (PERSISTENT_INSTANCE_KEY_PREFIX, endpoint_key(service, endpoint))
        }
        SyncKey::Copy(service, endpoint) => (REMOTE_MIRROR_KEY_PREFIX, endpoint_key(service, endpoint)),
        SyncKey::Gray(key, name) => (
            GRAY_VERSION_KEY_PREFIX,
            [key.as_bytes(), name.as_bytes()].join(&0),
        ),
        SyncKey::Service(service) => (SERVICE_KEY_PREFIX, service.as_bytes().to_vec()),
        SyncKey::Namespace(id) => (NAMESPACE_KEY_PREFIX, id.as_str().as_bytes().to_vec()),
    };
    let mut key = Vec::with_capacity(rest.len() + 1);
    key.put_u8(kind);
    key.put_slice(&rest);
    key
}

pub(in crate::state) fn read_sync_record_key(key: &[u8]) -> Result<SyncKey, RowError> {
    let malformed = || row_error(RECORDS_TABLE_NAME)("malformed row key");
    let (kind, rest) = key.split_first().ok_or_else(malformed)?;
    let place = |rest| -> Result<(ServiceKey, Endpoint), RowError> { super::naming::read_instance_key(rest) };
    Ok(match *kind {
        CONFIG_KEY_PREFIX => SyncKey::Config(ConfigKey::from_bytes(rest).ok_or_else(malformed)?),
        PERSISTENT_INSTANCE_KEY_PREFIX => {
            let (service, endpoint) = place(rest)?;
            SyncKey::Persistent(service, endpoint)
        }
        REMOTE_MIRROR_KEY_PREFIX => {
            let (service, endpoint) = place(rest)?;
            SyncKey::Copy(service, endpoint)
        }
        NAMESPACE_KEY_PREFIX => SyncKey::Namespace(NamespaceId::new(
            str::from_utf8(rest).map_err(row_error(RECORDS_TABLE_NAME))?,
        )),
        GRAY_VERSION_KEY_PREFIX => {
            let (key, name) = str::from_utf8(rest)
                .ok()
                .and_then(|text| text.rsplit_once('\0'))
                .ok_or_else(malformed)?;
            SyncKey::Gray(
                ConfigKey::from_bytes(key.as_bytes()).ok_or_else(malformed)?,
                name.into(),
            )
        }
        SERVICE_KEY_PREFIX => SyncKey::Service(ServiceKey::from_bytes(rest).ok_or_else(malformed)?),
        _ => return Err(malformed()),
    })
}

pub(in crate::state) fn encode_sync_record(note: &SyncRecord) -> Bytes {
    let row = wire::FollowNoteRow {
        memory: Some(sync_record_to_wire(note)),
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_sync_record(row: Bytes) -> Result<SyncRecord, RowError> {
    let row = wire::FollowNoteRow::decode(row).map_err(row_error(RECORDS_TABLE_NAME))?;
    sync_record_from_wire(row.memory.unwrap_or_default()).map_err(row_error(RECORDS_TABLE_NAME))
}

/// Key of the single row that stores the registry sync task.
pub(in crate::state) fn sync_task_key() -> Vec<u8> {
    SINGLETON_KEY.to_vec()
}

pub(in crate::state) fn key_prefix(range: &SyncKeyRange) -> Vec<u8> {
    match range {
        SyncKeyRange::All => Vec::new(),
        SyncKeyRange::Configs => vec![CONFIG_KEY_PREFIX],
        SyncKeyRange::Namespaces => vec![NAMESPACE_KEY_PREFIX],
        SyncKeyRange::Instances(service) => {
            let rest = service.iter().flat_map(super::naming::service_key_prefix);
            [PERSISTENT_INSTANCE_KEY_PREFIX].into_iter().chain(rest).collect()
        }
        SyncKeyRange::One(key) => sync_record_key(key),
    }
}

pub(in crate::state) fn encode_item_bases(all: &ItemBases) -> Option<Bytes> {
    let (registries, bases) = all.iter().map(|(id, base)| (id.0, base_to_wire(base))).unzip();
    (!all.is_empty()).then(|| wire::SyncBasesRow { registries, bases }.encode_to_vec().into())
}

pub(in crate::state) fn read_item_bases(row: Bytes) -> Result<ItemBases, RowError> {
    let row = wire::SyncBasesRow::decode(row).map_err(row_error(RECORDS_TABLE_NAME))?;
    let all = row.registries.into_iter().zip(row.bases);
    all.map(|(id, base)| {
        Ok((
            RegistryId(id),
            base_from_wire(base).map_err(row_error(RECORDS_TABLE_NAME))?,
        ))
    })
    .collect()
}

pub(in crate::state) fn encode_registries(all: &[KnownRegistry]) -> Option<Bytes> {
    let registries = all.iter().map(registry_to_wire).collect();
    (!all.is_empty()).then(|| wire::SyncRegistriesRow { registries }.encode_to_vec().into())
}

pub(in crate::state) fn read_registries(row: Bytes) -> Result<Vec<KnownRegistry>, RowError> {
    let row = wire::SyncRegistriesRow::decode(row).map_err(row_error(RECORDS_TABLE_NAME))?;
    row.registries
        .into_iter()
        .map(|it| registry_from_wire(it).map_err(row_error(RECORDS_TABLE_NAME)))
        .collect()
}
