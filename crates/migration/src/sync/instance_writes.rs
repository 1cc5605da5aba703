//! Writes a persistent instance to a remote registry, and waits until it is listed.
//!
//! Nacos 2 and 3 store the operator overrides of an instance separately from its registration, and the overrides take
//! precedence. They would also hide later registrations, so they are written only for an operator's edit, or if the
//! write has no effect. An application's registration leaves them in place, as it would in Nacos.

use std::time::Duration;

use client::{Client, ClientError, FullInstance, Product, Result};
use domain::follow::{Field, MergeMode, PendingWrite, SyncKey};
use tokio::time::{Instant, sleep};

use super::comparison::{Comparison, fingerprint_of};
use super::remote::RemoteRegistry;
use super::snapshot::{Snapshot, merge};
use crate::item::{Instance, Item};

/// Maximum time until a write appears in the instance list of Nacos. It usually takes 0.5 to 0.7 s.
const LIST_DELAY: Duration = Duration::from_millis(1_500);
/// How long to wait for a write to be listed after any override that hides it has been replaced.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(4);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum gap between two reads of the instance list. During a longer gap, a user may have reverted the write
/// unnoticed.
const LISTING_GAP_MAX: Duration = Duration::from_millis(1_500);

/// Who has set the values of an instance that is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InstanceAuthor {
    /// An operator, so they are written as an override.
    Operator,
    /// Its application, so existing overrides stay in effect, unless they change whether it is enabled. An operator's
    /// decision about that has been copied before, so such an override is one that the sync wrote for a maintenance.
    Application,
    /// Either of them, so overrides are replaced only if they hide the values.
    Unknown,
}

/// The listed state of an instance after a write.
enum ListedState {
    Written,
    /// No list has shown the written values.
    Differs {
        /// The instance in the most recent remote list; `None` if it was absent.
        current: Option<Box<Snapshot>>,
        /// Whether the instance list was read often enough that the written values cannot have been missed.
        was_polled_without_gaps: bool,
    },
}

impl RemoteRegistry {
    /// How long the registry may still list an old version of an item.
    pub fn list_delay(&self, key: &SyncKey) -> Duration {
        match (key, self.product) {
            (SyncKey::Persistent(..), Product::Nacos | Product::Nacos1 | Product::RNacos) => LIST_DELAY,
            _ => Duration::ZERO,
        }
    }

    pub(super) async fn write_instance(
        &self,
        client: &mut Client,
        comparison: &Comparison,
        new_version: &Option<Snapshot>,
        write: &PendingWrite,
        author: InstanceAuthor,
    ) -> Result<()> {
        let old = &comparison.items.remote;
        let sent_at = Instant::now();
        let Some(Snapshot {
            item: Item::Instance(instance),
            ..
        }) = new_version.as_ref().or(old.as_ref())
        else {
            return Ok(());
        };
        let namespace = instance.name.public_namespace();
        let mut request = to_request(instance);
        let writes_override = author == InstanceAuthor::Operator
            && new_version.is_some()
            && old.is_some()
            && self.product.has_operator_overrides();
        let keeps_metadata = write
            .fields
            .iter()
            .all(|field| [Field::WEIGHT, Field::ENABLED].contains(field));
        match new_version {
            // Skip the registration if the override covers the whole change, because a user could change the instance
            // between the two requests.
            Some(_) if writes_override && keeps_metadata && instance.metadata.is_empty() => {}
            None => client.deregister_instance(namespace, &request).await?,
            Some(_) => client.register_instance(namespace, &request).await?,
        }
        if writes_override {
            request
                .metadata
                .retain(|key, _| comparison.labels.get(key).is_some());
            client.update_registered_instance(namespace, &request).await?;
        }
        let keeps_overrides = author == InstanceAuthor::Application && self.product.has_operator_overrides();
        self.confirm_instance(client, comparison, new_version, write, sent_at, keeps_overrides)
            .await
    }

    /// Registers an instance that the registry already lists, and returns how it is listed afterwards.
    ///
    /// # Errors
    /// The registry rejects a request or does not respond.
    pub async fn register_and_read_back(
        &self,
        client: &mut Client,
        key: &SyncKey,
        instance: &Instance,
    ) -> Result<Option<Snapshot>> {
        client
            .register_instance(instance.name.public_namespace(), &to_request(instance))
            .await?;
        sleep(self.list_delay(key)).await;
        self.read_since(client, key, Instant::now()).await
    }

