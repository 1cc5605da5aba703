//! Declares the routes that Nacos does not have. One row defines the entry in the routing table and the OpenAPI
//! operation.

use std::str::FromStr;
use std::sync::Arc;

use super::form::parse_numeric_param;
use super::pagination::parse_page_v3;
use super::request_names::raw_config_name;
use super::routes::Call;
use domain::api::parameters::{ParameterSource, Parameters, Presence};
use domain::model::{ConfigKey, NamespaceId, PageRequest, ServiceKey};
use engine::error::{Error, Result};
use rnacos_service::{Caller, Services};

/// Defines `EXTENSION_ROUTES` and `OPERATIONS` in a module that `route_table.rs` lists. They are separate statics, so
/// that the server binary contains no schemas. A row has these parts:
///
/// 1. The description, as a doc comment.
/// 2. The columns of [`route_table!`](super::routes::route_table), without the handler.
/// 3. The `operationId` and a colon.
/// 4. The handler, with the type of its [`Parameters`], if it has any, in parentheses. A plain handler takes a [`Call`]
///    and builds the response. An `async` one takes a [`Context`] and returns the data of the response.
/// 5. `body(Type)`, if the request has a JSON body.
/// 6. `-> Type` for the data in the API v3 envelope, or `=>` and any other [`Response`](super::openapi::Response).
macro_rules! extension_routes {
    ($(
        $(#[doc = $line:literal])+
        $verb:ident $path:literal $api:ident $access:ident $needs:ident $dialect:ident $([$($policy:ident),+])?
        $id:ident: $($handler:ident)+ ($($params:ty)?) $(body($body:ty))? $(-> $data:ty)? $(=> $response:expr)?;
    )*) => {
        pub(crate) static EXTENSION_ROUTES: &[$crate::routes::Route] = &[$($crate::routes::Route {
            method: $crate::routes::Verb::$verb,
            path: $path,
            access: $crate::routes::RouteAccess::$access,
            required_data: $crate::routes::RequiredData::$needs,
            dialect: $crate::dialect::Dialect::$dialect,
            handler: $crate::extension_routes::extension_handler!($($handler)+ ($($params)?) $($data)?),
            api: $crate::routes::Api::$api,
            policies: 0 $($(| $crate::routes::Policy::$policy.bit())+)?,
        },)*];

        pub(crate) static OPERATIONS: &[$crate::openapi::Operation] = &[$($crate::openapi::Operation {
            method: $crate::routes::Verb::$verb,
            path: $path,
            id: stringify!($id),
            description: &[$($line),+],
            parameters: &[$(<$params as domain::api::parameters::Parameters>::LIST)?],
            body: &[$(schemars::SchemaGenerator::subschema_for::<$body>)?],
            response: $($crate::openapi::v3_json::<$data>())? $($response)?,
        },)*];
    };
}
pub(super) use extension_routes;

/// Adapts the handler in a row of [`extension_routes!`] to [`Handler`](super::routes::Handler).
macro_rules! extension_handler {
    (async $handler:ident () $data:ty) => {
        |call| call.reply_async::<$data>($handler(call.context()))
    };
    (async $handler:ident ($params:ty) $data:ty) => {
        |call| call.reply_async::<$data>($handler(call.context(), call.parse::<$params>()?))
    };
    ($handler:ident () $($data:ty)?) => {
        $handler
    };
    ($handler:ident ($params:ty) $($data:ty)?) => {
        |call| {
            let params = call.parse::<$params>()?;
            $handler(call, params)
        }
    };
}
pub(super) use extension_handler;

/// Declares structs of parameters, with the syntax of `client_parameters!` in [`domain::api::parameters`]. The compiler
/// reports a field that no handler reads only if the macro that defines the struct is in this crate.
macro_rules! parameters {
    ($(
        $(#[$attribute:meta])*
        $visibility:vis struct $name:ident {
            $(..$group:ident: $group_type:ty,)*
            $($(#[doc = $line:literal])+ $presence:ident $field:ident $key:literal: $type:ty,)*
        }
    )*) => {$(
        $(#[$attribute])*
        $visibility struct $name {
            $($visibility $group: $group_type,)*
            $($visibility $field: $type,)*
        }

        domain::impl_parameters! {
            $name
            [$($group: $group_type,)*]
            [$($($line)+ $presence $field $key: $type,)*]
        }
    )*};
}
pub(super) use parameters;

/// The request context of an `async` handler, in place of a [`Call`]. It borrows nothing, because the request is dropped
/// before the handler waits.
pub(super) struct Context {
    /// The service layer.
    pub(super) services: Arc<Services>,
    /// The client, as passed to the service layer.
    pub(super) caller: Caller,
}

impl Call<'_> {
    /// Parses the parameters of the request.
    pub(super) fn parse<Parsed: Parameters>(&self) -> Result<Parsed> {
        Parsed::read(self)
    }

    pub(super) fn context(&self) -> Context {
        Context {
            services: Arc::clone(self.services),
            caller: self.caller(),
        }
    }
}

impl ParameterSource for Call<'_> {
    type Error = Error;

    fn missing(name: &'static str) -> Error {
        Error::missing_parameter(name)
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.params.get(name)
    }

    fn list(&self, name: &str) -> Vec<String> {
        self.params.list_elements(name)
    }

    fn flag(&self, name: &'static str) -> Result<Option<bool>> {
        self.params.flag(name)
    }

    fn number<Number: FromStr>(
        &self,
        name: &'static str,
        kind: &'static str,
        presence: Presence,
    ) -> Result<Option<Number>> {
        if presence == Presence::Required {
            parse_numeric_param(self.params.required(name)?, kind).map(Some)
        } else {
            self.params.number(name, kind)
        }
    }

    fn config(&self) -> Result<ConfigKey> {
        self.config_key()
    }

    fn service(&self) -> Result<ServiceKey> {
        self.service_key()
    }

    fn namespace(&self) -> Result<NamespaceId> {
        let name = raw_config_name(&self.params);
        name.check_characters()?;
        Ok(NamespaceId::from(name.namespace))
    }

    fn page(&self) -> Result<PageRequest> {
        parse_page_v3(&self.params)
    }
}
