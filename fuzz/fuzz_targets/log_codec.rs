#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::log_codec`.
rnacos_fuzz::target!(log_codec);
