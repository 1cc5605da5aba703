//! The column `APPROVAL` in tables of changes. It shows only fields of the response, so a reason cannot forge it.

use crate::Output;
use crate::output::text_or_dash;
use domain::config::Approval;
use domain::proposal::Rule;

/// Appends the column to a table in text form, unless all its cells are empty.
pub(crate) fn append(table: Output, is_json: bool, cells: &[String]) -> Output {
    if is_json || cells.iter().all(String::is_empty) {
        return table;
    }
    table.with_column("APPROVAL", cells.iter().map(|cell| text_or_dash(cell)))
}

/// The cell of a change; empty for an ordinary one. `new_rules` is set if it has changed the approval rules.
pub(crate) fn cell(approval: &Approval, new_rules: Option<&[Rule]>) -> String {
    let mut parts = Vec::new();
    if approval.is_emergency {
        parts.push("emergency".to_owned());
    }
    parts.extend(approval.describe_users());
    parts.extend(new_rules.map(describe_rules));
    parts.join("; ")
}

fn describe_rules(rules: &[Rule]) -> String {
    if rules.is_empty() {
        return "new rules: none".to_owned();
    }

    let describe = |rule: &Rule| {
        let role = rule.role().map(|role| format!(", role: {role}"));
        let role = role.unwrap_or_default();
        format!(
            "{} (approvals: {}{role})",
            rule.describe_patterns(),
            rule.approvals
        )
    };
    format!(
        "new rules: {}",
        Vec::from_iter(rules.iter().map(describe)).join(", ")
    )
}
