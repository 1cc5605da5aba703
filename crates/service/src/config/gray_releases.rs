//! Lists the running gray releases, and selects the clients of a release by percent.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{ConfigListenerReports, Configs, NewGrayVersion};
use crate::base::caller::Caller;
use crate::peer_queries::PeerQuery;
use domain::access::{Resource, VisibilityFilter};
pub use domain::api::releases::RunningGrayRelease;
use domain::config::GrayVersion;
use domain::config::batch::BatchStepPrecondition;
use domain::config::percent_rule::{PercentRule, canonical};
pub use domain::model::gray_step::PercentPlan;
use domain::model::{ConfigKey, NamespaceId};
use engine::error::{Error, Result};

fn percent_decrease_error(running: &PercentRule<'_>) -> Error {
    Error::Invalid(format!(
        "the gray release already reaches {}% and can only expand; to reach fewer clients, stop it first",
        running.percent
    ))
}

impl Configs {
    /// Lists the gray releases that pass the `visible` filter, oldest first. Without `namespace`, lists those of all
    /// namespaces.
    pub fn running_gray_releases(
        &self,
        namespace: Option<&NamespaceId>,
        visible: &VisibilityFilter,
    ) -> Vec<RunningGrayRelease> {
        let mut keys = self.state.keys_with_gray_versions();
        keys.retain(|key| {
            namespace.is_none_or(|namespace| namespace.as_str() == key.namespace())
                && visible.is_visible(&Resource::config(key))
        });
        let mut grays = Vec::from_iter(
            keys.iter()
                .flat_map(|key| self.state.gray_versions(key).as_slice().to_vec()),
        );
        grays.sort_by_key(|gray| gray.id);
        let describe = |gray: &GrayVersion| RunningGrayRelease {
            namespace_id: gray.key.public_namespace().to_owned(),
            group_name: gray.key.group().to_owned(),
            data_id: gray.key.data_id().to_owned(),
            gray_name: gray.name.to_string(),
            gray_type: gray.rule.kind.as_str().to_owned(),
            clients: gray.rule.describe_clients(),
            listeners: None,
            started_ms: gray.created_ms,
        };
        grays.iter().map(|gray| describe(gray)).collect()
    }

    /// Checks that a new percent rule selects all clients of the running one. Returns the running gray version, or
    /// `None` unless both rules select by percent.
    ///
    /// # Errors
    /// The rule would return clients to the stable version.
    pub fn check_gray_expansion(
        &self,
        key: &ConfigKey,
        gray: NewGrayVersion<'_>,
    ) -> Result<Option<Arc<GrayVersion>>> {
        let running = self.state.gray_version(key, gray.name);
        match running
            .as_deref()
            .and_then(|running| running.rule.as_percent())
            .zip(PercentRule::parse(gray.expression))
        {
            Some((running, new)) if !new.includes(&running) => Err(percent_decrease_error(&running)),
            Some(_) => Ok(running),
            None => Ok(None),
        }
    }

    /// Checks a percent rule, and returns a precondition that also fails if a concurrent request expands the running
    /// gray release.
    ///
    /// # Errors
    /// Same as [`Configs::check_gray_expansion`].
    pub fn gray_expansion_precondition(
        &self,
        key: &ConfigKey,
        gray: NewGrayVersion<'_>,
        expected: BatchStepPrecondition,
        caller: &Caller,
    ) -> Result<BatchStepPrecondition> {
        let expansion_id = self
            .check_gray_expansion(key, gray)?
            .filter(|running| {
                [
                    BatchStepPrecondition::Any,
                    BatchStepPrecondition::Content(running.md5),
                ]
                .contains(&expected)
            })
            // A proposal does not need this precondition, because any change of the rule makes it outdated.
            .filter(|_| caller.release_options.proposal.is_none())
            .and_then(|running| running.expansion_id());
        Ok(expansion_id.map_or(expected, BatchStepPrecondition::Content))
    }
}

