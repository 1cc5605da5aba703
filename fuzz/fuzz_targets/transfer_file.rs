#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::transfer_file`.
rnacos_fuzz::target!(transfer_file);
