//! Sets and ends the link of a namespace to its parent, and reports what its applications gain or lose.

mod copy;
mod owner;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{link_rejection_error, validated_namespace};
use crate::access::AccessRequirement;
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::service_layer::Services;
use domain::api::links::{LinkChange, LinkJson, SourceChange};
use domain::config::Entry;
use domain::config::Query;
use domain::model::{ConfigKey, NamespaceId};
use domain::namespace::{Link, Links, NamespaceFields};
use domain::state::{Command, Outcome};
use engine::error::{Error, Result};

/// A request to create a namespace with a parent.
#[derive(Debug)]
pub struct NewChild {
    /// ID of the new namespace.
    pub id: NamespaceId,
    /// Display name.
    pub name: String,
    /// Description of the namespace; may be empty.
    pub description: String,
    /// The link to its parent.
    pub link: Link,
    /// The user who gets read and write permission in the namespace.
    pub owner: Option<String>,
}

impl Services {
    /// Sets the link of a namespace to its parent, or ends it. A dry run only checks and describes the change.
    ///
    /// # Errors
    /// The caller is no administrator, the link is not allowed, or the Raft write fails.
    pub async fn change_link(
        self: &Arc<Self>,
        caller: &Caller,
        id: &NamespaceId,
        link: Option<Link>,
    ) -> Result<LinkChange> {
        let change = self.plan_link(caller, id, link.clone(), None).await?;
        if !change.is_dry_run {
            self.namespaces.set_link(id, link, caller).await?;
        }
        Ok(change)
    }

    /// Creates a namespace with a parent. Everything is checked before the first write.
    ///
    /// # Errors
    /// Same as [`Services::change_link`]; or the ID is taken, or the owner may not read the parent.
    pub async fn create_child(self: &Arc<Self>, caller: &Caller, child: NewChild) -> Result<LinkChange> {
        let id = &child.id;
        let fields = validated_namespace(id.clone(), &child.name, &child.description)?;
        let link = Some(child.link.clone());
        let mut change = self.plan_link(caller, id, link.clone(), Some(&fields)).await?;
        if let Some(owner) = &child.owner {
            change.role = Some(self.check_owner(caller, owner, id, &child.link)?);
        }
        if change.is_dry_run {
            return Ok(change);
        }

        self.namespaces
            .create(id.as_str(), &child.name, &child.description, caller)
            .await?;
        self.namespaces.set_link(id, link, caller).await?;
        if let Some(owner) = &child.owner {
            self.grant_ownership(caller, owner, id).await?;
        }
        Ok(change)
    }

    /// Checks a change of a link as the state would, and describes it.
    async fn plan_link(
        self: &Arc<Self>,
        caller: &Caller,
        id: &NamespaceId,
        link: Option<Link>,
        created: Option<&NamespaceFields>,
    ) -> Result<LinkChange> {
        let state = &self.namespaces.state;
        self.access
            .check_caller_permission(caller, &AccessRequirement::Administrator)?;
        if caller.release_options.proposal.is_some() {
            return Err(Error::Invalid(
                "the parent of a namespace changes immediately: it cannot be proposed or scheduled"
                    .to_owned(),
            ));
        }

        let command = Command::NamespaceLink {
            id: id.clone(),
            link: link.clone(),
        };
        let rejection = self.namespaces.log.predict_rejection(caller, &command).await?;
        if link.is_some() {
            self.namespaces.check_not_synced(id)?;
        }
        let before = state.namespace_links();
        let after = state
            .predict_links(id, link, created)
            .map_err(|reason| link_rejection_error(id, Outcome::NamespaceRefused(reason)))?;
        if let Some(rejection) = rejection {
            return Err(link_rejection_error(id, rejection));
        }

        let services = Arc::clone(self);
        let id = id.clone();
        let mut change = run_blocking(move || services.describe_link_change(&id, &before, &after)).await?;
        change.is_dry_run = caller.release_options.is_dry_run;
        Ok(change)
    }

    /// What the applications of a namespace gain or lose if the links change from `before` to `after`. Blocks the thread.
    fn describe_link_change(&self, id: &NamespaceId, before: &Links, after: &Links) -> LinkChange {
        let descendants = after.descendants(id.as_str());
        let mut change = LinkChange {
            namespace_id: id.to_string(),
            previous: before.get(id.as_str()).map(LinkJson::from),
            link: after.get(id.as_str()).map(LinkJson::from),
            descendants: descendants.iter().map(ToString::to_string).collect(),
            ..LinkChange::default()
        };

        let all = Query::all(id.clone());
        let old_configs = self.namespaces.state.inherited_configs(before, &all);
        let new_configs = self.namespaces.state.inherited_configs(after, &all);
        let source = |entry: &Arc<Entry>| entry.key.public_namespace().to_owned();
        for key in BTreeSet::from_iter(old_configs.keys().chain(new_configs.keys())) {
            change.configs.add(SourceChange {
                group_name: key.group().to_owned(),
                name: key.data_id().to_owned(),
                from: old_configs.get(key).map(source),
                to: new_configs.get(key).map(source),
            });
        }

        self.naming
            .registry
            .describe_service_changes(&mut change, id, before, after);

        if let Some(link) = after.get(id.as_str()) {
            change.warnings.push(format!(
                "every user and application that may read {id} can read what it inherits from {}, without any \
                 permission there",
                link.parent
            ));
        }
        change.warnings.extend(secrets_warnings(&new_configs));
        change
    }
}

/// One warning for each ancestor whose inherited configs use secrets.
fn secrets_warnings(inherited: &BTreeMap<ConfigKey, Arc<Entry>>) -> Vec<String> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for entry in inherited.values() {
        if !entry.attributes.secret_versions.is_empty() {
            *counts.entry(entry.key.public_namespace()).or_default() += 1;
        }
    }

    let warnings = counts.into_iter().map(|(source, count)| {
        format!(
            "inherited configs use secrets (count: {count}): applications get them only with read permission for \
             these configs and their secrets in {source}"
        )
    });
    warnings.collect()
}
