//! Gives a persistent instance that registers in this cluster the state that it would have in the remote registry.
//!
//! A remote list does not show whether an operator or the application has set a value. A new registration does: Nacos
//! applies its operators' edits again, and forgets what the application set before. So the sync registers the
//! application's values there, reads the instance back, and stores the difference as an override.
//!
//! If a step is interrupted, the result looks like an ordinary remote change, and is copied as one.

use std::sync::Arc;

use futures_util::future::join_all;

use super::bases::guarded_caller;
use super::item_sync::INSTANCE_WRITE_CONCURRENCY;
use crate::follow::SyncKey;
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::RemoteClientPool;
use client::Client;
use domain::follow::{Sides, SyncGuard, diff_as_patches};
use domain::naming::{Instance, Metadata};
use engine::error::Error;
use migration::item::{self, Item};
use migration::sync::{Comparison, InstanceAuthor, RemoteRegistry, Snapshot};
use rnacos_service::base::caller::Caller;

impl SyncWorker {
    /// Who has set the local values of an instance that is written to the remote registry.
    pub(in crate::follow) fn instance_author(&self, comparison: &Comparison) -> InstanceAuthor {
        let SyncKey::Persistent(service, endpoint) = &comparison.key else {
            return InstanceAuthor::Unknown;
        };
        let discovery = &self.dependencies.registry.discovery;
        let is_inherited =
            discovery.with_registry(|registry, _| registry.has_inherited_override(service, endpoint));
        let is_new = comparison.items.remote.is_none() && comparison.stored.synced.is_none();
        if self.has_override(&comparison.key) && !is_inherited {
            InstanceAuthor::Operator
        } else if is_new || comparison.stored.is_registered {
            InstanceAuthor::Application
        } else {
            InstanceAuthor::Unknown
        }
    }

    /// The metadata that operators have set for an instance in this cluster.
    pub(in crate::follow) fn operator_labels(&self, key: &SyncKey) -> Metadata {
        let SyncKey::Persistent(service, endpoint) = key else {
            return Metadata::default();
        };
        let discovery = &self.dependencies.registry.discovery;
        let labels = discovery.with_registry(|registry, _| {
            let overrides = registry.operator_settings(service)?.instances.get(endpoint)?;
            (!overrides.is_inherited).then(|| overrides.metadata.clone())
        });
        labels.unwrap_or_default()
    }

    /// The registered values of an instance, if an override that the sync has copied hides them.
    pub(in crate::follow) fn hidden_registration(&self, key: &SyncKey) -> Option<Arc<Instance>> {
        let SyncKey::Persistent(service, endpoint) = key else {
            return None;
        };
        let discovery = &self.dependencies.registry.discovery;
        discovery.with_registry(|registry, _| registry.hidden_registration(service, endpoint))
    }

    /// After the remote write of a registration, stores the values that are listed instead as an override.
    pub(in crate::follow) async fn adopt_remote_overrides(
        &self,
        client: &mut Client,
        registry: &RemoteRegistry,
        written: &Comparison,
    ) -> Result<()> {
        let key = &written.key;
        let Some(local) = &written.items.local else {
            return Ok(());
        };
        if self.hidden_registration(key).is_some() {
            return Ok(());
        }
        let listed = registry.read(client, key).await.known()?;
        match (&local.item, listed) {
            (Item::Instance(registered), Some(listed)) if listed.fingerprint != local.fingerprint => {
                self.store_override(key, local, &registered.settings(), &listed)
                    .await
            }
            _ => Ok(()),
        }
    }

    /// Lets the remote registry decide about the inherited overrides that hide the registrations of these instances.
    pub(in crate::follow) async fn read_back_registrations(
        &self,
        pool: &mut RemoteClientPool,
        keys: &[SyncKey],
    ) -> Result<()> {
        for keys in keys.chunks(INSTANCE_WRITE_CONCURRENCY) {
            let client = pool.connect(&self.task).await?.clone();
            let registry = pool.remote_registry();
            let reads = keys
                .iter()
                .map(|key| self.read_back(client.clone(), &registry, key));
            for result in join_all(reads).await {
                if let Err(error) = isolate_item_failure(result)? {
                    tracing::warn!(%error, "failed to read back a persistent instance; it keeps its copied state");
                }
            }
        }
        Ok(())
    }

