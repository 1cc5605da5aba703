//! Log encoding of changes to the sync task and its records.

use bytes::Bytes;
use proto::command as wire;
use proto::command::follow_edit::Edit as Wire;
use proto::command::follow_note::About;

use super::naming::{
    endpoint_from_wire, endpoint_to_wire, instance_from_wire, instance_to_wire, service_key_from_wire,
    service_key_to_wire,
};
use super::{CommandError, NAMING_BATCH_MAX, key_from_wire, key_to_wire, md5_from_wire, namespace_from_wire};
use crate::follow::{
    Agreed, Edit, Followed, Note, Phase, Registered, RegistryId, Side, TEXT_BYTES_MAX, Task,
};
use crate::model::{Endpoint, Md5, ServiceKey};

pub(super) fn to_wire(edit: &Edit) -> wire::FollowEdit {
    let edit = match edit {
        Edit::Begin(task) => Wire::Begin(task_to_wire(task)),
        Edit::Turn(phase) => Wire::Turn(phase_to_wire(*phase).into()),
        Edit::Confirm => Wire::Confirm(true),
        Edit::Note(notes) => Wire::Notes(wire::FollowNotes {
            notes: notes.iter().map(note_to_wire).collect(),
        }),
        Edit::Copy(copies) => Wire::Copies(wire::FollowCopies {
            copies: copies.iter().map(copy_to_wire).collect(),
        }),
        Edit::Report(report) => Wire::Report(report.to_string()),
        Edit::End => Wire::End(true),
    };
    wire::FollowEdit { edit: Some(edit) }
}

pub(super) fn from_wire(edit: wire::FollowEdit) -> Result<Edit, CommandError> {
    Ok(match edit.edit.ok_or(CommandError::Kind)? {
        Wire::Begin(task) => Edit::Begin(task_from_wire(task)?),
        Wire::Turn(phase) => Edit::Turn(phase_from_wire(phase)?),
        Wire::Confirm(_) => Edit::Confirm,
        Wire::Notes(notes) => Edit::Note(each(notes.notes, note_from_wire)?),
        Wire::Copies(copies) => Edit::Copy(each(copies.copies, copy_from_wire)?),
        Wire::Report(report) => Edit::Report(text(report)?),
        Wire::End(_) => Edit::End,
    })
}

fn each<W, T>(list: Vec<W>, one: impl Fn(W) -> Result<T, CommandError>) -> Result<Vec<T>, CommandError> {
    if list.len() > NAMING_BATCH_MAX {
        return Err(CommandError::Malformed("too many sync items in a batch"));
    }
    list.into_iter().map(one).collect()
}

fn text(text: String) -> Result<Box<str>, CommandError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(CommandError::Malformed("a sync field is too long"));
    }
    Ok(text.into())
}

pub(in crate::state) fn task_to_wire(task: &Task) -> wire::FollowTask {
    wire::FollowTask {
        url: task.url.to_string(),
        user: task.user.to_string(),
        password: task.password.to_string(),
        ours_decides: task.decides == Side::Ours,
        namespaces: task.namespaces.iter().map(|id| id.as_str().to_owned()).collect(),
        phase: phase_to_wire(task.phase).into(),
        confirmed: task.confirmed,
        read_only: task.is_read_only,
        decrypts: task.decrypts,
        bases: task.bases.iter().map(|id| id.0).collect(),
    }
}

pub(in crate::state) fn task_from_wire(task: wire::FollowTask) -> Result<Task, CommandError> {
    Ok(Task {
        url: text(task.url)?,
        user: text(task.user)?,
        password: text(task.password)?,
        decides: if task.ours_decides {
            Side::Ours
        } else {
            Side::Theirs
        },
        namespaces: each(task.namespaces, |id| namespace_from_wire(&id))?,
        phase: phase_from_wire(task.phase)?,
        confirmed: task.confirmed,
        is_read_only: task.read_only,
        decrypts: task.decrypts,
        bases: each(task.bases, |id| Ok(RegistryId(id)))?,
    })
}

fn phase_to_wire(phase: Phase) -> wire::FollowPhase {
    match phase {
        Phase::Running => wire::FollowPhase::Running,
        Phase::Paused => wire::FollowPhase::Paused,
        Phase::Ending => wire::FollowPhase::Ending,
        Phase::Dropping => wire::FollowPhase::Dropping,
    }
}

fn phase_from_wire(phase: i32) -> Result<Phase, CommandError> {
    let phase = wire::FollowPhase::try_from(phase);
    let phase = phase.map_err(|_cause| CommandError::Malformed("unknown sync phase"))?;
    Ok(match phase {
        wire::FollowPhase::Running => Phase::Running,
        wire::FollowPhase::Paused => Phase::Paused,
        wire::FollowPhase::Ending => Phase::Ending,
        wire::FollowPhase::Dropping => Phase::Dropping,
    })
}

fn place_to_wire(service: &ServiceKey, endpoint: &Endpoint) -> wire::FollowPlace {
    wire::FollowPlace {
        service: Some(service_key_to_wire(service)),
        endpoint: Some(endpoint_to_wire(endpoint)),
    }
}

