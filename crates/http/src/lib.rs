//! The HTTP server: adapters for the API of Nacos, based on hyper.
//!
//! `server` reads a `Request` from a connection, `router` finds its route in [`route_table`], and `guard` checks the
//! permissions of the client. The handler of the route then parses the parameters, calls the service layer and renders
//! the response in the format of the route, its `Dialect`. Handlers contain no business rules. Each topic has a
//! directory with its handlers and routes.

// Proving that the future of an HTTP connection is `Send` takes about as many levels as the default limit allows.
#![recursion_limit = "256"]

mod cookie;
mod cross_site;
mod dialect;
mod expensive_reads;
mod extension_routes;
mod form;
mod guard;
mod handler_output;
mod multipart;
pub mod openapi;
mod pagination;
mod release_options;
mod reply;
mod request;
mod request_names;
mod request_weight;
mod response_body;
pub mod route_table;
mod router;
pub mod routes;
mod server;
mod uploaded_file;

mod access;
mod ai;
mod cluster;
mod config;
mod console;
mod namespace;
mod naming;
mod read_consistency;

pub use console::static_files::Assets;
pub use server::{HttpAcceptor, Port, StartupState, connect_in_memory, serve};

/// Creates the request metrics for all HTTP routes.
pub fn new_metrics() -> engine::metrics::HttpMetrics {
    let routes = route_table::ROUTES.iter();
    engine::metrics::HttpMetrics::new(routes.map(|route| (route.method.as_str(), route.path)))
}

#[cfg(test)]
use watchdog as _;