    async fn read_back(&self, mut client: Client, registry: &RemoteRegistry, key: &SyncKey) -> Result<()> {
        let _writing = self.locks.item_writes.read().await;
        let base = self.bases.load_one(key).await?.own;
        let remote = registry.read(&mut client, key).await.known()?;
        let (Some(registered), Some(local)) =
            (self.hidden_registration(key), self.dependencies.local_item(key))
        else {
            return Ok(());
        };
        let is_in_sync = base.pending.is_none()
            && base.undecided.is_none()
            && base
                .synced
                .as_ref()
                .is_some_and(|synced| synced.remote == local.fingerprint)
            && remote.is_some_and(|remote| remote.fingerprint == local.fingerprint);
        let Item::Instance(effective) = &local.item else {
            return Ok(());
        };
        if !is_in_sync || self.is_halted() {
            return Ok(());
        }

        let mut request = effective.clone();
        request.weight = registered.weight;
        request.enabled = registered.enabled;
        let listed = registry
            .register_and_read_back(&mut client, key, &request)
            .await?;
        match listed {
            None => Ok(()),
            Some(listed) if self.hidden_registration(key).is_some() => {
                self.store_override(key, &local, &request.settings(), &listed)
                    .await
            }
            // An import or export has synced the instance meanwhile, so `effective` is no longer the common state.
            Some(_) if self.bases.load_one(key).await?.own.synced != base.synced => Ok(()),
            // An operator or the application has changed the instance meanwhile, which this write must not revert.
            Some(listed) => {
                if let Some(restored) = undo_registration(effective, &request, &listed) {
                    registry
                        .register_and_read_back(&mut client, key, &restored)
                        .await?;
                }
                Ok(())
            }
        }
    }

    /// Stores the difference between `registered` and `listed` as the override, unless the instance is no longer
    /// `local`.
    ///
    /// The same write makes `listed` the base. Otherwise the copied values would still count as a remote change, which
    /// wins over a deregistration in this cluster.
    async fn store_override(
        &self,
        key: &SyncKey,
        local: &Snapshot,
        registered: &Instance,
        listed: &Snapshot,
    ) -> Result<()> {
        let (SyncKey::Persistent(service, endpoint), Item::Instance(remote)) = (key, &listed.item) else {
            return Ok(());
        };
        let mut patches = diff_as_patches(registered, &remote.settings()).into_iter();
        let patch = patches.next();
        // A second patch removes metadata. The next comparison copies that as an ordinary remote change.
        let is_copied_completely = patches.next().is_none();
        let mut base = self.bases.load_one(key).await?.own;
        // The write of `local` stays pending if the application has registered again meanwhile. `listed` is its result.
        let is_settled = base.pending.as_ref().is_none_or(|write| {
            let written = write.after.as_ref();
            written.is_some_and(|written| written.local == local.fingerprint)
        });
        if is_copied_completely && is_settled && base.choices().is_none() {
            base = base.with_synced(Some(Sides::both(listed.fingerprint.clone())));
        }
        let guard = SyncGuard {
            registry: self.bases.registry().id,
            key: key.clone(),
            expected: Some(local.fingerprint.clone()),
            base,
        };
        let caller = guarded_caller(&Caller::registry_sync(), guard);
        let registry = &self.dependencies.registry;
        let patched = registry.patch_instance(
            service.clone(),
            endpoint.clone(),
            patch.unwrap_or_default(),
            &caller,
        );
        match patched.await {
            Err(Error::CasMismatch | Error::NotFound(_)) => Ok(()),
            result => Ok(result?),
        }
    }
}

/// The registration that returns the values that `request` has changed to those of `before`. `None` if the registry lists
/// none of them. Any other difference in `listed` is a remote change, and is kept.
fn undo_registration(
    before: &item::Instance,
    request: &item::Instance,
    listed: &Snapshot,
) -> Option<item::Instance> {
    let Item::Instance(listed) = &listed.item else {
        return None;
    };
    let mut restored = listed.clone();
    if listed.weight == request.weight {
        restored.weight = before.weight;
    }
    if listed.enabled == request.enabled {
        restored.enabled = before.enabled;
    }
    (restored != *listed).then_some(restored)
}
