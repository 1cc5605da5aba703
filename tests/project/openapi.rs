//! Checks that docs/openapi.json describes every route. It is generated from the route table. Operations that Nacos
//! also has are described from the requests and responses of `tests/server/conformance.rs`, and the others from
//! `rnacos_http::openapi`, like the responses that the web console reads.
//! `REWRITE=1 cargo test --workspace --test project openapi` updates it.

mod nacos_responses;
mod operations;
mod responses;
mod schemas;
mod validating_client;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use rnacos_http::openapi;
use rnacos_http::route_table::{self, ROUTES};
use rnacos_http::routes::{Route, RouteAccess, Verb};
use serde_json::{Value, json};

use schemas::Schemas;
use support::generated::assert_up_to_date;

/// Recorded requests and their responses.
const RECORDED_SUITES: &[(&str, &str)] = &[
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

/// A request and response recorded from Nacos that rnacos reproduces.
struct RecordedExchange {
    method: String,
    path: String,
    names: BTreeSet<String>,
    status: u64,
    media: String,
    body: Value,
}

fn recorded_exchanges() -> Vec<RecordedExchange> {
    let mut all = Vec::new();
    for (cases, responses) in RECORDED_SUITES {
        let cases: Vec<Value> = serde_json::from_str(cases).expect("cases");
        let responses: Value = serde_json::from_str(responses).expect("answers");
        for case in cases {
            let response = &responses["answers"][case["name"].as_str().expect("a name")];
            let Some(status) = response["status"].as_u64().filter(|_| !case["quirk"].is_string()) else {
                continue;
            };
            let parts = ["q", "form", "fields"].into_iter();
            let names = parts.filter_map(|part| case[part].as_object());
            let names = names.flat_map(|part| part.keys().cloned());
            all.push(RecordedExchange {
                method: case["method"].as_str().unwrap_or("GET").to_owned(),
                path: case["path"].as_str().expect("a path").to_owned(),
                // Omit `accessToken`, which the document describes once for all routes.
                names: names.filter(|name| name != "accessToken").collect(),
                status,
                media: response["ctype"].as_str().unwrap_or_default().to_owned(),
                body: response["body"].clone(),
            });
        }
    }
    all
}

fn matches_route(route: &Route, exchange: &RecordedExchange) -> bool {
    let path = exchange.path.split('?').next().unwrap_or_default();
    let (mut wanted, mut found) = (route.path.split('/'), path.split('/'));
    let agree = |(wanted, found): (&str, &str)| wanted == found || wanted.starts_with('{');
    exchange.method == route.method.as_str()
        && route.path.split('/').count() == path.split('/').count()
        && (&mut wanted).zip(&mut found).all(agree)
}

/// Infers a schema that matches all these values.
fn infer_schema(values: &[&Value]) -> Value {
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
            .map(|(name, values)| ((*name).to_owned(), self::infer_schema(values)));
        schema["properties"] = Value::Object(fields.collect());
    }
    if kinds.contains(&"array") {
        schema["items"] = self::infer_schema(&items);
    }
    schema
}

/// Describes an operation that Nacos also has.
fn describe_recorded_operation(route: &Route, exchanges: &[RecordedExchange]) -> Value {
    let seen: Vec<_> = exchanges
        .iter()
        .filter(|exchange| matches_route(route, exchange))
        .collect();
    let names: BTreeSet<_> = seen.iter().flat_map(|exchange| &exchange.names).collect();
    let has_form = matches!(route.method, Verb::Post | Verb::Put | Verb::Patch);
    let texts = |name: &&String| ((**name).clone(), json!({"type": "string"}));
    let mut parameters: Vec<Value> = Vec::new();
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
            ((**media).clone(), json!({ "schema": infer_schema(&bodies) }))
        });
        let content: serde_json::Map<String, Value> = content.collect();
        let description = if status < 400 {
            "Success."
        } else {
            "The request was rejected. The body contains the reason."
        };
        (
            status.to_string(),
            json!({"description": description, "content": content}),
        )
    });
    let mut responses: serde_json::Map<String, Value> = responses.collect();
    if responses.is_empty() {
        responses.insert(
            "default".to_owned(),
            json!({"description": "See docs/reference/http-api.md."}),
        );
    }
    let area = route
        .path
        .split('/')
        .skip(1)
        .take(2)
        .filter(|segment| !segment.is_empty() && !segment.starts_with('{'));
    let area = area.collect::<Vec<_>>().join("/");
    let mut operation = json!({
        "operationId": operation_id(route),
        "tags": [if area.is_empty() { "index.html" } else { &area }],
        "description": format!("Access class: {:?}.", route.access),
        "parameters": parameters,
        "responses": responses,
    });
    if has_form && !names.is_empty() {
        let properties: serde_json::Map<String, Value> = names.iter().map(texts).collect();
        let form = json!({"schema": {"type": "object", "properties": properties}});
        operation["requestBody"] = json!({"content": {"application/x-www-form-urlencoded": form}});
    }
    operation
}

