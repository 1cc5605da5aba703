//! Webhooks: notify other systems of changes.
//!
//! ```text
//!  audit rows ──▶ Delivery (one for each hook, on the leader): filters and gathers them ──▶ one signed message at a time
//!                    │                                                                              │
//!                    └── position, at most every 10 s ◀── answered ─────────────────────────────────┘
//! ```
//!
//! Each change of the state has a numbered row in the audit log, so a hook needs nothing but the number of the row that comes
//! next. It is stored in the log: a new leader continues there, and a receiver gets each change at least once and in order.
//! Nothing here is in the path of a request. A receiver that does not answer only delays its own messages.
//!
//! Hooks and positions are stored among the switches of the replicated state, with names that begin with `webhook`. Addresses
//! are secrets, because those of chat programs contain a token: only their host is ever shown.

mod delivery;
mod format;
mod hook;
mod message;
mod monitor;
mod sender;
mod troubles;

use std::collections::BTreeSet;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use rand::RngExt as _;
use serde::Serialize;

pub use self::delivery::deliver;
pub use self::format::Format;
pub use self::hook::{Filter, Hook, Kind};
use self::hook::{Progress, hook_switch, progress_switch};
pub use self::monitor::Monitor;
pub(super) use self::monitor::troubles_here;
pub use self::sender::Egress;
use self::sender::{ReceiverAnswer, Sender};
pub(super) use self::troubles::Trouble;
use super::log::ReplicatedLog;
use super::naming::switches::Board;
use super::node::ThisNode;
use super::outcome::{unexpected, unreadable};
use super::shared::Shared;
use crate::service::caller::Caller;
use domain::state::{Command, LEVEL_3, NAMING_SWITCH_BYTES_MAX, NamingCommand, Outcome, Reader};
use engine::clock;
use engine::error::{Error, Result};
use engine::metrics::{Page, names};

/// Prefix of the names of hooks and positions.
use domain::kinds::document::WEBHOOK as ENTRY;

/// Maximum number of hooks.
pub const HOOKS_MAX: u32 = 20;

/// The hooks of the cluster.
#[derive(Debug)]
pub struct Webhooks {
    log: ReplicatedLog,
    state: Arc<Reader>,
    board: Arc<Board>,
    node: Arc<ThisNode>,
    egress: Egress,
    /// What is wrong at present; `None` before the leader has looked.
    troubles: ArcSwapOption<BTreeSet<Trouble>>,
}

/// A hook as it is shown: without its address and secret.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct HookStatus {
    /// Number of the webhook.
    pub number: u32,
    /// Name of the webhook.
    pub name: String,
    /// Host of its address.
    pub host: String,
    /// Format of the messages.
    pub form: Format,
    /// What it is told.
    #[serde(flatten)]
    pub filter: Filter,
    /// Whether it is told anything.
    pub is_on: bool,
    /// Since when the receiver does not accept messages, ms since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_since_ms: Option<i64>,
    /// Why not.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
    /// Whether the server has given up. Somebody must send again.
    pub is_stopped: bool,
    /// Number of changes that were not sent yet, whether the hook wants them or not.
    pub behind: u64,
}

/// A new or changed hook. What is `None` stays as it is.
#[derive(Clone, Debug, Default)]
pub struct HookChange {
    /// Name of the webhook.
    pub name: Option<String>,
    /// Address of the receiver.
    pub url: Option<String>,
    /// Secret for signatures. A new hook in the plain format gets one if there is none.
    pub secret: Option<String>,
    /// Format of the messages.
    pub form: Option<Format>,
    /// What it is told.
    pub filter: Option<Filter>,
    /// Whether it is told anything.
    pub is_on: Option<bool>,
}

impl Webhooks {
    /// Creates this part of the services. `board` holds the hooks.
    pub fn new(shared: &Shared, board: Arc<Board>, egress: Egress) -> Webhooks {
        Webhooks {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            board,
            node: Arc::clone(&shared.node),
            egress,
            troubles: ArcSwapOption::empty(),
        }
    }

