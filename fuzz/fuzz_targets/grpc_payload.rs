#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::grpc_payload`.
rnacos_fuzz::target!(grpc_payload);
