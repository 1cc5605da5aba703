//! Queries for releases: which changes a release made, and whether a release would be rejected.

use std::ops::ControlFlow;

use super::{ReadError, Reader, history_error, stored_rows};
use crate::config::History;
use crate::config::batch::{self, Expected, Step, StepRefusal, Stored};
use crate::model::{ConfigKey, NamespaceId};
use crate::state::apply::numbers;
use crate::state::command::Command;
use crate::state::outcome::Outcome;
use crate::state::rows;

impl Reader {
    /// Calls `found` with the history rows of all configs, including deleted ones, in one namespace or in all. The rows
    /// of a config are visited newest first, and `Break` skips to the next config. The row that created a config may be
    /// missing its content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn for_each_change(
        &self,
        namespace: Option<&NamespaceId>,
        mut found: impl FnMut(History) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let tables = self.tables()?;
        for head in tables.scan(rows::HISTORY_HEADS, &[]) {
            let (key, head) = head?;
            let key =
                ConfigKey::from_bytes(&key).ok_or_else(|| history_error("a key is malformed".into()))?;
            if namespace.is_some_and(|namespace| namespace.as_str() != key.namespace()) {
                continue;
            }
            let head = rows::read_history_head(head)?;
            for stored in stored_rows(&tables, &key, (head.oldest..head.next).rev()) {
                if found(stored?.1.row).is_break() {
                    break;
                }
            }
        }
        self.whole(())
    }

    /// Returns the outcome with which the current state would reject a config change; `None` if the change would be
    /// applied.
    pub fn unexpected_by(&self, command: &Command) -> Option<Outcome> {
        let decide = |steps: &[Step]| {
            let stored = |key: &ConfigKey| Stored {
                formal: self.get(key),
                grays: self.grays(key),
            };
            batch::decide(steps, stored, |position| numbers(self.applied(), position as u64)).err()
        };
        match command {
            Command::ConfigPut(publish) => {
                let step = Step::publish((**publish).clone(), Expected::Anything);
                decide(&[step]).map(|(_, reason)| match reason {
                    StepRefusal::Gray(error) => Outcome::GrayRefused(error),
                    StepRefusal::Unexpected => Outcome::CasMismatch,
                })
            }
            Command::ConfigBatch(steps) => decide(steps).map(|(position, reason)| Outcome::BatchRefused {
                position: u32::try_from(position).unwrap_or(u32::MAX),
                reason,
            }),
            _ => None,
        }
    }
}
