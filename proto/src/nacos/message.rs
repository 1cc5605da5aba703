//! Macros that declare JSON messages.
//!
//! A declaration lists the fields with their JSON names. The macros turn it into a struct, and into code that reads
//! and writes it by rules that suit all SDKs:
//!
//! - *Reading is tolerant.* Unknown fields are skipped. A missing field or `null` leaves the default. If a field occurs
//!   twice, the last one wins, as in Java. A number may be given as a string, and a string as a number.
//! - *Writing is strict.* Every field is present, with `{}` and `[]` for empty ones. Only an `Option` without a value
//!   is omitted. `null` is never written.
//!
//! serde's derive macros cannot do this: they neither treat `null` as the default of a field, nor accept duplicate
//! fields.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Serialize;

/// A string in a message. It is borrowed from the received body, unless it contains escapes.
pub type Text<'a> = Cow<'a, str>;

/// A JSON object with string values, such as instance metadata, labels or headers.
pub type TextMap<'a> = BTreeMap<Text<'a>, Text<'a>>;

/// A message with a type name, which the envelope contains in `metadata.type`.
pub trait Message: Serialize {
    /// Simple name of the message, for example `ConfigQueryRequest`.
    const TYPE: &'static str;

    /// Upper estimate of the JSON size in bytes, which the encoder preallocates.
    fn json_size(&self) -> usize;
}

/// Methods common to all responses.
pub trait Response<'a>: Message + Sized {
    /// Creates a success response. Its other fields have their defaults.
    fn ok() -> Self;

    /// Creates a failure response (`resultCode` 500). Its other fields have their defaults.
    fn failure(error_code: i32, message: impl Into<Text<'a>>) -> Self;

    /// Sets the ID of the corresponding request; `None` if the request had no ID.
    #[must_use]
    fn with_request_id(self, request_id: Option<Text<'a>>) -> Self;
}

/// Declares a JSON object: a struct, its default, and how it is read and written.
///
/// Each field has a line `name: Type = "jsonName"`. `or value` sets a default other than that of the type.
macro_rules! object {
    (
        $(#[$meta:meta])*
        $name:ident {
            $($(#[$field_meta:meta])* $field:ident: $kind:ty = $json:literal $(or $default:expr)?,)*
        }
    ) => {
        $crate::nacos::message::object! {
            $(#[$meta])* $name [] {
                $($(#[$field_meta])* $field: $kind = $json $(or $default)?,)*
            }
        }
    };
    (
        $(#[$meta:meta])*
        $name:ident [$($constant:literal: $value:expr),*] {
            $($(#[$field_meta:meta])* $field:ident: $kind:ty = $json:literal $(or $default:expr)?,)*
        }
    ) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq)]
        pub struct $name<'a> {
            $($(#[$field_meta])* pub $field: $kind,)*
        }

        impl Default for $name<'_> {
            fn default() -> Self {
                Self { $($field: $crate::nacos::message::default_of!($($default)?),)* }
            }
        }

        impl ::serde::Serialize for $name<'_> {
            fn serialize<SECOND: ::serde::Serializer>(&self, serializer: SECOND) -> Result<SECOND::Ok, SECOND::Error> {
                use ::serde::ser::SerializeMap as _;
                use $crate::nacos::value::WritableField as _;
                let mut map = serializer.serialize_map(None)?;
                $(map.serialize_entry($constant, $value)?;)*
                $(if !self.$field.is_omitted() {
                    map.serialize_entry($json, &self.$field)?;
                })*
                map.end()
            }
        }

        impl $crate::nacos::value::WritableField for $name<'_> {
            fn json_size(&self) -> usize {
                // Count the braces, and for each field its quoted name, a colon, its value and a comma.
                2 $(+ $constant.len() + 16)* $(+ $json.len() + 4 + self.$field.json_size())*
            }
        }

        impl<'de: 'a, 'a> $crate::nacos::value::Field<'de> for $name<'a> {
            fn read<D: ::serde::Deserializer<'de>>(&mut self, json: D) -> Result<(), D::Error> {
                struct Fields<'x, 'a>(&'x mut $name<'a>);
                impl<'de: 'a, 'a> ::serde::de::Visitor<'de> for Fields<'_, 'a> {
                    type Value = ();
                    fn expecting(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                        f.write_str("an object")
                    }
                    fn visit_unit<E>(self) -> Result<(), E> {
                        Ok(())
                    }
                    fn visit_map<A: ::serde::de::MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
                        use $crate::nacos::value::{FieldName, InPlaceSeed};
                        while let Some(FieldName(key)) = map.next_key::<FieldName<'de>>()? {
                            match &*key {
                                $($json => map.next_value_seed(InPlaceSeed(&mut self.0.$field))?,)*
                                _ => drop(map.next_value::<::serde::de::IgnoredAny>()?),
                            }
                        }
                        Ok(())
                    }
                }
                json.deserialize_any(Fields(self))
            }
        }

        impl<'de: 'a, 'a> ::serde::Deserialize<'de> for $name<'a> {
            fn deserialize<D: ::serde::Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
                let mut value = Self::default();
                $crate::nacos::value::Field::read(&mut value, json)?;
                Ok(value)
            }
        }
    };
}

