//! Renders the operations that `rnacos_http::openapi` describes.

use domain::api::parameters::{Parameter, Presence};
use rnacos_http::openapi::{Operation, Response};
use rnacos_http::routes::{Route, Verb};
use serde_json::{Map, Value, json};

use super::schemas::Schemas;

pub(super) const FORM_MEDIA_TYPE: &str = "application/x-www-form-urlencoded";
pub(super) const MULTIPART_MEDIA_TYPE: &str = "multipart/form-data";

pub(super) fn render_operation(route: &Route, own: &Operation, schemas: &Schemas) -> Value {
    let mut operation = json!({
        "operationId": own.id,
        "tags": [operation_tag(own.path)],
        "description": format!("{} Access class: {:?}.", own.description.concat().trim(), route.access),
        "parameters": [],
        "responses": render_responses(own, schemas),
    });
    let listed: Vec<_> = own
        .parameters()
        .into_iter()
        .filter(|it| it.presence != Presence::Hidden)
        .collect();
    // Use a form body, because parameters can contain passwords, which do not belong in a URL.
    let has_form = matches!(own.method, Verb::Post | Verb::Put) && own.body.is_empty() && !listed.is_empty();
    if has_form {
        let has_upload = listed.iter().any(|it| it.presence == Presence::Upload);
        let media = if has_upload {
            MULTIPART_MEDIA_TYPE
        } else {
            FORM_MEDIA_TYPE
        };
        operation["requestBody"] =
            json!({"required": true, "content": {media: render_form(&listed, schemas)}});
    } else {
        let in_query = |it: &&Parameter| {
            json!({
                "name": it.name,
                "in": "query",
                "required": it.presence == Presence::Required,
                "description": it.description,
                "schema": schemas.request_schema(it.schema),
            })
        };
        operation["parameters"] = listed.iter().map(in_query).collect();
    }
    if let [body] = own.body {
        let content = json!({"application/json": {"schema": schemas.request_schema(*body)}});
        operation["requestBody"] = json!({"required": true, "content": content});
    }
    operation
}

/// Returns the OpenAPI tag of a path: the segment after `/v3/…/rnacos`, such as `proposals`.
fn operation_tag(path: &str) -> &str {
    match path.split('/').collect::<Vec<_>>()[1..] {
        ["v3", _, "rnacos", topic, ..] => topic,
        ["v3", "auth", ..] => "access",
        _ => "r-nacos",
    }
}

fn render_form(listed: &[&Parameter], schemas: &Schemas) -> Value {
    let mut properties = Map::new();
    for it in listed {
        let mut schema = match it.presence {
            Presence::Upload => json!({"type": "string", "format": "binary"}),
            _ => schemas.request_schema(it.schema),
        };
        schema["description"] = it.description.into();
        properties.insert(it.name.to_owned(), schema);
    }
    let required = listed.iter().filter(|it| it.presence == Presence::Required);
    let required: Vec<_> = required.map(|it| it.name).collect();
    json!({"schema": {"type": "object", "properties": properties, "required": required}})
}

fn render_responses(own: &Operation, schemas: &Schemas) -> Value {
    let with = |description: &str, media: &str, schema: Value| json!({"description": description, "content": {media: {"schema": schema}}});
    let text = || json!({"type": "string"});
    let mut responses = match own.response {
        Response::Json(schema) => {
            json!({"200": with("Success.", "application/json", schemas.response_schema(schema))})
        }
        Response::Media(media) if media.starts_with("text/") => {
            json!({"200": with("Success.", media, text())})
        }
        Response::Media(media @ "application/octet-stream") => {
            json!({"200": with("Success.", media, json!({"type": "string", "format": "binary"}))})
        }
        Response::Media(media) => json!({"200": {"description": format!("A file of type {media}.")}}),
        // OpenAPI 3.1 cannot describe a sequence of JSON values.
        Response::JsonLines(schema) => json!({"200": {
            "description": "One JSON object on each line (application/x-ndjson), as in `x-itemSchema`.",
            "x-itemSchema": schemas.response_schema(schema),
        }}),
        Response::Redirect => json!({"302": {"description": "A redirect to the console."}}),
    };
    let coded = with(
        "An error.",
        "application/json",
        json!({"$ref": "#/components/schemas/ErrorResponse"}),
    );
    let plain = with("An error.", "text/plain", text());
    match own.path {
        // As in Nacos, a failed login is reported as text.
        "/v3/auth/user/login" => (responses["400"], responses["default"]) = (coded, plain),
        path if path.starts_with("/v3/") => responses["default"] = coded,
        _ => responses["default"] = plain,
    }
    responses
}
