#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::skill_file`.
rnacos_fuzz::target!(skill_file);