/// An ID from method and path, such as `getV1CsConfigs`.
fn operation_id(route: &Route) -> String {
    let path = path_template(route.path).0.replace('{', "By/");
    let words = path
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty());
    let name: String = words
        .map(|word| word[..1].to_ascii_uppercase() + &word[1..])
        .collect();
    route.method.as_str().to_ascii_lowercase() + if name.is_empty() { "Root" } else { &name }
}

/// Names of path variables, keyed by the preceding path segment. The route table uses `{key}` for every variable, which
/// must not change because its paths are metric labels.
const PATH_VARIABLES: &[(&str, &str)] = &[
    ("agent-skills", "skill"),
    ("assets", "file"),
    ("namespaceId", "namespaceId"),
    ("registry", "namespaceId"),
    ("servers", "serverName"),
    ("service", "serviceName"),
    ("statuses", "key"),
    ("versions", "version"),
];

/// The path of a route in the document, and the names of its variables.
fn path_template(path: &str) -> (String, Vec<&'static str>) {
    let (mut template, mut names) = (path.to_owned(), Vec::new());
    for (before, segment) in path.split('/').zip(path.split('/').skip(1)) {
        if segment == "{key}" {
            let known = PATH_VARIABLES.iter().find(|(known, _)| *known == before);
            let (_, name) = known.unwrap_or_else(|| panic!("{path}: add `{before}` to PATH_VARIABLES"));
            assert!(!names.contains(name), "{path} has two variables named {name}");
            template = template.replace(&format!("/{before}/{{key}}"), &format!("/{before}/{{{name}}}"));
            names.push(*name);
        }
    }
    (template, names)
}

fn describe_operation(route: &Route, exchanges: &[RecordedExchange], schemas: &Schemas) -> Value {
    let own = route_table::operations().find(|own| (own.method, own.path) == (route.method, route.path));
    assert_eq!(
        own.is_some(),
        openapi::requires_description(route),
        "{:?} {}: a route that Nacos does not have must be declared with `extension_routes!`",
        route.method,
        route.path
    );
    let mut operation = match own {
        Some(own) => operations::render_operation(route, own, schemas),
        None => describe_recorded_operation(route, exchanges),
    };
    let typed = route_table::nacos_responses().find(|it| (it.method, it.path) == (route.method, route.path));
    if let Some(typed) = typed {
        operation["responses"]["200"] = json!({
            "description": "Success, if `code` is 0. As in Nacos, some errors also have this status, and other `data`.",
            "content": {"application/json": {"schema": schemas.response_schema(typed.schema)}},
        });
    }
    let variables = path_template(route.path).1.into_iter();
    let variables = variables
        .map(|name| json!({"name": name, "in": "path", "required": true, "schema": {"type": "string"}}));
    operation["parameters"]
        .as_array_mut()
        .expect("a list")
        .splice(..0, variables);
    if route.access == RouteAccess::Open {
        operation["security"] = json!([]);
    }
    operation
}

/// The expected content of docs/openapi.json.
static DOCUMENT: LazyLock<String> = LazyLock::new(generate_document);

/// Generates the document with one path or schema per line, so that diffs are easy to review.
fn generate_document() -> String {
    let (exchanges, derived) = (recorded_exchanges(), Schemas::derive());
    let mut paths = BTreeMap::<String, serde_json::Map<String, Value>>::new();
    for route in ROUTES.iter() {
        let verb = route.method.as_str().to_ascii_lowercase();
        let operations = paths.entry(path_template(route.path).0).or_default();
        operations.insert(verb, describe_operation(route, &exchanges, &derived));
    }
    let components = derived
        .components(&json!(paths))
        .map(|(name, schema)| format!("{}:{schema}", json!(name)));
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
         \"components\":{{\"securitySchemes\":{schemes},\"schemas\":{{\n{}\n}}}},\n\"paths\":{{\n{}\n}}}}\n",
        components.collect::<Vec<_>>().join(",\n"),
        paths.collect::<Vec<_>>().join(",\n")
    )
}

#[test]
fn openapi_document_is_up_to_date() {
    let wanted = DOCUMENT.as_str();
    let read: Value = serde_json::from_str(wanted).expect("JSON");
    let paths: BTreeSet<_> = ROUTES.iter().map(|route| route.path).collect();
    assert_eq!(read["paths"].as_object().expect("paths").len(), paths.len());
    assert_up_to_date("docs/openapi.json", wanted);
}

/// Client generators change the case of operation IDs, so IDs must be unique case-insensitively.
#[test]
fn operation_ids_are_unique() {
    let document: Value = serde_json::from_str(&DOCUMENT).expect("JSON");
    let mut seen = BTreeSet::new();
    for operations in document["paths"].as_object().expect("paths").values() {
        for operation in operations.as_object().expect("operations").values() {
            let id = operation["operationId"].as_str().expect("an ID");
            assert!(seen.insert(id.to_ascii_lowercase()), "{id} is used twice");
        }
    }
    assert_eq!(seen.len(), ROUTES.len());
}
