//! A client that builds its requests from the OpenAPI document, and checks requests and responses against it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use domain::api::parameters::Presence;
use rnacos_http::openapi::{Operation, Response};
use rnacos_http::route_table;
use serde_json::{Value, json};
use support::http::{HttpResponse, MULTIPART_CONTENT_TYPE, encode_form, encode_multipart, request};
use support::wait::wait_until;

use super::operations::{FORM_MEDIA_TYPE, MULTIPART_MEDIA_TYPE};
use super::schemas::visit_schemas;
use super::{DOCUMENT, path_template};

/// The operation whose response may be empty: it lists a service only 30 seconds after the service has lost its
/// instances. `tests/suites/openapi` covers that case.
const OPERATION_WITH_EMPTY_RESPONSE: &str = "listLostServices";

/// The route that needs the setup code from the log of a process. `/v3/auth/user/list` has rows of the same type.
const SETUP_ROUTE: &str = "/v3/auth/user/admin";

pub(super) struct ValidatingClient {
    pub(super) server: SocketAddr,
    /// Headers with the credentials.
    pub(super) headers: Vec<(&'static str, String)>,
    /// The value for a variable in a path.
    pub(super) path_variable: String,
    document: Value,
    validator: RefCell<Validator>,
    /// For each operation that has succeeded, whether any of its responses contained data.
    succeeded: BTreeMap<&'static str, bool>,
    /// Method and path of the routes of Nacos whose responses were validated.
    validated_nacos_routes: BTreeSet<(&'static str, &'static str)>,
    /// Operations and parameters for which an invalid request was sent.
    probed: BTreeSet<(&'static str, &'static str)>,
}

impl ValidatingClient {
    pub(super) fn new(server: SocketAddr) -> ValidatingClient {
        let document: Value = serde_json::from_str(&DOCUMENT).expect("JSON");
        ValidatingClient {
            server,
            headers: Vec::new(),
            path_variable: String::new(),
            validator: RefCell::new(Validator::new(&document)),
            document,
            succeeded: BTreeMap::new(),
            validated_nacos_routes: BTreeSet::new(),
            probed: BTreeSet::new(),
        }
    }

    /// Calls an operation, which must succeed, and returns its `data`. `params` is `a=1&b=2`, without percent-encoding.
    pub(super) async fn call(&mut self, id: &str, params: &str) -> Value {
        self.call_with_body(id, params, Value::Null).await
    }

    /// Like [`ValidatingClient::call`], with a JSON body.
    pub(super) async fn call_with_body(&mut self, id: &str, params: &str, body: Value) -> Value {
        let (own, params) = (find_operation(id), parse_params(params));
        self.check_request(own, &params, &body);
        self.check_invalid_parameters(own, &params, &body).await;
        let response = wait_until(id, async || {
            let response = self.send(own, &params, &body).await;
            if response.status == 503 {
                Err(response)
            } else {
                Ok(response)
            }
        })
        .await;
        assert!(response.status < 400, "{id}: {response:?}");
        let mut value = self.check_response(own, &response);
        let data = value.get_mut("data").map(Value::take).unwrap_or(value);
        *self.succeeded.entry(own.id).or_default() |= has_data(&data);
        data
    }

    /// Reads from a route that Nacos also has, validates the response and returns its `data`.
    pub(super) async fn get_from_nacos_route(&mut self, path: &'static str, params: &str) -> Value {
        let mut request = request(self.server, "GET", &format!("/nacos{path}"));
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        let response = request.query(&parse_params(params)).await;
        self.check_nacos_response("GET", path, &response)
    }

    /// Validates a successful response of a route that Nacos also has, and returns its `data`, which must not be empty.
    pub(super) fn check_nacos_response(
        &mut self,
        method: &'static str,
        path: &'static str,
        response: &HttpResponse,
    ) -> Value {
        assert_eq!(response.status, 200, "{path}: {response:?}");
        let mut value: Value = serde_json::from_str(&response.body).expect("JSON");
        assert!(has_data(&value["data"]), "{path}: {response:?}");

        let described = &self.document["paths"][path][method.to_ascii_lowercase()]["responses"]["200"];
        let schema = &described["content"]["application/json"]["schema"];
        if let Err(error) = self.validator.borrow_mut().validate(schema, &value) {
            panic!("{path}: {value}\n{error}");
        }
        self.validated_nacos_routes.insert((method, path));
        value["data"].take()
    }

