//! Records for which namespaces a sync with a registry was finished.
//!
//! After a finish, this cluster is in production, and the remote registry is out of use. A change there is then more
//! likely an old value from a backup than an edit, so it is undecided until the next sync has started.
//!
//! A record is a distrusted base under a reserved key of the namespace. It therefore stays with the other bases when
//! they are copied to a resembling registry, merged by `--same-as`, or removed. It has no effect while a sync includes
//! its namespace, so no start needs to delete it.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::bases::RegistryBaseStore;
use crate::follow::key_format::{finish_record_key, is_finish_record};
use crate::follow::{SyncKey, SyncTask};
use domain::follow::{ANY_REVISION, ItemBase, KnownBases, RegistryId, SyncKeyRange};
use domain::injected_bugs::{self, ServerBug};
use domain::kinds::Action;
use domain::model::NamespaceId;
use engine::error::Result;
use rnacos_service::base::blocking::read_storage;

impl RegistryBaseStore {
    /// Records the finish for each namespace of `task`.
    pub(in crate::follow) async fn record_finish(self: &Arc<Self>, task: &SyncTask) -> Result<()> {
        if injected_bugs::is_enabled(ServerBug::FinishForgotten) {
            return Ok(());
        }
        let mut namespaces = self.namespaces_with_bases().await?;
        namespaces.extend(task.namespaces.iter().cloned());
        namespaces.insert(NamespaceId::default());
        namespaces.retain(|id| task.includes_namespace(id));

        let record = ItemBase {
            revision: ANY_REVISION,
            is_distrusted: true,
            ..ItemBase::default()
        };
        let updates = namespaces
            .iter()
            .map(|id| (finish_record_key(id), record.clone()));
        self.store(updates.collect()).await.map(drop)
    }

    /// The namespaces whose last sync with this registry was finished.
    pub(in crate::follow) async fn finished_namespaces(self: &Arc<Self>) -> Result<BTreeSet<NamespaceId>> {
        let mut namespaces = self.read_finish_records(vec![SyncKeyRange::All]).await?;
        if namespaces.is_empty() && self.has_unrecorded_finish().await? {
            namespaces = self.namespaces_with_bases().await?;
        }
        namespaces.retain(|id| !self.is_syncing(id));
        Ok(namespaces)
    }

    /// Those of `namespaces` that have a record in effect. This reads only their records.
    pub(super) async fn finished_among(
        self: &Arc<Self>,
        mut namespaces: BTreeSet<NamespaceId>,
    ) -> Result<BTreeSet<NamespaceId>> {
        namespaces.retain(|id| !self.is_syncing(id));
        if namespaces.is_empty() {
            return Ok(namespaces);
        }
        let ranges = namespaces
            .iter()
            .map(|id| SyncKeyRange::One(finish_record_key(id)));
        self.read_finish_records(ranges.collect()).await
    }

    fn is_syncing(&self, namespace: &NamespaceId) -> bool {
        self.follow.state.sync_task().is_some_and(|task| {
            !task.phase.is_finishing()
                && task.includes_namespace(namespace)
                && self.registry().has_address(task.base_id())
        })
    }

    /// Whether the audit log has a sync with this registry that no longer runs. Versions before 0.9 recorded no finish.
    async fn has_unrecorded_finish(&self) -> Result<bool> {
        let registry = self.registry().clone();
        let task = self.follow.state.sync_task();
        let is_running =
            task.is_some_and(|task| task.is_active_migration() && registry.has_address(task.base_id()));
        if is_running || injected_bugs::is_enabled(ServerBug::FinishForgotten) {
            return Ok(false);
        }
        read_storage(&self.follow.state, move |state| {
            let mut is_found = false;
            state.for_each_audit_row(None, |_, row| {
                let mut ids = row.target.split(',').map(RegistryId::from_address);
                is_found = row.action == Action::FollowBegin.name() && ids.any(|id| registry.has_address(id));
                if is_found {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            })?;
            Ok(is_found)
        })
        .await
    }

    pub(in crate::follow) async fn namespaces_with_bases(self: &Arc<Self>) -> Result<BTreeSet<NamespaceId>> {
        let bases = self.load(vec![SyncKeyRange::All]).await?;
        Ok(bases.keys().map(SyncKey::namespace_id).collect())
    }

    async fn read_finish_records(
        self: &Arc<Self>,
        ranges: Vec<SyncKeyRange>,
    ) -> Result<BTreeSet<NamespaceId>> {
        let bases = Arc::clone(self);
        read_storage(&self.follow.state, move |_| {
            let mut namespaces = BTreeSet::new();
            let collect = |key: SyncKey, known: KnownBases| {
                if is_finish_record(&key) && known.own.is_distrusted {
                    namespaces.insert(key.namespace_id());
                }
            };
            bases.for_each_row(&ranges, collect)?;
            Ok(namespaces)
        })
        .await
    }
}
