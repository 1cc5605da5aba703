#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::dns_message`.
rnacos_fuzz::target!(dns_message);
