//! Quotas of groups and namespaces. They are stored and shown but not enforced, as in Nacos with its default settings
//! (`isCapacityLimitCheck=false`).
//!
//! They are stored among the switches of the replicated state, with names that begin with `quota`.

use serde::{Deserialize, Serialize};

use super::Configs;
use crate::service::caller::Caller;
use crate::service::naming::switches::QUOTA_ENTRY;
use crate::service::outcome::unexpected;
use domain::access::Visible;
use domain::config::{Pattern, Query};
use domain::model::{NamespaceId, validate};
use domain::state::{Command, NamingCommand, Outcome};
use engine::error::{Error, Result};

/// What a quota applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// A group in all namespaces together.
    Group(String),
    /// A namespace.
    Namespace(NamespaceId),
}

impl Scope {
    fn name(&self) -> String {
        match self {
            Scope::Group(group) => format!("{QUOTA_ENTRY}:group:{group}"),
            Scope::Namespace(id) => format!("{QUOTA_ENTRY}:namespace:{}", id.as_public_str()),
        }
    }
}

/// Limits of a group or namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Quota {
    /// Maximum number of configs.
    pub quota: u32,
    /// Maximum size of a content, bytes.
    pub max_size: u32,
    /// Maximum number of parts of an aggregated config (Nacos 1).
    pub max_aggr_count: u32,
    /// Maximum size of such a part, bytes (Nacos 1).
    pub max_aggr_size: u32,
}

impl Default for Quota {
    fn default() -> Quota {
        Quota {
            quota: 200,
            max_size: 102_400,
            max_aggr_count: 10_000,
            max_aggr_size: 1_024,
        }
    }
}

/// A change of a quota; `None` keeps the present value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaChange {
    /// See [`Quota`].
    pub quota: Option<u32>,
    /// See [`Quota`].
    pub max_size: Option<u32>,
    /// See [`Quota`].
    pub max_aggr_count: Option<u32>,
    /// See [`Quota`].
    pub max_aggr_size: Option<u32>,
}

impl Configs {
    /// The quota of a group or namespace, and its present number of configs. May visit every config.
    pub fn quota(&self, scope: &Scope) -> (Quota, usize) {
        let usage = match scope {
            Scope::Namespace(id) => self.state.namespace(id).map_or(0, |summary| summary.config_count),
            Scope::Group(group) => {
                let count = |summary: domain::namespace::Summary| {
                    let query = Query {
                        group: Pattern::Exact(group.as_str().into()),
                        ..Query::all(summary.id)
                    };
                    let mut count = 0;
                    self.state
                        .for_each(&query, &Visible::everything(), |_| count += 1);
                    count
                };
                self.state.namespaces().into_iter().map(count).sum()
            }
        };
        (self.set_quota_of(scope), usage)
    }

    fn set_quota_of(&self, scope: &Scope) -> Quota {
        let set = self.board.value(&scope.name());
        set.and_then(|text| serde_json::from_str(&text).ok())
            .unwrap_or_default()
    }

    /// Changes a quota.
    ///
    /// # Errors
    /// The name is invalid; otherwise as for any write.
    pub async fn set_quota(&self, scope: &Scope, wanted: QuotaChange, caller: &Caller) -> Result<()> {
        let checked = match scope {
            Scope::Group(group) => validate::group(group),
            Scope::Namespace(id) => validate::namespace_id(id.as_str()),
        };
        checked.map_err(|invalid| Error::Illegal(invalid.to_string()))?;
        let old = self.set_quota_of(scope);
        let quota = Quota {
            quota: wanted.quota.unwrap_or(old.quota),
            max_size: wanted.max_size.unwrap_or(old.max_size),
            max_aggr_count: wanted.max_aggr_count.unwrap_or(old.max_aggr_count),
            max_aggr_size: wanted.max_aggr_size.unwrap_or(old.max_aggr_size),
        };
        let value = serde_json::to_string(&quota).map_err(|error| Error::Internal(error.to_string()))?;
        let command = Command::Naming(NamingCommand::SwitchPut {
            name: scope.name().into(),
            value: value.into(),
            expected: None,
        });
        match self.log.propose(caller, command).await? {
            Outcome::NamingDone => Ok(()),
            other => Err(unexpected(other)),
        }
    }
}
