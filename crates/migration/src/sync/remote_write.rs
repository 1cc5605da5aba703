//! Writes an item to a remote registry so that an interruption between any two steps loses nothing.

use std::time::Duration;

use client::{Client, ClientError, Condition, GrayReleaseTarget, NewConfig, Product, WriteStatus};
use domain::follow::{Field, Fingerprint, ItemBase, ItemWrite, PendingWrite, SyncKey, SyncSide};
use domain::injected_bugs::{self, ServerBug};
use tokio::time::Instant;

use super::base_store::BaseStore;
use super::comparison::{Comparison, fingerprint_of};
use super::instance_writes::InstanceAuthor;
use super::remote::RemoteRegistry;
use super::snapshot::{Snapshot, item_name};
use crate::item::Item;
use crate::remote_writes;

/// Maximum age of the last read of an item before a write. After that, the item is read again, because most remote
/// writes cannot be made conditional.
const READ_AGE_MAX: Duration = Duration::from_millis(250);

/// The result of a remote write.
#[derive(Debug)]
pub enum WriteOutcome {
    /// The write succeeded. Contains the fingerprint of the new remote version, or `None` after a deletion.
    Done(Option<Fingerprint>),
    /// Nothing was written, because the item or its base has changed since the comparison.
    Outdated,
    /// The write has failed without any effect, and can be repeated.
    Failed(ClientError),
    /// The write may have taken effect. It stays pending.
    Unconfirmed(ClientError),
}

impl RemoteRegistry {
    /// Performs the remote write that `comparison` requires, and updates the base. `author` applies only to instances.
    ///
    /// # Errors
    /// The base cannot be stored, or overwritten content cannot be saved.
    pub async fn write<S: BaseStore>(
        &self,
        client: &mut Client,
        store: &mut S,
        comparison: &Comparison,
        author: InstanceAuthor,
    ) -> Result<WriteOutcome, S::Error> {
        let mut new_version = comparison.value_for(SyncSide::Remote);
        if let Some(Snapshot {
            item: Item::Config(config),
            ..
        }) = &mut new_version
            && self.storable(&config.attributes) != config.attributes
        {
            config.attributes = self.storable(&config.attributes);
            new_version = new_version.map(|snapshot| snapshot.item.into());
        }
        save_discarded_content(client, store, comparison, &new_version).await?;
        let mut base_after = comparison.base_after(SyncSide::Remote, fingerprint_of(&new_version));
        let fields = match &comparison.decision.writes.remote {
            Some(ItemWrite::Update(fields)) => fields.clone(),
            _ => new_version
                .iter()
                .flat_map(|snapshot| snapshot.fingerprint.fields.keys().copied())
                .chain([Field::CONTENT])
                .collect(),
        };
        let at_ms = comparison.rules.now_ms
            + i64::try_from(comparison.compared_at.elapsed().as_millis()).unwrap_or_default();
        let write = PendingWrite {
            after: base_after.synced.clone(),
            fields,
            at_ms,
        };
        let base_before = comparison.decision.base.clone();
        let pending = (!injected_bugs::is_enabled(ServerBug::SyncWithoutPending)).then(|| write.clone());
        let conflict = base_after.conflict.or(base_before.conflict);
        // A registration undoes only one remote deletion. The write uses it up, even if its outcome is never recorded.
        let copies_registration = base_before.is_registered && comparison.items.remote.is_none();
        let base_during = if copies_registration {
            base_before.with_synced(None)
        } else {
            base_before.clone()
        };
        let Some(revision) = store
            .put(
                &comparison.key,
                ItemBase {
                    pending,
                    conflict,
                    ..base_during
                },
            )
            .await?
        else {
            return Ok(WriteOutcome::Outdated);
        };
        let outcome = self
            .recheck_and_send(
                client,
                comparison,
                &new_version,
                &write,
                if base_before.is_chosen {
                    InstanceAuthor::Operator
                } else {
                    author
                },
            )
            .await;
        let base = match &outcome {
            WriteOutcome::Unconfirmed(_) => return Ok(outcome),
            WriteOutcome::Outdated | WriteOutcome::Failed(_) => base_before,
            WriteOutcome::Done(_) => {
                base_after.mark_uncertain(
                    &self
                        .find_dropped_attributes(client, comparison, &new_version, &write)
                        .await,
                );
                base_after
            }
        };
        // A revision mismatch is ignored: another command has then seen the write and recorded it.
        store.put(&comparison.key, ItemBase { revision, ..base }).await?;
        Ok(outcome)
    }

    async fn recheck_and_send(
        &self,
        client: &mut Client,
        comparison: &Comparison,
        new_version: &Option<Snapshot>,
        write: &PendingWrite,
        author: InstanceAuthor,
    ) -> WriteOutcome {
        let old = &comparison.items.remote;
        let is_unchanged = |current: &Option<Snapshot>| match (current, old) {
            (Some(current), Some(old)) if old.response.is_some() => {
                (&current.response, &current.item) == (&old.response, &old.item)
            }
            (current, old) => fingerprint_of(current) == fingerprint_of(old),
        };
        let is_stale = old
            .as_ref()
            .map_or(comparison.compared_at, |snapshot| snapshot.read_at)
            .elapsed()
            > READ_AGE_MAX;
        let needs_fresh_read = match comparison.key {
            SyncKey::Config(_) | SyncKey::Gray(..) => is_stale,
            // Instances and namespaces come from a list, which can be older than the comparison.
            SyncKey::Persistent(..) | SyncKey::Copy(..) | SyncKey::Namespace(_) => true,
            // `replace_service` reads the service again before it writes.
            SyncKey::Service(_) => false,
        };
        if needs_fresh_read {
            match self.read_since(client, &comparison.key, Instant::now()).await {
                Ok(current) if is_unchanged(&current) => {}
                Ok(_) => return WriteOutcome::Outdated,
                Err(error) => return WriteOutcome::Failed(error),
            }
        }
        client.take_write_status();
        let send_result = Box::pin(self.send(client, comparison, new_version, write, author)).await;
        match (send_result, client.take_write_status()) {
            (Ok(()), _) => WriteOutcome::Done(fingerprint_of(new_version).cloned()),
            (Err(ClientError::Conflict(_)), WriteStatus::NotApplied | WriteStatus::ServerError) => {
                WriteOutcome::Outdated
            }
            (Err(error), WriteStatus::NotApplied) => WriteOutcome::Failed(error),
            // Nacos responds with status 500 to most writes that it rejects, and rolls back their transactions.
            (Err(error), WriteStatus::ServerError) => {
                tokio::time::sleep(self.list_delay(&comparison.key)).await;
                match self.read_since(client, &comparison.key, Instant::now()).await {
                    Ok(current) if is_unchanged(&current) => WriteOutcome::Failed(error),
                    _ => WriteOutcome::Unconfirmed(error),
                }
            }
            (Err(error), WriteStatus::MaybeApplied) => WriteOutcome::Unconfirmed(error),
        }
    }

