//! The files that the server embeds: the web console and the OpenAPI document.

/// Path and gzipped content of each file of the console.
pub static CONSOLE: &[(&str, &[u8])] = &include!(concat!(env!("OUT_DIR"), "/files.rs"));

/// A hash of all files of the console.
pub static CONSOLE_HASH: &str = env!("CONSOLE_HASH");

/// The OpenAPI document.
pub static OPENAPI: &str = include_str!("../../../docs/openapi.json");
