//! Copies the published versions of prompts and skills from the other registry, and names what stays behind.
//!
//! Nothing is remembered of them, so a removal cannot be told from an addition on the other side. Therefore nothing is
//! removed, and nothing is written there.

use std::time::Duration;

use tokio::time::sleep;

use super::configs::first;
use super::leader::Follower;
use super::report::NAMES_MAX;
use crate::service::caller::Caller;
use client::{Client, ClientError};
use domain::ai::copy::VersionCopy;
use domain::ai::resource::{Kind, State};
use domain::kinds::Copier;
use domain::model::NamespaceId;
use engine::clock;
use migration::left_behind;

/// Shortest pause between two comparisons.
const PAUSE: Duration = Duration::from_secs(10);
/// A pause is at least this many times as long as the comparison before it.
const PAUSE_FACTOR: u32 = 9;

impl Follower {
    /// Compares prompts and skills until the future is dropped.
    pub(super) async fn follow_resources(&self) {
        let mut clients = Vec::new();
        loop {
            let began = clock::now();
            if let Err(why) = self.compare_all_resources(&mut clients).await {
                // The follower of the configs reports a registry that does not answer.
                tracing::debug!(why, "prompts and skills are compared later");
            }
            sleep(PAUSE.max(began.elapsed() * PAUSE_FACTOR)).await;
        }
    }

    async fn compare_all_resources(&self, clients: &mut Vec<Client>) -> Result<(), String> {
        self.connect(clients, 1)?;
        let client = first(clients)?;
        if self.task.is_read_only {
            super::site::check(client, &self.task, self.cluster()).await?;
        }
        let theirs = client.namespaces().await.map_err(|error| error.to_string())?;
        let theirs = theirs.iter().map(|namespace| NamespaceId::new(&namespace.id));
        let mut namespaces: Vec<_> = theirs
            .chain([NamespaceId::default()])
            .filter(|id| self.task.covers(id))
            .collect();
        namespaces.sort_unstable();
        namespaces.dedup();
        let (mut failures, mut left) = (Vec::new(), vec![left_behind::of_cluster(Copier::Follow)]);
        for namespace in &namespaces {
            for kind in Kind::ALL {
                match self
                    .compare_resources(client, kind, namespace, &mut failures)
                    .await
                {
                    Ok(()) => {}
                    Err(ClientError::Unreachable(why)) => return Err(why),
                    Err(error) => failures.push(format!("{}s of {namespace}: {error}", kind.as_str())),
                }
                failures.truncate(NAMES_MAX);
            }
            let named =
                left_behind::of_namespace(client, namespace.as_public_str(), Copier::Follow, &[]).await;
            left.extend(named.map_err(|error| error.to_string())?);
            left.truncate(NAMES_MAX);
        }
        self.memory().resource_failures = failures;
        self.report().left_out = left.iter().map(ToString::to_string).collect();
        Ok(())
    }

    async fn compare_resources(
        &self,
        client: &mut Client,
        kind: Kind,
        namespace: &NamespaceId,
        failures: &mut Vec<String>,
    ) -> Result<(), ClientError> {
        let id = namespace.as_public_str();
        let mut ours: std::collections::BTreeMap<_, _> =
            self.parts.resources.list(kind, namespace).into_iter().collect();
        let mut only_here = Vec::new();
        let Some(names) = client.resource_names(kind, id).await? else {
            let why = "the other registry has no prompts and skills";
            failures.extend(
                ours.keys()
                    .map(|name| format!("{} {id}/{name}: {why}", kind.as_str())),
            );
            return Ok(());
        };
        for name in names {
            let theirs = client.resource_versions(kind, id, &name).await?;
            let here = ours.remove(name.as_str()).unwrap_or_default();
            let is_there = |version: &str| theirs.iter().any(|copy| copy.version == version);
            let extra = here.online().filter(|stored| !is_there(&stored.version));
            only_here.extend(extra.map(|stored| format!("{name} {}", stored.version)));
            for copy in theirs.into_iter().filter(|copy| copy.state != State::Draft) {
                let what = copy.to_string();
                if let Err(why) = self.copy_version(client, copy).await {
                    failures.push(format!("{what}: {why}"));
                }
            }
        }
        only_here.extend(ours.into_keys().map(String::from));
        let why = match self.task.is_read_only {
            true => "it exists only here",
            false => "it exists only here; `rnacos export nacos` copies it",
        };
        failures.extend(
            only_here
                .iter()
                .map(|name| format!("{} {id}/{name}: {why}", kind.as_str())),
        );
        Ok(())
    }

    /// Adds a version here. A read-only copy also takes over the state, labels and settings of one that is here. No
    /// content is replaced: no history would keep it.
    async fn copy_version(&self, client: &mut Client, mut copy: VersionCopy) -> Result<(), String> {
        let (resources, overwrites) = (&self.parts.resources, self.task.is_read_only);
        match resources
            .differences(&copy, copy.md5)
            .map_err(|error| error.to_string())?
        {
            Some(differences) if differences.is_empty() => return Ok(()),
            Some(differences) if !overwrites || differences.contains(&"content") => {
                return Err(format!("it differs here: {}", differences.join(", ")));
            }
            _ => {}
        }
        copy.content = client
            .resource_content(&copy)
            .await
            .map_err(|error| error.to_string())?;
        let taken = resources.take(copy, overwrites, &Caller::follower()).await;
        taken.map(drop).map_err(|error| error.to_string())
    }
}
