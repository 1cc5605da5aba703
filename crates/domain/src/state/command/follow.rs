//! Log encoding of changes to the registry sync task and its per-object sync state.

use proto::command as wire;
use proto::command::follow_edit::Edit as Wire;
use proto::command::follow_note::About;

use super::config::{key_from_wire, key_to_wire, md5_from_wire, namespace_from_wire};
use super::naming::{
    endpoint_from_wire, endpoint_to_wire, instance_from_wire, instance_to_wire, service_key_from_wire,
    service_key_to_wire,
};
use super::sync_base::{registry_from_wire, registry_to_wire, update_from_wire, update_to_wire};
use super::{CommandError, NAMING_BATCH_MAX};
use crate::follow::{
    LastSyncedMd5Pair, Registered, RegistryId, SYNC_TASK_FIELD_BYTES_MAX, SyncEdit, SyncKey, SyncPhase,
    SyncRecord, SyncSide, SyncTask,
};
use crate::model::{Endpoint, Md5, ServiceKey};

pub(super) fn to_wire(edit: &SyncEdit) -> wire::FollowEdit {
    let edit = match edit {
        SyncEdit::Begin(task) => Wire::Begin(task_to_wire(task)),
        SyncEdit::SetPhase(phase) => Wire::Turn(phase_to_wire(*phase).into()),
        SyncEdit::Confirm => Wire::Confirm(true),
        SyncEdit::PutRecords(notes) => Wire::Notes(wire::FollowNotes {
            notes: notes.iter().map(sync_entry_to_wire).collect(),
        }),
        SyncEdit::Copy(copies) => Wire::Copies(wire::FollowCopies {
            copies: copies.iter().map(mirrored_instance_to_wire).collect(),
        }),
        SyncEdit::Report(report) => Wire::Report(report.to_string()),
        SyncEdit::End => Wire::End(true),
        SyncEdit::PutBases(registry, updates) => Wire::Bases(wire::SyncBaseUpdates {
            registry: registry.0,
            updates: updates
                .iter()
                .map(|(key, base)| update_to_wire(key, base.as_ref()))
                .collect(),
        }),
        SyncEdit::PutRegistry(registry) => Wire::PutRegistry(registry_to_wire(registry)),
        SyncEdit::RemoveRegistry(id) => Wire::RemoveRegistry(id.0),
    };
    wire::FollowEdit { edit: Some(edit) }
}

pub(super) fn from_wire(edit: wire::FollowEdit) -> Result<SyncEdit, CommandError> {
    Ok(match edit.edit.ok_or(CommandError::Kind)? {
        Wire::Begin(task) => SyncEdit::Begin(task_from_wire(task)?),
        Wire::Turn(phase) => SyncEdit::SetPhase(phase_from_wire(phase)?),
        Wire::Confirm(_) => SyncEdit::Confirm,
        Wire::Notes(notes) => SyncEdit::PutRecords(convert_batch(notes.notes, sync_entry_from_wire)?),
        Wire::Copies(copies) => SyncEdit::Copy(convert_batch(copies.copies, mirrored_instance_from_wire)?),
        Wire::Report(report) => SyncEdit::Report(check_string_length(report)?),
        Wire::End(_) => SyncEdit::End,
        Wire::Bases(it) => SyncEdit::PutBases(
            RegistryId(it.registry),
            convert_batch(it.updates, update_from_wire)?,
        ),
        Wire::PutRegistry(registry) => SyncEdit::PutRegistry(registry_from_wire(registry)?),
        Wire::RemoveRegistry(id) => SyncEdit::RemoveRegistry(RegistryId(id)),
    })
}

pub(super) fn convert_batch<W, T>(
    list: Vec<W>,
    one: impl Fn(W) -> Result<T, CommandError>,
) -> Result<Vec<T>, CommandError> {
    if list.len() > NAMING_BATCH_MAX {
        return Err(CommandError::Malformed(
            "too many items in a registry sync command",
        ));
    }
    list.into_iter().map(one).collect()
}

pub(super) fn check_string_length(text: String) -> Result<Box<str>, CommandError> {
    if text.len() > SYNC_TASK_FIELD_BYTES_MAX {
        return Err(CommandError::Malformed(
            "a string in a registry sync command is too long",
        ));
    }
    Ok(text.into())
}

