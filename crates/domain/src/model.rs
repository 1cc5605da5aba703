//! Types used by all parts of the server: names, IDs, small values, and their validation rules.
//!
//! This module does no I/O, reads no clock and does not know the caller. Names are validated where a request enters the
//! server ([`validate`]) and are passed on as types. The types themselves accept any string, so that a lookup of an
//! invalid name finds nothing instead of failing.

pub mod address;
mod attributes;
mod config_key;
mod config_type;
pub mod dns;
mod endpoint;
mod error_chain;
mod error_reason;
mod feature_level;
pub mod gray_step;
mod grouped_name;
mod header_value;
mod md5;
mod namespace_id;
mod operation_id;
mod page;
pub mod reserved_names;
mod secret_pins;
mod service_key;
mod subnet;
mod suggestion;
pub mod text;
mod time;
pub mod time_zone;
mod url_credentials;
pub mod validate;
pub mod wildcard;

pub use attributes::{Attributes, OptionalAttribute};
pub use config_key::ConfigKey;
pub use config_type::ConfigType;
pub use endpoint::Endpoint;
pub use error_chain::with_causes;
pub use error_reason::{REASON_HEADER, Reason};
pub use feature_level::{FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX, FEATURE_LEVEL_MIN};
pub use grouped_name::GroupedKey;
pub use header_value::{HttpDate, Md5Hex};
pub use md5::Md5;
pub use namespace_id::NamespaceId;
pub use operation_id::OperationId;
pub use page::{Page, PageRequest};
pub use secret_pins::SecretPins;
pub use service_key::ServiceKey;
pub use subnet::{InvalidSubnet, Subnet};
pub use suggestion::{UnknownNamespace, nearest_name};
pub use time::{format_date_time, format_iso_time, parse_rfc3339_ms};
pub use url_credentials::without_credentials;
