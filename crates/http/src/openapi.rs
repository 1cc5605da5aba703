//! Descriptions of the operations that Nacos does not have, from which a test generates docs/openapi.json.
//!
//! Schemas are derived from the types that handlers serialize and deserialize. Parameters are listed in the `openapi`
//! module of each topic, and a test compares these lists with the names that the handlers read. Only tests compile this
//! module: the server serves the generated file.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::sync::atomic::Ordering;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

pub use super::param_recorder::IS_RECORDING;
use super::param_recorder::ParameterRecorder;
use super::reply::ResultEnvelope;
use super::routes::{Call, Route, Verb};

/// Returns the schema of a type, and adds the definitions that it refers to.
pub type SchemaFn = fn(&mut SchemaGenerator) -> Schema;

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
    /// The operation's parameters, in groups that operations can share.
    pub parameters: &'static [&'static [Parameter]],
    /// The JSON body of the request, if there is one.
    pub body: &'static [SchemaFn],
    /// The response to a successful request.
    pub response: Response,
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

/// A parameter in the query or the form body.
#[derive(Debug)]
pub struct Parameter {
    /// Name of the parameter.
    pub name: &'static str,
    /// Whether the parameter is required.
    pub presence: Presence,
    /// Schema of the parameter's value.
    pub schema: SchemaFn,
    /// Description of the parameter in the OpenAPI document.
    pub description: &'static str,
}

/// Whether a request must have a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// Requests without the parameter are rejected.
    Required,
    /// The parameter has a default, or only some requests need it.
    Optional,
    /// The handler reads the parameter, but the OpenAPI document omits it: an alias, or a parameter without
    /// an effect on this route.
    Hidden,
    /// An optional file in a multipart form.
    Upload,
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

/// The type of a parameter whose value is `T`, encoded as JSON.
pub(super) struct JsonEncoded<T>(PhantomData<T>);

impl<T: JsonSchema> JsonSchema for JsonEncoded<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("Encoded{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let content = generator.subschema_for::<T>();
        json_schema!({"type": "string", "contentMediaType": "application/json", "contentSchema": content})
    }
}

/// The parameter names that an operation's handler has read so far in this process, even if the requests did not
/// include them.
pub fn recorded_parameter_names(operation: &Operation) -> BTreeSet<String> {
    ParameterRecorder::new(operation.method.as_str(), operation.path).names()
}

/// Starts recording the parameters of a route that has an OpenAPI description. Call it just before the
/// handler, because access control also reads parameters.
pub(super) fn record_parameters(mut call: Call<'_>) -> Call<'_> {
    if IS_RECORDING.load(Ordering::Relaxed) && requires_description(call.route) {
        call.params.recorder = ParameterRecorder::new(call.route.method.as_str(), call.route.path);
    }
    call
}

/// Defines parameters, one per line: presence, name, type and description.
macro_rules! parameters {
    ($($presence:ident $name:literal: $type:ty, $description:literal;)*) => {
        &[$($crate::openapi::Parameter {
            name: $name,
            presence: $crate::openapi::Presence::$presence,
            schema: schemars::SchemaGenerator::subschema_for::<$type>,
            description: $description,
        },)*]
    };
}
pub(super) use parameters;

/// Defines operations. Each has a doc comment, method, path, ID, the type of its JSON body in parentheses, shared
/// groups of parameters in brackets, its own parameters in braces, and its response.
macro_rules! operations {
    ($(
        $(#[doc = $line:literal])+
        $verb:ident $path:literal $id:ident $(($body:ty))? $([$($group:ident),+])? $({$($own:tt)+})? => $response:expr;
    )*) => {
        &[$($crate::openapi::Operation {
            method: $crate::routes::Verb::$verb,
            path: $path,
            id: stringify!($id),
            description: &[$($line),+],
            parameters: &[$($($group,)+)? $($crate::openapi::parameters!($($own)+))?],
            body: &[$(schemars::SchemaGenerator::subschema_for::<$body>)?],
            response: $response,
        },)*]
    };
}
pub(super) use operations;

/// Pagination in API v3.
#[rustfmt::skip]
pub(super) const PAGINATION_PARAMETERS: &[Parameter] = parameters! {
    Optional "pageNo": u32, "Page number, starting at 1.";
    Optional "pageSize": u32, "Number of items per page. The default is 100.";
};

/// The namespace parameter, for routes that parse it as part of a config key.
#[rustfmt::skip]
pub(super) const NAMESPACE_PARAMETERS: &[Parameter] = parameters! {
    Optional "namespaceId": String, "The namespace. The default is `public`.";
    Hidden "groupName": String, "Only validated.";
    Hidden "dataId": String, "Only validated.";
};

#[rustfmt::skip]
pub(super) const CONFIG_KEY_PARAMETERS: &[Parameter] = parameters! {
    Optional "namespaceId": String, "The namespace. The default is `public`.";
    Required "groupName": String, "The group.";
    Required "dataId": String, "The Data ID.";
};
