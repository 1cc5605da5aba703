//! Descriptions of the operations that Nacos does not have, from which a test generates docs/openapi.json.
//!
//! `extension_routes!` derives them from the rows of the route tables. The server does not use them: it serves the
//! generated file.

use schemars::{JsonSchema, Schema, SchemaGenerator};

use super::reply::ResultEnvelope;
use super::routes::{Route, Verb};
use domain::api::parameters::{Parameter, ParameterList, SchemaFn};

/// The OpenAPI description of a route.
#[derive(Debug)]
pub struct Operation {
    /// Method of the route.
    pub method: Verb,
    /// Path of the route.
    pub path: &'static str,
    /// The `operationId`. Generated clients name their functions after it, so it must not change.
    pub id: &'static str,
    /// Lines of the description.
    pub description: &'static [&'static str],
    /// The operation's parameters, if it has any.
    pub(super) parameters: &'static [ParameterList],
    /// The JSON body of the request, if there is one.
    pub body: &'static [SchemaFn],
    /// The response to a successful request.
    pub response: Response,
}

impl Operation {
    /// The parameters, in the order of their declaration.
    pub fn parameters(&self) -> Vec<&'static Parameter> {
        self.parameters.iter().flat_map(ParameterList::flatten).collect()
    }
}

/// The type of the response of a route that Nacos also has. It replaces the schema that is inferred from recorded
/// responses of Nacos, which lacks the fields that rnacos adds. The web console needs one for each response that it reads.
#[derive(Debug)]
pub struct NacosResponse {
    /// Method of the route.
    pub method: Verb,
    /// Path of the route.
    pub path: &'static str,
    /// Schema of the response to a successful request.
    pub schema: SchemaFn,
}

impl NacosResponse {
    /// Describes a JSON response in the API v3 envelope.
    pub(super) const fn v3<T: JsonSchema>(method: Verb, path: &'static str) -> NacosResponse {
        NacosResponse {
            method,
            path,
            schema: ResultEnvelope::<String, T>::json_schema,
        }
    }
}

/// The response to a successful request.
#[derive(Debug)]
pub enum Response {
    /// A JSON document.
    Json(SchemaFn),
    /// JSON Lines: one JSON value per line.
    JsonLines(SchemaFn),
    /// Content of this media type.
    Media(&'static str),
    /// A redirect with status 302.
    Redirect,
}

/// True for the routes that must have an OpenAPI description: those that Nacos does not have, and the login route
/// needed to call them.
pub fn requires_description(route: &Route) -> bool {
    route.path.contains("/rnacos") || route.path == "/v3/auth/user/login"
}

/// The schema of an error in API v3.
pub fn error_schema(generator: &mut SchemaGenerator) -> Schema {
    ResultEnvelope::<String, Option<String>>::json_schema(generator)
}

/// Describes a JSON response in the API v3 envelope.
pub(super) const fn v3_json<T: JsonSchema>() -> Response {
    Response::Json(ResultEnvelope::<String, T>::json_schema)
}

/// Describes a JSON response without an envelope.
pub(super) const fn json<T: JsonSchema>() -> Response {
    Response::Json(SchemaGenerator::subschema_for::<T>)
}

/// Describes a JSON Lines response.
pub(super) const fn json_lines<T: JsonSchema>() -> Response {
    Response::JsonLines(SchemaGenerator::subschema_for::<T>)
}
