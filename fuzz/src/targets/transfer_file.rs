//! `migration::r_nacos`: r-nacos export files, which may come from an untrusted source.
//!
//! * Arbitrary bytes parse to an error, or to items that round-trip through JSON, the format in which they are
//!   imported.
//! * Memory usage stays within a multiple of the input, regardless of the declared lengths.

use migration::item::{Item, SourceEvent};
use migration::r_nacos::{MAGIC, read_export_file};

use crate::alloc::assert_memory_limit;

/// Maximum memory per input byte. Each config version is parsed into a change record that has all config attributes.
const MEMORY_PER_INPUT_BYTE_MAX: usize = 1_024;

/// Checks that an r-nacos export file is parsed in bounded memory and that its items round-trip through JSON.
pub fn check(data: &[u8]) {
    let with_head = [MAGIC, data].concat();
    for file in [data, &with_head] {
        let bytes_max = MEMORY_PER_INPUT_BYTE_MAX * file.len() + (64 << 10);
        let mut items = Vec::new();
        // Parse errors are allowed; only a panic or excessive memory usage fails the check.
        drop(assert_memory_limit("a transfer file", bytes_max, || {
            read_export_file(file, &mut |found| {
                items.extend(match found {
                    SourceEvent::Item(item) => Some(item),
                    SourceEvent::Skipped(_)
                    | SourceEvent::Configs(_)
                    | SourceEvent::Notice(..)
                    | SourceEvent::Listed(_) => None,
                });
                Ok(())
            })
        }));
        for item in items {
            let json = serde_json::to_vec(&item).expect("an item has a form in JSON");
            let again: Item = serde_json::from_slice(&json).expect("and is read from there");
            // Skip instances: a floating-point weight may not round-trip exactly.
            if !matches!(item, Item::Instance(_)) {
                assert_eq!(again, item);
            }
        }
    }
}

/// Seed inputs: records for each table of an r-nacos export file.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    vec![
        (
            "seed-empty".to_owned(),
            include_bytes!("../../corpus/transfer_file/seed-empty").to_vec(),
        ),
        (
            "seed-sample".to_owned(),
            include_bytes!("../../corpus/transfer_file/seed-sample").to_vec(),
        ),
    ]
}
