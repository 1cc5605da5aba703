//! Compares a response with a recorded one by the rules of `tests/suites/oracle/replay.py`, applied in the same order.

use std::collections::BTreeMap;

use serde_json::Value;

use super::replay::{Body, Case, NormalizedResponse};

/// How strictly responses are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Strictness {
    /// Compare everything that is stable across recordings.
    Strict,
    /// Compare only what affects clients.
    Lenient,
}

/// A recorded response.
#[derive(Debug)]
pub(crate) struct RecordedResponse<'a>(pub &'a Value);

impl RecordedResponse<'_> {
    fn status(&self) -> u64 {
        self.0["status"].as_u64().unwrap_or(0)
    }

    /// True for old paths that Nacos 3 has disabled. This server supports them.
    pub(crate) fn is_disabled_path(&self) -> bool {
        self.status() == 410
    }

    fn string_list(&self, name: &str) -> Vec<String> {
        json_strings(&self.0[name])
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.0["headers"][name].as_str()
    }
}

/// The strings of an array; empty for anything else.
pub(crate) fn json_strings(value: &Value) -> Vec<String> {
    let items = value.as_array().map(Vec::as_slice).unwrap_or_default();
    items
        .iter()
        .filter_map(|item| item.as_str().map(str::to_owned))
        .collect()
}

/// Whether only a Java server can produce this message. The wording of such messages is not compared.
fn is_java_specific(text: &str) -> bool {
    const JAVA_MARKERS: [&str; 8] = [
        "java.",
        "org.springframework",
        "com.alibaba",
        "Cannot invoke",
        "JSON parse error",
        "BindingResult",
        "required type",
        "Parameter conditions",
    ];
    JAVA_MARKERS.iter().any(|sign| text.contains(sign))
}

/// Lists the differences; empty if the responses match.
pub(crate) fn diff(
    case: &Case,
    recorded: &RecordedResponse<'_>,
    response: &NormalizedResponse,
    rigour: Strictness,
) -> Vec<String> {
    let lenient = rigour == Strictness::Lenient;
    let (wanted, got) = (recorded.status(), u64::from(response.status));
    if lenient && wanted >= 400 && got >= 400 && (wanted == got || ![404, 405, 501].contains(&got)) {
        return Vec::new();
    }
    if wanted != got {
        return vec![format!("status {got} instead of {wanted}")];
    }
    let level = case.0["level"].as_str().unwrap_or("value");
    if level == "status" {
        return Vec::new();
    }
    let mut differences = Vec::new();
    let kind = recorded.0["kind"].as_str().unwrap_or_default();
    let media = recorded.0["ctype"].as_str().unwrap_or_default();
    if !lenient && kind != "empty" && media != response.media {
        differences.push(format!("content type {:?} instead of {media:?}", response.media));
    }
    if level == "ctype" {
        return differences;
    }
    if kind != response.body.kind() {
        if !(wanted >= 400 && lenient) {
            differences.push(format!("a {} body instead of {kind}", response.body.kind()));
        }
        return differences;
    }
    match &response.body {
        Body::Json(json) | Body::Zip(json) => {
            differences.extend(diff_json(case, recorded, json, level, rigour))
        }
        Body::Text(text) if level == "value" => differences.extend(diff_text(case, recorded, text, lenient)),
        Body::Text(_) | Body::Empty => {}
    }
    differences.extend(diff_headers(case, recorded, response, lenient));
    differences
}

fn diff_text(case: &Case, recorded: &RecordedResponse<'_>, text: &str, lenient: bool) -> Option<String> {
    if recorded.string_list("unstable").iter().any(|path| path == "text") {
        return None;
    }
    let wanted = recorded.0["body"].as_str().unwrap_or_default();
    let trim = case.0["trim"].as_bool().unwrap_or(true);
    let end = |text: &'_ str| {
        if trim {
            text.trim_end_matches(['\r', '\n']).to_owned()
        } else {
            text.to_owned()
        }
    };
    let is_error = recorded.status() >= 400;
    let same = end(wanted) == end(text) || is_error && (lenient || is_java_specific(wanted));
    (!same).then(|| format!("text {text:?} instead of {wanted:?}"))
}

