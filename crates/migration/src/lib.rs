//! Other registries: how to reach them, and what they hold.

pub mod archive;
pub mod client;
pub mod http;
pub mod intake;
pub mod item;
#[cfg(feature = "mysql")]
pub mod mysql;
pub mod r_nacos;
pub mod report;
pub mod running;
pub mod source;