pub(in crate::state) fn task_to_wire(task: &SyncTask) -> wire::FollowTask {
    wire::FollowTask {
        url: task.url.to_string(),
        user: task.user.to_string(),
        password: task.password.to_string(),
        ours_decides: task.conflict_winner == SyncSide::Local,
        namespaces: task.namespaces.iter().map(|id| id.as_str().to_owned()).collect(),
        phase: phase_to_wire(task.phase).into(),
        confirmed: task.confirmed,
        read_only: task.is_read_only,
        decrypts: task.decrypts,
        bases: task.bases.iter().map(|id| id.0).collect(),
    }
}

pub(in crate::state) fn task_from_wire(task: wire::FollowTask) -> Result<SyncTask, CommandError> {
    Ok(SyncTask {
        url: check_string_length(task.url)?,
        user: check_string_length(task.user)?,
        password: check_string_length(task.password)?,
        conflict_winner: if task.ours_decides {
            SyncSide::Local
        } else {
            SyncSide::Remote
        },
        namespaces: convert_batch(task.namespaces, |id| namespace_from_wire(&id))?,
        phase: phase_from_wire(task.phase)?,
        confirmed: task.confirmed,
        is_read_only: task.read_only,
        decrypts: task.decrypts,
        bases: convert_batch(task.bases, |id| Ok(RegistryId(id)))?,
    })
}

fn phase_to_wire(phase: SyncPhase) -> wire::FollowPhase {
    match phase {
        SyncPhase::Running => wire::FollowPhase::Running,
        SyncPhase::Paused => wire::FollowPhase::Paused,
        SyncPhase::Ending => wire::FollowPhase::Ending,
        SyncPhase::Dropping => wire::FollowPhase::Dropping,
    }
}

fn phase_from_wire(phase: i32) -> Result<SyncPhase, CommandError> {
    let phase = wire::FollowPhase::try_from(phase);
    let phase = phase.map_err(|_cause| CommandError::Malformed("unknown sync phase"))?;
    Ok(match phase {
        wire::FollowPhase::Running => SyncPhase::Running,
        wire::FollowPhase::Paused => SyncPhase::Paused,
        wire::FollowPhase::Ending => SyncPhase::Ending,
        wire::FollowPhase::Dropping => SyncPhase::Dropping,
    })
}

fn instance_key_to_wire(service: &ServiceKey, endpoint: &Endpoint) -> wire::FollowPlace {
    wire::FollowPlace {
        service: Some(service_key_to_wire(service)),
        endpoint: Some(endpoint_to_wire(endpoint)),
    }
}

fn instance_key_from_wire(place: wire::FollowPlace) -> Result<(ServiceKey, Endpoint), CommandError> {
    Ok((
        service_key_from_wire(place.service)?,
        endpoint_from_wire(place.endpoint)?,
    ))
}

pub(super) fn sync_entry_to_wire((about, note): &(SyncKey, Option<SyncRecord>)) -> wire::FollowNote {
    let about = match about {
        SyncKey::Config(key) => About::Config(key_to_wire(key)),
        SyncKey::Persistent(service, endpoint) => About::Persistent(instance_key_to_wire(service, endpoint)),
        SyncKey::Copy(service, endpoint) => About::Copy(instance_key_to_wire(service, endpoint)),
        SyncKey::Gray(key, name) => About::Gray(wire::SyncGrayKey {
            config: Some(key_to_wire(key)),
            name: name.to_string(),
        }),
        SyncKey::Service(service) => About::Service(service_key_to_wire(service)),
        SyncKey::Namespace(id) => About::Namespace(id.as_str().to_owned()),
    };
    wire::FollowNote {
        about: Some(about),
        memory: note.as_ref().map(sync_record_to_wire),
    }
}

pub(super) fn sync_entry_from_wire(
    note: wire::FollowNote,
) -> Result<(SyncKey, Option<SyncRecord>), CommandError> {
    let missing = CommandError::Malformed("an item in a registry sync command has no key");
    let about = match note.about.ok_or(missing)? {
        About::Config(key) => SyncKey::Config(key_from_wire(Some(key))?),
        About::Persistent(place) => {
            let (service, endpoint) = instance_key_from_wire(place)?;
            SyncKey::Persistent(service, endpoint)
        }
        About::Gray(it) if it.name.len() > crate::state::KEY_BYTES_MAX || it.name.contains('\0') => {
            return Err(CommandError::Malformed("invalid name of a gray version"));
        }
        About::Gray(it) => SyncKey::Gray(key_from_wire(it.config)?, it.name.into()),
        About::Service(service) => SyncKey::Service(service_key_from_wire(Some(service))?),
        About::Namespace(id) => SyncKey::Namespace(namespace_from_wire(&id)?),
        About::Copy(place) => {
            let (service, endpoint) = instance_key_from_wire(place)?;
            SyncKey::Copy(service, endpoint)
        }
    };
    Ok((about, note.memory.map(sync_record_from_wire).transpose()?))
}

