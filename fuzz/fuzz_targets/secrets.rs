#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::secrets`.
rnacos_fuzz::target!(secrets);
