//! Writes a persistent instance to a remote registry, and waits until it is listed.
//!
//! Nacos 2 and 3 store the operator overrides of an instance separately from its registration, and the overrides take
//! precedence. They would also hide later registrations, so they are written only for an operator's edit, or if the
//! registration has no effect.

use std::time::Duration;

use client::{Client, ClientError, FullInstance, Product, Result};
use domain::follow::{Field, MergeMode, PendingWrite, SyncKey};
use tokio::time::{Instant, sleep};

use super::comparison::{Comparison, print_of};
use super::remote::RemoteRegistry;
use super::snapshot::{Snapshot, merge};
use crate::item::{Instance, Item};

/// How long a list of Nacos may miss a write. It usually takes 0.5 to 0.7 s.
const LIST_DELAY: Duration = Duration::from_millis(1_500);
/// How long to wait for a write that no override can hide.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(4);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// If two lists are further apart, a user may have seen the write and reverted it in between.
const UNOBSERVED_MAX: Duration = Duration::from_millis(1_500);

/// The listed state of an instance after a write.
enum Listing {
    Written,
    /// The last listed version, and whether the lists were frequent enough to have shown the write.
    Other(Option<Box<Snapshot>>, bool),
}

impl RemoteRegistry {
    pub(super) fn list_delay(&self, key: &SyncKey) -> Duration {
        match (key, self.product) {
            (SyncKey::Persistent(..), Product::Nacos | Product::Nacos1 | Product::RNacos) => LIST_DELAY,
            _ => Duration::ZERO,
        }
    }

    pub(super) async fn write_instance(
        &self,
        client: &mut Client,
        item: &Comparison,
        value: &Option<Snapshot>,
        write: &PendingWrite,
        is_edit: bool,
    ) -> Result<()> {
        let old = &item.items.remote;
        let sent_at = Instant::now();
        let Some(Snapshot {
            item: Item::Instance(it),
            ..
        }) = value.as_ref().or(old.as_ref())
        else {
            return Ok(());
        };
        let namespace = it.name.public_namespace();
        let mut request = to_request(it);
        let overrides = is_edit && value.is_some() && old.is_some() && self.product.has_operator_overrides();
        let keeps_metadata = write
            .fields
            .iter()
            .all(|it| [Field::WEIGHT, Field::ENABLED].contains(it));
        match value {
            // A user could change the instance between two requests, so the registration is sent only for its metadata.
            Some(_) if overrides && keeps_metadata && it.metadata.is_empty() => {}
            None => client.deregister_instance(namespace, &request).await?,
            Some(_) => client.register_instance(namespace, &request).await?,
        }
        if overrides {
            request.metadata.clear();
            client.update_registered_instance(namespace, &request).await?;
        }
        let listing = self
            .wait_until_listed(client, &item.key, write, sent_at, self.list_delay(&item.key))
            .await?;
        // The application has moved, and an operator's edit outlives its restart. The next comparison copies the edit.
        let keeps_remote_edit = item.rules.mode == MergeMode::TwoWay && old.is_none() && !is_edit;
        if keeps_remote_edit && matches!(listing, Listing::Other(Some(_), _)) {
            return Ok(());
        }
        self.confirm_instance(client, item, value, write, sent_at, listing)
            .await
    }

    /// Waits until an acknowledged write is listed, and replaces an override that hides it.
    async fn confirm_instance(
        &self,
        client: &mut Client,
        item: &Comparison,
        value: &Option<Snapshot>,
        write: &PendingWrite,
        sent_at: Instant,
        mut listing: Listing,
    ) -> Result<()> {
        let old = &item.items.remote;
        if let Listing::Other(Some(now), is_observed) = &listing
            && let Some(new) = value
            && (*is_observed || item.decision.base.is_chosen)
        {
            // Any other field of an existing instance has just been changed by a user.
            let is_hidden = |field| {
                old.as_ref()
                    .is_none_or(|old| old.print.get(field) == now.print.get(field))
            };
            let hidden = Vec::from_iter(
                now.print
                    .differences(&new.print)
                    .into_iter()
                    .filter(|field| is_hidden(*field)),
            );
            if !hidden.is_empty()
                && let Item::Instance(registered) = &new.item
                && let Item::Instance(mut edit) = merge(&now.item, &new.item, |field| hidden.contains(&field))
            {
                // An override of the registered metadata would hide that of the next registration.
                if self.product.has_operator_overrides() {
                    edit.metadata
                        .retain(|key, value| registered.metadata.get(key) != Some(value));
                }
                client
                    .update_registered_instance(edit.name.public_namespace(), &to_request(&edit))
                    .await?;
            }
        }
        // No written field has its old value, so a user has changed or deleted the instance since.
        let is_replaced = |now: &Option<Box<Snapshot>>| {
            let differs = |old: &Snapshot, now: &Snapshot| {
                write
                    .fields
                    .iter()
                    .all(|it| old.print.get(*it) != now.print.get(*it))
            };
            old.as_ref()
                .is_some_and(|old| now.as_ref().is_none_or(|now| differs(old, now)))
        };
        if matches!(&listing, Listing::Other(now, _) if !is_replaced(now)) {
            listing = self
                .wait_until_listed(client, &item.key, write, sent_at, CONFIRMATION_TIMEOUT)
                .await?;
        }
        // The application has registered there before any list showed the deregistration.
        let is_registered_again = |now: &Snapshot| {
            let is_healthy = matches!(&now.item, Item::Instance(instance) if instance.healthy);
            value.is_none() && item.rules.mode == MergeMode::TwoWay && is_healthy
        };
        match listing {
            Listing::Written => Ok(()),
            Listing::Other(now, _) if is_replaced(&now) => Ok(()),
            Listing::Other(Some(now), _) if is_registered_again(&now) => Ok(()),
            Listing::Other(..) => Err(ClientError::Refused(
                "the registry accepted the instance but does not list it with the written values".into(),
            )),
        }
    }

    async fn wait_until_listed(
        &self,
        client: &mut Client,
        key: &SyncKey,
        write: &PendingWrite,
        mut seen_at: Instant,
        timeout: Duration,
    ) -> Result<Listing> {
        let mut since = Instant::now();
        let mut is_observed = true;
        let deadline = since + timeout;
        loop {
            let listed = self.read_since(client, key, since).await;
            if listed.is_ok() {
                is_observed &= std::mem::replace(&mut seen_at, Instant::now()).elapsed() <= UNOBSERVED_MAX;
            }
            match listed {
                Ok(now) if write.is_visible(print_of(&now)) => return Ok(Listing::Written),
                now if since >= deadline => return Ok(Listing::Other(now?.map(Box::new), is_observed)),
                _ => {}
            }
            since = Instant::now();
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn to_request(it: &Instance) -> FullInstance {
    let Instance {
        name,
        cluster,
        ip,
        port,
        weight,
        enabled,
        healthy,
        metadata,
    } = it.clone();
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
