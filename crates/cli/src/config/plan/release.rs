//! Sends all planned config changes to the server as one atomic release.

use super::{DesiredConfig, PublishPlan, prepare_publish};
use crate::{Context, Failure};
use client::{
    Attributes, ClientError, Condition, Config, ConfigChange, ListedConfig, NewConfig, ReleaseOptions,
    ReleaseResult,
};

/// Maximum number of configs that a server changes atomically.
const BATCH_CONFIGS_MAX: usize = 1_000;
/// Maximum total content size of one request, in bytes. A Raft log entry is limited to 12 MiB, and a request to 32 MiB.
const BATCH_CONTENT_BYTES_MAX: usize = 8 << 20;

/// A batch of changes that fits in one request.
#[derive(Default)]
struct ReleaseBatch<'a> {
    /// Each config with the version that it replaces.
    published: Vec<(&'a DesiredConfig, Option<&'a ListedConfig>)>,
    deleted: Vec<&'a ListedConfig>,
    bytes: usize,
}

/// Returns the last batch, or a new one if a change of this size does not fit in it.
fn current_or_new_batch<'p, 'a>(
    parts: &'p mut Vec<ReleaseBatch<'a>>,
    bytes: usize,
) -> &'p mut ReleaseBatch<'a> {
    let has_room = |part: &ReleaseBatch<'_>| {
        part.published.len() + part.deleted.len() < BATCH_CONFIGS_MAX
            && part.bytes + bytes <= BATCH_CONTENT_BYTES_MAX
    };
    if !parts.last().is_some_and(has_room) {
        parts.push(ReleaseBatch::default());
    }
    let last = parts.len() - 1;
    parts[last].bytes += bytes;
    &mut parts[last]
}

impl PublishPlan {
    /// Splits the plan into batches. Deletions come last, because a new config may replace a deleted one.
    fn batches(&self) -> Vec<ReleaseBatch<'_>> {
        let mut parts = Vec::new();
        let new = self.new.iter().map(|it| (it, None));
        let changed = self.changed.iter().map(|it| (&it.desired, Some(&it.current)));
        for one in new.chain(changed) {
            current_or_new_batch(&mut parts, one.0.content.len())
                .published
                .push(one);
        }
        for one in &self.deleted {
            current_or_new_batch(&mut parts, 0).deleted.push(one);
        }
        parts
    }

    /// Number of batches in which clients receive the changes.
    pub(super) fn batch_count(&self) -> usize {
        self.batches().len()
    }

    /// Applies the changes, split into several batches with one release ID if there are many. Returns `None` without
    /// changing anything if the server does not support atomic changes.
    pub(super) async fn publish_in_batches(
        &self,
        context: &mut Context,
        namespace: &str,
        message: &str,
        route: &ReleaseOptions,
    ) -> Result<Option<ReleaseResult>, Failure> {
        let parts = self.batches();
        if route.becomes_proposal() && parts.len() > 1 {
            return Err(Failure::Failed(format!(
                "nothing was changed: a proposal is limited to {BATCH_CONFIGS_MAX} configs and {} MiB; propose fewer \
                 configs at a time",
                BATCH_CONTENT_BYTES_MAX >> 20
            )));
        }
        let mut route = route.clone();
        let mut all = ReleaseResult::default();
        all.is_dry_run = route.is_dry_run && !parts.is_empty();
        for (position, part) in parts.iter().enumerate() {
            let is_alone = parts.len() == 1;
            let mut released = match part.send(context, namespace, message, &route, is_alone).await {
                Ok(Some(released)) => released,
                Ok(None) if position == 0 => return Ok(None),
                Ok(None) => {
                    return Err(partial_publish_error(
                        position,
                        parts.len(),
                        "the server accepted the first batch of config changes but now reports that it does not \
                         support batch publishing",
                    ));
                }
                Err(error) if position > 0 && !route.is_dry_run => {
                    return Err(partial_publish_error(position, parts.len(), &error.to_string()));
                }
                Err(error @ ClientError::Unreachable(_)) if is_alone && !route.is_dry_run => {
                    return Err(Failure::Failed(format!(
                        "{error}. Either all changes were applied or none; it is safe to run the command again"
                    )));
                }
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                Err(error) => return Err(Failure::Failed(format!("nothing was changed: {error}"))),
            };
            all.warnings.append(&mut released.warnings);
            all.release = released.release;
            all.proposal = released.proposal;
            route.part_of = released.release;
        }
        Ok(Some(all))
    }
}

fn partial_publish_error(created: usize, parts: usize, reason: &str) -> Failure {
    Failure::Failed(format!(
        "wrote only {created} of {parts} batches; it is safe to run the command again: {reason}"
    ))
}

impl ReleaseBatch<'_> {
    async fn send(
        &self,
        context: &mut Context,
        namespace: &str,
        message: &str,
        route: &ReleaseOptions,
        is_alone: bool,
    ) -> client::Result<Option<ReleaseResult>> {
        let mut ready: Vec<(&DesiredConfig, Option<Config>, Attributes)> = Vec::new();
        for (one, there) in &self.published {
            let found = prepare_publish(context, namespace, one, *there).await;
            let (known, attributes) = found.map_err(|error| with_config_name(&one.name(), error))?;
            ready.push((one, known, attributes));
        }
        let published = ready.iter().map(|(one, known, attributes)| {
            let condition = match known {
                None => Condition::Absent,
                Some(known) => Condition::Md5(&known.md5),
            };
            let new = NewConfig {
                content: &one.content,
                attributes,
                message,
                condition,
            };
            ConfigChange::publish(&one.group, &one.data_id, new)
        });
        let deleted = self.deleted.iter();
        let deleted = deleted.map(|one| ConfigChange::delete(&one.group, &one.data_id, one.md5()));
        let changes: Vec<_> = published.chain(deleted).collect();
        let released = context
            .client
            .publish_release(namespace, &changes, message, route)
            .await?;
        if released.is_some() || *route != ReleaseOptions::default() || !is_alone || changes.len() < 2 {
            return Ok(released);
        }
        // rnacos 0.3 has no release API, but can change several configs atomically.
        let is_done = context
            .client
            .change_atomically(namespace, &changes, message)
            .await?;
        Ok(is_done.then(ReleaseResult::default))
    }
}

/// Adds the config's name to an error.
fn with_config_name(name: &str, error: ClientError) -> ClientError {
    match error {
        ClientError::Conflict(reason) => ClientError::Conflict(format!("{name}: {reason}").into()),
        other => other,
    }
}
