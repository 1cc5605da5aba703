//! Rows of the sync task and its records.

use bytes::{BufMut, Bytes};
use prost::Message;
use proto::tables as wire;
use storage::Table;

use super::naming::endpoint_key;
use super::{ONLY, RowError, row_error};
use crate::follow::{Followed, Note, Phase, Report, Task};
use crate::model::{ConfigKey, Endpoint, NamespaceId, ServiceKey};
use crate::state::command::{memory_from_wire, memory_to_wire, task_from_wire, task_to_wire};

pub(in crate::state) use crate::kinds::tables::{COPIES, NOTES, TASK};

/// All tables of this module.
pub(in crate::state) const TABLES: [Table; 3] = [TASK, NOTES, COPIES];

const IN_TASK: &str = "synced registry";
const IN_NOTES: &str = "sync records";

/// Key prefix bytes of sync records.
const CONFIG: u8 = b'c';
const PERSISTENT: u8 = b'p';
const COPY: u8 = b'm';
const NAMESPACE: u8 = b'n';

pub(in crate::state) fn task(task: &Task, report: &str) -> Bytes {
    let row = wire::FollowTaskRow {
        task: Some(task_to_wire(task)),
        report: report.to_owned(),
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_task(row: Bytes) -> Result<(Task, Report), RowError> {
    let row = wire::FollowTaskRow::decode(row).map_err(row_error(IN_TASK))?;
    let task = row.task.ok_or_else(|| row_error(IN_TASK)("the row is empty"))?;
    let task = task_from_wire(task).map_err(row_error(IN_TASK))?;
    Ok((task, row.report.into()))
}

/// Strips the password, and any credentials in the address, from the task row.
pub(in crate::state) fn without_password(row: Bytes) -> Result<Bytes, RowError> {
    let (mut followed, report) = read_task(row)?;
    followed.password = Box::default();
    followed.url = followed.public_url().into();
    Ok(task(&followed, &report))
}

/// Returns the task row for a restored cluster. The sync is paused until an operator resumes it, because the original
/// cluster may still be syncing.
pub(in crate::state) fn at_rest(row: &Bytes) -> Bytes {
    match read_task(row.clone()) {
        Ok((mut followed, report)) => {
            followed.phase = Phase::Paused;
            task(&followed, &report)
        }
        // A backup is read completely before it is restored, so this row is known to be valid.
        Err(_) => row.clone(),
    }
}

pub(in crate::state) fn note_key(about: &Followed) -> Vec<u8> {
    let (kind, rest) = match about {
        Followed::Config(key) => (CONFIG, key.as_bytes().to_vec()),
        Followed::Persistent(service, endpoint) => (PERSISTENT, endpoint_key(service, endpoint)),
        Followed::Copy(service, endpoint) => (COPY, endpoint_key(service, endpoint)),
        Followed::Namespace(id) => (NAMESPACE, id.as_str().as_bytes().to_vec()),
    };
    let mut key = Vec::with_capacity(rest.len() + 1);
    key.put_u8(kind);
    key.put_slice(&rest);
    key
}

pub(in crate::state) fn read_note_key(key: &[u8]) -> Result<Followed, RowError> {
    let malformed = || row_error(IN_NOTES)("the key is malformed");
    let (kind, rest) = key.split_first().ok_or_else(malformed)?;
    let place = |rest| -> Result<(ServiceKey, Endpoint), RowError> { super::naming::read_instance_key(rest) };
    Ok(match *kind {
        CONFIG => Followed::Config(ConfigKey::from_bytes(rest).ok_or_else(malformed)?),
        PERSISTENT => {
            let (service, endpoint) = place(rest)?;
            Followed::Persistent(service, endpoint)
        }
        COPY => {
            let (service, endpoint) = place(rest)?;
            Followed::Copy(service, endpoint)
        }
        NAMESPACE => Followed::Namespace(NamespaceId::new(
            str::from_utf8(rest).map_err(row_error(IN_NOTES))?,
        )),
        _ => return Err(malformed()),
    })
}

pub(in crate::state) fn note(note: &Note) -> Bytes {
    let row = wire::FollowNoteRow {
        memory: Some(memory_to_wire(note)),
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_note(row: Bytes) -> Result<Note, RowError> {
    let row = wire::FollowNoteRow::decode(row).map_err(row_error(IN_NOTES))?;
    memory_from_wire(row.memory.unwrap_or_default()).map_err(row_error(IN_NOTES))
}

/// Key of the only row of the task.
pub(in crate::state) fn task_key() -> Vec<u8> {
    ONLY.to_vec()
}
