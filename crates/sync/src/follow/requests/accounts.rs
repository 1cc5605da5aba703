//! Compares the users, roles and permissions of both registries before a sync finishes. The sync does not copy them.

use std::collections::BTreeSet;

use tokio::sync::mpsc;

use crate::follow::error::{Result, SyncError};
use crate::follow::items::inventory::{account_inventory, local_accounts};
use crate::follow::pool::RemoteClientPool;
use crate::follow::{RegistrySync, SyncTask};
use client::Product;
use migration::batcher::ImportFilter;
use migration::difference::{Difference, Finding};
use migration::inventory::{SourceListing, comparable_names};
use migration::item::{Item, SourceEvent};
use migration::live_server::{SourceProduct, read_live_server};
use migration::source::SourceError;
use rnacos_service::base::blocking::read_storage;

/// Returns the accounts that differ, or that only one side has.
pub(super) async fn account_findings(follow: &RegistrySync, task: &SyncTask) -> Result<Vec<Finding>> {
    if task.is_read_only {
        return Ok(Vec::new());
    }
    let base_id = task.base_id();
    let inventory = read_storage(&follow.state, move |state| {
        let registries = state.sync_registries()?;
        let registry = registries
            .into_iter()
            .find(|registry| registry.has_address(base_id));
        account_inventory(state, &registry.unwrap_or_default())
    });
    let inventory = inventory.await?;
    let events = Box::pin(read_remote_accounts(task)).await?;

    let mut listing = SourceListing::default();
    for event in &events {
        listing.record(event);
    }
    let mut findings = listing.find_missing(&inventory, &ImportFilter::default(), true);
    findings.extend(find_uncopied(
        events,
        &local_accounts(&follow.state.access_directory()),
    ));
    Ok(findings)
}

async fn read_remote_accounts(task: &SyncTask) -> Result<Vec<SourceEvent>> {
    let mut pool = RemoteClientPool::default();
    let mut client = pool.connect(task).await?.clone();
    let product = if pool.product == Product::RNacos {
        SourceProduct::RNacos
    } else {
        SourceProduct::Nacos
    };

    let (sender, mut receiver) = mpsc::channel(1);
    let reading =
        async move { read_live_server(&mut client, product, &ImportFilter::accounts(), &sender).await };
    let collecting = async {
        let mut events = Vec::new();
        while let Some(event) = receiver.recv().await {
            events.push(event);
        }
        events
    };
    match tokio::join!(Box::pin(reading), collecting) {
        (Ok(()), events) => Ok(events),
        (Err(SourceError::Client(error)), _) => Err(error.into()),
        (Err(error), _) => Err(SyncError::Transient(error.to_string())),
    }
}

/// The remote accounts that this cluster does not have, that have another password, or that could not be read.
fn find_uncopied(remote: Vec<SourceEvent>, local: &[Item]) -> Vec<Finding> {
    let local_names = BTreeSet::from_iter(local.iter().flat_map(comparable_names));
    let local_passwords = BTreeSet::from_iter(local.iter().filter_map(|account| match account {
        Item::User(user) => Some((&user.user, &user.password)),
        _ => None,
    }));

    let mut findings = Vec::new();
    for event in remote {
        let account = match event {
            SourceEvent::Item(account) => account,
            SourceEvent::Skipped(skipped) => {
                findings.push(Finding {
                    item: skipped.what,
                    reason: format!("not compared: {}", skipped.why),
                    difference: Difference::Unverifiable,
                });
                continue;
            }
            _ => continue,
        };
        let is_local = comparable_names(&account)
            .iter()
            .all(|name| local_names.contains(name));
        let reason = match &account {
            _ if !is_local => "exists only in the remote registry; `rnacos import nacos` copies it",
            Item::User(user)
                if !user.password.is_empty() && !local_passwords.contains(&(&user.user, &user.password)) =>
            {
                "may have another password in the remote registry; `rnacos import nacos --policy overwrite` copies it"
            }
            _ => continue,
        };
        findings.push(Finding {
            item: account.label(),
            reason: reason.to_owned(),
            difference: Difference::Unrelated,
        });
    }
    findings
}
