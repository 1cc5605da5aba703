//! Finds what only the other registry has. Applications that go back would get it again.

use std::collections::BTreeSet;

use client::{Client, ClientError, Version};
use migration::intake::Wanted;
use migration::item::{Found, Item, Left};
use migration::report::{Imported, Outcome, Report};
use migration::running::{self, Kind};
use tokio::sync::mpsc;

use super::AHEAD;
use super::accounts::with_public;

/// The items that this server has.
#[derive(Default)]
pub(super) struct Ours(BTreeSet<String>);

/// The two servers, and what is to be done.
pub(super) struct Search<'a> {
    pub(super) own: &'a mut Client,
    pub(super) other: &'a mut Client,
    pub(super) kind: Kind,
    /// Whether configs and betas that were deleted here are deleted there.
    pub(super) prunes: bool,
    pub(super) dry_run: bool,
}

impl Ours {
    pub(super) fn add(&mut self, item: &Item) {
        self.0.extend(names(item));
    }

    fn has(&self, item: &Item) -> bool {
        names(item).iter().all(|name| self.0.contains(name))
    }
}

/// Names of an item that are the same in all registries. A permission has one for each action.
fn names(item: &Item) -> Vec<String> {
    let Item::Permission(it) = item else {
        return vec![item.label()];
    };
    let name = |action| format!("permission {} {} {action}", it.role, with_public(&it.resource));
    it.action.chars().map(name).collect()
}

impl Search<'_> {
    /// Names each item that is not among ours.
    pub(super) async fn run(
        mut self,
        ours: &Ours,
        wanted: &Wanted,
        report: &mut Report,
    ) -> Result<(), ClientError> {
        let (sender, mut receiver) = mpsc::channel(AHEAD);
        // Only names are needed, so the cipher texts are not asked for.
        let (mut reader, kind, wanted) = (self.other.clone(), self.kind, wanted.clone().decrypted(true));
        let reading = async move { running::read(&mut reader, kind, &wanted, &sender).await };
        // Nothing is deleted before the end, because that would move the pages of the lists.
        let collecting = async {
            let mut surplus = Vec::new();
            while let Some(found) = receiver.recv().await {
                if let Found::Item(mut item) = found
                    && !ours.has(&item)
                {
                    if let Item::Config(it) = &mut item {
                        it.content = String::new();
                    }
                    surplus.push(item);
                }
            }
            surplus
        };
        let (read, surplus) = tokio::join!(Box::pin(reading), collecting);
        if let Err(error) = read {
            report.leave(Left {
                what: "the search for what only the other registry has".to_owned(),
                why: error.to_string(),
                is_failure: self.prunes,
            });
        }
        for item in surplus {
            self.handle(&item, report).await?;
        }
        Ok(())
    }

    async fn handle(&mut self, item: &Item, report: &mut Report) -> Result<(), ClientError> {
        let (name, is_variant) = match item {
            Item::Config(it) => (&it.name, false),
            Item::Variant(it) if it.variant == "beta" => (&it.config.name, true),
            _ => {
                report.add_surplus(item.label(), "only the other registry has it");
                return Ok(());
            }
        };
        let newest = newest_change(self.own, name.key(), is_variant).await?;
        if newest.is_none_or(|change| change.operation != "D") {
            report.add_surplus(item.label(), "only the other registry has it");
            return Ok(());
        }
        if !self.prunes {
            report.add_surplus(item.label(), "it was deleted here; --prune deletes it there");
            return Ok(());
        }
        let deleted = match (self.dry_run, is_variant) {
            (true, _) => Ok(()),
            (false, true) => self.other.stop_beta(name.key()).await,
            (false, false) => self.other.delete_config(name.key()).await,
        };
        let done = match deleted {
            Ok(()) => Imported::new(Outcome::Changed, "deleted, as here"),
            Err(error @ ClientError::Unreachable(_)) => return Err(error),
            Err(error) => Imported::new(Outcome::Refused, error.to_string()),
        };
        report.add(item.label(), done);
        Ok(())
    }
}

/// The newest change of a config in this server's history, or of its variants.
pub(super) async fn newest_change(
    own: &mut Client,
    key: client::Key<'_>,
    is_variant: bool,
) -> Result<Option<Version>, ClientError> {
    match own.history(key).await {
        Ok(changes) => Ok(changes.into_iter().find(|change| change.is_variant == is_variant)),
        // This server does not allow the name, so it never had the config.
        Err(ClientError::Refused(_) | ClientError::NotFound(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
