//! Renders all effects of publishing a proposal as text for the reviewer.

use serde_json::Value;

use crate::config::unified_diff;
use crate::output::{field_or_empty, format_count};
use domain::config::percent_rule::PercentRule;
use domain::model::format_date_time;

/// One revision of a proposal, as the server describes it.
pub(super) struct Review {
    pub(super) proposal: Value,
    /// The proposed content of each config; empty if the proposal is closed and its contents were discarded.
    pub(super) texts: Value,
}

impl Review {
    pub(super) fn revision(&self) -> u64 {
        self.proposal["revision"].as_u64().unwrap_or_default()
    }

    /// Renders the proposal for review. Most of the text comes from the proposal's author, so it is escaped to prevent
    /// terminal escape sequences and forged lines.
    pub(super) fn render(&self) -> String {
        let proposal = &self.proposal;
        let author = escaped_field(proposal, "author");
        let reason = escaped_field(proposal, "reason");
        let mut text = format!("{author}: {reason} (revision {})\n", self.revision());
        let has_ended = proposal["phase"].as_str().is_some_and(|phase| phase != "open");
        if has_ended {
            text.push_str(&format!("status: {}\n", escaped_field(proposal, "phase")));
        }
        let notes = array_items(&proposal["warnings"])
            .chain([&proposal["error"]])
            .filter_map(Value::as_str);
        for note in notes.filter(|note| !note.is_empty()) {
            text.push_str(&format!("warning: {}\n", escape(note)));
        }
        if let Some(at_ms) = proposal["schedule"]["atMs"]
            .as_i64()
            .filter(|_| proposal["isOutdated"] != true)
        {
            let at = format_date_time(at_ms);
            text.push_str(&format!(
                "once approved, the proposal is published automatically at {at} UTC\n"
            ));
        }
        if let Some(version) = proposal["rotation"]["version"].as_u64() {
            let secret = ["namespaceId", "name"]
                .map(|part| escaped_field(&proposal["rotation"], part))
                .join("/");
            text.push_str(&format!(
                "releases version {version} of secret {secret} to all configs that use it\n"
            ));
        }
        if proposal["rules"].is_object() {
            text.push_str(&render_rules(proposal));
        }
        for (config, proposed) in array_items(&proposal["configs"]).zip(array_items(&self.texts)) {
            text.push_str(&render_change(config, proposed, has_ended));
        }
        for comment in array_items(&proposal["comments"]) {
            text.push_str(&format!(
                "\n{}: {}\n",
                escaped_field(comment, "user"),
                escaped_field(comment, "text")
            ));
        }
        text
    }
}

/// Renders the change of one config or gray version.
fn render_change(config: &Value, proposed: &Value, has_ended: bool) -> String {
    let place = ["namespaceId", "groupName", "dataId"].map(|part| escaped_field(config, part));
    let mut text = format!("\n{}", place.join("/"));
    let variant = escaped_field(config, "grayName");
    if !variant.is_empty() {
        text.push_str(&format!(", gray version {variant}"));
    }
    if proposed["isOutdated"] == true && !has_ended {
        text.push_str(" (outdated)");
    }
    text.push('\n');
    let (created, deleted) = if variant.is_empty() {
        ("the config would be created\n", "the config would be deleted\n")
    } else {
        ("the gray release would start\n", "the gray release would end\n")
    };
    let Some(content) = proposed["content"].as_str() else {
        return text + deleted;
    };
    let from = |before: &Value| escape_lines(&unified_diff(before.as_str().unwrap_or_default(), content));
    if proposed["syntaxError"].is_string() {
        text.push_str(&format!("warning: {}\n", escaped_field(proposed, "syntaxError")));
    }
    if has_ended && proposed["isOutdated"] == true {
        // The config has changed since the proposal was created, so the diff is against the content that the proposal
        // was based on.
        return text + &from(&proposed["base"]);
    }
    if proposed["live"].is_null() {
        text.push_str(created);
    }
    text.push_str(&render_attributes(proposed));
    text.push_str(&from(proposed.get("stable").unwrap_or(&proposed["live"])));
    if let Some(id) = proposed["earlier"]["id"].as_u64() {
        text.push_str(&format!(
            "\ndiff against proposal {id}, which is scheduled to be published first:\n"
        ));
        text.push_str(&from(&proposed["earlier"]["content"]));
    }
    text
}

