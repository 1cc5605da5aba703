//! `migration::r_nacos`: r-nacos data directories, whose last log entries may be corrupt after a crash.
//!
//! Reading a log with arbitrary bytes after its header returns items or an error, and never panics.

use std::fs;

use migration::r_nacos::read_data_dir;

use super::temp_dir;

/// The r-nacos `index` file of a node with one log file and no snapshot: an eight-byte header, then a protobuf message.
const INDEX_FILE_BYTES: &[u8] = &[0, 0, 0, 0, 0, 0, 0, 0, 4, 0x0a, 2, 8, 1];

/// Checks that reading an r-nacos log with arbitrary content does not panic.
pub fn check(data: &[u8]) {
    let dir = temp_dir();
    let log = [&[0; 4_096][..], data].concat();
    for (name, content) in [("db_lock", &[][..]), ("index", INDEX_FILE_BYTES), ("log_1", &log)] {
        fs::write(dir.path().join(name), content).expect("a file");
    }
    // Errors are allowed; only a panic fails the check.
    drop(read_data_dir(dir.path(), &mut |_| Ok(())));
}

/// Seed inputs: log entries of each kind.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let log = include_bytes!("../../corpus/data_folder/seed-log");
    vec![("seed-log".to_owned(), log.to_vec())]
}
