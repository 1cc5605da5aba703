//! Finds who has made the changes that a plan replaces.

use super::{LastChange, PublishPlan};
use crate::{Context, Failure};
use client::{ClientError, Version};

impl PublishPlan {
    pub(super) async fn find_overwritten_changes(
        &mut self,
        context: &mut Context,
        namespace: &str,
    ) -> Result<(), Failure> {
        let replaced = self.changed.iter().map(|change| &change.current);
        let existing = replaced.chain(&self.deleted);
        let existing = existing.map(|config| (config.group.as_str(), config.data_id.as_str()));
        let recreated = self.new.iter();
        let recreated = recreated.filter(|config| self.conflicts.contains_key(&config.name()));
        let recreated = recreated.map(|config| (config.group.as_str(), config.data_id.as_str()));

        for (group, data_id) in existing.chain(recreated) {
            let name = format!("{group}/{data_id}");
            if self.overwritten.contains_key(&name) {
                continue;
            }
            let key = (namespace, group, data_id);
            let change = match context.client.newest_stable_change(key).await {
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                // Some servers have no history API, or restrict it.
                change => change.ok().flatten(),
            };
            if let Some(change) = change {
                self.overwritten.insert(name, to_last_change(change));
            }
        }
        Ok(())
    }
}

fn to_last_change(change: Version) -> LastChange {
    match change.at.parse() {
        Ok(at_ms) => LastChange::new(at_ms, change.user, change.message),
        Err(_) => LastChange {
            at: change.at,
            user: change.user,
            message: change.message,
        },
    }
}