fn place_from_wire(place: wire::FollowPlace) -> Result<(ServiceKey, Endpoint), CommandError> {
    Ok((
        service_key_from_wire(place.service)?,
        endpoint_from_wire(place.endpoint)?,
    ))
}

fn note_to_wire((about, note): &(Followed, Option<Note>)) -> wire::FollowNote {
    let about = match about {
        Followed::Config(key) => About::Config(key_to_wire(key)),
        Followed::Persistent(service, endpoint) => About::Persistent(place_to_wire(service, endpoint)),
        Followed::Copy(service, endpoint) => About::Copy(place_to_wire(service, endpoint)),
        Followed::Namespace(id) => About::Namespace(id.as_str().to_owned()),
    };
    wire::FollowNote {
        about: Some(about),
        memory: note.as_ref().map(memory_to_wire),
    }
}

fn note_from_wire(note: wire::FollowNote) -> Result<(Followed, Option<Note>), CommandError> {
    let missing = CommandError::Malformed("a sync record has no subject");
    let about = match note.about.ok_or(missing)? {
        About::Config(key) => Followed::Config(key_from_wire(Some(key))?),
        About::Persistent(place) => {
            let (service, endpoint) = place_from_wire(place)?;
            Followed::Persistent(service, endpoint)
        }
        About::Namespace(id) => Followed::Namespace(namespace_from_wire(&id)?),
        About::Copy(place) => {
            let (service, endpoint) = place_from_wire(place)?;
            Followed::Copy(service, endpoint)
        }
    };
    Ok((about, note.memory.map(memory_from_wire).transpose()?))
}

pub(in crate::state) fn memory_to_wire(note: &Note) -> wire::FollowMemory {
    let bytes = |md5: &Md5| Bytes::copy_from_slice(md5.as_bytes());
    match note {
        Note::Made => wire::FollowMemory::default(),
        Note::Agreed {
            agreed,
            lost,
            registry,
        } => wire::FollowMemory {
            registry: registry.0,
            theirs: bytes(&agreed.theirs),
            ours: bytes(&agreed.ours),
            lost: lost.as_ref().map(bytes).unwrap_or_default(),
        },
    }
}

pub(in crate::state) fn memory_from_wire(memory: wire::FollowMemory) -> Result<Note, CommandError> {
    if memory == wire::FollowMemory::default() {
        return Ok(Note::Made);
    }
    let lost = (!memory.lost.is_empty()).then(|| md5_from_wire(&memory.lost));
    Ok(Note::Agreed {
        agreed: Agreed {
            theirs: md5_from_wire(&memory.theirs)?,
            ours: md5_from_wire(&memory.ours)?,
        },
        lost: lost.transpose()?,
        registry: RegistryId(memory.registry),
    })
}

fn copy_to_wire((service, endpoint, copy): &(ServiceKey, Endpoint, Option<Registered>)) -> wire::FollowCopy {
    wire::FollowCopy {
        place: Some(place_to_wire(service, endpoint)),
        instance: copy.as_ref().map(instance_to_wire),
    }
}

fn copy_from_wire(
    copy: wire::FollowCopy,
) -> Result<(ServiceKey, Endpoint, Option<Registered>), CommandError> {
    let place = copy
        .place
        .ok_or(CommandError::Malformed("an instance copy has no location"))?;
    let (service, endpoint) = place_from_wire(place)?;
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
    fn edits_come_back() {
        let dev = NamespaceId::new("dev");
        let (service, endpoint) = (
            ServiceKey::new(&dev, "g", "s"),
            Endpoint::new("10.0.0.1", 80, "c"),
        );
        let agreed = Agreed {
            theirs: Md5([1; 16]),
            ours: Md5([2; 16]),
        };
        let lost = Some(Md5([3; 16]));
        let task = Task {
            url: "http://10.0.0.9:8848".into(),
            user: "u".into(),
            password: "p".into(),
            decides: Side::Ours,
            namespaces: vec![NamespaceId::default(), dev.clone()],
            phase: Phase::Paused,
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
        let config = Followed::Config(ConfigKey::new(&dev, "g", "a"));
        for edit in [
            Edit::Begin(task),
            Edit::Turn(Phase::Dropping),
            Edit::Confirm,
            Edit::Note(vec![
                (config.clone(), Some(Note::base(agreed, RegistryId(7)))),
                (
                    Followed::Namespace(dev.clone()),
                    Some(Note::base(Agreed::EXISTS, RegistryId(7))),
                ),
                (
                    Followed::Persistent(service.clone(), endpoint.clone()),
                    Some(Note::followed(agreed, lost)),
                ),
                (
                    Followed::Copy(service.clone(), endpoint.clone()),
                    Some(Note::Made),
                ),
                (config, None),
            ]),
            Edit::Copy(vec![
                (service.clone(), endpoint.clone(), Some(copy)),
                (service, endpoint, None),
            ]),
            Edit::Report("{}".into()),
            Edit::End,
        ] {
            assert_eq!(from_wire(to_wire(&edit)), Ok(edit));
        }
    }
}
