#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::scanner`.
rnacos_fuzz::target!(scanner);
