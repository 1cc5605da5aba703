//! Something that the provider publishes, and that this node keeps for a while: its description, its keys.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::provider::Outcome;
use engine::clock;

/// Time after which it is asked for again.
const KEPT: Duration = Duration::from_hours(1);

/// Time between two questions for something that the newest value lacks. Anybody can send tokens with unknown keys.
const LACKING: Duration = Duration::from_mins(1);

/// Time after which a provider that did not answer is asked again. Otherwise each login would wait for it.
const REST: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Published<T> {
    state: Mutex<State<T>>,
    /// Held by whoever asks the provider.
    turn: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct State<T> {
    newest: Option<Arc<T>>,
    /// When the provider has given it.
    given: Option<Instant>,
    /// When the provider was asked last.
    asked: Option<Instant>,
    /// When its answer lacked last what was needed.
    lacked: Option<Instant>,
    /// Why it did not answer when it was asked last.
    failure: Option<String>,
}

impl<T> Default for Published<T> {
    fn default() -> Published<T> {
        let state = State {
            newest: None,
            given: None,
            asked: None,
            lacked: None,
            failure: None,
        };
        Published {
            state: Mutex::new(state),
            turn: tokio::sync::Mutex::default(),
        }
    }
}

impl<T> Published<T> {
    /// The newest value. The provider is asked if it is too old, or does not suffice. An old one counts while the provider
    /// does not answer.
    ///
    /// # Cancel safety
    /// The next one who needs the value asks.
    pub(super) async fn get(
        &self,
        suffices: impl Fn(&T) -> bool,
        ask: impl AsyncFnOnce() -> Outcome<T>,
    ) -> Outcome<Arc<T>> {
        if let Some(settled) = self.state().settled(&suffices) {
            return settled;
        }
        let _turn = match self.turn.try_lock() {
            Ok(turn) => turn,
            Err(_) => {
                // Only those who cannot go on without the answer wait for it.
                let usable = self.state().newest.clone().filter(|value| suffices(value));
                if let Some(value) = usable {
                    return Ok(value);
                }
                self.turn.lock().await
            }
        };
        // Whoever had the turn before may have got the answer.
        if let Some(settled) = self.state().settled(&suffices) {
            return settled;
        }
        self.ask(&suffices, ask).await;
        self.state().outcome(&suffices)
    }

    /// What the provider says now. Fails if it does not answer, whatever it has said before.
    ///
    /// # Cancel safety
    /// As [`Published::get`].
    pub(super) async fn present(&self, ask: impl AsyncFnOnce() -> Outcome<T>) -> Outcome<Arc<T>> {
        let begun = clock::now();
        let _turn = self.turn.lock().await;
        // Whoever had the turn before may have asked since.
        if !self.state().is_settled_since(begun) {
            self.ask(&|_: &T| true, ask).await;
        }
        self.state().outcome(|_| false)
    }

    /// Asks the provider, and keeps its answer. The caller must have the turn.
    async fn ask(&self, suffices: &impl Fn(&T) -> bool, ask: impl AsyncFnOnce() -> Outcome<T>) {
        let answer = ask().await;
        let mut state = self.state();
        let now = clock::now();
        state.asked = Some(now);
        match answer {
            Ok(value) => {
                state.given = Some(now);
                if !suffices(&value) {
                    state.lacked = Some(now);
                }
                state.newest = Some(Arc::new(value));
                state.failure = None;
            }
            Err(why) => state.failure = Some(why),
        }
    }

    fn state(&self) -> MutexGuard<'_, State<T>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> State<T> {
    /// What counts without a question; `None` if the provider must be asked.
    fn settled(&self, suffices: impl Fn(&T) -> bool) -> Option<Outcome<Arc<T>>> {
        let does_suffice = self.newest.as_deref().is_some_and(&suffices);
        let is_within = |since: Option<Instant>, time| since.is_some_and(|since| clock::now() < since + time);
        let counts = (does_suffice && is_within(self.given, KEPT))
            || if self.failure.is_some() {
                is_within(self.asked, REST)
            } else {
                !does_suffice && is_within(self.lacked, LACKING)
            };
        counts.then(|| self.outcome(suffices))
    }

    /// True if the provider was asked after this moment, or has not answered a moment ago.
    fn is_settled_since(&self, begun: Instant) -> bool {
        let rests = if self.failure.is_some() {
            REST
        } else {
            Duration::ZERO
        };
        self.asked.is_some_and(|asked| asked + rests > begun)
    }

    fn outcome(&self, suffices: impl Fn(&T) -> bool) -> Outcome<Arc<T>> {
        match (&self.newest, &self.failure) {
            (Some(value), None) => Ok(Arc::clone(value)),
            (Some(value), Some(_)) if suffices(value) => Ok(Arc::clone(value)),
            (_, Some(why)) => Err(why.clone()),
            (None, None) => Err("the identity provider has not been queried yet".to_owned()),
        }
    }
}