    /// Waits until an acknowledged write is listed, and replaces an override that hides it.
    async fn confirm_instance(
        &self,
        client: &mut Client,
        comparison: &Comparison,
        new_version: &Option<Snapshot>,
        write: &PendingWrite,
        sent_at: Instant,
        keeps_overrides: bool,
    ) -> Result<()> {
        let mut listed_state = self
            .wait_until_listed(
                client,
                &comparison.key,
                write,
                sent_at,
                self.list_delay(&comparison.key),
            )
            .await?;
        let old = &comparison.items.remote;
        let is_enabled =
            |version: &Snapshot| matches!(&version.item, Item::Instance(instance) if instance.enabled);
        if let (
            ListedState::Differs {
                current: Some(current),
                ..
            },
            Some(new),
        ) = (&listed_state, new_version)
            && keeps_overrides
            && is_enabled(new) == is_enabled(current)
        {
            return Ok(());
        }
        if let ListedState::Differs {
            current: Some(current),
            was_polled_without_gaps,
        } = &listed_state
            && let Some(new) = new_version
            && (*was_polled_without_gaps || comparison.decision.base.is_chosen)
        {
            // A field that still has its old value is hidden by an override. A field with any other unexpected value
            // has just been changed by a user.
            let is_hidden = |field| {
                old.as_ref()
                    .is_none_or(|old| old.fingerprint.get(field) == current.fingerprint.get(field))
            };
            let hidden_fields = Vec::from_iter(
                current
                    .fingerprint
                    .differences(&new.fingerprint)
                    .into_iter()
                    .filter(|field| is_hidden(*field)),
            );
            if !hidden_fields.is_empty()
                && let Item::Instance(registered) = &new.item
                && let Item::Instance(mut edit) =
                    merge(&current.item, &new.item, |field| hidden_fields.contains(&field))
            {
                // Omit the registered metadata from the override, or it would hide the metadata of later registrations.
                if self.product.has_operator_overrides() {
                    edit.metadata.retain(|key, value| {
                        registered.metadata.get(key) != Some(value) || comparison.labels.get(key).is_some()
                    });
                }
                client
                    .update_registered_instance(edit.name.public_namespace(), &to_request(&edit))
                    .await?;
            }
        }
        // If no written field still has its old value, a user has changed or deleted the instance after the write.
        let was_changed_after_write = |current: &Option<Box<Snapshot>>| {
            let differs = |old: &Snapshot, current: &Snapshot| {
                write
                    .fields
                    .iter()
                    .all(|field| old.fingerprint.get(*field) != current.fingerprint.get(*field))
            };
            old.as_ref()
                .is_some_and(|old| current.as_ref().is_none_or(|current| differs(old, current)))
        };
        if matches!(&listed_state, ListedState::Differs { current, .. } if !was_changed_after_write(current))
        {
            listed_state = self
                .wait_until_listed(client, &comparison.key, write, sent_at, CONFIRMATION_TIMEOUT)
                .await?;
        }
        // If a deregistered instance is still listed as healthy, its application has registered it again.
        let is_registered_again = |current: &Snapshot| {
            let is_healthy = matches!(&current.item, Item::Instance(instance) if instance.healthy);
            new_version.is_none() && comparison.rules.mode == MergeMode::TwoWay && is_healthy
        };
        match listed_state {
            ListedState::Written => Ok(()),
            ListedState::Differs { current, .. } if was_changed_after_write(&current) => Ok(()),
            ListedState::Differs {
                current: Some(current),
                ..
            } if is_registered_again(&current) => Ok(()),
            ListedState::Differs { .. } => Err(ClientError::Refused(
                "the registry accepted the instance but does not list it with the written values".into(),
            )),
        }
    }

    async fn wait_until_listed(
        &self,
        client: &mut Client,
        key: &SyncKey,
        write: &PendingWrite,
        mut last_read_at: Instant,
        timeout: Duration,
    ) -> Result<ListedState> {
        let mut since = Instant::now();
        let mut was_polled_without_gaps = true;
        let deadline = since + timeout;
        loop {
            let listed = self.read_since(client, key, since).await;
            if listed.is_ok() {
                was_polled_without_gaps &=
                    std::mem::replace(&mut last_read_at, Instant::now()).elapsed() <= LISTING_GAP_MAX;
            }
            match listed {
                Ok(current) if write.is_visible(fingerprint_of(&current)) => return Ok(ListedState::Written),
                current if since >= deadline => {
                    return Ok(ListedState::Differs {
                        current: current?.map(Box::new),
                        was_polled_without_gaps,
                    });
                }
                _ => {}
            }
            since = Instant::now();
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn to_request(instance: &Instance) -> FullInstance {
    let Instance {
        name,
        cluster,
        ip,
        port,
        weight,
        enabled,
        healthy,
        metadata,
    } = instance.clone();
    FullInstance {
        group: name.group,
        service: name.name,
        cluster,
        ip,
        port,
        weight,
        healthy,
        enabled,
        ephemeral: Some(false),
        is_copy: false,
        metadata,
    }
}
