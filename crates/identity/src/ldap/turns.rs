//! Equal questions take turns: the first one asks the directory, and the others find its answer.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::MutexGuard;

use super::memory::Mark;

type Turn = Arc<tokio::sync::Mutex<()>>;

/// One turn for each question that somebody asks. There are as many as logins under way.
#[derive(Debug, Default)]
pub(super) struct Turns(Mutex<HashMap<Mark, Turn>>);

/// A place in the line of one question.
pub(super) struct Place<'t> {
    turns: &'t Turns,
    mark: Mark,
    turn: Turn,
}

impl Turns {
    /// A place in the line of a question.
    pub(super) fn of(&self, mark: Mark) -> Place<'_> {
        let mut turns = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Place {
            turns: self,
            mark,
            turn: Arc::clone(turns.entry(mark).or_default()),
        }
    }
}

impl Place<'_> {
    /// Waits for the turn, which lasts until the result is dropped.
    pub(super) async fn begin(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().await
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut turns = self.turns.0.lock().unwrap_or_else(PoisonError::into_inner);
        // One is in the map, and one is here.
        if Arc::strong_count(&self.turn) == 2 {
            turns.remove(&self.mark);
        }
    }
}
