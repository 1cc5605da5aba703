//! Reads an r-nacos data file, detecting its format from the first bytes.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;

use super::export_file::{MAGIC, read_export_file};
use super::tarball::{self, read_tarball};
use crate::source::{ItemCallback, Result, SourceError};

/// The first bytes of an SQLite file.
const SQLITE_MAGIC: &[u8] = b"SQLite format 3\0";

/// Reads an r-nacos export file, an SQLite file created by `data-to-sqlite`, or an archive of a data
/// directory.
///
/// # Errors
/// The file has another format or is corrupt.
pub fn read_file(path: &Path, each: ItemCallback<'_>) -> Result<()> {
    let file = File::open(path).map_err(SourceError::io_error_mapper(path))?;
    let mut file = BufReader::new(file);
    let head = file.fill_buf().map_err(SourceError::io_error_mapper(path))?;
    let unreadable = |reason: &str| Err(SourceError::Unreadable(reason.to_owned()));
    if head.starts_with(MAGIC) {
        return read_export_file(file, each);
    }
    if head.starts_with(SQLITE_MAGIC) {
        #[cfg(feature = "sqlite")]
        return super::sqlite::read_sqlite(path, each);
        #[cfg(not(feature = "sqlite"))]
        return unreadable(
            "this is an SQLite file, but this binary was built without SQLite support; build with \
             `--features sqlite`, or import an r-nacos export file",
        );
    }
    if tarball::is_tarball(head) {
        return read_tarball(file, each);
    }
    if head.starts_with(b"PK") {
        return unreadable("this is a zip file; import it with `rnacos import zip`");
    }
    unreadable("not an r-nacos export file, SQLite file or data directory archive")
}
