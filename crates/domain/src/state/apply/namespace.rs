//! Applies namespace commands.

use std::iter;
use std::sync::Arc;

use raft::Index;

use super::PendingChanges;
use crate::model::NamespaceId;
use crate::namespace::{Link, Links, NamespaceError, Namespaces};
use crate::state::digest::Digest;
use crate::state::event::Event;
use crate::state::outcome::Outcome;
use crate::state::{State, row_codec};

impl State {
    /// Creates, renames, links or deletes a namespace and writes the result.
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
        let digest = |all: &Namespaces| all.row(id).map(|row| Digest::of_namespace(id, row));
        let before = digest(namespaces);
        let old_link = namespaces.links().get(id.as_str()).cloned();
        if let Err(rejection) = change(namespaces) {
            return Outcome::NamespaceRefused(rejection);
        }

        pending.digest -= before.unwrap_or_default();
        pending.digest += digest(namespaces).unwrap_or_default();
        match namespaces.row(id) {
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
        if let Some((evicted_id, row)) = namespaces.evict_deleted_child() {
            pending.digest -= Digest::of_namespace(&evicted_id, &row);
            pending
                .batch
                .delete(row_codec::NAMESPACES, evicted_id.as_str().as_bytes());
        }

        let links = namespaces.links();
        let events = &mut pending.done.events;
        events.push(Event::NamespaceChanged {
            id: id.clone(),
            index,
        });
        if links.get(id.as_str()) != old_link.as_ref() {
            events.push(Event::LinkChanged {
                namespaces: iter::once(id.clone())
                    .chain(links.descendants(id.as_str()))
                    .collect(),
                links: Arc::clone(links),
                index,
            });
        }
        Outcome::NamespaceDone
    }

    /// The links between namespaces, including changes made by the log entries being applied.
    pub(super) fn current_links(&self, pending: &PendingChanges) -> Arc<Links> {
        match &pending.namespaces {
            Some(namespaces) => Arc::clone(namespaces.links()),
            None => self.reader.namespace_links(),
        }
    }

    /// The audit target of a change of a link, `ID (OLD -> NEW)`. Must be called before the change is executed.
    pub(super) fn link_audit_target(
        &self,
        pending: &PendingChanges,
        id: &NamespaceId,
        new: Option<&Link>,
    ) -> String {
        let links = self.current_links(pending);
        let old = links.get(id.as_str());
        format!("{id} ({} -> {})", describe_link(old), describe_link(new))
    }
}

fn describe_link(link: Option<&Link>) -> String {
    match link {
        None => "no parent".to_owned(),
        Some(link) if link.services => format!("parent {} with services", link.parent),
        Some(link) => format!("parent {}", link.parent),
    }
}
