//! Limits of the HTTP server, and what happens when they are exceeded.

use std::time::Duration;

/// Maximum size of a request body, in bytes. 10 MiB of content can take 30 MiB when form-encoded. Larger bodies get
/// 413.
pub(crate) const BODY_BYTES_MAX: usize = 32 << 20;
/// Maximum size of an uploaded config archive, in bytes. Larger files get 413.
pub(crate) const UPLOAD_BYTES_MAX: usize = 1 << 30;
/// Forms with a file above this size, in bytes, are written to disk.
pub(crate) const DISK_UPLOAD_THRESHOLD_BYTES: usize = 4 << 20;
/// Maximum number of concurrent uploads to disk. Additional ones get 503.
pub(crate) const UPLOADS_MAX: usize = 4;
/// Maximum length of a POST or PUT request line, in bytes. Old Python clients publish configs in the query. Longer
/// lines get 414.
pub(crate) const LONG_LINE_BYTES_MAX: usize = 1 << 20;
/// Length in bytes above which a POST or PUT request line has its query removed before hyper parses it
/// ([`super::wire`]). Other methods get 414 above 64 KiB, the limit of `http::Uri`.
pub(crate) const LONG_LINE_THRESHOLD_BYTES: usize = 48 << 10;
/// Maximum number of long request lines that the process reads concurrently; they use up to 64 MiB. Additional ones get
/// 503.
pub(crate) const CONCURRENT_LONG_LINES_MAX: usize = 64;
/// Maximum total size of header names and values, in bytes. Requests that exceed it get 431.
pub(crate) const HEADER_BYTES_MAX: usize = 16 << 10;
/// Maximum number of headers. Requests with more get 431.
pub(crate) const HEADERS_MAX: usize = 100;
/// Size of hyper's read buffer, in bytes: enough for the longest ordinary request line and all headers. Requests that
/// exceed it get 431.
pub(crate) const READ_BUFFER_BYTES_MAX: usize = 128 << 10;
/// Timeout for receiving a complete request head, measured from its first byte, or from the start of the connection for
/// the first request. When it expires, the connection is closed.
pub(crate) const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// Idle timeout while receiving a body. When it expires, the client gets 408 and the connection is closed.
pub(crate) const BODY_IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Time after which an idle connection is closed.
pub(crate) const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(75);
/// Bodies up to this size, in bytes, do not count toward the memory budget of the node.
pub(crate) const BUDGET_EXEMPT_BODY_BYTES_MAX: usize = 64 << 10;
