//! Previews the writes of the initial registry sync, before `rnacos follow` starts it.

use serde_json::Value;

use crate::output::{field_or_empty, format_count, sanitize_line};

const NO_LAST_SYNCED_STATE_MESSAGE: &str = "There is no last-synced state for the remote registry: no import by version 0.5 \
    or later has recorded one. Items that exist on only one side are treated as new, even if the other side deleted \
    them, and every difference is a conflict.\n";

/// Formats the planned writes to each registry, one per line. Empty if the server sent no plan.
pub(super) fn format_sync_plan(plan: &Value, registry: &str, is_read_only: bool) -> String {
    if plan.is_null() {
        return String::new();
    }
    let here = format_writes_section("this cluster", &plan["here"]);
    if is_read_only {
        return here;
    }
    let no_base = if plan["hasBase"] == true {
        ""
    } else {
        NO_LAST_SYNCED_STATE_MESSAGE
    };
    let copies = format_count(&plan["copiesThere"], "ephemeral instance");
    let there = format_writes_section(registry, &plan["there"]);
    format!(
        "{no_base}{there}The remote registry also receives the config rnacos.follow and {copies} synced from this \
         cluster.\n{here}"
    )
}

fn format_writes_section(side: &str, writes: &Value) -> String {
    let writes = writes.as_array().map(Vec::as_slice).unwrap_or_default();
    let colon = if writes.is_empty() { "." } else { ":" };
    let mut text = format!("{} to {side}{colon}\n", format_count(writes.len(), "write"));
    for write in writes {
        let sign = match write["action"].as_str() {
            Some("create") => '+',
            Some("delete") => '-',
            _ => '~',
        };
        let conflict = if write["isConflict"] == true {
            " (conflict)"
        } else {
            ""
        };
        text.push_str(&format!(
            "{sign} {}{conflict}\n",
            sanitize_line(&field_or_empty(write, "item"))
        ));
    }
    text
}