    /// All hooks, by number.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn all(&self) -> Result<Vec<HookStatus>> {
        let end = self.state.audit_since(u64::MAX, 0).map_err(unreadable)?.next;
        let numbered = (1..=HOOKS_MAX).filter_map(|number| Some((number, self.hook(number)?)));
        Ok(numbered
            .map(|(number, hook)| self.status(number, hook, end))
            .collect())
    }

    fn status(&self, number: u32, hook: Hook, end: u64) -> HookStatus {
        let progress = self.progress(number);
        HookStatus {
            number,
            host: hook.host(),
            name: hook.name,
            form: hook.form,
            filter: hook.filter,
            is_on: hook.is_on,
            failing_since_ms: progress.failing_since_ms,
            error: progress.error,
            is_stopped: progress.is_stopped,
            behind: end.saturating_sub(progress.next),
        }
    }

    fn is_on(&self, number: u32) -> bool {
        self.hook(number).is_some_and(|hook| hook.is_on)
    }

    fn has_hooks(&self) -> bool {
        (1..=HOOKS_MAX).any(|number| self.is_on(number))
    }

    /// Waits until this is true. It can only change with a hook, so a cluster without hooks does nothing here.
    async fn until(&self, is_true: impl Fn(&Webhooks) -> bool) {
        loop {
            let changed = self.board.webhook_changed();
            if is_true(self) {
                return;
            }
            changed.await;
        }
    }

    fn hook(&self, number: u32) -> Option<Hook> {
        let stored = self.board.value(&hook_switch(number))?;
        serde_json::from_str(&stored).ok()
    }

    fn progress(&self, number: u32) -> Progress {
        let stored = self.board.value(&progress_switch(number));
        let stored = stored.and_then(|text| serde_json::from_str(&text).ok());
        stored.unwrap_or_default()
    }

    /// Adds a hook, which is told of changes from now on. Returns its number and its secret, which is shown only once.
    ///
    /// # Errors
    /// There are too many, a value is invalid, or some nodes do not know hooks yet; otherwise as for any write.
    pub async fn add(&self, change: HookChange, caller: &Caller) -> Result<(u32, String)> {
        self.log.needs_level(LEVEL_3, "webhooks need")?;
        let free = (1..=HOOKS_MAX).find(|number| self.hook(*number).is_none());
        let number = free.ok_or_else(|| Error::Invalid(format!("there are {HOOKS_MAX} webhooks already")))?;
        if change.url.is_none() {
            return Err(Error::missing("url"));
        }
        let id: u64 = rand::rng().random();
        let mut hook = Hook {
            id: format!("{id:016x}"),
            is_on: true,
            ..Hook::default()
        };
        hook.change(change)?;
        hook.check_address(&self.egress.guard)?;
        if hook.form == Format::Plain && hook.secret.is_empty() {
            hook.secret = sender::new_secret(rand::rng().random());
        }
        self.begin_now(number, 0).await?;
        self.store(number, Some(&hook), caller).await?;
        Ok((number, hook.secret))
    }

    /// Sets the position of a hook to the newest change. The next message says that `missed` were left out.
    async fn begin_now(&self, number: u32, missed: u64) -> Result<()> {
        let progress = Progress {
            next: self.end().await?,
            missed,
            resumed: self.progress(number).resumed + 1,
            ..Progress::default()
        };
        self.store_progress(number, &progress).await
    }

    /// Number that the next change will have.
    async fn end(&self) -> Result<u64> {
        let state = Arc::clone(&self.state);
        let end = tokio::task::spawn_blocking(move || state.audit_since(u64::MAX, 0)).await;
        let end = end.map_err(|error| Error::Internal(error.to_string()))?;
        Ok(end.map_err(unreadable)?.next)
    }

    /// Changes a hook.
    ///
    /// # Errors
    /// There is none with this number, or a value is invalid; otherwise as for any write.
    pub async fn change(&self, number: u32, change: HookChange, caller: &Caller) -> Result<()> {
        let mut hook = self.known(number)?;
        let was_on = hook.is_on;
        let has_moved = change.url.is_some();
        hook.change(change)?;
        if has_moved {
            hook.check_address(&self.egress.guard)?;
        }
        if hook.is_on && !was_on {
            // It is not told what happened while it was off.
            self.begin_now(number, 0).await?;
        }
        self.store(number, Some(&hook), caller).await
    }

    /// Removes a hook.
    ///
    /// # Errors
    /// There is none with this number; otherwise as for any write.
    pub async fn remove(&self, number: u32, caller: &Caller) -> Result<()> {
        self.known(number)?;
        self.store(number, None, caller).await
    }

    /// Sends again after the server has given up. With `skips`, the changes until now are left out, and the next message says
    /// how many there were.
    ///
    /// # Errors
    /// There is none with this number; otherwise as for any write.
    pub async fn resume(&self, number: u32, skips: bool) -> Result<()> {
        self.known(number)?;
        let before = self.progress(number);
        if skips {
            let waiting = self.end().await?.saturating_sub(before.next);
            return self.begin_now(number, before.missed + waiting).await;
        }
        let progress = Progress {
            next: before.next,
            missed: before.missed,
            resumed: before.resumed + 1,
            ..Progress::default()
        };
        self.store_progress(number, &progress).await
    }

    /// Sends a message for a test, and returns the answer of the receiver.
    ///
    /// # Errors
    /// There is none with this number. A receiver that does not answer is no error.
    pub async fn test(&self, number: u32) -> Result<ReceiverAnswer> {
        let hook = self.known(number)?;
        let message = message::test(&self.node, clock::wall_ms());
        Ok(Sender::new(&hook, &self.egress).send(&message).await)
    }

    fn known(&self, number: u32) -> Result<Hook> {
        self.hook(number)
            .ok_or_else(|| Error::NotFound(format!("there is no webhook {number}")))
    }

    async fn store(&self, number: u32, hook: Option<&Hook>, caller: &Caller) -> Result<()> {
        let value = hook.map_or(Ok(String::new()), serde_json::to_string);
        self.put(hook_switch(number), value, caller).await
    }

    async fn store_progress(&self, number: u32, progress: &Progress) -> Result<()> {
        self.put(
            progress_switch(number),
            serde_json::to_string(progress),
            &Caller::default(),
        )
        .await
    }

    async fn put(&self, name: String, value: serde_json::Result<String>, caller: &Caller) -> Result<()> {
        let value = value.map_err(|error| Error::Internal(error.to_string()))?;
        if value.len() > NAMING_SWITCH_BYTES_MAX {
            return Err(Error::Invalid("the webhook is too long".to_owned()));
        }
        let (name, value) = (name.into(), value.into());
        let command = Command::Naming(NamingCommand::SwitchPut {
            name,
            value,
            expected: None,
        });
        match self.log.propose(caller, command).await? {
            Outcome::NamingDone => Ok(()),
            other => Err(unexpected(other)),
        }
    }

    pub(super) fn render(&self, page: &mut Page) {
        let stopped = (1..=HOOKS_MAX)
            .filter(|number| self.is_on(*number))
            .filter(|number| self.progress(*number).is_stopped);
        page.count(&names::WEBHOOKS_STOPPED, &[], stopped.count() as u64);
    }
}
