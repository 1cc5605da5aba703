//! Checks that docs/openapi.json describes every route. It is generated from the route table, and from the requests and
//! responses of `tests/server/conformance.rs`. `REWRITE=1 cargo test --test project openapi` updates it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use rnacos::http::routes::{Access, Route, Verb};
use rnacos::http::table::ROUTES;
use serde_json::{Value, json};

/// Recorded requests and their responses.
const SUITES: &[(&str, &str)] = &[
    (
        include_str!("../suites/oracle/cases_base.json"),
        include_str!("../suites/oracle/oracle_base.json"),
    ),
    (
        include_str!("../suites/oracle/cases_v3.json"),
        include_str!("../suites/oracle/oracle_v3.json"),
    ),
    (
        include_str!("../suites/oracle/cases_v3console.json"),
        include_str!("../suites/oracle/oracle_v3console.json"),
    ),
    (
        include_str!("../suites/oracle/cases_auth.json"),
        include_str!("../suites/oracle/oracle_auth.json"),
    ),
    (
        include_str!("../suites/oracle/cases_v3auth.json"),
        include_str!("../suites/oracle/oracle_v3auth.json"),
    ),
];

/// A recorded request to which this server gives the same response.
struct Exchange {
    method: String,
    path: String,
    names: BTreeSet<String>,
    status: u64,
    media: String,
    body: Value,
}

fn exchanges() -> Vec<Exchange> {
    let mut all = Vec::new();
    for (cases, answers) in SUITES {
        let cases: Vec<Value> = serde_json::from_str(cases).expect("cases");
        let answers: Value = serde_json::from_str(answers).expect("answers");
        for case in cases {
            let answer = &answers["answers"][case["name"].as_str().expect("a name")];
            let Some(status) = answer["status"].as_u64().filter(|_| !case["quirk"].is_string()) else {
                continue;
            };
            let parts = ["q", "form", "fields"].into_iter();
            let names = parts.filter_map(|part| case[part].as_object());
            let names = names.flat_map(|part| part.keys().cloned());
            all.push(Exchange {
                method: case["method"].as_str().unwrap_or("GET").to_owned(),
                path: case["path"].as_str().expect("a path").to_owned(),
                // The token is described once for all routes.
                names: names.filter(|name| name != "accessToken").collect(),
                status,
                media: answer["ctype"].as_str().unwrap_or_default().to_owned(),
                body: answer["body"].clone(),
            });
        }
    }
    all
}

fn matches_route(route: &Route, exchange: &Exchange) -> bool {
    let path = exchange.path.split('?').next().unwrap_or_default();
    let (mut wanted, mut found) = (route.path.split('/'), path.split('/'));
    let agree = |(wanted, found): (&str, &str)| wanted == found || wanted.starts_with('{');
    exchange.method == route.verb.as_str()
        && route.path.split('/').count() == path.split('/').count()
        && (&mut wanted).zip(&mut found).all(agree)
}

/// Infers a schema that matches all these values.
fn schema(values: &[&Value]) -> Value {
    let mut kinds = BTreeSet::new();
    let (mut fields, mut items, mut has_other_names) =
        (BTreeMap::<&str, Vec<&Value>>::new(), Vec::new(), false);
    for value in values {
        kinds.insert(match value {
            Value::Null => "null",
            Value::Bool(_) => "boolean",
            Value::Number(number) if number.is_f64() => "number",
            Value::Number(_) => "integer",
            Value::String(_) => "string",
            Value::Array(list) => {
                items.extend(list);
                "array"
            }
            Value::Object(object) => {
                for (name, value) in object {
                    // User-defined keys are not field names.
                    let is_field = name
                        .chars()
                        .all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-');
                    has_other_names |= !is_field;
                    if is_field {
                        fields.entry(name).or_default().push(value);
                    }
                }
                "object"
            }
        });
    }
    let kinds: Vec<_> = kinds.into_iter().collect();
    let mut schema = match &*kinds {
        [] => json!({}),
        [only] => json!({ "type": only }),
        several => json!({ "type": several }),
    };
    if !fields.is_empty() && !has_other_names {
        let fields = fields
            .iter()
            .map(|(name, values)| ((*name).to_owned(), self::schema(values)));
        schema["properties"] = Value::Object(fields.collect());
    }
    if !items.is_empty() {
        schema["items"] = self::schema(&items);
    }
    schema
}

