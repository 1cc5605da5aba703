//! Renders the history as a web page: one row per client, operations coloured by outcome, faults as vertical bands.

use std::io::{self, Write};

use serde_json::{Value, json};

use super::history::{Action, FaultSpan, Operation, OperationResult};

/// Template of the HTML timeline. It draws on a canvas, because a run has tens of thousands of operations. Scroll to
/// zoom, drag to pan, and hover over an operation for details. The page loads no external resources.
const PAGE_TEMPLATE: &str = include_str!("timeline.html");

/// Placeholder in the HTML template that is replaced with the history as JSON.
const DATA_PLACEHOLDER: &str = "/*DATA*/null";

/// Writes the history as an HTML timeline.
pub fn write(
    out: &mut impl Write,
    title: &str,
    operations: &[Operation],
    faults: &[FaultSpan],
) -> io::Result<()> {
    let data = json!({
        "title": title,
        "operations": operations.iter().map(operation_row).collect::<Vec<_>>(),
        "faults": faults,
    });
    // Escape `<`, which could close the `<script>` element early.
    let data = data.to_string().replace('<', "\\u003c");
    out.write_all(PAGE_TEMPLATE.replacen(DATA_PLACEHOLDER, &data, 1).as_bytes())
}

/// Returns the client, node, start time, end time, outcome class and description of an operation.
fn operation_row(operation: &Operation) -> Value {
    let Operation {
        client,
        node,
        key,
        action,
        invoked,
        returned,
        answer,
    } = operation;
    let asked = match action {
        Action::Read => "read".to_owned(),
        Action::Write(value) => format!("write {value}"),
        Action::Delete => "delete".to_owned(),
        Action::Cas { expected, new } => format!("cas {expected} to {new}"),
    };
    let (class, answered) = match answer {
        OperationResult::Value(value) => ("read", format!("= {value}")),
        OperationResult::Applied => ("done", "done".to_owned()),
        OperationResult::Mismatch => ("mismatch", "mismatch".to_owned()),
        OperationResult::Unknown => ("unknown", "unknown".to_owned()),
        OperationResult::Refused => ("refused", "refused".to_owned()),
    };
    let who = if operation.is_on_secret() {
        "secret client"
    } else if *client > super::REGISTER_CLIENT_COUNT {
        "long-poll listener"
    } else {
        "client"
    };
    let words = format!(
        "{who} {client} at node {}: register {key}: {asked} {answered}",
        node + 1
    );
    json!([client, node, invoked.micros, returned.micros, class, words])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::history::HistoryTimestamp;

    #[test]
    fn page_embeds_escaped_data() {
        let moment = HistoryTimestamp { order: 0, micros: 5 };
        let operation = Operation {
            client: 1,
            node: 0,
            key: 3,
            action: Action::Write(9),
            invoked: moment,
            returned: moment,
            answer: OperationResult::Applied,
        };
        let mut page = Vec::new();
        write(&mut page, "</script><b>", &[operation], &[]).expect("to memory");
        let page = String::from_utf8(page).expect("text");
        assert!(page.contains("register 3: write 9 done"));
        assert!(!page.contains(DATA_PLACEHOLDER));
        assert_eq!(page.matches("</script>").count(), 1);
    }
}
