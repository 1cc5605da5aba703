//! Derives the schemas of the described operations, in a form that client generators understand.

use std::collections::BTreeMap;

use domain::api::parameters::SchemaFn;
use rnacos_http::openapi::{self, Response};
use rnacos_http::route_table;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

const SCHEMA_REF_PREFIX: &str = "#/components/schemas/";

/// The schemas of all types in requests and responses. A type can have two schemas, because a field with a
/// default is optional in a request but always present in a response.
pub(super) struct Schemas {
    components: BTreeMap<String, Value>,
    requests: SchemaSet,
    responses: SchemaSet,
}

/// The schemas of either all request types or all response types.
struct SchemaSet {
    /// Generator that holds the definitions of all types in this set.
    generator: SchemaGenerator,
    /// OpenAPI component name for each of the generator's definitions.
    names: BTreeMap<String, String>,
}

impl Schemas {
    pub(super) fn derive() -> Schemas {
        let responses = route_table::operations().filter_map(|own| match own.response {
            Response::Json(schema) | Response::JsonLines(schema) => Some(schema),
            Response::Media(_) | Response::Redirect => None,
        });
        let responses = responses.chain(route_table::nacos_responses().map(|response| response.schema));
        let responses = SchemaSet::new(SchemaSettings::draft2020_12().for_serialize(), responses);
        let requests = route_table::operations().flat_map(|own| {
            own.parameters()
                .into_iter()
                .map(|it| it.schema)
                .chain(own.body.iter().copied())
        });
        let mut requests = SchemaSet::new(SchemaSettings::draft2020_12().for_deserialize(), requests);
        let mut components: BTreeMap<_, _> = responses.components().collect();
        components.insert(
            "ErrorResponse".to_owned(),
            responses.schema(openapi::error_schema),
        );
        for (definition, name) in &mut requests.names {
            let is_object = requests.generator.definitions()[definition]
                .get("properties")
                .is_some();
            if is_object && components.contains_key(name) {
                name.push_str("Input");
            }
        }
        for (name, schema) in requests.components() {
            let known = components.entry(name.clone()).or_insert_with(|| schema.clone());
            assert_eq!(*known, schema, "two types are named {name}");
        }
        extract_variants(&mut components);
        Schemas {
            components,
            requests,
            responses,
        }
    }

    /// The components that are referenced by these paths or by another component. The others were inlined.
    pub(super) fn components(&self, paths: &Value) -> impl Iterator<Item = (&String, &Value)> + use<'_> {
        let text = json!([paths, self.components]).to_string();
        self.components
            .iter()
            .filter(move |(name, _)| text.contains(&format!("{SCHEMA_REF_PREFIX}{name}\"")))
    }

    pub(super) fn request_schema(&self, schema: SchemaFn) -> Value {
        self.requests.schema(schema)
    }

    pub(super) fn response_schema(&self, schema: SchemaFn) -> Value {
        self.responses.schema(schema)
    }
}

impl SchemaSet {
    fn new(settings: SchemaSettings, roots: impl Iterator<Item = SchemaFn>) -> SchemaSet {
        let mut generator = settings.into_generator();
        for root in roots {
            root(&mut generator);
        }
        let mut names = BTreeMap::new();
        for definition in generator.definitions().keys() {
            let name = definition.replace("Array_of_", "").replace("Json", "");
            // schemars appends a number to duplicate type names.
            let is_unique =
                !name.ends_with(|c: char| c.is_ascii_digit()) && !names.values().any(|it| *it == name);
            assert!(
                is_unique,
                "two types are named like {name}: add `schemars(rename)` to one"
            );
            names.insert(definition.clone(), name);
        }
        SchemaSet { generator, names }
    }

    fn components(&self) -> impl Iterator<Item = (String, Value)> {
        let definitions = self.generator.definitions().iter();
        definitions
            .map(|(definition, schema)| (self.names[definition].clone(), self.simplify(schema.clone())))
    }

    fn schema(&self, schema: SchemaFn) -> Value {
        let mut schema = self.simplify(schema(&mut self.generator.clone()).into());
        // Drop the descriptions of the response envelope, which would be repeated in every operation.
        if schema["properties"].get("code").is_some() {
            visit_schemas(&mut schema, &mut |part| drop(part.remove("description")));
        }
        schema
    }

