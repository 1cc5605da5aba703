//! Tracks the past and possible current values of each config and service, based on the responses to all writes.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::api::Outcome;
use crate::session::Session;

/// A config or service whose value the test tracks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TrackedItem {
    /// A config, with its content as the value.
    Config(String),
    /// A service with one persistent instance. The value is its address, or `None` while it is disabled.
    Service(String),
}

impl TrackedItem {
    pub(super) fn config(key: &str) -> TrackedItem {
        TrackedItem::Config(key.to_owned())
    }

    pub(super) async fn read(&self, session: &Session) -> anyhow::Result<Option<String>> {
        match self {
            TrackedItem::Config(key) => session.read(key).await,
            TrackedItem::Service(name) => Ok(session.instances(name).await?.pop()),
        }
    }
}

/// The values that a read of a config or service may return. An item that was never written is absent.
#[derive(Clone, Debug, Default)]
pub(super) struct PossibleValues {
    acknowledged: Option<String>,
    /// Values of writes whose outcome is unknown. They may take effect at any time.
    uncertain: Vec<Option<String>>,
    earlier: Vec<Option<String>>,
}

impl PossibleValues {
    pub(super) fn is_current(&self, value: &Option<String>) -> bool {
        self.acknowledged == *value || self.uncertain.contains(value)
    }

    pub(super) fn is_current_or_stale(&self, value: &Option<String>) -> bool {
        self.is_current(value) || self.earlier.contains(value)
    }
}

#[derive(Debug, Default)]
pub(super) struct WriteTracker(Mutex<BTreeMap<TrackedItem, PossibleValues>>);

impl WriteTracker {
    /// Records the outcome of a write. Returns an error unless it was acknowledged.
    pub(super) fn record(
        &self,
        item: TrackedItem,
        value: Option<&str>,
        outcome: Outcome<()>,
    ) -> anyhow::Result<()> {
        let mut items = self.items();
        let (values, value) = (items.entry(item.clone()).or_default(), value.map(str::to_owned));
        match outcome {
            Outcome::Done(()) => {
                let before = std::mem::replace(&mut values.acknowledged, value);
                values.earlier.push(before);
                Ok(())
            }
            Outcome::Refused(reason) => anyhow::bail!("writing {item:?} was rejected: {reason}"),
            Outcome::Unknown(reason) => {
                values.uncertain.push(value);
                anyhow::bail!("writing {item:?} failed: {reason}")
            }
        }
    }

    /// Publishes or deletes a config over HTTP, and records the outcome.
    pub(super) async fn write(
        &self,
        session: &Session,
        key: &str,
        content: Option<&str>,
    ) -> anyhow::Result<()> {
        self.record(
            TrackedItem::config(key),
            content,
            session.write(key, content).await,
        )
    }

    pub(super) fn possible_values(&self, item: &TrackedItem) -> PossibleValues {
        self.items().get(item).cloned().unwrap_or_default()
    }

    /// Checks that a node has the current value of every tracked config and service.
    pub(super) async fn verify(&self, session: &Session) -> anyhow::Result<()> {
        let items = self.items().clone();
        for (item, values) in items {
            let found = item.read(session).await?;
            anyhow::ensure!(
                values.is_current(&found),
                "node {} has {found:?} for {item:?}, expected {values:?}",
                session.spec.id
            );
        }
        Ok(())
    }

    fn items(&self) -> MutexGuard<'_, BTreeMap<TrackedItem, PossibleValues>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Converts a result to a write outcome. An error means that it is unknown whether the write took effect.
pub(super) fn to_write_outcome<T>(result: anyhow::Result<T>) -> Outcome<()> {
    match result {
        Ok(_) => Outcome::Done(()),
        Err(error) => Outcome::Unknown(format!("{error:#}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_acknowledged_and_uncertain_values_are_current() {
        let (ledger, item) = (WriteTracker::default(), TrackedItem::config("a"));
        ledger
            .record(item.clone(), Some("old"), Outcome::Done(()))
            .unwrap();
        ledger
            .record(item.clone(), Some("new"), Outcome::Done(()))
            .unwrap();
        ledger
            .record(item.clone(), Some("refused"), Outcome::Refused(String::new()))
            .unwrap_err();
        ledger
            .record(item.clone(), Some("unknown"), Outcome::Unknown(String::new()))
            .unwrap_err();
        let values = ledger.possible_values(&item);
        let judged = [None, Some("old"), Some("new"), Some("refused"), Some("unknown")].map(|value| {
            let value = value.map(str::to_owned);
            (values.is_current(&value), values.is_current_or_stale(&value))
        });
        assert_eq!(
            judged,
            [
                (false, true),
                (false, true),
                (true, true),
                (false, false),
                (true, true)
            ]
        );
    }
}