pub(in crate::state) fn sync_record_to_wire(note: &SyncRecord) -> wire::FollowMemory {
    let bytes = |md5: &Md5| md5.to_bytes();
    match note {
        SyncRecord::RemoteCopy => wire::FollowMemory::default(),
        SyncRecord::InSync {
            md5s,
            loser_md5,
            registry,
        } => wire::FollowMemory {
            registry: registry.0,
            theirs: bytes(&md5s.remote),
            ours: bytes(&md5s.local),
            lost: loser_md5.as_ref().map(bytes).unwrap_or_default(),
        },
    }
}

pub(in crate::state) fn sync_record_from_wire(
    memory: wire::FollowMemory,
) -> Result<SyncRecord, CommandError> {
    if memory == wire::FollowMemory::default() {
        return Ok(SyncRecord::RemoteCopy);
    }
    let lost = (!memory.lost.is_empty()).then(|| md5_from_wire(&memory.lost));
    Ok(SyncRecord::InSync {
        md5s: LastSyncedMd5Pair {
            remote: md5_from_wire(&memory.theirs)?,
            local: md5_from_wire(&memory.ours)?,
        },
        loser_md5: lost.transpose()?,
        registry: RegistryId(memory.registry),
    })
}

fn mirrored_instance_to_wire(
    (service, endpoint, copy): &(ServiceKey, Endpoint, Option<Registered>),
) -> wire::FollowCopy {
    wire::FollowCopy {
        place: Some(instance_key_to_wire(service, endpoint)),
        instance: copy.as_ref().map(instance_to_wire),
    }
}

fn mirrored_instance_from_wire(
    copy: wire::FollowCopy,
) -> Result<(ServiceKey, Endpoint, Option<Registered>), CommandError> {
    let place = copy.place.ok_or(CommandError::Malformed(
        "the key of a mirrored instance is missing",
    ))?;
    let (service, endpoint) = instance_key_from_wire(place)?;
    let copy = copy.instance.map(|instance| instance_from_wire(Some(instance)));
    Ok((service, endpoint, copy.transpose()?))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::model::{ConfigKey, NamespaceId};
    use crate::naming::Instance;

    #[test]
    fn edits_round_trip() {
        let dev = NamespaceId::new("dev");
        let service = ServiceKey::new(&dev, "g", "s");
        let endpoint = Endpoint::new("10.0.0.1", 80, "c");
        let agreed = LastSyncedMd5Pair {
            remote: Md5([1; 16]),
            local: Md5([2; 16]),
        };
        let lost = Some(Md5([3; 16]));
        let of_other_registry = |md5s| SyncRecord::InSync {
            md5s,
            loser_md5: None,
            registry: RegistryId(7),
        };
        let task = SyncTask {
            url: "http://10.0.0.9:8848".into(),
            user: "u".into(),
            password: "p".into(),
            conflict_winner: SyncSide::Local,
            namespaces: vec![NamespaceId::default(), dev.clone()],
            phase: SyncPhase::Paused,
            confirmed: 3,
            is_read_only: true,
            decrypts: true,
            bases: vec![RegistryId(7)],
        };
        assert!(!format!("{task:?}").contains("\"p\""));
        let copy = Registered {
            instance: Arc::new(Instance::default()),
            healthy: true,
        };
        let config = SyncKey::Config(ConfigKey::new(&dev, "g", "a"));
        for edit in [
            SyncEdit::Begin(task),
            SyncEdit::SetPhase(SyncPhase::Dropping),
            SyncEdit::Confirm,
            SyncEdit::PutRecords(vec![
                (config.clone(), Some(of_other_registry(agreed))),
                (
                    SyncKey::Namespace(dev.clone()),
                    Some(of_other_registry(LastSyncedMd5Pair::NAMESPACE_EXISTS)),
                ),
                (
                    SyncKey::Persistent(service.clone(), endpoint.clone()),
                    Some(SyncRecord::for_current_task(agreed, lost)),
                ),
                (
                    SyncKey::Copy(service.clone(), endpoint.clone()),
                    Some(SyncRecord::RemoteCopy),
                ),
                (config, None),
            ]),
            SyncEdit::Copy(vec![
                (service.clone(), endpoint.clone(), Some(copy)),
                (service, endpoint, None),
            ]),
            SyncEdit::Report("{}".into()),
            SyncEdit::End,
        ] {
            assert_eq!(from_wire(to_wire(&edit)), Ok(edit));
        }
    }
}
