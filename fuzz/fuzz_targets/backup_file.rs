#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::backup_file`.
rnacos_fuzz::target!(backup_file);
