//! Detects that the client of a write has stopped waiting for the response.
//!
//! Such a client may have written a newer value through another node, which its old write would revert:
//!
//! 1. The client sends a publish, which a pause of this process or a network outage delays.
//! 2. The client times out, closes the connection or cancels the call, and publishes a newer value on another node.
//! 3. This node receives the old publish.
//!
//! After a pause, the close is already in the socket. After an outage it is not: TCP retransmits only the oldest
//! segment, and sends the rest when that is acknowledged. TCP keeps the order, so a delayed request always follows a
//! silence on its connection. A write that does so first waits for the rest.

use std::fmt::Debug;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

/// Time without data after which the next request on a connection may be a delayed one. It is below the timeouts of
/// clients, even if the delay begins just after the previous request.
pub const SILENCE_MIN: Duration = Duration::from_millis(500);

/// The client of a request that is being handled.
#[derive(Clone, Debug)]
pub struct WaitingClient {
    /// When this process began to read the request.
    pub arrived: Instant,
    /// The connection or call on which the client waits.
    pub channel: Arc<dyn ResponseChannel>,
}

/// The HTTP connection or gRPC call on which a client waits for its response.
pub trait ResponseChannel: Debug + Send + Sync {
    /// Whether the client has closed or half-closed the connection, or has cancelled the call. Makes a system call,
    /// because the runtime may not have read the close yet.
    fn is_closed(&self) -> bool;

    /// Waits for a close that the network has delayed together with the request. Completes immediately unless the
    /// request follows a silence of [`SILENCE_MIN`].
    fn wait_for_delayed_close(&self) -> Pin<Box<dyn Future<Output = ()> + Send + '_>>;
}
