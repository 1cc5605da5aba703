//! `proto::json_weight`: the estimate that limits the JSON of requests.
//!
//! * The weight of valid JSON is at least that of the parsed value, so no text hides values from the limit.
//! * The weight does not depend on what strings contain.

use proto::json_weight::{CONTAINER_WEIGHT, WEIGHT_MAX, weigh};
use serde_json::{Value, json};

/// Compares the weight of a text with that of its parsed value.
pub fn check(data: &[u8]) {
    let weight = weigh(data);
    if weight > WEIGHT_MAX {
        return;
    }
    assert!(weight <= data.len() * CONTAINER_WEIGHT);

    let text = format!("a{}", String::from_utf8_lossy(data));
    let with_strings = json!([&text, {text.as_str(): &text}]).to_string();
    assert_eq!(weigh(with_strings.as_bytes()), 2 * CONTAINER_WEIGHT + 1);

    if let Ok(value) = serde_json::from_slice::<Value>(data) {
        // A duplicate field is parsed and then dropped, so only the canonical text has exactly this weight.
        assert_eq!(weigh(value.to_string().as_bytes()), parsed_weight(&value));
        assert!(weight >= parsed_weight(&value));
    }
}

fn parsed_weight(value: &Value) -> usize {
    let children: Vec<&Value> = match value {
        Value::Array(items) => items.iter().collect(),
        Value::Object(fields) => fields.values().collect(),
        _ => return 0,
    };
    let commas = children.len().saturating_sub(1);
    CONTAINER_WEIGHT + commas + children.into_iter().map(parsed_weight).sum::<usize>()
}

/// Texts with nesting, and with JSON syntax inside strings.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let seeds = [
        ("seed-nested", r#" {"changes":[{},{"a":[1,2,[null]]}],"b":true}"#),
        ("seed-strings", r#"["a,b","\\",["\"[{"],{"\u0022,":"]"}]"#),
    ];
    seeds.map(|(name, text)| (name.to_owned(), text.into())).into()
}
