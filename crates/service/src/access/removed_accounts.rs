//! LDAP accounts that a login has revealed as disabled, if there is no service account to look them up.
//!
//! Such an account loses its logins at once. But it may be enabled again, and running applications do not log in again
//! for hours. So this node repeats that login. If the directory accepts it, the account and its logins are valid again.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use engine::clock;
use settings::Secret;

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// How long a login is repeated, and so how long its password stays in memory.
const RETRY_PERIOD: Duration = Duration::from_secs(3_600);

/// A login at which the directory reported its account as removed.
#[derive(Debug)]
pub(super) struct RevealingLogin {
    pub(super) account_id: Arc<str>,
    pub(super) user: String,
    pub(super) password: Secret,
    pub(super) from: IpAddr,
}

/// The logins to repeat, and until when, by account ID. There is at most one for each user.
#[derive(Debug, Default)]
pub(super) struct RemovedAccounts(Mutex<BTreeMap<Arc<str>, (RevealingLogin, Instant)>>);

impl RemovedAccounts {
    pub(super) fn record(&self, login: RevealingLogin) {
        self.repeat_until(login, clock::now() + RETRY_PERIOD);
    }

    /// Waits for the next attempt, and removes the logins that are due. Each comes with the end of its attempts.
    pub(super) async fn take_due(&self) -> Vec<(RevealingLogin, Instant)> {
        let earlier = std::mem::take(&mut *self.0.lock());
        tokio::time::sleep(RETRY_INTERVAL).await;
        let due = earlier.into_values().filter(|(_, end)| clock::now() < *end);
        due.collect()
    }

    pub(super) fn repeat_until(&self, login: RevealingLogin, end: Instant) {
        let id = Arc::clone(&login.account_id);
        self.0.lock().entry(id).or_insert((login, end));
    }
}
