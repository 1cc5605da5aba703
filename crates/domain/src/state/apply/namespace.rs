//! Applies namespace commands.

use raft::Index;

use super::PendingChanges;
use crate::model::NamespaceId;
use crate::namespace::{NamespaceError, Namespaces};
use crate::state::digest::Digest;
use crate::state::event::Event;
use crate::state::outcome::Outcome;
use crate::state::{State, row_codec};

impl State {
    /// Creates, renames or deletes a namespace and writes the result.
    pub(super) fn apply_namespace_change(
        &self,
        pending: &mut PendingChanges,
        id: &NamespaceId,
        index: Index,
        change: impl FnOnce(&mut Namespaces) -> Result<(), NamespaceError>,
    ) -> Outcome {
        let namespaces = pending
            .namespaces
            .get_or_insert_with(|| self.reader.current_namespaces().as_ref().clone());
        let digest = |all: &Namespaces| all.get(id).map(|row| Digest::of_namespace(id, row));
        let before = digest(namespaces);
        if let Err(rejection) = change(namespaces) {
            return Outcome::NamespaceRefused(rejection);
        }
        pending.digest -= before.unwrap_or_default();
        pending.digest += digest(namespaces).unwrap_or_default();
        match namespaces.get(id) {
            Some(row) => {
                let row = row_codec::encode_namespace(row);
                pending
                    .batch
                    .put(row_codec::NAMESPACES, id.as_str().as_bytes(), row);
            }
            None => pending
                .batch
                .delete(row_codec::NAMESPACES, id.as_str().as_bytes()),
        }
        let id = id.clone();
        pending.done.events.push(Event::NamespaceChanged { id, index });
        Outcome::NamespaceDone
    }
}