fn diff_headers(
    case: &Case,
    recorded: &RecordedResponse<'_>,
    response: &NormalizedResponse,
    lenient: bool,
) -> Vec<String> {
    let unstable = recorded.string_list("unstable_headers");
    let mut differences = Vec::new();
    for name in json_strings(&case.0["hdrs"])
        .iter()
        .map(|name| name.to_lowercase())
    {
        if lenient && name != "content-md5" {
            continue;
        }
        let (wanted, got) = (
            recorded.header(&name),
            response.headers.get(&name).map(String::as_str),
        );
        // `Last-Modified` always differs from the recorded value, even if it happened to be equal in all recordings.
        let masked = unstable.contains(&name) || name == "last-modified";
        let same = if masked {
            wanted.is_some() == got.is_some()
        } else {
            wanted == got
        };
        if !same {
            differences.push(format!("header {name}: {got:?} instead of {wanted:?}"));
        }
    }
    differences
}

type FlatJson = BTreeMap<String, (&'static str, Value)>;

fn diff_json(
    case: &Case,
    recorded: &RecordedResponse<'_>,
    json: &Value,
    level: &str,
    rigour: Strictness,
) -> Vec<String> {
    let lenient = rigour == Strictness::Lenient;
    let is_error = recorded.status() >= 400;
    let mut mask = json_strings(&case.0["mask"]);
    let (mut wanted, mut got) = (
        compared_body_part(case, &recorded.0["body"]),
        compared_body_part(case, json),
    );
    if case.0["unordered"].as_bool() == Some(true) {
        (wanted, got) = (sort_arrays(&wanted, &mask, ""), sort_arrays(&got, &mask, ""));
    }
    mask.extend(recorded.string_list("unstable"));
    let (wanted, got) = (flatten_json(&wanted), flatten_json(&got));
    let mut differences = Vec::new();
    for (path, (kind, value)) in &wanted {
        let masked = is_masked(path, &mask);
        let Some((got_kind, got_value)) = got.get(path) else {
            let forgiven = masked || lenient && *kind == "null" || is_already_reported(path, &wanted, &got);
            if !forgiven {
                differences.push(format!("{path} is missing"));
            }
            continue;
        };
        let numbers = [*kind, *got_kind]
            .iter()
            .all(|kind| ["int", "float"].contains(kind));
        if kind != got_kind {
            let as_good = if masked {
                numbers || *kind == "null" || *got_kind == "null"
            } else {
                let null_text = ["null", "string"].contains(kind) && ["null", "string"].contains(got_kind);
                lenient && (numbers && value.as_f64() == got_value.as_f64() || is_error && null_text)
            };
            if !as_good {
                differences.push(format!("{path} is {got_kind} instead of {kind}"));
            }
            continue;
        }
        if masked || level == "shape" || value == got_value {
            continue;
        }
        let forgiven =
            is_error && (lenient && *kind == "string" || value.as_str().is_some_and(is_java_specific));
        if !forgiven {
            differences.push(format!("{path} is {got_value} instead of {value}"));
        }
    }
    if !lenient {
        for path in got.keys().filter(|path| !wanted.contains_key(*path)) {
            let parent = parent_path(path);
            if !is_masked(path, &mask) && wanted.get(parent).is_some_and(|(kind, _)| *kind == "object") {
                differences.push(format!("{path} is extra"));
            }
        }
    }
    differences
}

/// True if the difference follows from another one that is already reported: the length of an array, or a missing
/// parent.
fn is_already_reported(path: &str, wanted: &FlatJson, got: &FlatJson) -> bool {
    let in_array = wanted
        .get(parent_path(path))
        .is_some_and(|(kind, _)| *kind == "array");
    let below_missing = wanted.keys().any(|other| {
        other != "."
            && !got.contains_key(other)
            && path
                .strip_prefix(other.as_str())
                .is_some_and(|rest| rest.starts_with('/'))
    });
    in_array || below_missing
}

fn parent_path(path: &str) -> &str {
    match path.rsplit_once('/') {
        None | Some(("", _)) => ".",
        Some((parent, _)) => parent,
    }
}

/// Returns all values and containers by their paths.
fn flatten_json(value: &Value) -> FlatJson {
    fn add_json_value(value: &Value, path: &str, out: &mut FlatJson) {
        let here = if path.is_empty() {
            ".".to_owned()
        } else {
            path.to_owned()
        };
        let kind = match value {
            Value::Null => "null",
            Value::Bool(_) => "bool",
            Value::Number(number) if number.is_f64() => "float",
            Value::Number(_) => "int",
            Value::String(_) => "string",
            Value::Array(items) => {
                out.insert(here, ("array", items.len().into()));
                for (position, item) in items.iter().enumerate() {
                    add_json_value(item, &format!("{path}/{position}"), out);
                }
                return;
            }
            Value::Object(fields) => {
                out.insert(here, ("object", Value::Null));
                for (name, field) in fields {
                    add_json_value(field, &format!("{path}/{name}"), out);
                }
                return;
            }
        };
        out.insert(here, (kind, value.clone()));
    }
    let mut out = FlatJson::new();
    add_json_value(value, "", &mut out);
    out
}

/// Selects the part of the body to compare. With `pick`, these are the elements of one list that contain a given
/// string.
fn compared_body_part(case: &Case, body: &Value) -> Value {
    let mut body = body.clone();
    if let [key, text] = json_strings(&case.0["pick"]).as_slice()
        && let Some(items) = body.get_mut(key.as_str()).and_then(Value::as_array_mut)
    {
        items.retain(|item| item.to_string().contains(text.as_str()));
    }
    body
}

/// Sorts all arrays, so that their order does not matter. Masked values do not influence the sorting.
fn sort_arrays(value: &Value, mask: &[String], path: &str) -> Value {
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(name, field)| (name.clone(), sort_arrays(field, mask, &format!("{path}/{name}"))))
            .collect(),
        Value::Array(items) => {
            let path = format!("{path}/0");
            let mut items: Vec<Value> = items.iter().map(|item| sort_arrays(item, mask, &path)).collect();
            items.sort_by_key(|item| blank_masked_values(item, mask, &path).to_string());
            Value::Array(items)
        }
        other => other.clone(),
    }
}

