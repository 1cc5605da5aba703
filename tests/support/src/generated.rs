//! Files that tests generate. `REWRITE=1` updates them.

use std::fs;
use std::path::Path;
use std::sync::RwLock;

/// With `REWRITE=1`, one test writes files while others read them. This lock prevents partial reads.
pub static FILES_LOCK: RwLock<()> = RwLock::new(());

pub fn is_rewriting() -> bool {
    std::env::var_os("REWRITE").is_some()
}

pub fn repository_root() -> &'static Path {
    let support = Path::new(env!("CARGO_MANIFEST_DIR"));
    support.ancestors().nth(2).expect("the repository")
}

/// Reads a file. Its path is relative to the repository root, like all paths here.
pub fn read(file: impl AsRef<Path>) -> String {
    let (file, _reading) = (file.as_ref(), FILES_LOCK.read());
    fs::read_to_string(repository_root().join(file))
        .unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// Asserts that a file has this content, or writes it.
#[track_caller]
pub fn assert_up_to_date(file: &str, wanted: &str) {
    if is_rewriting() {
        let _writing = FILES_LOCK.write();
        fs::write(repository_root().join(file), wanted).expect(file);
    }
    let found = read(file);
    let change = found.lines().zip(wanted.lines()).find(|(old, new)| old != new);
    assert!(
        found == wanted,
        "{file} is not up to date: run this test with REWRITE=1 and read the diff. First change: {change:#?}"
    );
}

/// Like [`assert_up_to_date`], for the text between two marks.
#[track_caller]
pub fn assert_section_up_to_date(file: &str, (begin, end): (&str, &str), wanted: &str) {
    let text = read(file);
    let missing = format!("{file} has the marks {begin:?} and {end:?}");
    let (before, rest) = text.split_once(begin).expect(&missing);
    let (_, after) = rest.split_once(end).expect(&missing);
    assert_up_to_date(file, &format!("{before}{begin}{wanted}{end}{after}"));
}