impl ConfigListenerReports {
    /// Waits briefly after a recent publish. A publish ends the long polls of a config, and HTTP listeners cannot be
    /// counted until they poll again.
    async fn wait_for_long_polls(&self, key: &ConfigKey) {
        const REPOLL_DELAY_MS: u64 = 500;
        let Some(stable) = self.state.get(key) else {
            return;
        };
        let age_ms = engine::clock::wall_ms().abs_diff(stable.modified_ms);
        if age_ms < REPOLL_DELAY_MS {
            tokio::time::sleep(Duration::from_millis(REPOLL_DELAY_MS - age_ms)).await;
        }
    }

    /// Computes the rule that starts or expands a gray release. Changes nothing.
    ///
    /// # Errors
    /// The percentage is invalid or lower than that of the running release.
    pub async fn plan_percent(&self, key: &ConfigKey, name: &str, percent: u8) -> Result<PercentPlan> {
        if !(1..=100).contains(&percent) {
            return Err(Error::Invalid(
                "the percentage must be between 1 and 100".to_owned(),
            ));
        }
        self.wait_for_long_polls(key).await;
        let query = PeerQuery::GrayCandidates {
            namespace: key.namespace().to_owned(),
            group: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
            name: name.to_owned(),
        };
        let mut listeners = self.local_gray_candidates(key, name);
        let mut silent = Vec::new();
        for (member, response) in self.peers.query::<Vec<String>>(&query).await {
            silent.extend(response.is_none().then_some(member.id.0));
            listeners.extend(response.unwrap_or_default());
        }
        let running = self.state.gray_version(key, name);
        let rule = match running.as_deref().map(|running| running.rule.as_percent()) {
            None => PercentRule::empty(name),
            Some(None) => {
                return Err(Error::Invalid(format!(
                    "the gray release {name} does not select clients by percent"
                )));
            }
            Some(Some(rule)) if rule.percent > percent => return Err(percent_decrease_error(&rule)),
            Some(Some(rule)) => rule,
        };
        let addresses: BTreeSet<String> = listeners.iter().cloned().collect();
        let rule = rule.select(percent, &addresses);
        let reached = addresses.iter().filter(|ip| rule.matches(ip)).count();

        let clients = listeners.len();
        let reached_clients = listeners.iter().filter(|ip| rule.matches(ip)).count();
        let target_client_count = (clients * usize::from(percent)).div_ceil(100);
        Ok(PercentPlan {
            expression: rule.to_string(),
            listening: addresses.len(),
            reached,
            silent,
            clients,
            reached_clients,
            exceeds_share: reached_clients > reached
                && reached_clients > 2 * target_client_count
                && 2 * reached_clients > clients,
        })
    }

    /// The address of each listener of this node that could get the named gray version.
    pub(crate) fn local_gray_candidates(&self, key: &ConfigKey, name: &str) -> Vec<String> {
        let grays = self.state.gray_versions(key);
        let mut listeners = self.push.listening_clients(key);
        listeners.retain(|listener| {
            listener.watcher.with_client_properties(|client| {
                !client.reads_only_stable()
                    && grays
                        .select_for_client(client)
                        .is_none_or(|gray| *gray.name == *name)
            })
        });
        listeners
            .iter()
            .map(|listener| canonical(listener.watcher.ip()))
            .collect()
    }

    /// Adds the number of listeners to each gray release. Stops if a node does not respond, because every remaining
    /// query would wait for its timeout too.
    pub async fn count_gray_listeners(&self, releases: &mut [RunningGrayRelease]) {
        for release in releases {
            let key = ConfigKey::new(
                &NamespaceId::new(&release.namespace_id),
                &release.group_name,
                &release.data_id,
            );
            let status = self.cluster_delivery_status(&key).await;
            if !status.silent.is_empty() {
                return;
            }
            release.listeners = Some(
                status
                    .found
                    .by_gray_name
                    .get(&release.gray_name)
                    .copied()
                    .unwrap_or(0),
            );
        }
    }
}
