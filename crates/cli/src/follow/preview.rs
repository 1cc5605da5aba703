//! Previews the writes of the initial registry sync, before `rnacos follow` starts it.

use serde::Deserialize;

use crate::output::{format_count, sanitize_line};

const NO_LAST_SYNCED_STATE_MESSAGE: &str = "There is no last-synced state for the remote registry: no import has recorded \
    one. Items that exist on only one side are treated as new, even if the other side deleted \
    them, and every difference is a conflict.\n";

/// The writes that the server plans for the first sync.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Preview {
    has_base: bool,
    #[serde(rename = "there")]
    remote_writes: Vec<PlannedWrite>,
    #[serde(rename = "here")]
    local_writes: Vec<PlannedWrite>,
    #[serde(rename = "copiesThere")]
    remote_mirrors: u64,
    pub(super) warnings: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PlannedWrite {
    item: String,
    action: String,
    is_conflict: bool,
}

impl Preview {
    /// The number of items that are changed or deleted in the remote registry.
    pub(super) fn replaced_remote_items(&self) -> usize {
        self.remote_writes
            .iter()
            .filter(|write| write.action != "create")
            .count()
    }

    /// Formats the planned writes to each registry, one per line.
    pub(super) fn to_text(&self, registry: &str, is_read_only: bool) -> String {
        let local = format_writes("this cluster", &self.local_writes);
        if is_read_only {
            return local;
        }
        let no_base = if self.has_base {
            ""
        } else {
            NO_LAST_SYNCED_STATE_MESSAGE
        };
        let mirrors = format_count(self.remote_mirrors, "ephemeral instance");
        let remote = format_writes(registry, &self.remote_writes);
        format!(
            "{no_base}{remote}The remote registry also receives the config rnacos.follow and {mirrors} synced from this \
             cluster.\n{local}"
        )
    }
}

fn format_writes(side: &str, writes: &[PlannedWrite]) -> String {
    let colon = if writes.is_empty() { "." } else { ":" };
    let mut text = format!("{} to {side}{colon}\n", format_count(writes.len(), "write"));
    for write in writes {
        let sign = match write.action.as_str() {
            "create" => '+',
            "delete" => '-',
            _ => '~',
        };
        let conflict = if write.is_conflict { " (conflict)" } else { "" };
        text.push_str(&format!("{sign} {}{conflict}\n", sanitize_line(&write.item)));
    }
    if writes.iter().any(|write| write.action == "delete") {
        text.push_str(&format!("Items marked with - are DELETED in {side}.\n"));
    }
    text
}
