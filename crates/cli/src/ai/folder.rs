//! The files of a skill in a folder.

use std::fs;
use std::path::{Path, PathBuf};

use crate::Failure;
use domain::ai::skill::{FILES_MAX, File, Files, MAIN, UNPACKED_MAX, is_inside};
use engine::platform;

/// Maximum number of entries that are visited below a folder.
const ENTRIES_MAX: usize = 100_000;
/// Ends of names of hidden files that hold no secrets.
const HARMLESS: [&str; 7] = [
    ".example",
    ".sample",
    ".template",
    ".gitignore",
    ".gitkeep",
    ".gitattributes",
    ".editorconfig",
];

/// The contents of a folder and its subfolders. Paths are relative to the folder.
#[derive(Default)]
struct Found {
    /// Everything but folders. Links are not followed.
    files: Vec<PathBuf>,
    /// Files and folders that were not visited.
    skipped: Vec<PathBuf>,
}

fn walk(dir: &Path, skips: impl Fn(&Path) -> bool) -> Result<Found, Failure> {
    let (mut found, mut folders, mut count) = (Found::default(), vec![PathBuf::new()], 0);
    while let Some(folder) = folders.pop() {
        let place = dir.join(&folder);
        for entry in fs::read_dir(&place).map_err(Failure::file(&place))? {
            let entry = entry.map_err(Failure::file(&place))?;
            count += 1;
            if count > ENTRIES_MAX {
                let why = format!("{} contains more than {ENTRIES_MAX} files", dir.display());
                return Err(Failure::NotDone(why));
            }
            let path = folder.join(entry.file_name());
            if skips(&entry.path()) {
                found.skipped.push(path);
            } else if entry.file_type().map_err(Failure::file(&place))?.is_dir() {
                folders.push(path);
            } else {
                found.files.push(path);
            }
        }
    }
    found.files.sort();
    found.skipped.sort();
    Ok(found)
}

/// Whether a file or folder is usually no part of a skill: it may hold secrets, or a tool has made it.
fn is_foreign(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_beside = |project: &str| path.with_file_name(project).exists();
    match &*name {
        "node_modules" | "__pycache__" => true,
        "target" => is_beside("Cargo.toml") || is_beside("pom.xml"),
        name if name.starts_with('.') => !HARMLESS.iter().any(|end| name.ends_with(end)),
        name => name.ends_with('~'),
    }
}

/// The folders of the skills in a folder, which may be a skill itself; and what lies in none of them.
pub(super) fn skills_in(dir: &Path) -> Result<(Vec<PathBuf>, Vec<String>), Failure> {
    let is_skill = |folder: &Path| folder.join(MAIN).is_file();
    if is_skill(dir) {
        return Ok((vec![dir.to_owned()], Vec::new()));
    }
    let found = walk(dir, |path| is_skill(path) || is_foreign(path))?;
    let (skills, others): (Vec<_>, Vec<_>) = found.skipped.iter().partition(|path| is_skill(&dir.join(path)));
    if skills.is_empty() {
        let why = format!(
            "no {MAIN} found in {} or its subdirectories; hidden directories such as .claude must be specified \
             explicitly",
            dir.display()
        );
        return Err(Failure::NotDone(why));
    }
    let others = others.into_iter().chain(&found.files);
    Ok((
        skills.into_iter().map(|path| dir.join(path)).collect(),
        others.map(|path| path.display().to_string()).collect(),
    ))
}

/// Reads the folder of a skill. Returns its files, and what was left out. `takes_all` leaves out only `.git`.
pub(super) fn read(dir: &Path, takes_all: bool) -> Result<(Files, Vec<String>), Failure> {
    let found = walk(dir, |path| {
        if takes_all {
            path.ends_with(".git")
        } else {
            is_foreign(path)
        }
    })?;
    let (mut files, mut bytes) = (Files::new(), 0);
    for name in found.files {
        let path = dir.join(&name);
        let refused = |why: &str| Failure::NotDone(format!("{}: {why}", path.display()));
        let about = fs::symlink_metadata(&path).map_err(Failure::file(&path))?;
        if !about.is_file() {
            return Err(refused(
                "a skill cannot contain symbolic links; replace the link with a copy",
            ));
        }
        let name = name.to_str().map(with_slashes).filter(|name| is_inside(name));
        let name = name.ok_or_else(|| {
            refused("the file name is not valid UTF-8 or is not allowed on Windows; rename the file")
        })?;
        bytes += about.len();
        if files.len() == FILES_MAX || bytes > UNPACKED_MAX as u64 {
            return Err(Failure::NotDone(format!(
                "{} exceeds the limit for a skill ({FILES_MAX} files, {} MiB)",
                dir.display(),
                UNPACKED_MAX >> 20
            )));
        }
        let file = File {
            content: fs::read(&path).map_err(Failure::file(&path))?,
            is_executable: platform::is_executable(&about),
        };
        files.insert(name, file);
    }
    let left_out = found.skipped.iter().map(|path| path.display().to_string());
    Ok((files, left_out.collect()))
}

/// A path as skills have it on every system.
fn with_slashes(path: &str) -> String {
    path.replace(std::path::MAIN_SEPARATOR, "/")
}

/// Writes files below a folder. Their paths were checked when they were unpacked. Returns the other files there.
pub(super) fn write(dir: &Path, files: &Files) -> Result<Vec<String>, Failure> {
    let is_possible = |path: &&String| path.split('/').all(platform::can_name_file);
    if let Some(path) = files.keys().find(|path| !is_possible(path)) {
        let why = format!("nothing was written: {path} is not a valid file name on this system");
        return Err(Failure::NotDone(why));
    }
    for (path, file) in files {
        let path = dir.join(path);
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder).map_err(Failure::file(folder))?;
        }
        fs::write(&path, &file.content).map_err(Failure::file(&path))?;
        platform::set_executable(&path, file.is_executable).map_err(Failure::file(&path))?;
    }
    let there = walk(dir, is_foreign)?.files.into_iter();
    let there = there.map(|path| with_slashes(&path.to_string_lossy()));
    Ok(there.filter(|path| !files.contains_key(path)).collect())
}
