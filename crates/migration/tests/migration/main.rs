//! Tests of the crate as its users see it. One program holds them, because linking takes longer than compiling them.

mod http;
mod samples;
