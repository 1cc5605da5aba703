//! The types that a parameter can have.

use std::borrow::Cow;
use std::fmt::Display;
use std::marker::PhantomData;
use std::ops::Deref;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use super::{ParameterSource, Presence};

/// The type of a parameter. Its default is the value of a missing optional parameter.
pub trait ParameterValue: Default {
    /// The type whose schema describes the parameter.
    type Schema: JsonSchema;

    /// Parses a parameter; `None` if the request does not have it.
    fn read<Source: ParameterSource>(
        source: &Source,
        name: &'static str,
        presence: Presence,
    ) -> Result<Option<Self>, Source::Error>;

    /// The text in a request; `None` omits the parameter.
    fn to_text(&self) -> Option<String>;

    /// Like `read`, and applies the rule for a missing parameter.
    fn read_field<Source: ParameterSource>(
        source: &Source,
        name: &'static str,
        presence: Presence,
    ) -> Result<Self, Source::Error> {
        match Self::read(source, name, presence)? {
            Some(value) => Ok(value),
            None if presence == Presence::Required => Err(Source::missing(name)),
            None => Ok(Self::default()),
        }
    }

    /// Appends the parameter to those of a request, unless it is omitted.
    fn encode_field(&self, name: &'static str, pairs: &mut Vec<(&'static str, String)>) {
        if let Some(text) = self.to_text() {
            pairs.push((name, text));
        }
    }
}

impl ParameterValue for String {
    type Schema = String;

    fn read<Source: ParameterSource>(
        source: &Source,
        name: &'static str,
        _presence: Presence,
    ) -> Result<Option<Self>, Source::Error> {
        Ok(source.text(name).map(str::to_owned))
    }

    fn to_text(&self) -> Option<String> {
        Some(self.clone())
    }
}

impl ParameterValue for bool {
    type Schema = bool;

    fn read<Source: ParameterSource>(
        source: &Source,
        name: &'static str,
        _presence: Presence,
    ) -> Result<Option<Self>, Source::Error> {
        source.flag(name)
    }

    fn to_text(&self) -> Option<String> {
        Some(self.to_string())
    }
}

/// A comma-separated list. An empty one counts as missing.
impl ParameterValue for Vec<String> {
    type Schema = String;

    fn read<Source: ParameterSource>(
        source: &Source,
        name: &'static str,
        _presence: Presence,
    ) -> Result<Option<Self>, Source::Error> {
        Ok(Some(source.list(name)).filter(|list| !list.is_empty()))
    }

    fn to_text(&self) -> Option<String> {
        Some(self.join(","))
    }
}

/// A parameter whose handler distinguishes a missing value from all others.
impl<T: ParameterValue> ParameterValue for Option<T> {
    type Schema = T::Schema;

    fn read<Source: ParameterSource>(
        source: &Source,
        name: &'static str,
        _presence: Presence,
    ) -> Result<Option<Self>, Source::Error> {
        T::read(source, name, Presence::Optional).map(Some)
    }

    fn to_text(&self) -> Option<String> {
        self.as_ref().and_then(T::to_text)
    }
}

/// An uploaded file, which the handler takes from the request.
impl ParameterValue for () {
    type Schema = String;

    fn read<Source: ParameterSource>(
        _source: &Source,
        _name: &'static str,
        _presence: Presence,
    ) -> Result<Option<Self>, Source::Error> {
        Ok(None)
    }

    fn to_text(&self) -> Option<String> {
        None
    }
}

/// Implements [`ParameterValue`] for integer types. Each has the Java type name that Nacos shows in an error message.
macro_rules! integer_values {
    ($($type:ty => $kind:literal),*) => {$(
        impl ParameterValue for $type {
            type Schema = $type;

            fn read<Source: ParameterSource>(
                source: &Source,
                name: &'static str,
                presence: Presence,
            ) -> Result<Option<Self>, Source::Error> {
                source.number(name, $kind, presence)
            }

            fn to_text(&self) -> Option<String> {
                Some(self.to_string())
            }
        }
    )*};
}
integer_values!(u8 => "int", u32 => "int", u64 => "long", i64 => "long");

/// The text of a value of type `T`. The handler parses it, because it has its own error message or needs the value only
/// for some requests.
pub struct Text<T>(String, PhantomData<fn() -> T>);

/// The text of a value of type `T`, encoded as JSON.
pub type JsonText<T> = Text<JsonEncoded<T>>;

impl<T> Text<T> {
    /// Formats a value, which the server validates.
    pub fn new(value: impl Display) -> Text<T> {
        Text(value.to_string(), PhantomData)
    }
}

impl<T> Default for Text<T> {
    fn default() -> Text<T> {
        Text(String::new(), PhantomData)
    }
}

impl<T> Deref for Text<T> {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl<T: JsonSchema> ParameterValue for Text<T> {
    type Schema = T;

    fn read<Source: ParameterSource>(
        source: &Source,
        name: &'static str,
        _presence: Presence,
    ) -> Result<Option<Self>, Source::Error> {
        Ok(source.text(name).map(Text::new))
    }

    fn to_text(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

/// The schema of a string that contains `T` as JSON.
pub struct JsonEncoded<T>(PhantomData<T>);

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
