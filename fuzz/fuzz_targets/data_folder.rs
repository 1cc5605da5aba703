#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::data_folder`.
rnacos_fuzz::target!(data_folder);
