//! Replaces a file atomically: a reader sees either the old content or the new one.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::Path;

/// Creates `path~` with `options`, fills it through `write`, and renames it to `path`. For content that must survive a
/// power failure, `write` also syncs the file. Only one writer at a time may replace a given file.
///
/// # Errors
/// The file cannot be created, written or renamed. The old file is then unchanged.
pub fn replace(
    path: &Path,
    mut options: OpenOptions,
    write: impl FnOnce(&mut File) -> io::Result<()>,
) -> io::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push("~");
    // A leftover temporary file is not reused: it may be a link, or have different permissions.
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = options.write(true).create_new(true).open(&temporary)?;
    let replaced = write(&mut file).and_then(|()| fs::rename(&temporary, path));
    // If the temporary file cannot be removed now, the next attempt removes it.
    replaced.inspect_err(|_| drop(fs::remove_file(&temporary)))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn failed_write_keeps_old_content_and_leaves_no_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("status");
        fs::write(directory.path().join("status~"), "leftover").expect("a file");
        replace(&path, File::options(), |file| file.write_all(b"old")).expect("it is written");
        let failing = |file: &mut File| file.write_all(b"new").and(Err(ErrorKind::StorageFull.into()));
        replace(&path, File::options(), failing).expect_err("the disk is full");
        assert_eq!(fs::read_to_string(&path).expect("the file"), "old");
        assert_eq!(fs::read_dir(directory.path()).expect("a list").count(), 1);
    }
}
