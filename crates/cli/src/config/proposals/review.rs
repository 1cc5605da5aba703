//! Renders all effects of publishing a proposal as text for the reviewer.

use serde::Deserialize;

use crate::config::unified_diff;
use crate::output::format_count;
use domain::api::proposals::ListedProposal;
use domain::config::percent_rule::PercentRule;
use domain::model::format_date_time;
use domain::proposal::review::ProposedContent;
use domain::proposal::{ProposalStatus, ProposedChange, ProposedRules, Rule};
use engine::terminal::{escape, escape_lines};

/// One revision of a proposal, as the server describes it.
#[derive(Deserialize)]
pub(super) struct Review {
    pub(super) proposal: ListedProposal,
    /// The proposed content of each config; empty if the proposal is closed and its contents were discarded.
    pub(super) texts: Vec<ProposedContent>,
}

impl Review {
    pub(super) fn revision(&self) -> u64 {
        self.proposal.shown.proposal.revision
    }

    /// Renders the proposal for review. Most of the text comes from the proposal's author, so it is escaped to prevent
    /// terminal escape sequences and forged lines.
    pub(super) fn render(&self) -> String {
        let listed = &self.proposal;
        let proposal = &listed.shown.proposal;
        let mut text = format!(
            "{}: {} (revision {})\n",
            escape(&proposal.author),
            escape(&proposal.reason),
            proposal.revision
        );
        let has_ended = proposal.phase != ProposalStatus::Open;
        text.push_str(match proposal.phase {
            _ if proposal.is_emergency == Some(true) => "status: published in an emergency\n",
            ProposalStatus::Open => "",
            ProposalStatus::Published => "status: published\n",
            ProposalStatus::Rejected => "status: rejected\n",
            ProposalStatus::Withdrawn => "status: withdrawn\n",
        });
        if let Some(release) = proposal.release {
            text.push_str(&format!("release: {release}\n"));
        }
        if !listed.shown.approver_roles.is_empty() {
            let roles = escape(&listed.shown.approver_roles.join(", "));
            text.push_str(&format!("approver roles: {roles}\n"));
        }
        for warning in listed
            .warnings
            .iter()
            .chain([&proposal.error])
            .filter(|warning| !warning.is_empty())
        {
            text.push_str(&format!("warning: {}\n", escape(warning)));
        }
        if let Some(schedule) = &proposal.schedule
            && !listed.shown.is_outdated
        {
            let time = format_date_time(schedule.time.at_ms);
            text.push_str(&format!(
                "once approved, the proposal is published automatically at {time} UTC\n"
            ));
        }
        if let Some(rotation) = &proposal.rotation {
            let secret = escape(&format!("{}/{}", rotation.namespace_id, rotation.name));
            text.push_str(&format!(
                "releases version {} of secret {secret} to all configs that use it\n",
                rotation.version
            ));
        }

        if let Some(rules) = &proposal.rules {
            text.push_str(&render_rules(&proposal.old_rules, rules));
        }
        for (config, proposed) in proposal.configs.iter().zip(&self.texts) {
            text.push_str(&render_change(config, proposed, has_ended));
        }
        for comment in &proposal.comments {
            text.push_str(&format!(
                "\n{}: {}\n",
                escape(&comment.user),
                escape(&comment.text)
            ));
        }
        text
    }
}

