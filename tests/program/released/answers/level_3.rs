//! Requests for what came with feature level 3: rules, proposals, webhooks and the AI registry.

use serde_json::{Map, Value, json};
use support::process::Node;

use super::parsed;

/// Name of a recorded answer that only servers of feature level 3 have given.
pub(super) const MARK: &str = "level 3 syntax";

const QUESTIONS: [(&str, &str); 9] = [
    ("syntax", "/v3/console/rnacos/syntax?namespaceId=team-a"),
    ("approvals", "/v3/console/rnacos/approvals?namespaceId=team-a"),
    ("proposals", "/v3/console/rnacos/proposals"),
    ("webhooks", "/v3/console/rnacos/webhooks"),
    ("mcp", "/v3/admin/ai/mcp?mcpName=weather"),
    ("agent", "/v3/admin/ai/a2a?agentName=travel"),
    ("prompt", "/v3/client/ai/prompt?promptKey=summary"),
    (
        "prompt versions",
        "/v3/admin/ai/prompt/versions?promptKey=summary",
    ),
    ("skill", "/v3/admin/ai/skills?skillName=tidy-up"),
];

/// Answers to the administrator with `token`.
pub(super) fn answers(node: &Node, token: &str) -> Map<String, Value> {
    let ask = |(name, target): (&str, &str)| {
        let answer = node.ask_as(token, "GET", &format!("/nacos{target}"));
        let body = match answer.status {
            200 => parsed(&answer.body)["data"].take(),
            _ => answer.body.into(),
        };
        (format!("level 3 {name}"), json!([answer.status, body]))
    };
    QUESTIONS.into_iter().map(ask).collect()
}
