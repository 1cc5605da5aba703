//! Typed parameters of rnacos's own routes.
//!
//! A macro declares a struct with one field for each parameter: `client_parameters!` here, and `parameters!` in the HTTP
//! server for routes that the command line does not call. The server parses requests into the struct, the OpenAPI
//! document is derived from it, and the command line encodes it.
//!
//! Serde is not used, because its data model cannot express two rules: a blank number is absent while a blank text is
//! present, and the OpenAPI document keeps the order of the parameters.

mod shared_groups;
mod values;

pub use self::values::{JsonEncoded, JsonText, ParameterValue, Text};

use std::str::FromStr;

use schemars::{Schema, SchemaGenerator};

use crate::model::{ConfigKey, NamespaceId, PageRequest, ServiceKey};

/// The parameters of a route, or a group of parameters that routes share.
pub trait Parameters: Sized {
    /// The parameters as the OpenAPI document describes them.
    const LIST: ParameterList;

    /// Parses the parameters in the order of their declaration.
    ///
    /// # Errors
    /// A required parameter is missing, or a value is invalid.
    fn read<Source: ParameterSource>(source: &Source) -> Result<Self, Source::Error>;
}

/// Parameters that a client sends.
pub trait EncodeParameters: Sync {
    /// Appends the name and the text of each parameter.
    fn encode(&self, pairs: &mut Vec<(&'static str, String)>);

    /// The name and the text of each parameter.
    fn to_pairs(&self) -> Vec<(&'static str, String)> {
        let mut pairs = Vec::new();
        self.encode(&mut pairs);
        pairs
    }
}

/// A request from which parameters are read. The HTTP server implements it, because it owns the error messages and the
/// aliases that the Nacos API has for names.
pub trait ParameterSource {
    /// The error for a missing or invalid parameter.
    type Error;

    /// The error for a missing parameter.
    fn missing(name: &'static str) -> Self::Error;

    /// The first value of a parameter, which may be empty.
    fn text(&self, name: &str) -> Option<&str>;

    /// The elements of a comma-separated list.
    fn list(&self, name: &str) -> Vec<String>;

    /// A boolean; `None` if it is missing or blank.
    fn flag(&self, name: &'static str) -> Result<Option<bool>, Self::Error>;

    /// A number; `None` if it is missing, or optional and blank. `kind` is the Java type name in the error message.
    fn number<Number: FromStr>(
        &self,
        name: &'static str,
        kind: &'static str,
        presence: Presence,
    ) -> Result<Option<Number>, Self::Error>;

    /// The requested config.
    fn config(&self) -> Result<ConfigKey, Self::Error>;

    /// The requested service.
    fn service(&self) -> Result<ServiceKey, Self::Error>;

    /// The requested namespace.
    fn namespace(&self) -> Result<NamespaceId, Self::Error>;

    /// The requested page.
    fn page(&self) -> Result<PageRequest, Self::Error>;
}

/// The descriptions of the parameters in a struct.
#[derive(Debug)]
pub struct ParameterList {
    /// The shared groups, which come first.
    pub groups: &'static [ParameterList],
    /// The other parameters.
    pub own: &'static [Parameter],
}

impl ParameterList {
    /// All parameters, in the order of their declaration.
    pub fn flatten(&self) -> Vec<&'static Parameter> {
        let shared = self.groups.iter().flat_map(ParameterList::flatten);
        shared.chain(self.own).collect()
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

impl Parameter {
    /// Describes a parameter with a value of type `T`.
    pub const fn new<T: ParameterValue>(
        presence: Presence,
        name: &'static str,
        description: &'static str,
    ) -> Parameter {
        Parameter {
            name,
            presence,
            schema: SchemaGenerator::subschema_for::<T::Schema>,
            description: description.trim_ascii(),
        }
    }
}

/// Returns the schema of a type, and adds the definitions that it refers to.
pub type SchemaFn = fn(&mut SchemaGenerator) -> Schema;

/// Whether a request must have a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// Requests without the parameter are rejected. If its type is an `Option`, the handler must do that.
    Required,
    /// Without the parameter, its field has the default value of its type.
    Optional,
    /// Like `Optional`, but the OpenAPI document omits it: an alias, or a parameter without an effect on this route.
    Hidden,
    /// An optional file in a multipart form.
    Upload,
}

/// Declares structs of parameters that implement [`Parameters`] and [`EncodeParameters`]. A struct starts with its shared
/// groups (`..field: Type`), whose types implement both traits. Each other parameter has a description, a [`Presence`], a
/// field name, its name in a request, and a type that implements [`ParameterValue`].
macro_rules! client_parameters {
    ($(
        $(#[$attribute:meta])*
        pub struct $name:ident $(<$($generic:ident),+>)? {
            $(..$group:ident: $group_type:ty,)*
            $($(#[doc = $line:literal])+ $presence:ident $field:ident $key:literal: $type:ty,)*
        }
    )*) => {$(
        $(#[$attribute])*
        pub struct $name $(<$($generic),+>)? {
            $(#[doc = "A shared group of parameters."] pub $group: $group_type,)*
            $($(#[doc = $line])+ pub $field: $type,)*
        }

        $crate::impl_parameters! {
            $name $(<$($generic),+>)?
            [$($group: $group_type,)*]
            [$($($line)+ $presence $field $key: $type,)*]
        }

        impl $(<$($generic: ::schemars::JsonSchema),+>)? $crate::api::parameters::EncodeParameters
            for $name $(<$($generic),+>)?
        {
            fn encode(&self, pairs: &mut Vec<(&'static str, String)>) {
                $($crate::api::parameters::EncodeParameters::encode(&self.$group, pairs);)*
                $($crate::api::parameters::ParameterValue::encode_field(&self.$field, $key, pairs);)*
            }
        }
    )*};
}
pub(super) use client_parameters;

/// Implements [`Parameters`] for a struct, from the lists of its groups and of its other parameters.
#[macro_export]
macro_rules! impl_parameters {
    (
        $name:ident $(<$($generic:ident),+>)?
        [$($group:ident: $group_type:ty,)*]
        [$($($line:literal)+ $presence:ident $field:ident $key:literal: $type:ty,)*]
    ) => {
        impl $(<$($generic: ::schemars::JsonSchema),+>)? $crate::api::parameters::Parameters
            for $name $(<$($generic),+>)?
        {
            const LIST: $crate::api::parameters::ParameterList = $crate::api::parameters::ParameterList {
                groups: &[$(<$group_type as $crate::api::parameters::Parameters>::LIST,)*],
                own: &[$($crate::api::parameters::Parameter::new::<$type>(
                    $crate::api::parameters::Presence::$presence,
                    $key,
                    concat!($($line),+),
                ),)*],
            };

            fn read<Source: $crate::api::parameters::ParameterSource>(
                source: &Source,
            ) -> ::std::result::Result<Self, Source::Error> {
                Ok(Self {
                    $($group: $crate::api::parameters::Parameters::read(source)?,)*
                    $($field: $crate::api::parameters::ParameterValue::read_field(
                        source,
                        $key,
                        $crate::api::parameters::Presence::$presence,
                    )?,)*
                })
            }
        }
    };
}
