//! Writes an item to a remote registry so that an interruption between any two steps loses nothing.

use std::time::Duration;

use client::{Client, ClientError, Condition, GrayReleaseTarget, NewConfig, Product, WriteStatus};
use domain::follow::{Field, Fingerprint, ItemBase, ItemWrite, PendingWrite, SyncKey, SyncSide};
use domain::seeded::{self, Bug};
use tokio::time::Instant;

use super::base_store::BaseStore;
use super::comparison::{Comparison, print_of};
use super::remote::RemoteRegistry;
use super::snapshot::{Snapshot, item_name};
use crate::item::Item;
use crate::remote_writes;

/// An item is read again before a write if its last read is older. Most writes cannot be made conditional.
const READ_AGE_MAX: Duration = Duration::from_millis(250);

/// The result of a remote write.
#[derive(Debug)]
pub enum Written {
    /// The registry has this version now.
    Done(Option<Fingerprint>),
    /// Nothing was written, because the item or its base has changed since the comparison.
    Outdated,
    /// The write has failed without any effect, and can be repeated.
    Failed(ClientError),
    /// The write may have taken effect. It stays pending.
    Unconfirmed(ClientError),
}

impl RemoteRegistry {
    /// Makes the remote write that a comparison has decided on. `is_edit` says that an operator has set the values of
    /// an instance.
    ///
    /// # Errors
    /// The base cannot be stored, or overwritten content cannot be saved.
    pub async fn write<S: BaseStore>(
        &self,
        client: &mut Client,
        store: &mut S,
        item: &Comparison,
        is_edit: bool,
    ) -> Result<Written, S::Error> {
        let mut value = item.value_for(SyncSide::Remote);
        if let Some(Snapshot {
            item: Item::Config(it),
            ..
        }) = &mut value
            && self.storable(&it.attributes) != it.attributes
        {
            it.attributes = self.storable(&it.attributes);
            value = value.map(|it| it.item.into());
        }
        save_discarded_content(client, store, item, &value).await?;
        let mut after = item.base_after(SyncSide::Remote, print_of(&value));
        let fields = match &item.decision.writes.remote {
            Some(ItemWrite::Update(fields)) => fields.clone(),
            _ => value
                .iter()
                .flat_map(|it| it.print.fields.keys().copied())
                .chain([Field::CONTENT])
                .collect(),
        };
        let at_ms = item.rules.now_ms + i64::try_from(item.made_at.elapsed().as_millis()).unwrap_or_default();
        let write = PendingWrite {
            after: after.synced.clone(),
            fields,
            at_ms,
        };
        let before = item.decision.base.clone();
        let pending = (!seeded::is_enabled(Bug::SyncWithoutPending)).then(|| write.clone());
        let conflict = after.conflict.or(before.conflict);
        let Some(revision) = store
            .put(
                &item.key,
                ItemBase {
                    pending,
                    conflict,
                    ..before.clone()
                },
            )
            .await?
        else {
            return Ok(Written::Outdated);
        };
        let written = self
            .send_pending(client, item, &value, &write, is_edit || before.is_chosen)
            .await;
        let base = match &written {
            Written::Unconfirmed(_) => return Ok(written),
            Written::Outdated | Written::Failed(_) => before,
            Written::Done(_) => {
                after.mark_uncertain(&self.unstored_attributes(client, item, &value, &write).await);
                after
            }
        };
        // If the base has changed, another command has seen the write and recorded it.
        store.put(&item.key, ItemBase { revision, ..base }).await?;
        Ok(written)
    }

    async fn send_pending(
        &self,
        client: &mut Client,
        item: &Comparison,
        value: &Option<Snapshot>,
        write: &PendingWrite,
        is_edit: bool,
    ) -> Written {
        let old = &item.items.remote;
        let is_unchanged = |now: &Option<Snapshot>| match (now, old) {
            (Some(now), Some(old)) if old.response.is_some() => {
                (&now.response, &now.item) == (&old.response, &old.item)
            }
            (now, old) => print_of(now) == print_of(old),
        };
        let is_stale = old.as_ref().map_or(item.made_at, |it| it.read_at).elapsed() > READ_AGE_MAX;
        let reads_again = match item.key {
            SyncKey::Config(_) | SyncKey::Gray(..) => is_stale,
            // These are compared with a list, which can be older than the comparison.
            SyncKey::Persistent(..) | SyncKey::Copy(..) | SyncKey::Namespace(_) => true,
            // The write itself reads a service again.
            SyncKey::Service(_) => false,
        };
        if reads_again {
            match self.read_since(client, &item.key, Instant::now()).await {
                Ok(now) if is_unchanged(&now) => {}
                Ok(_) => return Written::Outdated,
                Err(error) => return Written::Failed(error),
            }
        }
        client.take_write_status();
        let sent = Box::pin(self.send(client, item, value, write, is_edit)).await;
        match (sent, client.take_write_status()) {
            (Ok(()), _) => Written::Done(print_of(value).cloned()),
            (Err(ClientError::Conflict(_)), WriteStatus::NotApplied | WriteStatus::ServerError) => {
                Written::Outdated
            }
            (Err(error), WriteStatus::NotApplied) => Written::Failed(error),
            // Nacos responds with status 500 to most writes that it rejects, and rolls back their transactions.
            (Err(error), WriteStatus::ServerError) => {
                tokio::time::sleep(self.list_delay(&item.key)).await;
                match self.read_since(client, &item.key, Instant::now()).await {
                    Ok(now) if is_unchanged(&now) => Written::Failed(error),
                    _ => Written::Unconfirmed(error),
                }
            }
            (Err(error), WriteStatus::MaybeApplied) => Written::Unconfirmed(error),
        }
    }

