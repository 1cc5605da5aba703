#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::wal_recovery`.
rnacos_fuzz::target!(wal_recovery);
