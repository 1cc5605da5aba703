//! Applies changes to prompts and skills.

use std::sync::Arc;

use raft::Index;

use super::{ApplyError, PendingChanges};
use crate::ai::prompts_and_skills::{AiResourceWrite, Resource};
use crate::state::State;
use crate::state::event::Event;
use crate::state::outcome::Outcome;
use crate::state::row_codec::prompts_and_skills as rows;

impl State {
    /// Stores a prompt or skill, unless it has changed since the proposer read it. The proposer enforces the
    /// rules for changes; see [`crate::ai::prompts_and_skills`].
    pub(super) fn put_resource(
        &self,
        pending: &mut PendingChanges,
        put: AiResourceWrite,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let AiResourceWrite {
            key,
            expected,
            resource,
            contents,
        } = put;
        let row_key = rows::key(&key);
        let before = pending.read(rows::AI_RESOURCES, row_key.clone())?;
        let before = before.map(rows::read_resource).transpose()?;
        if before.as_ref().map_or(0, |before| before.revision) != expected {
            return Ok(Outcome::ResourceRefused);
        }
        let after = resource.map(|resource| Resource {
            revision: index.0,
            ..resource
        });
        // The contents of prompts and skills bypass the row cache and the state digest, which would otherwise read all
        // of them at every startup. This is safe: apply never reads them, and the metadata row contains their MD5s.
        if after.is_none() {
            for stored in before.iter().flat_map(|before| &before.versions) {
                pending.batch.delete(
                    rows::AI_RESOURCE_CONTENTS,
                    &rows::content_key(&key, &stored.version),
                );
            }
        } else {
            for (version, content) in contents {
                let content_key = rows::content_key(&key, &version);
                match content {
                    Some(content) => pending
                        .batch
                        .put(rows::AI_RESOURCE_CONTENTS, &content_key, content),
                    None => pending.batch.delete(rows::AI_RESOURCE_CONTENTS, &content_key),
                }
            }
        }
        pending.write(
            rows::AI_RESOURCES,
            row_key,
            after.as_ref().map(rows::encode_resource),
        )?;
        pending.done.events.push(Event::ResourceChanged {
            key,
            resource: after.map(Arc::new),
            index,
        });
        Ok(Outcome::ResourceDone)
    }
}

/// Sets the version timestamps of a proposed change to the publish time instead of the proposal time.
pub(super) fn with_publish_time(
    pending: &mut PendingChanges,
    mut put: AiResourceWrite,
    now_ms: i64,
) -> Result<AiResourceWrite, ApplyError> {
    let before = pending.read(rows::AI_RESOURCES, rows::key(&put.key))?;
    let before = before.map(rows::read_resource).transpose()?.unwrap_or_default();
    for stored in put.resource.iter_mut().flat_map(|after| &mut after.versions) {
        match before.version(&stored.version) {
            None => (stored.created_ms, stored.modified_ms) = (now_ms, now_ms),
            Some(known) if known != stored => stored.modified_ms = now_ms,
            Some(_) => {}
        }
    }
    Ok(put)
}