/// Default of a field: the declared value, or that of the type.
macro_rules! default_of {
    () => {
        Default::default()
    };
    ($default:expr) => {
        $default
    };
}

/// Declares requests and pushes as [`object!`] with the fields that all requests have.
macro_rules! requests {
    (
        $module:literal;
        $($(#[$meta:meta])* $name:ident { $($fields:tt)* })*
    ) => {$(
        $crate::nacos::message::object! {
            $(#[$meta])*
            $name ["module": $module] {
                /// Request ID, chosen by the sender and echoed in the response. A push needs one to be
                /// acknowledged.
                request_id: Option<$crate::nacos::Text<'a>> = "requestId",
                /// Headers that some SDKs repeat in the body. The headers in the gRPC payload metadata take
                /// precedence.
                headers: $crate::nacos::TextMap<'a> = "headers",
                $($fields)*
            }
        }
        $crate::nacos::message::named!($name);
    )*};
}

/// Declares responses as [`object!`] with the fields that all responses have.
macro_rules! responses {
    ($($(#[$meta:meta])* $name:ident { $($fields:tt)* })*) => {$(
        $crate::nacos::message::object! {
            $(#[$meta])*
            $name {
                /// 200 for success, 500 for failure. If it is missing in a received response, it is 0 and counts as a
                /// failure.
                result_code: i32 = "resultCode",
                /// 0 for success, otherwise the error code.
                error_code: i32 = "errorCode",
                /// `result_code == 200`. The Go SDK reads this field.
                success: bool = "success",
                /// Human-readable description, usually absent.
                message: Option<$crate::nacos::Text<'a>> = "message",
                /// ID of the request, if it had one.
                request_id: Option<$crate::nacos::Text<'a>> = "requestId",
                $($fields)*
            }
        }
        $crate::nacos::message::named!($name);
        impl<'a> $crate::nacos::Response<'a> for $name<'a> {
            fn ok() -> Self {
                Self { result_code: $crate::nacos::SUCCESS, success: true, ..Self::default() }
            }
            fn failure(error_code: i32, message: impl Into<$crate::nacos::Text<'a>>) -> Self {
                Self {
                    result_code: $crate::nacos::FAILURE,
                    error_code,
                    message: Some(message.into()),
                    ..Self::default()
                }
            }
            fn with_request_id(mut self, request_id: Option<$crate::nacos::Text<'a>>) -> Self {
                self.request_id = request_id;
                self
            }
        }
    )*};
}

/// Implements `Message` with the struct's name as the message type name.
macro_rules! named {
    ($name:ident) => {
        impl $crate::nacos::Message for $name<'_> {
            const TYPE: &'static str = stringify!($name);
            fn json_size(&self) -> usize {
                $crate::nacos::value::WritableField::json_size(self)
            }
        }
    };
}

pub(super) use {default_of, named, object, requests, responses};
