//! Tests of the crate as its users see it. One program holds them, because linking takes longer than compiling them.

#[path = "migration/http.rs"]
mod http;
#[path = "migration/samples.rs"]
mod samples;
