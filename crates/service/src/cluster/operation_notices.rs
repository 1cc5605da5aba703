//! Notices about safeguards that have stopped working: scheduled backups, webhooks, and the member list.

use std::sync::Arc;

use parking_lot::Mutex;

use super::notices::Notice;
use crate::backup::Backups;
use crate::webhooks::Webhooks;
use domain::model::address::same_host_and_port;
use engine::consensus::Handle;

/// The sources of these notices. Only a newer database is a problem, because applications may be getting old configs.
#[derive(Debug)]
pub struct OperationNotices {
    /// The backups of this node.
    pub backups: Arc<Backups>,
    /// The webhooks of the cluster.
    pub webhooks: Arc<Webhooks>,
    /// Provides the current membership.
    pub consensus: Handle,
    /// The value of `RNACOS_RAFT_MEMBERS`.
    pub listed_members: Vec<String>,
    /// Messages about settings carried over from Nacos or an earlier version.
    pub legacy_settings: Vec<String>,
    /// Set while the Nacos database has changes that this cluster lacks.
    pub newer_database: Mutex<Option<Notice>>,
    /// Messages about entries of the AI registry.
    pub ai_registry: Mutex<Vec<String>>,
}

impl OperationNotices {
    pub(super) fn all(&self) -> Vec<Notice> {
        let mut messages = self.legacy_settings.clone();
        messages.extend(self.failing_backups());
        messages.extend(self.outdated_member_list());
        let of_node = messages.into_iter().map(|message| Notice {
            message,
            is_problem: false,
            is_node_specific: true,
        });
        let mut cluster_messages = self.ai_registry.lock().clone();
        cluster_messages.extend(self.webhooks.describe_inactive());
        let of_cluster = cluster_messages.into_iter().map(|message| Notice {
            message,
            is_problem: false,
            is_node_specific: false,
        });
        let newer_database = self.newer_database.lock().clone();
        of_node.chain(newer_database).chain(of_cluster).collect()
    }

    fn failing_backups(&self) -> Option<String> {
        let failure = self.backups.results().failure;
        (!failure.is_empty()).then(|| format!("scheduled backups are failing: {failure}"))
    }

    /// A list may omit members, or name some that have not joined yet. Both together mean that an address has changed.
    fn outdated_member_list(&self) -> Option<String> {
        let status = self.consensus.status();
        let members = Vec::from_iter(
            status
                .raft
                .configuration
                .members
                .values()
                .map(|member| member.address.clone()),
        );
        let unused = first_missing(&self.listed_members, &members)?;
        let unlisted = first_missing(&members, &self.listed_members)?;
        Some(format!(
            "RNACOS_RAFT_MEMBERS lists {unused}, which is not a member, and omits {unlisted}: update it, so that this \
             node can rejoin if it loses its data"
        ))
    }
}

fn first_missing<'a>(addresses: &'a [String], among: &[String]) -> Option<&'a String> {
    addresses
        .iter()
        .find(|address| !among.iter().any(|other| same_host_and_port(address, other)))
}
