#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::naming_frame`.
rnacos_fuzz::target!(naming_frame);
