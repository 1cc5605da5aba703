//! Finds the administrators of a source, which the server checks before an import writes anything.

use std::collections::HashSet;

use tokio::sync::mpsc::Receiver;

use crate::item::{ADMIN_ROLE_NAME, Item, SourceEvent};

/// Reads a source to its end. Returns the users who have the administrator role, followed by their bindings to it.
pub async fn source_administrators(mut events: Receiver<SourceEvent>) -> Vec<Item> {
    let mut users = Vec::new();
    let mut bindings = Vec::new();
    while let Some(event) = events.recv().await {
        match event {
            SourceEvent::Item(Item::User(user)) => users.push(user),
            SourceEvent::Item(Item::Role(role)) if role.role == ADMIN_ROLE_NAME => bindings.push(role),
            _ => {}
        }
    }

    let names: HashSet<&String> = bindings.iter().map(|binding| &binding.user).collect();
    users.retain(|user| names.contains(&user.user));
    let users = users.into_iter().map(Item::User);
    users.chain(bindings.into_iter().map(Item::Role)).collect()
}