    fn simplify(&self, mut schema: Value) -> Value {
        visit_schemas(&mut schema, &mut |part| {
            self.inline_tagged_variant(part);
            merge_flattened_enum(part);
            merge_consts_into_enum(part);
            // Remove defaults: generated clients would send them, and override the defaults of a newer
            // server.
            part.remove("default");
            if let Some(Value::String(text)) = part.get_mut("description") {
                *text = text
                    .replace('\n', " ")
                    .replace("[`", "`")
                    .replace("`]", "`")
                    .replace("`None`", "null");
            }
            if let Some(Value::String(target)) = part.get_mut("$ref") {
                *target = format!(
                    "{SCHEMA_REF_PREFIX}{}",
                    self.names[target.trim_start_matches("#/$defs/")]
                );
            }
        });
        schema
    }

    /// Inlines a variant of an internally tagged enum. Its schema is a reference plus the tag property, which client
    /// generators would drop.
    fn inline_tagged_variant(&self, part: &mut Map<String, Value>) {
        if part.contains_key("properties")
            && let Some(Value::String(target)) = part.remove("$ref")
        {
            add_fields(
                part,
                &self.generator.definitions()[target.trim_start_matches("#/$defs/")],
            );
        }
    }
}

/// Gives each variant of an internally tagged enum a component, so that generated classes are named after the tags.
fn extract_variants(components: &mut BTreeMap<String, Value>) {
    let mut extracted = Vec::new();
    for (name, schema) in components.iter_mut() {
        for variant in schema
            .get_mut("oneOf")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            let mut fields = variant["properties"]
                .as_object()
                .into_iter()
                .flat_map(Map::values);
            if let Some(tag) = fields.find_map(|field| field["const"].as_str()) {
                let name = format!("{name}{}{}", tag[..1].to_ascii_uppercase(), &tag[1..]);
                let reference = json!({"$ref": format!("{SCHEMA_REF_PREFIX}{name}")});
                extracted.push((name, std::mem::replace(variant, reference)));
            }
        }
    }
    components.extend(extracted);
}

/// Moves the fields of a struct into each variant of its flattened enum, because client generators do not support a
/// schema with both fields and variants.
fn merge_flattened_enum(part: &mut Map<String, Value>) {
    if part.contains_key("properties") && part.contains_key("oneOf") {
        let shared = json!({"properties": part.remove("properties"), "required": part.remove("required")});
        part.remove("type");
        for variant in part["oneOf"].as_array_mut().expect("variants") {
            add_fields(variant.as_object_mut().expect("a variant"), &shared);
        }
    }
}

fn add_fields(target: &mut Map<String, Value>, source: &Value) {
    let properties = target
        .entry("properties")
        .or_insert(json!({}))
        .as_object_mut()
        .expect("properties");
    properties.extend(source["properties"].as_object().cloned().unwrap_or_default());
    let required = target
        .entry("required")
        .or_insert(json!([]))
        .as_array_mut()
        .expect("names");
    required.extend(source["required"].as_array().cloned().unwrap_or_default());
}

/// Turns the alternatives of an enum with documented variants into a plain `enum`.
fn merge_consts_into_enum(part: &mut Map<String, Value>) {
    let Some(Value::Array(variants)) = part.get("oneOf") else {
        return;
    };
    if variants.iter().any(|variant| variant["type"] != "string") {
        return;
    }
    let mut description = part
        .get("description")
        .and_then(Value::as_str)
        .unwrap_or_default()
        .to_owned();
    let mut values = Vec::new();
    for variant in variants {
        values.extend(
            variant
                .get("const")
                .into_iter()
                .chain(variant["enum"].as_array().into_iter().flatten())
                .cloned(),
        );
        if let (Some(value), Some(meaning)) = (variant["const"].as_str(), variant["description"].as_str()) {
            description.push_str(&format!(" `{value}`: {meaning}"));
        }
    }
    let merged = [
        ("type", json!("string")),
        ("enum", json!(values)),
        ("description", json!(description.trim())),
    ];
    *part = merged
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect();
}

/// Calls `change` for a schema, and then for each schema in it.
pub(super) fn visit_schemas(schema: &mut Value, change: &mut impl FnMut(&mut Map<String, Value>)) {
    let Value::Object(part) = schema else { return };
    change(part);
    for (keyword, value) in part {
        match (keyword.as_str(), value) {
            ("properties" | "patternProperties", Value::Object(all)) => {
                all.values_mut().for_each(|it| visit_schemas(it, change))
            }
            ("oneOf" | "anyOf" | "allOf" | "prefixItems", Value::Array(all)) => {
                all.iter_mut().for_each(|it| visit_schemas(it, change))
            }
            ("items" | "additionalProperties" | "contentSchema", one) => visit_schemas(one, change),
            _ => {}
        }
    }
}
