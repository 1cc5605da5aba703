//! Previews the writes of the initial registry sync, before `rnacos follow` starts it.

use crate::output::{format_count, sanitize_line};
use domain::api::sync::{PlannedWrite, Preview};

const NO_LAST_SYNCED_STATE_MESSAGE: &str = "There is no last-synced state for the remote registry: no import has recorded \
    one. Items that exist on only one side are treated as new, even if the other side deleted \
    them, and every difference is a conflict.\n";

/// Summarizes the writes that the server wants to have confirmed; `None` if there are none.
pub(super) fn confirmation_text(preview: &Preview, registry: &str) -> Option<String> {
    let counts = preview.writes_to_confirm();
    let mut lines = Vec::new();
    if counts.remote > 0 {
        lines.push(format!(
            "The sync creates, changes or deletes {} in {registry}. To leave out namespaces that do not belong there, \
             use --namespaces.",
            format_count(counts.remote, "item")
        ));
    }
    if preview.there.iter().any(|write| {
        write.needs_confirmation && write.action == "delete" && write.item.starts_with("config ")
    }) {
        lines.push(
            "If you deleted a trial import in this cluster, start with --ignore-base instead.".to_owned(),
        );
    }
    if counts.local > 0 {
        lines.push(format!(
            "The sync overwrites {} that this cluster has changed, or has not imported from {registry}.",
            format_count(counts.local, "item")
        ));
    }
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// Formats the planned writes to each registry, one per line.
pub(super) fn preview_text(preview: &Preview, registry: &str, is_read_only: bool) -> String {
    let local = format_writes("this cluster", &preview.here);
    if is_read_only {
        return local;
    }
    let no_base = if preview.has_base {
        ""
    } else {
        NO_LAST_SYNCED_STATE_MESSAGE
    };
    let mirrors = format_count(preview.copies_there, "ephemeral instance");
    let remote = format_writes(registry, &preview.there);
    format!(
        "{no_base}{remote}The remote registry also receives the config rnacos.follow and {mirrors} synced from this \
             cluster.\n{local}"
    )
}

fn format_writes(side: &str, writes: &[PlannedWrite]) -> String {
    let colon = if writes.is_empty() { "." } else { ":" };
    let mut text = format!("{} to {side}{colon}\n", format_count(writes.len(), "write"));
    for write in writes {
        let sign = match &*write.action {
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
