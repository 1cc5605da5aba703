//! `migration::sql_dump`: SQL dumps.
//!
//! * Arbitrary bytes load, or fail with an error.
//! * A dump that loads fails if an unfinished statement follows it.

use migration::sql_dump::{Dump, DumpOptions};

/// Loads a dump, and the same dump with an unfinished statement.
pub fn check(data: &[u8]) {
    let loads =
        |mut file: &[u8]| Dump::load(&mut file, &std::env::temp_dir(), DumpOptions::default()).is_ok();
    if loads(data) {
        assert!(!loads(
            &[data, b"\nDELIMITER ;\nDELETE FROM config_info"].concat()
        ));
    }
}

/// Seed inputs: a dump with each kind of statement.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    vec![(
        "seed-sample".to_owned(),
        include_bytes!("../../corpus/sql_dump/seed-sample").to_vec(),
    )]
}
