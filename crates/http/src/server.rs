//! Accepts HTTP connections (`hyper`, HTTP/1, with or without TLS), reads requests and writes responses.
//!
//! This module enforces all client limits: number of connections, size and duration of a request, slow readers, and
//! large uploads, which are written to disk (`upload`). A request that passes is handed to its route
//! ([`super::routes`]), so handlers never wait for a client. This module does not know what a route does.

mod acceptor;
mod admission;
mod body;
mod connection;
mod limits;
mod listener;
pub(super) mod request_origin;
mod upload;
mod watched_socket;
mod wire;

pub use acceptor::{HttpAcceptor, StartupState};
pub use listener::connect_in_memory;
pub use listener::serve;

use super::routes::{Api, Policy, Route};

/// The set of routes that a port serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    /// All routes.
    Main,
    /// Only the web console and the routes that it uses.
    Console,
}

impl Port {
    fn serves_route(self, route: &Route) -> bool {
        self == Port::Main
            || matches!(route.api, Api::Console | Api::Auth)
            || route.has(Policy::ConsolePort)
            || route.has(Policy::Health)
    }
}