/// Renders the change of one config or gray version.
fn render_change(config: &ProposedChange, proposed: &ProposedContent, has_ended: bool) -> String {
    let path = format!("{}/{}/{}", config.namespace_id, config.group_name, config.data_id);
    let mut text = format!("\n{}", escape(&path));
    let is_gray = !config.gray_name.is_empty();
    if is_gray {
        text.push_str(&format!(", gray version {}", escape(&config.gray_name)));
    }
    if proposed.is_outdated && !has_ended {
        text.push_str(" (outdated)");
    }
    text.push('\n');

    let Some(content) = &proposed.content else {
        text.push_str(if is_gray {
            "the gray release would end\n"
        } else {
            "the config would be deleted\n"
        });
        return text;
    };
    let diff_from = |before: Option<&str>| escape_lines(&unified_diff(before.unwrap_or_default(), content));
    if let Some(error) = &proposed.syntax_error {
        text.push_str(&format!("warning: {}\n", escape(error)));
    }
    if has_ended && proposed.is_outdated {
        // The config has changed since, so only its earlier content shows what was proposed.
        return text + &diff_from(proposed.base.as_deref());
    }

    if proposed.live.is_none() {
        text.push_str(if is_gray {
            "the gray release would start\n"
        } else {
            "the config would be created\n"
        });
    }
    text.push_str(&render_attributes(proposed));
    text.push_str(&diff_from(
        proposed.stable.as_deref().or(proposed.live.as_deref()),
    ));
    if let Some(earlier) = &proposed.earlier {
        text.push_str(&format!(
            "\ndiff against proposal {}, which is scheduled to be published first:\n",
            earlier.id
        ));
        text.push_str(&diff_from(earlier.content.as_deref()));
    }
    text
}

fn render_attributes(proposed: &ProposedContent) -> String {
    let lines = proposed.changed_attributes.iter().map(|change| {
        let live = escape(&change.live);
        let proposed = escape(&change.proposed);
        let share = PercentRule::parse(&proposed)
            .filter(|_| change.name == "grayRuleExp")
            .map(|rule| format!(" ({}% of the clients)", rule.percent))
            .unwrap_or_default();
        format!("{}: \"{live}\" -> \"{proposed}\"{share}\n", escape(&change.name))
    });
    lines.collect()
}

/// Renders the approval rules of a namespace before and after the proposed change.
fn render_rules(old: &[Rule], new: &ProposedRules) -> String {
    let mut text = format!("\napproval rules for namespace {}\n", escape(&new.namespace_id));
    let pattern = |text: &str| escape(if text.is_empty() { "*" } else { text });
    for (sign, rules) in [('-', old), ('+', &new.rules)] {
        if rules.is_empty() {
            text.push_str(&format!("{sign}no approval required\n"));
        }
        for rule in rules {
            let role = rule.role().map(|role| format!(" by the role {}", escape(role)));
            text.push_str(&format!(
                "{sign}{}/{}: {}{}\n",
                pattern(&rule.group_name),
                pattern(&rule.data_id),
                format_count(rule.approvals, "approval"),
                role.unwrap_or_default()
            ));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn listed(mut proposal: serde_json::Value) -> ListedProposal {
        let state =
            json!({"needed": 1, "given": 0, "isApproved": false, "isOutdated": false, "canPublish": true});
        proposal
            .as_object_mut()
            .unwrap()
            .extend(state.as_object().unwrap().clone());
        serde_json::from_value(proposal).unwrap()
    }

    #[test]
    fn control_characters_in_proposal_are_escaped() {
        let review = Review {
            proposal: listed(
                json!({"author": "rita", "reason": "x\n+pool: 20\u{1b}[8m", "revision": 7,
                "configs": [{"namespaceId": "prod", "groupName": "g", "dataId": "a"}]}),
            ),
            texts: vec![ProposedContent {
                live: Some(String::new()),
                content: Some("db: other\r+pool: 20\u{1b}[2K\u{202e}\r\n".to_owned()),
                ..ProposedContent::default()
            }],
        };
        let text = review.render();
        assert!(
            text.starts_with("rita: x\\n+pool: 20\\u001b[8m (revision 7)\n"),
            "{text}"
        );
        assert!(
            text.ends_with("+db: other\\r+pool: 20\\u001b[2K\\u202e\r\n"),
            "{text}"
        );
    }

    #[test]
    fn rules_are_shown_before_and_after() {
        let review = Review {
            proposal: listed(json!({"author": "ann", "reason": "typo", "revision": 7,
                "oldRules": [{"groupName": "", "dataId": "*.yaml", "approvals": 2}],
                "rules": {"namespaceId": "prod", "rules": []}})),
            texts: serde_json::from_value(json!([])).unwrap(),
        };
        let end = "approval rules for namespace prod\n-*/*.yaml: 2 approvals\n+no approval required\n";
        assert!(review.render().ends_with(end), "{}", review.render());
    }
}
