#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::sql_dump`.
rnacos_fuzz::target!(sql_dump);