fn render_attributes(proposed: &Value) -> String {
    let Some(changes) = proposed["changedAttributes"].as_array() else {
        // rnacos 0.3 returns only the new attribute values.
        let kind = &proposed["type"];
        let others = &proposed["attributes"];
        return escape(&format!("type: {kind}; all other attributes: {others}")) + "\n";
    };
    let lines = changes.iter().map(|change| {
        let live = escaped_field(change, "live");
        let proposed = escaped_field(change, "proposed");
        let share = PercentRule::parse(&proposed)
            .filter(|_| change["name"] == "grayRuleExp")
            .map(|rule| format!(" ({}% of the clients)", rule.percent))
            .unwrap_or_default();
        format!(
            "{}: \"{live}\" -> \"{proposed}\"{share}\n",
            escaped_field(change, "name")
        )
    });
    lines.collect()
}

/// Renders the approval rules of a namespace before and after the proposed change.
fn render_rules(proposal: &Value) -> String {
    let wanted = &proposal["rules"];
    let mut text = format!(
        "\napproval rules for namespace {}\n",
        escaped_field(wanted, "namespaceId")
    );
    for (sign, rules) in [('-', &proposal["oldRules"]), ('+', &wanted["rules"])] {
        if array_items(rules).next().is_none() {
            text.push_str(&format!("{sign}no approval required\n"));
        }
        for rule in array_items(rules) {
            let pattern = |name| Some(escaped_field(rule, name)).filter(|text| !text.is_empty());
            let [group, data_id] = ["groupName", "dataId"].map(|name| pattern(name).unwrap_or("*".into()));
            text.push_str(&format!(
                "{sign}{group}/{data_id}: {}\n",
                format_count(&rule["approvals"], "approval")
            ));
        }
    }
    text
}

fn array_items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn escaped_field(value: &Value, name: &str) -> String {
    escape(&field_or_empty(value, name))
}

/// Escapes control characters in each line. A trailing carriage return cannot hide text, so it is kept.
pub(in crate::config) fn escape_lines(text: &str) -> String {
    let lines = text.split_inclusive('\n').map(|line| {
        let content = line
            .strip_suffix("\r\n")
            .or(line.strip_suffix('\n'))
            .unwrap_or(line);
        escape(content) + line.split_at(content.len()).1
    });
    lines.collect()
}

/// Escapes terminal control characters, bidirectional controls and zero-width characters, in the form `\u{1b}`.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        let is_invisible = matches!(
            character,
            '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}'
        );
        if is_invisible || character.is_control() && character != '\t' {
            escaped.extend(character.escape_default())
        } else {
            escaped.push(character)
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn control_characters_in_proposal_are_escaped() {
        let review = Review {
            proposal: json!({"author": "rita", "reason": "x\n+pool: 20\u{1b}[8m", "revision": 7,
                "configs": [{"namespaceId": "prod", "groupName": "g", "dataId": "a"}]}),
            texts: json!([{"live": "", "content": "db: other\r+pool: 20\u{1b}[2K\u{202e}\r\n", "changedAttributes": []}]),
        };
        let text = review.render();
        assert!(
            text.starts_with("rita: x\\n+pool: 20\\u{1b}[8m (revision 7)\n"),
            "{text}"
        );
        assert!(
            text.ends_with("+db: other\\r+pool: 20\\u{1b}[2K\\u{202e}\r\n"),
            "{text}"
        );
    }

    #[test]
    fn rules_are_shown_before_and_after() {
        let review = Review {
            proposal: json!({"author": "ann", "reason": "typo", "revision": 7,
                "oldRules": [{"groupName": "", "dataId": "*.yaml", "approvals": 2}],
                "rules": {"namespaceId": "prod", "rules": []}}),
            texts: json!([]),
        };
        let end = "approval rules for namespace prod\n-*/*.yaml: 2 approvals\n+no approval required\n";
        assert!(review.render().ends_with(end), "{}", review.render());
    }
}
