//! Client rate limits set by operators. They are stored as replicated documents, so every node has all of them and
//! enforces them independently.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;

use super::admission::Admission;
use crate::base::caller::Caller;
use crate::base::dependencies::SharedDependencies;
use crate::base::documents::{self, ATTEMPTS_MAX, SettingsDocumentStore};
use domain::kinds::document;
use domain::overload::LIMITS_MAX;
pub use domain::overload::Limit;
use domain::state::Reader;
use engine::clock;
use engine::error::{Error, Result};

/// The client rate limits of the cluster.
#[derive(Debug)]
pub struct ClientRateLimits {
    state: Arc<Reader>,
    documents: SettingsDocumentStore,
    admission: Arc<Admission>,
    /// The settings documents from which the enforced rate limits were read, and the Unix time range, in
    /// milliseconds, within which no limit expires. Limits are reloaded when the clock leaves this range in
    /// either direction, so a limit that expired because of a wrong clock applies again.
    enforced: Mutex<(Arc<document::Documents>, Range<i64>)>,
}

impl ClientRateLimits {
    pub(super) fn new(shared: &SharedDependencies, admission: Arc<Admission>) -> ClientRateLimits {
        ClientRateLimits {
            state: Arc::clone(&shared.state),
            documents: SettingsDocumentStore::new(&shared.log, &shared.state),
            admission,
            enforced: Mutex::default(),
        }
    }

    /// The unexpired rate limits, with their IDs. A limit that cannot be parsed is listed without values, so
    /// that it can be removed.
    pub fn all(&self) -> Vec<(u32, Limit)> {
        let stored = (1..=LIMITS_MAX).filter_map(|number| {
            let limit = self.documents.get::<Limit>(&number).transpose()?;
            Some((number, limit.unwrap_or_default()))
        });
        let now_ms = clock::wall_ms();
        stored.filter(|(_, limit)| !limit.has_expired(now_ms)).collect()
    }

    /// Adds a rate limit under the lowest free ID, and returns that ID.
    ///
    /// # Errors
    /// The limit is invalid, there are too many limits, or the Raft write fails.
    pub async fn add(&self, limit: Limit, caller: &Caller) -> Result<u32> {
        limit.check().map_err(|wrong| Error::Invalid(wrong.to_owned()))?;
        for _ in 0..ATTEMPTS_MAX {
            let mut places =
                (1..=LIMITS_MAX).map(|number| (number, self.documents.current::<Limit>(&number)));
            let is_over = |old: Option<Limit>| old.is_none_or(|old| old.has_expired(clock::wall_ms()));
            let Some((number, seen)) = places.find(|(_, seen)| seen.value().is_ok_and(is_over)) else {
                return Err(Error::Invalid(format!(
                    "the maximum of {LIMITS_MAX} client limits is reached: remove one first"
                )));
            };
            if self.documents.replace(caller, &seen, Some(&limit)).await? {
                self.reload_if_changed();
                return Ok(number);
            }
        }
        Err(documents::contention_error())
    }

    /// A warning if the user named in a rate limit does not exist or is an administrator.
    pub fn user_warning(&self, limit: &Limit) -> Option<&'static str> {
        limit.no_effect_warning(&self.state.access_directory())
    }

    /// Removes a rate limit.
    ///
    /// # Errors
    /// There is no limit with this ID, or the Raft write fails.
    pub async fn remove(&self, number: u32, caller: &Caller) -> Result<()> {
        let removal = |seen: &document::DocumentSnapshot| {
            if seen.exists() {
                Ok(None)
            } else {
                Err(Error::NotFound(format!("limit {number} not found")))
            }
        };
        self.documents.update::<Limit>(caller, &number, removal).await?;
        self.reload_if_changed();
        Ok(())
    }

    /// Passes the current rate limits to admission control, if they may have changed.
    pub(super) fn reload_if_changed(&self) {
        let mut enforced = self.enforced.lock();
        let documents = self.state.documents();
        if Arc::ptr_eq(&enforced.0, &documents) && enforced.1.contains(&clock::wall_ms()) {
            return;
        }
        let now_ms = clock::wall_ms();
        let all = self.all();
        let first_end_ms = all.iter().filter_map(|(_, limit)| limit.until_ms).min();
        *enforced = (documents, now_ms..first_end_ms.unwrap_or(i64::MAX));
        self.admission.set_limits(all);
    }
}
