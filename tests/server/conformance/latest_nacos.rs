//! API v3 responses that changed in Nacos 3.2 and 3.3, and are therefore not in the recordings of 3.0.3.
//!
//! Each line of `newest.json` has a request and its expected response. Only the fields in that line are compared. A
//! string that starts with `~` is matched as a substring, and null means that the field must be absent.

use std::time::Duration;

use serde_json::Value;
use support::wait::retry_with_timeout;

use super::replay::{Body, Case, NormalizedResponse, ReplayPass};

/// How long a case with `until` is retried. Such a case passes only once a new node has finished initializing.
const CASE_RETRY_TIMEOUT: Duration = Duration::from_secs(20);

/// Sends the requests of one list in `newest.json`, and returns the differences from the expected responses.
pub(crate) async fn collect_differences(list: &str, pass: &mut ReplayPass) -> Vec<String> {
    let lists: Value = serde_json::from_str(include_str!("newest.json")).expect("JSON");
    let cases = lists[list].as_array().expect("a list of cases");
    let mut found = Vec::new();
    for case in cases.iter().cloned().map(Case) {
        let limit = if case.0["until"] == true {
            CASE_RETRY_TIMEOUT
        } else {
            Duration::ZERO
        };
        let compare = async || find_difference(&case.0, &pass.send(&case, |_| true).await);
        let difference = retry_with_timeout(limit, compare, Option::is_none).await;
        found.extend(difference.map(|difference| format!("{}: {difference}", case.name())));
    }
    found
}

fn find_difference(case: &Value, response: &NormalizedResponse) -> Option<String> {
    let body = match &response.body {
        Body::Empty => Value::Null,
        Body::Json(body) | Body::Zip(body) => body.clone(),
        Body::Text(text) => text.trim_end().into(),
    };
    let is_correct = case["status"] == response.status && json_matches(&case["body"], &body);
    let wanted = &case["body"];
    (!is_correct).then(|| {
        format!(
            "{} {body}\n    instead of {} {wanted}",
            response.status, case["status"]
        )
    })
}

fn json_matches(wanted: &Value, got: &Value) -> bool {
    match (wanted, got) {
        (Value::Null, _) => true,
        (Value::Object(wanted), Value::Object(got)) => {
            wanted.iter().all(|(name, wanted)| match (wanted, got.get(name)) {
                (Value::Null, got) => got.is_none_or(Value::is_null),
                (wanted, Some(got)) => json_matches(wanted, got),
                (_, None) => false,
            })
        }
        // The order of lists is not compared.
        (Value::Array(wanted), Value::Array(got)) => {
            let has = |wanted: &Value| got.iter().any(|got| json_matches(wanted, got));
            wanted.len() == got.len() && wanted.iter().all(has)
        }
        (Value::String(wanted), Value::String(got)) => match wanted.strip_prefix('~') {
            Some(part) => got.contains(part),
            None => wanted == got,
        },
        (wanted, got) => wanted == got,
    }
}