    /// Repeats a call until its response contains data.
    pub(super) async fn call_until_non_empty(&mut self, id: &str, params: &str) -> Value {
        wait_until(id, async || Some(self.call(id, params).await).filter(has_data)).await
    }

    /// Calls an operation, which must fail with this status.
    pub(super) async fn call_expecting_error(&self, id: &str, params: &str, status: u16) {
        let response = self
            .send(find_operation(id), &parse_params(params), &Value::Null)
            .await;
        assert_eq!(response.status, status, "{id}: {response:?}");
        self.check_response(find_operation(id), &response);
    }

    /// Asserts that each operation has returned data.
    pub(super) fn assert_full_coverage(&self) {
        let mut wrong = Vec::new();
        for own in route_table::operations() {
            match self.succeeded.get(own.id) {
                None => wrong.push(format!("{}: add a call to responses.rs", own.id)),
                Some(false) if own.id != OPERATION_WITH_EMPTY_RESPONSE => {
                    wrong.push(format!("{}: all responses were empty", own.id))
                }
                Some(_) => {}
            }
        }
        for typed in route_table::nacos_responses().filter(|typed| typed.path != SETUP_ROUTE) {
            if !self
                .validated_nacos_routes
                .contains(&(typed.method.as_str(), typed.path))
            {
                wrong.push(format!("{}: add a call to nacos_responses.rs", typed.path));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }

    fn operation(&self, own: &Operation) -> &Value {
        &self.document["paths"][path_template(own.path).0][own.method.as_str().to_ascii_lowercase()]
    }

    fn parameter_schema(&self, own: &Operation, name: &str) -> &Value {
        let operation = self.operation(own);
        let mut in_query = operation["parameters"].as_array().expect("parameters").iter();
        let content = &operation["requestBody"]["content"];
        let in_form = &content
            .get(FORM_MEDIA_TYPE)
            .unwrap_or(&content[MULTIPART_MEDIA_TYPE])["schema"]["properties"][name];
        let schema = in_query
            .find(|it| it["name"] == name)
            .map_or(in_form, |it| &it["schema"]);
        assert!(schema.is_object(), "{} has no parameter {name}", own.id);
        schema
    }

    fn check_request(&self, own: &Operation, params: &[(&str, &str)], body: &Value) {
        for (name, text) in params {
            let schema = self.parameter_schema(own, name);
            let parsed = || serde_json::from_str(text).expect("JSON");
            match schema.get("contentSchema") {
                Some(content) => self.validate(own, content, &parsed()),
                None if is_integer_or_boolean(schema) => self.validate(own, schema, &parsed()),
                None => self.validate(own, schema, &json!(text)),
            }
        }
        if !body.is_null() {
            self.validate(
                own,
                &self.operation(own)["requestBody"]["content"]["application/json"]["schema"],
                body,
            );
        }
    }

    /// Checks that the server rejects a request if a required parameter is missing, or if a number or boolean
    /// is replaced with text.
    async fn check_invalid_parameters(
        &mut self,
        own: &'static Operation,
        params: &[(&str, &str)],
        body: &Value,
    ) {
        for it in own.parameters() {
            let others: Vec<_> = params
                .iter()
                .copied()
                .filter(|(name, _)| *name != it.name)
                .collect();
            let is_required = it.presence == Presence::Required;
            if others.len() == params.len() {
                assert!(!is_required, "{}: the request does not have {}", own.id, it.name);
                continue;
            }
            if !self.probed.insert((own.id, it.name)) {
                continue;
            }
            let mistyped = is_integer_or_boolean(self.parameter_schema(own, it.name))
                .then(|| [&others[..], &[(it.name, "x")]].concat());
            for invalid in mistyped.into_iter().chain(is_required.then_some(others)) {
                let response = self.send(own, &invalid, body).await;
                assert!(response.status >= 400, "{} accepts {invalid:?}", own.id);
                self.check_response(own, &response);
            }
        }
    }

    async fn send(&self, own: &Operation, params: &[(&str, &str)], body: &Value) -> HttpResponse {
        let path = own.path.replace("{key}", &self.path_variable);
        let mut request = request(self.server, own.method.as_str(), &format!("/nacos{path}"));
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        let content = &self.operation(own)["requestBody"]["content"];
        let request = match body {
            _ if content[FORM_MEDIA_TYPE].is_object() => request.form(&encode_form(params)),
            _ if content[MULTIPART_MEDIA_TYPE].is_object() => {
                request.body(MULTIPART_CONTENT_TYPE, encode_multipart(params, None))
            }
            Value::Null => request.query(params).form(""),
            body => request.query(params).json(body),
        };
        request.await
    }

    /// Validates a response, and returns its JSON value or its text.
    fn check_response(&self, own: &Operation, response: &HttpResponse) -> Value {
        let responses = &self.operation(own)["responses"];
        let error = (response.status >= 400).then_some(&responses["default"]);
        let described = responses.get(response.status.to_string()).or(error);
        let described = described.unwrap_or_else(|| panic!("{}: unexpected status: {response:?}", own.id));
        let media = response.header("content-type").unwrap_or_default();
        let media = media.split(';').next().unwrap_or_default();
        let parse = |text: &str| serde_json::from_str::<Value>(text).expect("JSON");
        if let Some(schema) = described.get("x-itemSchema") {
            assert_eq!(media, "application/x-ndjson");
            let lines = response.body.lines().map(parse).collect();
            self.validate(own, &json!({"type": "array", "items": schema}), &lines);
            return lines;
        }
        let Some(content) = described.get("content") else {
            let is_redirect = matches!(own.response, Response::Redirect);
            return json!(
                response
                    .header("location")
                    .filter(|_| is_redirect)
                    .unwrap_or(&response.body)
            );
        };
        assert!(
            content.get(media).is_some(),
            "{}: unexpected content type: {response:?}",
            own.id
        );
        let value = if media == "application/json" {
            parse(&response.body)
        } else {
            json!(response.body)
        };
        self.validate(own, &content[media]["schema"], &value);
        value
    }

    fn validate(&self, own: &Operation, schema: &Value, value: &Value) {
        if let Err(error) = self.validator.borrow_mut().validate(schema, value) {
            panic!("{}: {value}\n{error}", own.id);
        }
    }
}

/// Validates values against schemas of the document, and also rejects unknown fields.
struct Validator {
    compiler: boon::Compiler,
    schemas: boon::Schemas,
    /// Compiled schemas, keyed by their JSON. They are cached because compilation dominates the run time.
    compiled: BTreeMap<String, boon::SchemaIndex>,
}

impl Validator {
    fn new(document: &Value) -> Validator {
        let mut components = document["components"].clone();
        components["schemas"]
            .as_object_mut()
            .expect("schemas")
            .values_mut()
            .for_each(reject_unknown_fields);
        let mut compiler = boon::Compiler::new();
        compiler
            .add_resource("urn:document", json!({"components": components}))
            .expect("a resource");
        Validator {
            compiler,
            schemas: boon::Schemas::new(),
            compiled: BTreeMap::new(),
        }
    }

    fn validate(&mut self, schema: &Value, value: &Value) -> Result<(), String> {
        let location = format!("urn:schema:{}", self.compiled.len());
        let compiled = self
            .compiled
            .entry(schema.to_string())
            .or_insert_with_key(|text| {
                let mut root =
                    serde_json::from_str(&text.replace("#/components", "urn:document#/components"))
                        .expect("JSON");
                reject_unknown_fields(&mut root);
                self.compiler.add_resource(&location, root).expect("a resource");
                self.compiler
                    .compile(&location, &mut self.schemas)
                    .expect("a valid schema")
            });
        self.schemas
            .validate(value, *compiled)
            .map_err(|error| format!("{error:#}"))
    }
}

fn find_operation(id: &str) -> &'static Operation {
    route_table::operations()
        .find(|own| own.id == id)
        .unwrap_or_else(|| panic!("no operation {id}"))
}

fn parse_params(params: &str) -> Vec<(&str, &str)> {
    params
        .split('&')
        .filter_map(|pair| pair.split_once('='))
        .collect()
}

fn is_integer_or_boolean(schema: &Value) -> bool {
    schema["type"] == "integer" || schema["type"] == "boolean"
}

/// Makes a schema strict, so that the test detects undocumented fields. The published document allows unknown
/// fields for forward compatibility.
fn reject_unknown_fields(schema: &mut Value) {
    visit_schemas(schema, &mut |part| {
        if part.contains_key("properties") {
            part.entry("additionalProperties").or_insert(json!(false));
        }
    });
}

/// Whether a response contains data. False for null, an empty list and an empty page, which would also match a wrong
/// schema.
fn has_data(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => {
            let mut pages = fields
                .values()
                .chain([value])
                .filter_map(|it| it.get("pageItems"));
            pages.all(has_data)
        }
        _ => true,
    }
}