fn operation(route: &Route, exchanges: &[Exchange]) -> Value {
    let seen: Vec<_> = exchanges
        .iter()
        .filter(|exchange| matches_route(route, exchange))
        .collect();
    let names: BTreeSet<_> = seen.iter().flat_map(|exchange| &exchange.names).collect();
    let has_form = matches!(route.verb, Verb::Post | Verb::Put | Verb::Patch);
    let texts = |name: &&String| ((**name).clone(), json!({"type": "string"}));
    let mut parameters: Vec<Value> = Vec::new();
    if route.path.contains("{key}") {
        parameters.push(json!({"name": "key", "in": "path", "required": true, "schema": {"type": "string"}}));
    }
    if !has_form {
        let in_query = |name: &&String| json!({"name": name, "in": "query", "schema": {"type": "string"}});
        parameters.extend(names.iter().map(in_query));
    }
    let mut responses = BTreeMap::new();
    for exchange in &seen {
        responses
            .entry(exchange.status)
            .or_insert_with(Vec::new)
            .push(exchange);
    }
    let responses = responses.into_iter().map(|(status, exchanges)| {
        let media: BTreeSet<_> = exchanges.iter().map(|exchange| &exchange.media).collect();
        let content = media.iter().filter(|media| !media.is_empty()).map(|media| {
            let bodies = exchanges.iter().filter(|exchange| exchange.media == ***media);
            let bodies: Vec<_> = bodies.map(|exchange| &exchange.body).collect();
            ((**media).clone(), json!({ "schema": schema(&bodies) }))
        });
        let content: serde_json::Map<String, Value> = content.collect();
        let description = if status < 400 {
            "Done."
        } else {
            "Refused; the body says why."
        };
        (
            status.to_string(),
            json!({"description": description, "content": content}),
        )
    });
    let mut responses: serde_json::Map<String, Value> = responses.collect();
    if responses.is_empty() {
        responses.insert("default".to_owned(), json!({"description": "See docs/api.md."}));
    }
    let area = route
        .path
        .split('/')
        .skip(1)
        .take(2)
        .collect::<Vec<_>>()
        .join("/");
    let mut operation = json!({
        "tags": [area],
        "description": format!("Needs: {:?}", route.access),
        "parameters": parameters,
        "responses": responses,
    });
    if has_form && !names.is_empty() {
        let properties: serde_json::Map<String, Value> = names.iter().map(texts).collect();
        let form = json!({"schema": {"type": "object", "properties": properties}});
        operation["requestBody"] = json!({"content": {"application/x-www-form-urlencoded": form}});
    }
    if route.access == Access::Open {
        operation["security"] = json!([]);
    }
    operation
}

/// Generates the document with one path per line, so that diffs are easy to review.
fn document() -> String {
    let exchanges = exchanges();
    let mut paths = BTreeMap::<&str, serde_json::Map<String, Value>>::new();
    for route in ROUTES.iter() {
        let verb = route.verb.as_str().to_ascii_lowercase();
        let operations = paths.entry(route.path).or_default();
        operations.insert(verb, operation(route, &exchanges));
    }
    let paths = paths.iter().map(|(path, operations)| {
        let operations = serde_json::to_string(operations).expect("JSON");
        format!("{}:{operations}", json!(path))
    });
    let info = json!({"title": "rnacos", "version": env!("CARGO_PKG_VERSION")});
    let schemes = json!({
        "token": {"type": "apiKey", "in": "query", "name": "accessToken"},
        "bearer": {"type": "http", "scheme": "bearer"},
        "basic": {"type": "http", "scheme": "basic"},
    });
    format!(
        "{{\"openapi\":\"3.1.0\",\n\"info\":{info},\n\"servers\":[{{\"url\":\"/nacos\"}}],\n\
         \"security\":[{{\"token\":[]}},{{\"bearer\":[]}},{{\"basic\":[]}}],\n\
         \"components\":{{\"securitySchemes\":{schemes}}},\n\"paths\":{{\n{}\n}}}}\n",
        paths.collect::<Vec<_>>().join(",\n")
    )
}

#[test]
fn openapi_document_is_up_to_date() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/openapi.json");
    let wanted = document();
    let read: Value = serde_json::from_str(&wanted).expect("JSON");
    let paths: BTreeSet<_> = ROUTES.iter().map(|route| route.path).collect();
    assert_eq!(read["paths"].as_object().expect("paths").len(), paths.len());
    if std::env::var_os("REWRITE").is_some() {
        fs::write(&path, &wanted).expect("docs/openapi.json can be written");
        return;
    }
    assert!(
        fs::read_to_string(&path).is_ok_and(|text| text == wanted),
        "docs/openapi.json is not up to date: REWRITE=1 cargo test --test project openapi"
    );
}
