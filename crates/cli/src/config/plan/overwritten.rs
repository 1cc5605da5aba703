//! Finds who has published the versions that a plan replaces or deletes, so that a hotfix is not reverted unnoticed.

use super::PublishPlan;
use crate::output::sanitize_line;
use crate::{Context, Failure};
use client::{ClientError, Version};
use domain::model::format_date_time;

/// Maximum length of a change message in the plan, in characters.
const MESSAGE_LENGTH_MAX: usize = 120;

impl PublishPlan {
    pub(super) async fn find_overwritten_changes(
        &mut self,
        context: &mut Context,
        namespace: &str,
    ) -> Result<(), Failure> {
        let replaced = self.changed.iter().map(|change| &change.current);
        for config in replaced.chain(&self.deleted) {
            let key = (namespace, config.group.as_str(), config.data_id.as_str());
            let change = match context.client.newest_stable_change(key).await {
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                // Some servers have no history API, or restrict it.
                change => change.ok().flatten(),
            };
            if let Some(change) = change {
                let name = format!("{}/{}", config.group, config.data_id);
                self.overwritten.insert(name, describe_change(&change));
            }
        }
        Ok(())
    }
}

fn describe_change(change: &Version) -> String {
    let time = match change.at.parse() {
        Ok(at_ms) => format!("{} UTC", format_date_time(at_ms)),
        Err(_) => change.at.clone(),
    };
    let mut text = format!("last changed {time}");
    if !change.user.is_empty() {
        text.push_str(&format!(" by {}", change.user));
    }
    if !change.message.is_empty() {
        text.push_str(&format!(": {:.MESSAGE_LENGTH_MAX$}", change.message));
    }
    sanitize_line(&text)
}
