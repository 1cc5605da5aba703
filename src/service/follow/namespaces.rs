//! Which namespaces are followed. One that is new on either side is created on the other. None is ever deleted: that
//! would remove its rules and permissions.

use std::collections::BTreeSet;

use super::error::{FollowError, Result, of_one};
use super::follower::Follower;
use super::memory::Topic;
use crate::service::caller::Caller;
use client::{Client, ClientError};
use domain::model::NamespaceId;
use engine::error::Error;

impl Follower {
    /// The namespaces to follow, sorted. One stays among them when it is deleted or empty: its contents outlast it.
    pub(super) async fn namespaces(&self, client: &mut Client) -> Result<Vec<NamespaceId>> {
        let is_wanted = |id: &NamespaceId| self.task.covers(id) && !id.is_default();
        let mut theirs = Vec::new();
        for namespace in client.namespaces().await? {
            theirs.push((NamespaceId::new(&namespace.id), namespace));
        }
        theirs.retain(|(id, _)| is_wanted(id));
        let mut ours = self.parts.namespaces.all();
        ours.retain(|one| is_wanted(&one.id));
        let is_there = |id: &NamespaceId| theirs.iter().any(|(there, _)| there == id);
        let is_here = |id: &NamespaceId| ours.iter().any(|one| one.id == *id);
        let before = self.report().kept.namespaces.clone();
        let mut failures = Vec::new();
        for (id, namespace) in &theirs {
            if is_here(id) {
                continue;
            }
            let done = match before.contains(id.as_str()) && !self.task.is_read_only {
                true => Err(FollowError::NeedsOperator(
                    "it was deleted here, and stays there".to_owned(),
                )),
                false => self.create_here(id, namespace).await,
            };
            failures.extend(done.err().map(|error| format!("namespace {id}: {error}")));
        }
        for one in &ours {
            if is_there(&one.id) || self.task.is_read_only {
                continue;
            }
            let done = match before.contains(one.id.as_str()) {
                true => Err(FollowError::NeedsOperator(
                    "it was deleted there, and stays here".to_owned(),
                )),
                false => {
                    let made = client.add_namespace(one.id.as_str(), &one.name, &one.description);
                    made.await.map_err(FollowError::from)
                }
            };
            failures.extend(
                of_one(done)?
                    .err()
                    .map(|error| format!("namespace {}: {error}", one.id)),
            );
        }
        let mut created: BTreeSet<NamespaceId> = theirs.iter().map(|(id, _)| id.clone()).collect();
        created.extend(ours.iter().map(|one| one.id.clone()));
        let on_both = created.iter();
        let on_both = on_both.filter(|id| (is_here(id) && is_there(id)) || before.contains(id.as_str()));
        self.report().kept.namespaces = on_both.map(|id| id.as_str().to_owned()).collect();
        if self.task.is_read_only {
            let missing = self
                .task
                .namespaces
                .iter()
                .filter(|id| is_wanted(id) && !is_there(id));
            failures.extend(missing.map(|id| format!("namespace {id}: nobody has created it there")));
        }
        let listed: Vec<NamespaceId> = theirs
            .into_iter()
            .map(|(id, _)| id)
            .chain([NamespaceId::default()])
            .collect();
        let others = created
            .into_iter()
            .chain(self.used_here())
            .chain(self.task.namespaces.iter().cloned());
        self.add_namespaces(client, listed, others.collect(), &mut failures)
            .await?;
        let mut memory = self.memory();
        memory.name_failures(Topic::Namespaces, failures);
        Ok(memory.namespaces.iter().cloned().collect())
    }

    /// Follows these namespaces from now on: those that are `listed` there, and the `others` if it can have them.
    async fn add_namespaces(
        &self,
        client: &mut Client,
        listed: Vec<NamespaceId>,
        others: BTreeSet<NamespaceId>,
        failures: &mut Vec<String>,
    ) -> Result<()> {
        let listed = listed.into_iter().filter(|id| self.task.covers(id));
        self.memory().namespaces.extend(listed);
        for id in others {
            if !self.task.covers(&id) || self.memory().namespaces.contains(&id) {
                continue;
            }
            match client.config_count(id.as_public_str()).await {
                // Nacos refuses every request for some ids.
                Err(ClientError::Refused(why)) => failures.push(format!("namespace {id}: {why}")),
                Err(error) => return Err(error.into()),
                Ok(_) => self.memory().namespaces.extend([id]),
            }
        }
        Ok(())
    }

    async fn create_here(&self, id: &NamespaceId, there: &client::Namespace) -> Result<()> {
        let (namespaces, caller) = (&self.parts.namespaces, Caller::follower());
        match namespaces
            .create(id.as_str(), &there.name, &there.description, &caller)
            .await
        {
            // The loops for configs and for services may both create it.
            Ok(()) | Err(Error::NamespaceTaken { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// The namespaces with configs or services here. Applications can use one that nobody has created.
    fn used_here(&self) -> Vec<NamespaceId> {
        let mut used = self.parts.configs.state.config_namespaces();
        let discovery = &self.parts.registry.discovery;
        discovery.with_registry(|registry, _| used.extend(registry.listed_namespaces()));
        used
    }

    /// Looks for such namespaces there. This takes many requests, so it is done seldom.
    pub(super) async fn find_uncreated(&self, client: &mut Client) -> Result<()> {
        if !self.task.namespaces.is_empty() {
            return Ok(());
        }
        let created = client.namespaces().await?;
        let found = client.uncreated_namespaces(&created).await?;
        let mut memory = self.memory();
        memory
            .namespaces
            .extend(found.ids.iter().map(|id| NamespaceId::new(id)));
        let gap = found
            .gap
            .map(|why| format!("namespaces that nobody has created: {why}"));
        memory.name_failures(Topic::Uncreated, Vec::from_iter(gap));
        Ok(())
    }
}
