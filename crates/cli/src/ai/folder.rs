//! The files of a skill in a folder.

use std::fs;
use std::path::{Path, PathBuf};

use crate::Failure;
use domain::ai::skill::{FILES_MAX, Files, UNPACKED_MAX};

/// Folders that are not part of a skill.
const LEFT_OUT: [&str; 3] = ["node_modules", "__pycache__", "target"];

/// Reads a folder with all folders in it. Hidden files are left out, and links are not followed.
pub(super) fn read(dir: &Path) -> Result<Files, Failure> {
    let (mut files, mut bytes) = (Files::new(), 0);
    let mut folders: Vec<(PathBuf, String)> = vec![(dir.to_owned(), String::new())];
    while let Some((folder, prefix)) = folders.pop() {
        for entry in fs::read_dir(&folder).map_err(Failure::file(&folder))? {
            let entry = entry.map_err(Failure::file(&folder))?;
            let (path, about) = (entry.path(), entry.file_type().map_err(Failure::file(&folder))?);
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with('.') || name.ends_with('~') || LEFT_OUT.contains(&name.as_str()) {
                continue;
            }
            if about.is_dir() {
                folders.push((path, format!("{prefix}{name}/")));
                continue;
            }
            if !about.is_file() {
                return Err(Failure::NotDone(format!(
                    "{}: a skill can have no links",
                    path.display()
                )));
            }
            let size = entry.metadata().map_err(Failure::file(&path))?.len();
            bytes += usize::try_from(size).unwrap_or(usize::MAX).min(UNPACKED_MAX + 1);
            if files.len() == FILES_MAX || bytes > UNPACKED_MAX {
                return Err(Failure::NotDone(format!(
                    "{}: a skill can have {FILES_MAX} files and {} MiB",
                    dir.display(),
                    UNPACKED_MAX >> 20
                )));
            }
            files.insert(
                format!("{prefix}{name}"),
                fs::read(&path).map_err(Failure::file(&path))?,
            );
        }
    }
    Ok(files)
}

/// Writes files below a folder. Their paths were checked when they were unpacked.
pub(super) fn write(dir: &Path, files: &Files) -> Result<usize, Failure> {
    for (path, content) in files {
        let path = dir.join(path);
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder).map_err(Failure::file(folder))?;
        }
        fs::write(&path, content).map_err(Failure::file(&path))?;
    }
    Ok(files.len())
}
