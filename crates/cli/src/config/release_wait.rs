//! `--wait` for a release of several configs: `config push`, `config promote` and `config publish`.

use std::collections::HashSet;
use std::time::Duration;

use super::delivery::{Delivery, DeliveryStatus, POLL_INTERVAL};
use crate::exit::Exit;
use crate::output::format_count;
use crate::{Context, Failure, Output};
use client::{ClientError, Listeners};
use domain::model::{ConfigKey, Md5};
use domain::proposal::ProposedChange;
use engine::clock;

/// A version of a config that a release publishes or removes.
pub(super) struct AwaitedChange {
    pub(super) key: ConfigKey,
    /// Empty for the stable version.
    pub(super) gray_name: String,
    /// MD5 of the new content; `None` for a removal.
    pub(super) md5: Option<Md5>,
}

impl AwaitedChange {
    /// The changes of a proposal that clients listen to.
    pub(super) fn of_proposal(changes: &[ProposedChange]) -> Vec<AwaitedChange> {
        let configs = changes.iter().filter(|change| change.ai_resource_key().is_none());
        let awaited = configs.map(|change| AwaitedChange {
            key: change.key(),
            gray_name: change.gray_name.clone(),
            md5: Md5::from_hex(&change.new_md5),
        });
        awaited.collect()
    }
}

/// The deliveries that complete a release.
pub(super) struct ReleaseWait {
    deliveries: Vec<(ConfigKey, Delivery)>,
    timeout: Duration,
}

impl ReleaseWait {
    /// Records who listens to the changed configs. Call this before publishing, because a client that disconnects
    /// instead of taking the new version must be reported.
    pub(super) async fn prepare(
        context: &mut Context,
        changes: &[AwaitedChange],
        seconds: u64,
    ) -> Result<ReleaseWait, Failure> {
        let stable_changes = changes.iter().filter(|change| change.gray_name.is_empty());
        let changed_stable_keys: HashSet<_> = stable_changes.map(|change| &change.key).collect();
        let no_content = Md5::of(b"");

        let mut deliveries = Vec::new();
        for change in changes {
            // The clients of a gray release that ends get the stable version.
            let ends_gray_release = !change.gray_name.is_empty() && change.md5.is_none();
            if ends_gray_release && changed_stable_keys.contains(&change.key) {
                continue;
            }

            let listeners = list_listeners(context, &change.key).await?;
            let delivery = if ends_gray_release {
                let stable_md5 = Md5::from_hex(&listeners.md5).unwrap_or(no_content);
                Delivery::of_version("", stable_md5, listeners)
            } else {
                Delivery::of_version(&change.gray_name, change.md5.unwrap_or(no_content), listeners)
            };
            deliveries.push((change.key.clone(), delivery));
        }
        Ok(ReleaseWait {
            deliveries,
            timeout: Duration::from_secs(seconds),
        })
    }

    /// Waits for the listeners, and appends the result to the output of the publish. A failure is part of the output,
    /// because the release has already happened.
    pub(super) async fn finish(self, context: &mut Context, published: Output) -> Output {
        let (report, is_complete) = match self.poll(context).await {
            Ok(statuses) => (
                self.report(&statuses),
                statuses.iter().all(|status| status.is_complete),
            ),
            Err(error) => (format!("failed to list the listeners: {error}"), false),
        };

        let has_failed = published.exit != Exit::Success || !is_complete;
        let waited = Output::success(context.json, report).with_failure_exit_code(has_failed);
        published.with_published(true).followed_by(waited)
    }

    /// Polls the incomplete deliveries until the timeout. Each one is checked at least once.
    async fn poll(&self, context: &mut Context) -> Result<Vec<DeliveryStatus>, ClientError> {
        let started = clock::now();
        let mut statuses = Vec::new();
        for (key, delivery) in &self.deliveries {
            statuses.push(delivery.status(&list_listeners(context, key).await?));
        }

        while statuses.iter().any(|status| !status.is_complete) && clock::now() - started < self.timeout {
            tokio::time::sleep(POLL_INTERVAL).await;
            for ((key, delivery), status) in self.deliveries.iter().zip(&mut statuses) {
                if !status.is_complete {
                    *status = delivery.status(&list_listeners(context, key).await?);
                }
            }
        }
        Ok(statuses)
    }

    /// One line for each config that has listeners or is incomplete, and one for all others.
    fn report(&self, statuses: &[DeliveryStatus]) -> String {
        let mut lines = Vec::new();
        for ((key, _), status) in self.deliveries.iter().zip(statuses) {
            if status.has_listeners || !status.is_complete {
                lines.push(format!("{}/{}: {}", key.group(), key.data_id(), status.summary));
            }
        }

        let unused_count = statuses.len() - lines.len();
        if unused_count > 0 {
            lines.push(format!(
                "no listeners: {}",
                format_count(unused_count, "changed config")
            ));
        }
        if statuses.is_empty() {
            lines.push("no config has changed, so there is nothing to wait for".to_owned());
        }
        lines.join("\n")
    }
}

async fn list_listeners(context: &mut Context, key: &ConfigKey) -> Result<Listeners, ClientError> {
    let name = (key.public_namespace(), key.group(), key.data_id());
    context.client.list_config_listeners(name).await
}
