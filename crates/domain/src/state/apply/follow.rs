//! Applies the commands of the sync task.

use std::sync::Arc;

use raft::Index;

use super::{ApplyFault, Pending};
use crate::follow::{Edit, FollowRefusal, Followed, Note, RegistryId, Task};
use crate::naming::Replicated;
use crate::state::State;
use crate::state::command::{LEVEL_4, LEVEL_5};
use crate::state::outcome::Outcome;
use crate::state::rows::{follow as rows, naming};

impl State {
    pub(super) fn edit_follow(
        &self,
        pending: &mut Pending,
        edit: Edit,
        index: Index,
    ) -> Result<Outcome, ApplyFault> {
        let before = pending.read(rows::TASK, rows::task_key())?;
        let before = before.map(rows::read_task).transpose()?;
        if let Edit::Begin(mut task) = edit {
            if let Some((before, _)) = &before {
                if let Err(refusal) = before.replaced_by(&task, self.level >= LEVEL_4) {
                    return Ok(Outcome::FollowRefused(refusal));
                }
                task.confirmed = before.confirmed;
            }
            let report = before.map(|(_, report)| report).unwrap_or_default();
            return put_task(pending, &task, &report);
        }
        let Some((mut task, report)) = before else {
            let is_base = |(_, note): &(Followed, Option<Note>)| {
                note.is_none_or(|note| note.registry() != RegistryId::FOLLOWED)
            };
            return match edit {
                Edit::Note(notes) if self.level >= LEVEL_5 && notes.iter().all(is_base) => {
                    put_notes(pending, notes)
                }
                _ => Ok(Outcome::FollowRefused(FollowRefusal::Nothing)),
            };
        };
        match edit {
            Edit::Begin(_) => {}
            Edit::Turn(phase) => {
                task.phase = phase;
                return put_task(pending, &task, &report);
            }
            Edit::Confirm => {
                task.confirmed += 1;
                return put_task(pending, &task, &report);
            }
            Edit::Report(report) => return put_task(pending, &task, &report),
            Edit::Note(notes) => return put_notes(pending, notes),
            Edit::Copy(copies) => {
                for (service, endpoint, set) in copies {
                    let key = naming::endpoint_key(&service, &endpoint);
                    pending.write(rows::COPIES, key, set.as_ref().map(naming::instance))?;
                    let copy = Replicated::Copy {
                        service,
                        endpoint,
                        set,
                    };
                    pending.emit(copy, index);
                }
            }
            Edit::End => {
                // Since level 5, the sync records outlive the task and serve as the sync base.
                let notes = (self.level < LEVEL_5).then_some(rows::NOTES);
                for table in notes.into_iter().chain([rows::COPIES]) {
                    if pending.naming.any(&self.tables, table, &[])? {
                        return Ok(Outcome::FollowRefused(FollowRefusal::NotEmpty));
                    }
                }
                pending.write(rows::TASK, rows::task_key(), None)?;
                pending.followed = Some(None);
            }
        }
        Ok(Outcome::FollowDone)
    }
}

fn put_notes(pending: &mut Pending, notes: Vec<(Followed, Option<Note>)>) -> Result<Outcome, ApplyFault> {
    for (about, note) in notes {
        pending.write(rows::NOTES, rows::note_key(&about), note.as_ref().map(rows::note))?;
    }
    Ok(Outcome::FollowDone)
}

fn put_task(pending: &mut Pending, task: &Task, report: &str) -> Result<Outcome, ApplyFault> {
    pending.write(rows::TASK, rows::task_key(), Some(rows::task(task, report)))?;
    pending.followed = Some(Some(Arc::new(task.clone())));
    Ok(Outcome::FollowDone)
}
