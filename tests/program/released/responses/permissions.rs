//! Requests for features added after commit 64e7c5f: users, roles, permissions, API tokens, gray versions by label, and
//! encrypted data keys.

use serde_json::{Map, Value, json};

use super::{BodyExtractor, body_as_json, body_as_string, map_rows, sort_rows, to_recorded_format};
use support::process::Node;

/// Logs in and returns the token.
pub(crate) fn login(node: &Node, administrator: &Value) -> String {
    let word = |place: usize| administrator[place].as_str().expect("a name and a password");
    let target = login_request_path(word(0), word(1));
    let response = body_as_json(&node.send_request("POST", &target).body);
    response["accessToken"].as_str().expect("a token").to_owned()
}

fn login_request_path(user: &str, password: &str) -> String {
    format!("/nacos/v1/auth/users/login?username={user}&password={password}")
}

/// Returns the responses for the administrator with `token` and for an application with `api_token`.
pub(super) fn collect_responses(node: &Node, token: &str, api_token: &Value) -> Map<String, Value> {
    let mut responses = Map::new();
    let questions: [(&str, &str, BodyExtractor); 5] = [
        (
            "users",
            "/v1/auth/users?pageNo=1&pageSize=50&search=accurate",
            |body| page_rows(body, &["username"]),
        ),
        (
            "roles",
            "/v1/auth/roles?pageNo=1&pageSize=50&search=accurate",
            |body| page_rows(body, &["username", "role"]),
        ),
        (
            "permissions",
            "/v1/auth/permissions?pageNo=1&pageSize=50&search=accurate",
            |body| page_rows(body, &["role", "resource", "action"]),
        ),
        (
            "encrypted",
            "/v1/cs/configs?dataId=cipher-aes-a&group=G",
            body_as_string,
        ),
        (
            "label",
            "/v3/admin/cs/config/gray?dataId=app-1.properties&groupName=DEFAULT_GROUP&namespaceId=public",
            |body| body.matches("region=hz").count().into(),
        ),
    ];
    for (name, target, keep) in questions {
        let response = node.send_request_with_token(token, "GET", &format!("/nacos{target}"));
        responses.insert(
            name.into(),
            to_recorded_format(&response, keep, "encrypted-data-key"),
        );
    }
    for number in 0..3 {
        let target = login_request_path(&format!("user{number}"), &format!("Long-enough-{number}"));
        let status = node.send_request("POST", &target).status;
        responses.insert(format!("login {number}"), json!([status, null, null]));
    }
    let api_token = api_token.as_str().expect("a token");
    let readable = "/nacos/v1/cs/configs?tenant=team-a&dataId=app-1.properties&group=DEFAULT_GROUP";
    let response = node.send_request_with_token(api_token, "GET", readable);
    responses.insert(
        "API token reads".into(),
        to_recorded_format(&response, body_as_string, "encrypted-data-key"),
    );
    let limited = node.send_request_with_token(api_token, "GET", "/nacos/v1/auth/users?pageNo=1&pageSize=50");
    responses.insert("API token is limited".into(), json!([limited.status]));
    responses
}

/// Extracts these fields from each row of a paginated response. A single field is returned as a scalar.
fn page_rows(body: &str, fields: &[&str]) -> Value {
    let page = body_as_json(body);
    let mut rows = map_rows(&page["pageItems"], |row| match fields {
        [field] => row[*field].clone(),
        fields => fields.iter().map(|field| row[*field].clone()).collect(),
    });
    match &mut rows {
        Value::Array(names) if fields.len() == 1 => {
            names.sort_by_key(|name| name.as_str().map(str::to_owned))
        }
        _ => rows = sort_rows(rows),
    }
    rows
}