    async fn send(
        &self,
        client: &mut Client,
        comparison: &Comparison,
        new_version: &Option<Snapshot>,
        write: &PendingWrite,
        author: InstanceAuthor,
    ) -> client::Result<()> {
        let name = item_name(&comparison.key);
        let old = comparison.items.remote.as_ref();
        match (
            new_version.as_ref().map(|snapshot| &snapshot.item),
            &comparison.key,
        ) {
            (_, SyncKey::Persistent(..)) => {
                self.write_instance(client, comparison, new_version, write, author)
                    .await
            }
            (Some(Item::Config(config)), _) => {
                let replaced = old.and_then(|snapshot| snapshot.response.as_ref());
                let new = NewConfig {
                    content: &config.content,
                    attributes: &config.attributes,
                    replaced: replaced.map(|replaced| &replaced.attributes),
                    message: "from rnacos",
                    condition: Condition::Replaces(replaced),
                };
                client.publish(name.key(), new).await
            }
            (Some(Item::Gray(gray)), _) => {
                let audience = match gray.rule.kind.as_str() {
                    "tag" => GrayReleaseTarget::Tag(&gray.rule.expression),
                    _ => GrayReleaseTarget::Addresses(&gray.rule.expression),
                };
                client
                    .publish_gray_version(
                        name.key(),
                        audience,
                        &gray.config.content,
                        &gray.config.attributes,
                    )
                    .await
            }
            (Some(Item::Namespace(namespace)), _) if old.is_none() => {
                client
                    .create_namespace(&namespace.id, &namespace.name, &namespace.description)
                    .await
            }
            (Some(Item::Namespace(namespace)), _) => {
                client
                    .update_namespace(&namespace.id, &namespace.name, &namespace.description)
                    .await
            }
            (Some(Item::Service(service)), _) => {
                let expected = if let Some(Snapshot {
                    item: Item::Service(old),
                    ..
                }) = old
                {
                    Some(old)
                } else {
                    None
                };
                remote_writes::replace_service(client, service, expected, self.product == Product::Nacos1)
                    .await
            }
            (None, SyncKey::Config(_)) => client.delete_config(name.key()).await,
            (None, SyncKey::Gray(_, gray_name)) if **gray_name == *"beta" => {
                client.stop_beta(name.key()).await
            }
            _ => Err(ClientError::Refused(
                format!("{} cannot be written to the remote registry", comparison.key).into(),
            )),
        }
    }

    /// Reads a written config back, and returns the attributes that the registry has silently dropped. They would
    /// otherwise look like remote changes, and be reverted in this cluster.
    async fn find_dropped_attributes(
        &self,
        client: &mut Client,
        comparison: &Comparison,
        new_version: &Option<Snapshot>,
        write: &PendingWrite,
    ) -> Vec<Field> {
        let Some(Snapshot {
            item: Item::Config(config),
            fingerprint,
            ..
        }) = new_version
        else {
            return Vec::new();
        };
        let has_only_type = comparison.items.remote.is_none()
            && config.attributes.differing_attribute_names(&Default::default()) == ["type"];
        if write.fields == [Field::CONTENT] || has_only_type || self.product == Product::Own {
            return Vec::new();
        }
        // The registry has acknowledged the write, so assume that it stored everything if this read fails.
        let Ok(Some(current)) = self.read_since(client, &comparison.key, Instant::now()).await else {
            return Vec::new();
        };
        let old = fingerprint_of(&comparison.items.remote);
        let mut dropped = current.fingerprint.dropped_attributes(fingerprint, old);
        dropped.retain(|field| write.fields.contains(field));
        dropped
    }
}

async fn save_discarded_content<S: BaseStore>(
    client: &mut Client,
    store: &mut S,
    comparison: &Comparison,
    new_version: &Option<Snapshot>,
) -> Result<(), S::Error> {
    let discards_remote_version = comparison.decision.conflicts.remote || comparison.decision.base.is_chosen;
    let is_replaced = |old: &&Snapshot| {
        discards_remote_version
            && new_version
                .as_ref()
                .is_none_or(|new| new.fingerprint.md5 != old.fingerprint.md5)
    };
    let Some(mut old) = comparison.items.remote.as_ref().filter(is_replaced).cloned() else {
        return Ok(());
    };
    if !store.stores_plaintext() {
        old.restore_ciphertext(client).await?;
    }
    match old.item {
        Item::Config(config) => store.save_overwritten(*config).await,
        Item::Gray(gray) => store.save_overwritten(gray.config).await,
        _ => Ok(()),
    }
}
