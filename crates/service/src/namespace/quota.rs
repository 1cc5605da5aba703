//! Quotas of groups and namespaces. They are stored and shown but not enforced, as in Nacos with its default settings
//! (`isCapacityLimitCheck=false`).

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::base::caller::Caller;
use crate::base::dependencies::SharedDependencies;
use crate::base::documents::{self, SettingsDocumentStore};
use domain::access::VisibilityFilter;
use domain::config::{Pattern, Query};
use domain::kinds::StoredKind;
use domain::kinds::document::{Document, DocumentSnapshot, QUOTA_PREFIX, QUOTAS_MAX};
use domain::model::{NamespaceId, validate};
use domain::state::Reader;
use engine::error::{Error, Result};

/// The group or namespace that a quota applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuotaScope {
    /// A config group, counted across all namespaces.
    Group(String),
    /// A namespace.
    Namespace(NamespaceId),
}

/// Limits of a group or namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Quota {
    /// Maximum number of configs.
    pub quota: u32,
    /// Maximum content size, in bytes.
    pub max_size: u32,
    /// Maximum number of parts of an aggregated config (Nacos 1).
    pub max_aggr_count: u32,
    /// Maximum size of one part of an aggregated config, in bytes (Nacos 1).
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

/// A change of a quota; `None` keeps the current value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaChange {
    /// New maximum number of configs.
    pub quota: Option<u32>,
    /// New maximum content size, in bytes.
    pub max_size: Option<u32>,
    /// New maximum number of parts of an aggregated config.
    pub max_aggr_count: Option<u32>,
    /// New maximum size of one part of an aggregated config, in bytes.
    pub max_aggr_size: Option<u32>,
}

impl Document for Quota {
    type Key = QuotaScope;

    fn name(scope: &QuotaScope) -> String {
        match scope {
            QuotaScope::Group(group) => format!("{QUOTA_PREFIX}:group:{group}"),
            QuotaScope::Namespace(id) => format!("{QUOTA_PREFIX}:namespace:{}", id.as_public_str()),
        }
    }
}

/// The service that manages the group and namespace quotas.
#[derive(Clone, Debug)]
pub struct Quotas {
    state: Arc<Reader>,
    documents: SettingsDocumentStore,
}

impl Quotas {
    /// Creates the quota service.
    pub fn new(shared: &SharedDependencies) -> Quotas {
        Quotas {
            state: Arc::clone(&shared.state),
            documents: SettingsDocumentStore::new(&shared.log, &shared.state),
        }
    }

    /// The quota of a group or namespace, and its current number of configs. May scan every config.
    ///
    /// # Errors
    /// The stored quota cannot be read.
    pub fn get(&self, scope: &QuotaScope) -> Result<(Quota, usize)> {
        let usage = match scope {
            QuotaScope::Namespace(id) => self.state.namespace(id).map_or(0, |summary| summary.config_count),
            QuotaScope::Group(group) => {
                let count = |summary: domain::namespace::Summary| {
                    let query = Query {
                        group: Pattern::Exact(group.as_str().into()),
                        ..Query::all(summary.id)
                    };
                    let mut count = 0;
                    self.state
                        .for_each(&query, &VisibilityFilter::allow_all(), |_| count += 1);
                    count
                };
                self.state.namespaces().into_iter().map(count).sum()
            }
        };
        Ok((self.documents.get::<Quota>(scope)?.unwrap_or_default(), usage))
    }

    /// Changes a quota. An unreadable quota is replaced if all values are given.
    ///
    /// # Errors
    /// The name is invalid, there are too many quotas, or the Raft write fails.
    pub async fn set(&self, caller: &Caller, scope: &QuotaScope, wanted: QuotaChange) -> Result<()> {
        let checked = match scope {
            QuotaScope::Group(group) => validate::group(group),
            QuotaScope::Namespace(id) => validate::namespace_id(id.as_str()),
        };
        checked.map_err(|invalid| Error::Illegal(invalid.to_string()))?;
        self.documents
            .update::<Quota>(caller, scope, |seen| self.apply_change(seen, wanted))
            .await
    }

    /// Applies a change to the stored quota and returns the result; `None` if the result equals the defaults.
    fn apply_change(&self, seen: &DocumentSnapshot, wanted: QuotaChange) -> Result<Option<Quota>> {
        let or_old = |given: Option<u32>, old: fn(Quota) -> u32| match given {
            Some(given) => Ok(given),
            None => documents::parse_document::<Quota>(seen).map(|stored| old(stored.unwrap_or_default())),
        };
        let quota = Quota {
            quota: or_old(wanted.quota, |old| old.quota)?,
            max_size: or_old(wanted.max_size, |old| old.max_size)?,
            max_aggr_count: or_old(wanted.max_aggr_count, |old| old.max_aggr_count)?,
            max_aggr_size: or_old(wanted.max_aggr_size, |old| old.max_aggr_size)?,
        };
        if quota == Quota::default() {
            return Ok(None);
        }
        if !seen.exists() && self.state.documents().names(StoredKind::Quota).count() >= QUOTAS_MAX {
            return Err(Error::Invalid(format!(
                "the maximum of {QUOTAS_MAX} quotas is reached: reset one to the default values first"
            )));
        }
        Ok(Some(quota))
    }
}
