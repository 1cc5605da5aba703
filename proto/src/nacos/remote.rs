//! Connection management messages: server check, connection setup, health check, client detection, connection reset and
//! errors.

use super::message::{object, requests, responses};
use super::{BTreeMap, Text, TextMap};

/// Abilities that a client or server announces in the handshake, each mapped to whether it is supported.
pub type AbilityTable<'a> = BTreeMap<Text<'a>, bool>;

requests! { "internal";
    /// First unary request of a client. It checks that the peer is a Nacos server, and requests the connection ID.
    ServerCheckRequest {}

    /// First message on the stream: registers the connection. There is no direct response.
    ConnectionSetupRequest {
        /// Client name and version, such as `Nacos-Java-Client:v2.5.1`.
        client_version: Text<'a> = "clientVersion",
        /// Namespace of the client. It is only shown in client lists.
        tenant: Text<'a> = "tenant",
        /// Connection labels: `source`, `module`, `AppName`, `Vipserver-Tag`, `taskId`, `app_<name>`.
        labels: TextMap<'a> = "labels",
        /// Abilities of the client, sent by clients since 2.3. They wait five seconds for a
        /// [`SetupAckRequest`], and close the connection if none arrives. Older clients must not get that
        /// push.
        ability_table: Option<AbilityTable<'a>> = "abilityTable",
    }

    /// Server to client: the connection is registered, and the server has these abilities. Needs no acknowledgement.
    SetupAckRequest {
        /// The abilities that the server supports. If an ability is missing, the client falls back to an older method.
        ability_table: AbilityTable<'a> = "abilityTable",
    }

    /// Unary request that checks whether the connection is still registered. Clients send it after five seconds without
    /// traffic.
    HealthCheckRequest {}

    /// Server to client, after twenty seconds without traffic: the client must respond, or the connection is closed.
    ClientDetectionRequest {}

    /// Server to client: connect to another server.
    ConnectResetRequest {
        /// Address of the recommended server. Clients use it only if it is in their server list.
        server_ip: Option<Text<'a>> = "serverIp",
        /// Main (HTTP) port of the recommended server, as a string.
        server_port: Option<Text<'a>> = "serverPort",
        /// ID of the target connection. Clients since 3.x ignore the request if their connection has another ID.
        connection_id: Option<Text<'a>> = "connectionId",
    }

    /// Acknowledges a push in a separate request. Current servers use the response to the push instead, so this is
    /// accepted and ignored.
    PushAckRequest {
        /// True if the client handled the push.
        success: bool = "success",
    }
}

responses! {
    /// Response to [`ServerCheckRequest`].
    ServerCheckResponse {
        /// ID of this connection. Must always be present.
        connection_id: Text<'a> = "connectionId",
        /// If true, clients since version 2.3 send their abilities and wait for the server's.
        support_ability_negotiation: bool = "supportAbilityNegotiation",
    }

    /// Some SDKs respond to the setup push with this message. The server does not wait for it.
    SetupAckResponse {}

    /// Response to [`HealthCheckRequest`]. A client whose connection is not registered gets an [`ErrorResponse`] with
    /// code 301.
    HealthCheckResponse {}

    /// Response to [`ClientDetectionRequest`].
    ClientDetectionResponse {}

    /// Response to [`ConnectResetRequest`].
    ConnectResetResponse {}

    /// Every SDK accepts this message in place of any response.
    ErrorResponse {}
}

impl<'a> ErrorResponse<'a> {
    /// Creates an error response whose `resultCode` is the error code itself, as Nacos does for exceptions and for code
    /// 300 (starting).
    #[must_use]
    pub fn with_code(code: i32, message: impl Into<Text<'a>>) -> Self {
        Self {
            result_code: code,
            error_code: code,
            message: Some(message.into()),
            ..Self::default()
        }
    }
}

object! {
    /// The fields that the server reads from any push acknowledgement. The Go and Python SDKs may respond with the
    /// wrong message type, so only `request_id` identifies the push.
    Ack {
        /// ID of the push. A response without one is ignored.
        request_id: Option<Text<'a>> = "requestId",
        /// 200 means success. `success` is ignored, since the Go SDK sends false together with 200.
        result_code: i32 = "resultCode",
        /// Error code of a failed push, only used for logging.
        error_code: i32 = "errorCode",
        /// Error message of a failed push, only used for logging.
        message: Option<Text<'a>> = "message",
    }
}

impl Ack<'_> {
    /// True if the client handled the push.
    #[must_use]
    pub fn is_success(&self) -> bool {
        self.result_code == super::SUCCESS
    }
}
