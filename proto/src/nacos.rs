//! Messages between Nacos SDKs and this server over gRPC: a protobuf envelope with JSON inside.
//!
//! [`Payload`] is the envelope with type name, headers and JSON. [`remote`], [`config`], [`naming`], [`lock`] and
//! [`ai`] have the JSON messages. Each is a struct that is used in both directions. Its strings are borrowed: from the
//! received body when it is read, from the caller when it is written. [`message`] has the rules for reading and
//! writing.
//!
//! ```
//! use proto::nacos::{self, Message as _, Payload, Response as _, config};
//!
//! let frame = nacos::request_frame(
//!     &config::ConfigQueryRequest { data_id: "app.yaml".into(), group: "DEFAULT_GROUP".into(), ..Default::default() },
//!     &[("AppName", "shop")],
//!     "10.0.0.7",
//! );
//! let payload = Payload::decode(frame.slice(proto::grpc::PREFIX_BYTES..)).unwrap();
//! assert_eq!(payload.type_name(), config::ConfigQueryRequest::TYPE);
//! assert_eq!(payload.header("appname"), Some("shop"));
//! let request: config::ConfigQueryRequest<'_> = payload.read().unwrap();
//! let answer = config::ConfigQueryResponse {
//!     content: Some("a=1".into()),
//!     ..config::ConfigQueryResponse::ok().with_request_id(request.request_id)
//! };
//! let frame = nacos::frame(&answer);
//! assert!(frame.ends_with(b"}"));
//! ```

use std::collections::BTreeMap;

pub mod ai;
pub mod config;
pub mod lock;
pub mod message;
pub mod naming;
mod payload;
pub mod remote;
mod value;

/// The generated envelope: `nacos_grpc_service.proto`.
pub mod wire {
    include!("generated/nacos_grpc_service.rs");
}

pub use message::{Message, Response, Text, TextMap};
pub use payload::{
    HEADERS_MAX, Payload, PayloadError, ReadError, encode_chunks_with_shared_json, encode_payload, frame,
    frame_head_and_tail, frame_with_rendered_field, frame_with_type_name, read, request_frame,
    request_payload,
};
pub use value::{Json, LIST_ITEMS_MAX, MAP_ENTRIES_MAX};

/// `resultCode` of a successful response.
pub const SUCCESS: i32 = 200;
/// `resultCode` of a failed response.
pub const FAILURE: i32 = 500;

/// Error codes in gRPC responses.
pub mod code {
    /// The node is starting. In the response to a config query it means "config not found".
    pub const STARTING: i32 = 300;
    /// The config does not exist. Used in `ConfigQueryResponse`; the number is the same as [`STARTING`].
    pub const CONFIG_NOT_FOUND: i32 = 300;
    /// The client already has the current content.
    pub const NOT_MODIFIED: i32 = 304;
    /// The connection is not registered. The client reconnects.
    pub const UNREGISTERED: i32 = 301;
    /// The server does not support this type of request.
    pub const NO_HANDLER: i32 = 302;
    /// A parameter is missing or malformed. In the response to a config query it means that the config is being
    /// changed.
    pub const BAD_PARAMETER: i32 = 400;
    /// Any other error, including a failed compare-and-set.
    pub const FAILED: i32 = 500;
    /// The body does not match the declared request type, or this client may not send it.
    pub const BAD_REQUEST: i32 = 502;
    /// The server rejected the request because there are too many requests.
    pub const OVER_THRESHOLD: i32 = 503;
}