    async fn send(
        &self,
        client: &mut Client,
        item: &Comparison,
        value: &Option<Snapshot>,
        write: &PendingWrite,
        is_edit: bool,
    ) -> client::Result<()> {
        let name = item_name(&item.key);
        let old = item.items.remote.as_ref();
        match (value.as_ref().map(|it| &it.item), &item.key) {
            (_, SyncKey::Persistent(..)) => self.write_instance(client, item, value, write, is_edit).await,
            (Some(Item::Config(it)), _) => {
                let condition = Condition::Replaces(old.and_then(|it| it.response.as_ref()));
                let new = NewConfig {
                    content: &it.content,
                    attributes: &it.attributes,
                    message: "from rnacos",
                    condition,
                };
                client.publish(name.key(), new).await
            }
            (Some(Item::Variant(it)), _) => {
                let audience = match it.rule.kind.as_str() {
                    "tag" => GrayReleaseTarget::Tag(&it.rule.expression),
                    _ => GrayReleaseTarget::Addresses(&it.rule.expression),
                };
                client
                    .publish_gray_version(name.key(), audience, &it.config.content, &it.config.attributes)
                    .await
            }
            (Some(Item::Namespace(it)), _) if old.is_none() => {
                client.create_namespace(&it.id, &it.name, &it.description).await
            }
            (Some(Item::Namespace(it)), _) => {
                client.update_namespace(&it.id, &it.name, &it.description).await
            }
            (Some(Item::Service(it)), _) => {
                let expected = if let Some(Snapshot {
                    item: Item::Service(old),
                    ..
                }) = old
                {
                    Some(old)
                } else {
                    None
                };
                remote_writes::replace_service(client, it, expected, self.product == Product::Nacos1).await
            }
            (None, SyncKey::Config(_)) => client.delete_config(name.key()).await,
            (None, SyncKey::Gray(_, variant)) if **variant == *"beta" => client.stop_beta(name.key()).await,
            _ => Err(ClientError::Refused(
                format!("{} cannot be written to the remote registry", item.key).into(),
            )),
        }
    }

    /// Reads a config back after its attributes were changed. One that the registry has silently dropped would
    /// otherwise look like a remote change, and be reverted in this cluster.
    async fn unstored_attributes(
        &self,
        client: &mut Client,
        item: &Comparison,
        value: &Option<Snapshot>,
        write: &PendingWrite,
    ) -> Vec<Field> {
        let Some(Snapshot {
            item: Item::Config(it),
            print,
            ..
        }) = value
        else {
            return Vec::new();
        };
        let has_only_type = item.items.remote.is_none()
            && it.attributes.differing_attribute_names(&Default::default()) == ["type"];
        if write.fields == [Field::CONTENT] || has_only_type || self.product == Product::Own {
            return Vec::new();
        }
        // The write is acknowledged, so without a response it counts as complete.
        let Ok(Some(now)) = self.read_since(client, &item.key, Instant::now()).await else {
            return Vec::new();
        };
        let differing = now.print.differences(print).into_iter();
        differing
            .filter(|field| *field != Field::CONTENT && write.fields.contains(field))
            .collect()
    }
}

async fn save_discarded_content<S: BaseStore>(
    client: &mut Client,
    store: &mut S,
    item: &Comparison,
    value: &Option<Snapshot>,
) -> Result<(), S::Error> {
    let discards = item.decision.conflicts.remote || item.decision.base.is_chosen;
    let is_replaced =
        |old: &&Snapshot| discards && value.as_ref().is_none_or(|new| new.print.md5 != old.print.md5);
    let Some(mut old) = item.items.remote.as_ref().filter(is_replaced).cloned() else {
        return Ok(());
    };
    if !store.stores_plaintext() {
        old.restore_ciphertext(client).await?;
    }
    match old.item {
        Item::Config(it) => store.save_overwritten(*it).await,
        Item::Variant(it) => store.save_overwritten(it.config).await,
        _ => Ok(()),
    }
}
