//! `RNACOS_RAFT_MEMBERS` without the addresses that this cluster has removed.
//!
//! A listed address that is no member can have two meanings. If it has never been one, this node may have been restored
//! or bootstrapped beside the real cluster. If it was removed, the setting is outdated, and that machine has no say.

use raft::Configuration;
use storage::{ClusterId, SplitFiles, StorageError};

use domain::model::address::same_host_and_port;
use rnacos_service::base::failure_log::FailureLog;

pub(super) struct MemberList {
    listed: Vec<String>,
    /// The listed addresses that are or were members of this cluster.
    seen: Vec<String>,
    /// Whether the data directory has `seen`.
    is_stored: bool,
    cluster: ClusterId,
    files: SplitFiles,
    failures: FailureLog,
}

impl MemberList {
    pub(super) fn load(
        listed: Vec<String>,
        cluster: ClusterId,
        files: SplitFiles,
    ) -> Result<MemberList, StorageError> {
        let mut seen = files.seen_members(cluster)?;
        seen.retain(|address| listed.contains(address));
        Ok(MemberList {
            listed,
            seen,
            is_stored: true,
            cluster,
            files,
            failures: FailureLog::new("recording the members of the cluster"),
        })
    }

    /// The listed addresses in their order, except those that have stopped being members.
    pub(super) fn without_removed(&self, configuration: &Configuration) -> Vec<String> {
        let is_removed = |address: &String| self.seen.contains(address) && !is_member(address, configuration);
        self.listed
            .iter()
            .filter(|address| !is_removed(address))
            .cloned()
            .collect()
    }

    /// Remembers the listed members of this configuration. The next call repeats a failed write.
    pub(super) async fn record(&mut self, configuration: &Configuration) {
        for address in &self.listed {
            if is_member(address, configuration) && !self.seen.contains(address) {
                self.seen.push(address.clone());
                self.is_stored = false;
            }
        }
        if self.is_stored {
            return;
        }

        let files = self.files.clone();
        let cluster = self.cluster;
        let seen = self.seen.clone();
        let store = move || files.store_seen_members(cluster, &seen);
        self.is_stored = self.failures.run_blocking(store).await.is_some();
    }
}

fn is_member(address: &str, configuration: &Configuration) -> bool {
    let mut members = configuration.members.values();
    members.any(|member| same_host_and_port(&member.address, address))
}
