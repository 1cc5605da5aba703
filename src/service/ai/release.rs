//! Changes of the AI registry as values, and the one function that commits them.

use std::sync::Arc;

use crate::service::access::{Access, Needs};
use crate::service::caller::Caller;
use crate::service::config::{Configs, Together};
use crate::service::log::ReplicatedLog;
use crate::service::outcome::unexpected;
use domain::access::{Action, Resource};
use domain::ai::resource::Put;
use domain::model::NamespaceId;
use domain::state::{BATCH_STEPS_MAX, Command, Outcome};
use engine::error::{Error, Result};

/// Changes of the configs of an MCP server or agent, or one change of a prompt or skill.
#[derive(Debug, Default)]
pub struct Release {
    subject: Option<(NamespaceId, String)>,
    /// Each fits one entry of the log.
    parts: Vec<Together>,
    put: Option<Put>,
}

/// A release was committed.
#[derive(Debug, Default)]
pub struct Released {}

impl Release {
    pub(super) fn of_ai(namespace: &NamespaceId, name: &str) -> Release {
        Release {
            subject: Some((namespace.clone(), name.to_owned())),
            ..Release::default()
        }
    }

    /// The part that takes the next change.
    pub(super) fn part(&mut self) -> &mut Together {
        if self.parts.last().is_none_or(|part| part.len() == BATCH_STEPS_MAX) {
            self.parts.push(Together::default());
        }
        let last = self.parts.len() - 1;
        &mut self.parts[last]
    }
}

impl From<Put> for Release {
    fn from(put: Put) -> Release {
        let release = Release::of_ai(&put.key.namespace, &put.key.name);
        Release {
            put: Some(put),
            ..release
        }
    }
}

/// Checks permissions and commits.
#[derive(Debug)]
pub struct Releases {
    /// Knows the permissions.
    pub access: Arc<Access>,
    /// Takes the changes of configs.
    pub configs: Arc<Configs>,
    /// Takes those of prompts and skills.
    pub log: ReplicatedLog,
}

impl Releases {
    pub(super) fn allow(&self, caller: &Caller, resource: Resource<'_>, action: Action) -> Result<()> {
        self.access.allow(caller, &Needs::Resource(resource, action))
    }

    pub(super) async fn make(&self, caller: &Caller, release: Release) -> Result<Released> {
        if let Some((namespace, name)) = &release.subject {
            self.allow(caller, Resource::ai(namespace, Some(name)), Action::Write)?;
        }
        for part in release.parts {
            self.configs.change_together(part, caller).await?;
        }
        let Some(put) = release.put else {
            return Ok(Released {});
        };
        let what = format!("{} {}", put.key.kind.as_str(), put.key.name);
        match self.log.propose(caller, Command::Resource(Box::new(put))).await? {
            Outcome::ResourceDone => Ok(Released {}),
            Outcome::ResourceRefused => Err(Error::Conflict(format!("somebody else is changing the {what}"))),
            other => Err(unexpected(other)),
        }
    }
}
