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
    /// The configs to publish, each with the server's current version; `None` for a new config.
    published: Vec<(&'a DesiredConfig, Option<&'a ListedConfig>)>,
    deleted: Vec<&'a ListedConfig>,
    content_bytes: usize,
}

/// Returns the last batch, or a new one if a change of this size does not fit in it.
fn current_or_new_batch<'p, 'a>(
    batches: &'p mut Vec<ReleaseBatch<'a>>,
    content_bytes: usize,
) -> &'p mut ReleaseBatch<'a> {
    let has_capacity = |batch: &ReleaseBatch<'_>| {
        batch.published.len() + batch.deleted.len() < BATCH_CONFIGS_MAX
            && batch.content_bytes + content_bytes <= BATCH_CONTENT_BYTES_MAX
    };
    if !batches.last().is_some_and(has_capacity) {
        batches.push(ReleaseBatch::default());
    }
    let last = batches.len() - 1;
    batches[last].content_bytes += content_bytes;
    &mut batches[last]
}

impl PublishPlan {
    /// Splits the plan into batches. Deletions come last, because a new config may replace a deleted one.
    fn batches(&self) -> Vec<ReleaseBatch<'_>> {
        let mut batches = Vec::new();
        let new = self.new.iter().map(|desired| (desired, None));
        let changed = self
            .changed
            .iter()
            .map(|change| (&change.desired, Some(&change.current)));
        for (desired, current) in new.chain(changed) {
            current_or_new_batch(&mut batches, desired.content.len())
                .published
                .push((desired, current));
        }
        for config in &self.deleted {
            current_or_new_batch(&mut batches, 0).deleted.push(config);
        }
        batches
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
        options: &ReleaseOptions,
    ) -> Result<Option<ReleaseResult>, Failure> {
        let batches = self.batches();
        if options.becomes_proposal() && batches.len() > 1 {
            return Err(Failure::Failed(format!(
                "nothing was changed: a proposal is limited to {BATCH_CONFIGS_MAX} configs and {} MiB; propose fewer \
                 configs at a time",
                BATCH_CONTENT_BYTES_MAX >> 20
            )));
        }
        let mut options = options.clone();
        let mut combined_result = ReleaseResult {
            is_dry_run: options.is_dry_run && !batches.is_empty(),
            ..ReleaseResult::default()
        };
        for (position, batch) in batches.iter().enumerate() {
            let is_only_batch = batches.len() == 1;
            let mut released = match batch.send(context, self, namespace, message, &options).await {
                Ok(Some(released)) => released,
                Ok(None) if position == 0 => return Ok(None),
                Ok(None) => {
                    return Err(partial_publish_error(
                        position,
                        batches.len(),
                        "the server accepted the first batch of config changes but now reports that it does not \
                         support batch publishing",
                    ));
                }
                Err(error) if position > 0 && !options.is_dry_run => {
                    return Err(partial_publish_error(position, batches.len(), &error.to_string()));
                }
                Err(error @ ClientError::Unreachable(_)) if is_only_batch && !options.is_dry_run => {
                    return Err(Failure::Failed(format!(
                        "{error}. Either all changes were applied or none; it is safe to run the command again"
                    )));
                }
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                Err(error) => return Err(Failure::Failed(format!("nothing was changed: {error}"))),
            };
            combined_result.warnings.append(&mut released.warnings);
            combined_result.release = released.release;
            combined_result.proposal = released.proposal;
            options.part_of = released.release;
        }
        Ok(Some(combined_result))
    }
}

fn partial_publish_error(written_count: usize, batch_count: usize, reason: &str) -> Failure {
    Failure::Failed(format!(
        "wrote only {written_count} of {batch_count} batches; it is safe to run the command again: {reason}"
    ))
}

impl ReleaseBatch<'_> {
    async fn send(
        &self,
        context: &mut Context,
        plan: &PublishPlan,
        namespace: &str,
        message: &str,
        options: &ReleaseOptions,
    ) -> client::Result<Option<ReleaseResult>> {
        let mut prepared: Vec<(&DesiredConfig, Option<Config>, Attributes)> = Vec::new();
        for (config, listed) in &self.published {
            if config.planned.is_some() {
                prepared.push((config, None, config.attributes.clone()));
                continue;
            }
            let result = prepare_publish(context, namespace, config, *listed).await;
            let (current, attributes) = result.map_err(|error| with_config_name(&config.name(), error))?;
            prepared.push((config, current, attributes));
        }
        let published = prepared.iter().map(|(config, current, attributes)| {
            let condition = match current {
                None => Condition::Absent,
                Some(current) => Condition::Md5(&current.md5),
            };
            let new = NewConfig {
                content: &config.content,
                attributes,
                replaced: current.as_ref().map(|current| &current.attributes),
                message,
                condition,
            };
            ConfigChange {
                planned: config.planned.as_deref(),
                ..ConfigChange::publish(&config.group, &config.data_id, new)
            }
        });
        let deleted = self.deleted.iter();
        let deleted =
            deleted.map(|config| ConfigChange::delete(&config.group, &config.data_id, config.md5()));
        let changes = published.chain(deleted);
        if plan.push.as_ref().is_some_and(|base| base.is_recorded) {
            let changes = changes.map(|change| (change, plan.seen_version(change.group, change.data_id)));
            let changes: Vec<_> = changes.collect();
            return context
                .client
                .push_release(namespace, &changes, message, options)
                .await;
        }
        let changes: Vec<_> = changes.collect();
        context
            .client
            .publish_release(namespace, &changes, message, options)
            .await
    }
}

/// Adds the config's name to an error.
fn with_config_name(name: &str, error: ClientError) -> ClientError {
    match error {
        ClientError::Conflict(reason) => ClientError::Conflict(format!("{name}: {reason}").into()),
        other => other,
    }
}
