#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::command`.
rnacos_fuzz::target!(command);
