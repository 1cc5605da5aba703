//! Recorded requests for the APIs that require cluster feature level 3 or later.

use serde_json::{Map, Value, json};
use support::process::Node;

use super::body_as_json;

const FEATURE_LEVEL_3_REQUESTS: [(&str, &str); 9] = [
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

const FEATURE_LEVEL_4_REQUESTS: [(&str, &str); 4] = [
    ("limits", "/v3/console/rnacos/limits"),
    ("namespaces", "/v3/console/rnacos/namespaces"),
    ("ended proposals", "/v3/console/rnacos/proposals?ended=true"),
    (
        "history",
        "/v3/admin/cs/history/list?namespaceId=team-b&groupName=R&dataId=a.yaml&pageNo=1&pageSize=20",
    ),
];

/// Returns the responses that the administrator with `token` gets for those requests that were recorded.
pub(super) fn collect_responses(node: &Node, token: &str, stored: &Map<String, Value>) -> Map<String, Value> {
    let ask = |(name, target): (String, &str)| {
        let response = node.send_request_with_token(token, "GET", &format!("/nacos{target}"));
        let body = match response.status {
            200 => body_as_json(&response.body)["data"].take(),
            _ => response.body.into(),
        };
        (name, json!([response.status, body]))
    };
    let levels = [
        (3, &FEATURE_LEVEL_3_REQUESTS[..]),
        (4, &FEATURE_LEVEL_4_REQUESTS[..]),
    ]
    .into_iter();
    let questions = levels.flat_map(|(level, questions)| {
        questions
            .iter()
            .map(move |(name, target)| (format!("level {level} {name}"), *target))
    });
    questions
        .filter(|(name, _)| stored.contains_key(name))
        .map(ask)
        .chain(
            stored
                .contains_key("level 5 secrets")
                .then(|| secret_responses(node, token))
                .into_iter()
                .flatten(),
        )
        .collect()
}

/// The list of secrets, and what a user without and one with permission read from a config that uses one.
fn secret_responses(node: &Node, token: &str) -> Vec<(String, Value)> {
    let list = node.send_request_with_token(
        token,
        "GET",
        "/nacos/v3/console/rnacos/secrets?namespaceId=team-b",
    );
    let mut responses = vec![(
        "level 5 secrets".to_owned(),
        json!([list.status, body_as_json(&list.body)["data"]["secrets"]]),
    )];
    for number in 0..2 {
        let token = super::permissions::login(
            node,
            &json!([format!("user{number}"), format!("Long-enough-{number}")]),
        );
        let read = node.send_request_with_token(
            &token,
            "GET",
            "/nacos/v1/cs/configs?tenant=team-b&group=S&dataId=db.yaml",
        );
        responses.push((
            format!("level 5 read by user{number}"),
            json!([read.status, (read.status == 200).then_some(read.body)]),
        ));
    }
    responses
}

/// The content that 20 addresses read from each gray release by percent, and a config with an escaped secret.
pub(super) fn level_6_responses(node: &Node) -> Vec<(String, Value)> {
    let token = super::permissions::login(node, &json!(["user1", "Long-enough-1"]));
    let read = |data_id: &str, host: u8| {
        let target = format!("/nacos/v1/cs/configs?tenant=team-b&group=S&dataId={data_id}");
        let request = support::http::request(node.http_address(), "GET", &target).token(&token);
        support::wait::block_on(request.send_from([127, 0, 1, host].into())).body
    };
    let mut responses = vec![("level 6 escape".to_owned(), read("quoted.json", 1).into())];
    for percent in [10, 50, 90] {
        let contents = (1..=20).map(|host| read(&format!("p{percent}.yaml"), host));
        responses.push((format!("level 6 percent {percent}"), contents.collect()));
    }
    responses
}

/// The addresses that consumers get for a service, one of whose machines was taken offline.
pub(super) fn online_instances(node: &Node, token: &str) -> Value {
    let target = "/nacos/v1/ns/instance/list?serviceName=maintained";
    let response = node.send_request_with_token(token, "GET", target);
    let list = body_as_json(&response.body);
    let hosts = list["hosts"].as_array().into_iter().flatten();
    let mut addresses: Vec<_> = hosts.map(|host| host["ip"].as_str()).collect();
    addresses.sort_unstable();
    json!([response.status, addresses])
}
