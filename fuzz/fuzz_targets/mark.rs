#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::mark`.
rnacos_fuzz::target!(mark);
