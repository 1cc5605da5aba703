//! A Nacos-compatible configuration centre and service registry as a library, so that tests and tools can start servers
//! within their own process. The binary is `main.rs`. docs/architecture.md describes the modules and which of them may
//! use which others; `tests/project/tidy.rs` enforces this.

pub mod api_code;
pub mod grpc;
pub mod http;
pub mod server;
pub mod service;
