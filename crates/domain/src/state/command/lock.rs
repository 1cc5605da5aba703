//! Changes of distributed locks, and their encoding in the log.

use proto::command as wire;
use proto::command::lock_edit::Edit as Wire;

use super::CommandError;
use crate::lock::{Kind, LockEdit, LockKey, LockRequester, NAME_BYTES_MAX};
use crate::state::LOCK_EXPIRIES_MAX;

pub(super) fn to_wire(edit: &LockEdit) -> wire::LockEdit {
    let ask = |lock: &LockKey, owner: &str| wire::LockAsk {
        lock: Some(key_to_wire(lock)),
        owner: owner.to_owned(),
        ..wire::LockAsk::default()
    };
    let edit = match edit {
        LockEdit::Acquire {
            lock,
            requester,
            lease_ms,
            wait_ms,
        } => Wire::Acquire(wire::LockAsk {
            connection: requester.connection.to_string(),
            lease_ms: *lease_ms,
            wait_ms: *wait_ms,
            ..ask(lock, &requester.owner)
        }),
        LockEdit::Release { lock, owner } => Wire::Release(ask(lock, owner)),
        LockEdit::Renew {
            lock,
            requester,
            lease_ms,
        } => Wire::Renew(wire::LockAsk {
            connection: requester.connection.to_string(),
            lease_ms: *lease_ms,
            ..ask(lock, &requester.owner)
        }),
        LockEdit::CancelWait { lock, owner } => Wire::Leave(ask(lock, owner)),
        LockEdit::Expire(ends) => {
            let ends = ends.iter().map(|(lock, since)| wire::LockEnd {
                lock: Some(key_to_wire(lock)),
                since: *since,
            });
            Wire::End(wire::LockEnds { ends: ends.collect() })
        }
    };
    wire::LockEdit { edit: Some(edit) }
}

pub(super) fn from_wire(edit: wire::LockEdit) -> Result<LockEdit, CommandError> {
    Ok(match edit.edit.ok_or(CommandError::Kind)? {
        Wire::Acquire(ask) => LockEdit::Acquire {
            lock: key_from_wire(ask.lock)?,
            lease_ms: ask.lease_ms,
            wait_ms: ask.wait_ms,
            requester: requester_from_wire(ask.owner, ask.connection)?,
        },
        Wire::Release(ask) => LockEdit::Release {
            lock: key_from_wire(ask.lock)?,
            owner: name_from_wire(ask.owner)?,
        },
        Wire::Renew(ask) => LockEdit::Renew {
            lock: key_from_wire(ask.lock)?,
            lease_ms: ask.lease_ms,
            requester: requester_from_wire(ask.owner, ask.connection)?,
        },
        Wire::Leave(ask) => LockEdit::CancelWait {
            lock: key_from_wire(ask.lock)?,
            owner: name_from_wire(ask.owner)?,
        },
        Wire::End(ends) => {
            if ends.ends.len() > LOCK_EXPIRIES_MAX {
                return Err(CommandError::Malformed("too many locks in a batch"));
            }
            let ends = ends.ends.into_iter();
            let ends = ends.map(|end| Ok((key_from_wire(end.lock)?, end.since)));
            LockEdit::Expire(ends.collect::<Result<_, CommandError>>()?)
        }
    })
}

fn requester_from_wire(owner: String, connection: String) -> Result<LockRequester, CommandError> {
    Ok(LockRequester {
        owner: name_from_wire(owner)?,
        connection: name_from_wire(connection)?,
    })
}

fn key_to_wire(key: &LockKey) -> wire::LockKey {
    wire::LockKey {
        kind: key.kind.as_str().to_owned(),
        name: key.name.to_string(),
    }
}

fn key_from_wire(key: Option<wire::LockKey>) -> Result<LockKey, CommandError> {
    let key = key.ok_or(CommandError::Malformed("the lock name is missing"))?;
    let kind = Kind::parse(&key.kind).ok_or(CommandError::Malformed("unknown lock type"))?;
    let name = name_from_wire(key.name)?.into();
    Ok(LockKey { kind, name })
}

/// Names are parts of table keys, where a zero byte is the separator, so they must not contain one.
fn name_from_wire(text: String) -> Result<Box<str>, CommandError> {
    if text.is_empty() || text.len() > NAME_BYTES_MAX || text.contains('\0') {
        return Err(CommandError::Malformed("invalid lock name or owner"));
    }
    Ok(text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edits_round_trip() {
        let lock = LockKey {
            kind: Kind::Reentrant,
            name: "k".into(),
        };
        let asker = || LockRequester {
            owner: "o".into(),
            connection: "c".into(),
        };
        for edit in [
            LockEdit::Acquire {
                lock: lock.clone(),
                requester: asker(),
                lease_ms: 1,
                wait_ms: 2,
            },
            LockEdit::Release {
                lock: lock.clone(),
                owner: "o".into(),
            },
            LockEdit::Renew {
                lock: lock.clone(),
                requester: asker(),
                lease_ms: 3,
            },
            LockEdit::CancelWait {
                lock: lock.clone(),
                owner: "o".into(),
            },
            LockEdit::Expire(vec![(lock.clone(), 4)]),
        ] {
            assert_eq!(from_wire(to_wire(&edit)), Ok(edit));
        }
        let nameless = LockEdit::Release {
            lock: LockKey {
                name: "a\0b".into(),
                ..lock
            },
            owner: "o".into(),
        };
        assert!(matches!(
            from_wire(to_wire(&nameless)),
            Err(CommandError::Malformed(_))
        ));
    }
}
