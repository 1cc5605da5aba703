#![cfg_attr(fuzzing, no_main)]
//! See `rnacos_fuzz::targets::dns_message`.
rnacos_fuzz::target!(dns_message);
