#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::audit_target`.
rnacos_fuzz::target!(audit_target);
