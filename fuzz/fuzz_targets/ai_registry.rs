#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::ai_registry`.
rnacos_fuzz::target!(ai_registry);
