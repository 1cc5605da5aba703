//! The requests recorded against the released versions, and the comparison of their responses.

mod feature_levels;
pub(crate) mod permissions;

use serde_json::{Map, Value, json};

use support::http::HttpResponse;
use support::process::Node;

/// Extracts the part of a body that is compared.
type BodyExtractor = fn(&str) -> Value;

/// A request whose response was recorded.
struct RecordedRequest {
    name: String,
    target: String,
    extractor: BodyExtractor,
}

/// Returns the names of the requests whose responses differ, with both responses. Additional object fields are
/// accepted.
pub(crate) fn mismatched_responses(node: &Node, stored: &Map<String, Value>) -> Vec<String> {
    let mut responses = Map::new();
    let mut token = String::new();
    if let Some(administrator) = stored.get("administrator") {
        token = permissions::login(node, &administrator[0]);
        responses = permissions::collect_responses(node, &token, &administrator[1]);
        responses.insert("administrator".into(), administrator.clone());
    }
    responses.extend(feature_levels::collect_responses(node, &token, stored));
    if stored.contains_key("level 6 escape") {
        responses.extend(feature_levels::level_6_responses(node));
    }
    if stored.contains_key("level 7 online") {
        let online = feature_levels::online_instances(node, &token);
        responses.insert("level 7 online".to_owned(), online);
    }
    for RecordedRequest {
        name,
        target,
        extractor,
    } in recorded_requests()
    {
        let response = node.send_request_with_token(&token, "GET", &target);
        responses.insert(name, to_recorded_format(&response, extractor, "content-md5"));
    }
    assert!(
        responses.keys().all(|name| stored.contains_key(name)),
        "requests and recorded answers belong together"
    );
    let mut different = Vec::new();
    for (name, old) in stored {
        let new = responses.get(name).unwrap_or(&Value::Null);
        if !is_json_subset(old, new) {
            let short = |response: &Value| response.to_string().chars().take(300).collect::<String>();
            different.push(format!("{name}: {}, was {}", short(new), short(old)));
        }
    }
    different
}

/// Status, body and one header of a response, in the recorded format.
fn to_recorded_format(response: &HttpResponse, keep: BodyExtractor, header: &str) -> Value {
    let body = match response.status {
        200 => keep(&response.body),
        _ => response.body.chars().take(100).collect::<String>().into(),
    };
    json!([response.status, body, response.header(header)])
}

fn is_json_subset(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => old
            .iter()
            .all(|(name, old)| new.get(name).is_some_and(|new| is_field_subset(name, old, new))),
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| is_json_subset(old, new))
        }
        (Value::Number(old), Value::Number(new)) => old == new || old.as_f64() == new.as_f64(),
        _ => old == new,
    }
}

/// Warnings are human-readable messages, which may change. Only their count is compared.
fn is_field_subset(name: &str, old: &Value, new: &Value) -> bool {
    match (name, old, new) {
        ("warnings", Value::Array(old), Value::Array(new)) => old.len() == new.len(),
        _ => is_json_subset(old, new),
    }
}

fn recorded_requests() -> Vec<RecordedRequest> {
    let mut questions = Vec::new();
    let mut ask = |name: String, target: String, extractor: BodyExtractor| {
        let target = format!("/nacos{target}");
        questions.push(RecordedRequest {
            name,
            target,
            extractor,
        });
    };
    for namespace in ["", "team-a", "team-b"] {
        for number in 0..60 {
            let group = if number % 3 == 0 { "OTHER" } else { "DEFAULT_GROUP" };
            ask(
                format!("config {namespace}/{number}"),
                format!("/v1/cs/configs?tenant={namespace}&dataId=app-{number}.properties&group={group}"),
                body_as_string,
            );
        }
        ask(
            format!("count {namespace}"),
            format!("/v1/cs/configs?tenant={namespace}&search=blur&dataId=&group=&pageNo=1&pageSize=5"),
            |body| body_as_json(body)["totalCount"].clone(),
        );
    }
    for data_id in ["changed.yaml", "gone.json", "big.txt"] {
        ask(
            format!("config {data_id}"),
            format!("/v1/cs/configs?dataId={data_id}&group=G"),
            body_as_string,
        );
    }
    for data_id in ["changed.yaml", "gone.json"] {
        ask(
            format!("history {data_id}"),
            format!("/v1/cs/history?search=accurate&dataId={data_id}&group=G&pageNo=1&pageSize=100"),
            |body| {
                let row = |row: &Value| json!([row["opType"].as_str().map(str::trim), row["createdTime"]]);
                map_rows(&body_as_json(body)["pageItems"], row)
            },
        );
    }
    let changed = "/v1/cs/configs?dataId=changed.yaml&group=G";
    ask("tag".into(), format!("{changed}&tag=blue"), body_as_string);
    ask("beta".into(), format!("{changed}&beta=true"), body_as_json);
    let detail = "/v1/cs/configs?dataId=app-1.properties&group=DEFAULT_GROUP&show=all";
    ask("detail".into(), detail.into(), body_as_json);
    ask("namespaces".into(), "/v1/console/namespaces".into(), |body| {
        let row = |row: &Value| json!([row["namespace"], row["namespaceShowName"], row["configCount"]]);
        sort_rows(map_rows(&body_as_json(body)["data"], row))
    });
    let service = "serviceName=db&groupName=infra";
    ask(
        "service".into(),
        format!("/v1/ns/service?{service}"),
        body_as_json,
    );
    ask(
        "instances".into(),
        format!("/v1/ns/instance/list?{service}"),
        |body| {
            let fields = ["ip", "port", "weight", "clusterName", "metadata", "ephemeral"];
            let host = |host: &Value| fields.iter().map(|field| host[*field].clone()).collect();
            sort_rows(map_rows(&body_as_json(body)["hosts"], host))
        },
    );
    questions
}

fn body_as_string(body: &str) -> Value {
    body.into()
}

fn body_as_json(body: &str) -> Value {
    serde_json::from_str(body).unwrap_or_else(|error| panic!("{error}: {body}"))
}

fn map_rows(list: &Value, keep: impl Fn(&Value) -> Value) -> Value {
    let list = list.as_array().unwrap_or_else(|| panic!("no list: {list}"));
    list.iter().map(keep).collect()
}

/// Sorts rows by their first field, which is a unique name.
fn sort_rows(mut rows: Value) -> Value {
    if let Value::Array(rows) = &mut rows {
        rows.sort_by_key(|row| row[0].as_str().map(str::to_owned));
    }
    rows
}
