#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::promotion`.
rnacos_fuzz::target!(promotion);