fn blank_masked_values(value: &Value, mask: &[String], path: &str) -> Value {
    if is_masked(path, mask) {
        return Value::Null;
    }
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(name, field)| {
                (
                    name.clone(),
                    blank_masked_values(field, mask, &format!("{path}/{name}")),
                )
            })
            .collect(),
        Value::Array(items) => items
            .iter()
            .map(|item| blank_masked_values(item, mask, &format!("{path}/0")))
            .collect(),
        other => other.clone(),
    }
}

/// True if a mask covers the path. `*` stands for one level and `**` for any number of levels. A mask also covers
/// everything below it.
fn is_masked(path: &str, masks: &[String]) -> bool {
    let path: Vec<&str> = path.split('/').collect();
    masks
        .iter()
        .any(|mask| mask_covers_path(&mask.split('/').collect::<Vec<_>>(), &path))
}

fn mask_covers_path(mask: &[&str], path: &[&str]) -> bool {
    match (mask, path) {
        ([], _) => true,
        (["**", rest @ ..], _) => (0..=path.len()).any(|skip| mask_covers_path(rest, &path[skip..])),
        ([first, mask @ ..], [step, path @ ..]) => {
            (*first == "*" || first == step) && mask_covers_path(mask, path)
        }
        (_, []) => false,
    }
}

#[test]
fn masks_cover_nested_paths() {
    let masked = |path: &str, mask: &str| is_masked(path, &[mask.to_owned()]);
    assert!(masked("/a/b", "/a/b"));
    assert!(masked("/a/b/c", "/a/b"));
    assert!(masked("/a/3/id", "/a/*/id"));
    assert!(masked("/a/b/c/id", "/**/id"));
    assert!(!masked("/a/b", "/a/bc"));
    assert!(!masked("/a", "/a/b"));
}
