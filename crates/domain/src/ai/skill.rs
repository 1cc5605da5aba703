//! Skills: directories of instructions for language models. Each has a `SKILL.md`, which starts with a name and a
//! description in YAML, and any other files.
//!
//! A skill's zip file is untrusted input. Sizes are therefore counted during extraction, regardless of the declared
//! sizes, and links and paths that escape the directory are rejected. A skill is packed once and the bytes are stored,
//! because clients compare their MD5. Files are never modified.

mod front_matter;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Read, Write};

use serde_json::{Value, json};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

use super::version::Version;
use super::{JsonObject, string_field};
use crate::archive::paths;
use crate::model::text::{decode_text, first_nul_line};

/// Maximum size of a zip file, in bytes.
pub const ZIP_BYTES_MAX: usize = 10 << 20;
/// Maximum total size of the files in an upload, in bytes.
pub const UNPACKED_BYTES_MAX: usize = 50 << 20;
/// Maximum number of files of an upload.
pub const FILES_MAX: usize = 500;
/// Maximum length of a skill's name.
pub const SKILL_NAME_LENGTH_MAX: usize = 64;
/// Maximum length of a file's path, in bytes.
const SKILL_PATH_BYTES_MAX: usize = 512;
/// Maximum number of central directory header signatures in a zip file. The count can exceed the number of entries,
/// because nested zip files contain signatures too. A zip index of this size takes a few MiB.
const ZIP_ENTRY_SIGNATURES_MAX: usize = 5_000;
/// The file that marks a directory as a skill.
pub const SKILL_MD_FILE_NAME: &str = "SKILL.md";
/// The file in which some registries record the version.
const META_FILE_NAME: &str = "_meta.json";
/// Maximum number of paths listed in a message.
const LISTED_PATHS_MAX: usize = 20;

/// The files of a skill, keyed by `/`-separated path.
pub type Files = BTreeMap<String, File>;

/// A file of a skill.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct File {
    /// Content of the file.
    pub content: Vec<u8>,
    /// Whether the file is executable.
    pub is_executable: bool,
}

impl File {
    /// A file that is not executable.
    pub fn non_executable(content: impl Into<Vec<u8>>) -> File {
        File {
            content: content.into(),
            is_executable: false,
        }
    }
}

/// Reason why a skill is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSkill {
    /// The file cannot be read as a zip file.
    #[error("invalid zip file: {0}")]
    InvalidZip(String),
    /// The upload has too many files, or is too large either compressed or uncompressed.
    #[error("a skill is limited to {FILES_MAX} files, {} MiB uncompressed and {} MiB compressed", UNPACKED_BYTES_MAX >> 20, ZIP_BYTES_MAX >> 20)]
    TooLarge,
    /// A file is outside the skill's directory, is a link, or has a name that is not valid on every operating system.
    #[error("file {0:?} is a link, is outside the skill directory, or has a name that is invalid on Windows")]
    Path(String),
    /// The encoding of a file's name is unknown.
    #[error(
        "file name {0:?} is not valid UTF-8: create the zip file with UTF-8 names, or use `rnacos skill push`"
    )]
    PathEncoding(String),
    /// There is no `SKILL.md`.
    #[error("the zip file contains no SKILL.md")]
    MissingSkillMd,
    /// The upload contains several skills, but one was expected.
    #[error("the zip file contains multiple skills ({0}): upload them one by one, or use upload/batch")]
    MultipleSkills(String),
    /// Two directories in an upload contain skills with the same name.
    #[error("two directories contain a skill named {0}: rename one of them")]
    DuplicateName(String),
    /// `SKILL.md` contains invalid UTF-8 or a NUL character at the given line number.
    #[error("SKILL.md, line {0}: invalid UTF-8; save the file as UTF-8")]
    Encoding(usize),
    /// `SKILL.md` has no front matter.
    #[error(
        "SKILL.md, line 1: the file must begin with front matter (a name and a description between two --- lines)"
    )]
    MissingFrontMatter,
    /// A line of the front matter cannot be parsed.
    #[error(
        "SKILL.md, line {0}: invalid YAML; use only NAME: VALUE between the --- lines, and quote multi-line values"
    )]
    Line(usize),
    /// A field is missing from the front matter.
    #[error("SKILL.md has no {0}: add it to the front matter, between the --- lines")]
    Missing(&'static str),
    /// The skill name at the given line number is invalid.
    #[error("SKILL.md, line {0}: {1}")]
    NameAt(usize, Box<InvalidSkill>),
    /// The version in a file is invalid.
    #[error("{place}: version {version:?} is not a semantic version such as 1.2.0")]
    Version {
        /// File name and line number of the invalid version.
        place: String,
        /// The invalid version string from the file.
        version: String,
    },
    /// The name is invalid.
    #[error(
        "the name {0:?} must have 1 to {SKILL_NAME_LENGTH_MAX} lower-case letters, digits and single hyphens"
    )]
    Name(String),
}

/// An unpacked AI agent skill: its name, description, version and files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skill {
    /// Name of the skill.
    pub name: String,
    /// Description of the skill.
    pub description: String,
    /// The version declared in `SKILL.md` or in the adjacent `_meta.json`. A parse error is relevant only when a new
    /// version is created.
    pub version: Result<Option<Version>, InvalidSkill>,
    /// Files of the skill, including [`SKILL_MD_FILE_NAME`].
    pub files: Files,
}

/// Checks the name of a skill.
///
/// # Errors
/// The name is invalid.
pub fn check_name(name: &str) -> Result<(), InvalidSkill> {
    let is_part = |part: &str| {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        !part.is_empty() && part.bytes().all(is_plain)
    };
    if name.len() <= SKILL_NAME_LENGTH_MAX && name.split('-').all(is_part) {
        return Ok(());
    }
    Err(InvalidSkill::Name(
        name.chars().take(SKILL_NAME_LENGTH_MAX).collect(),
    ))
}

/// Unpacks a zip file, enforcing the limits on size and file count. Metadata files added by macOS are skipped.
///
/// # Errors
/// See [`InvalidSkill`].
pub fn unpack(packed: &[u8]) -> Result<Files, InvalidSkill> {
    if packed.len() > ZIP_BYTES_MAX {
        return Err(InvalidSkill::TooLarge);
    }
    // The zip library indexes all entries before any can be validated, so the number of entries is limited
    // first.
    let signatures = packed.windows(4).filter(|bytes| *bytes == b"PK\x01\x02");
    if signatures.take(ZIP_ENTRY_SIGNATURES_MAX + 1).count() > ZIP_ENTRY_SIGNATURES_MAX {
        return Err(InvalidSkill::TooLarge);
    }
    let no_zip = |error: &dyn std::fmt::Display| InvalidSkill::InvalidZip(error.to_string());
    let mut zip = ZipArchive::new(Cursor::new(packed)).map_err(|error| no_zip(&error))?;
    let mut files = Files::new();
    let mut rest = UNPACKED_BYTES_MAX as u64;
    for place in 0..zip.len() {
        let entry = zip.by_index(place).map_err(|error| no_zip(&error))?;
        let name = entry.name().map_err(|error| no_zip(&error))?;
        let unknown = || InvalidSkill::PathEncoding(name.chars().take(SKILL_PATH_BYTES_MAX).collect());
        let path =
            paths::normalize_path(&paths::decode_entry_name(entry.name_raw(), &name).ok_or_else(unknown)?);
        // The entry `./` is the root directory.
        if path.is_empty() && entry.is_dir() {
            continue;
        }
        if entry.is_symlink() || !is_safe_path(&path) {
            return Err(InvalidSkill::Path(
                path.chars().take(SKILL_PATH_BYTES_MAX).collect(),
            ));
        }
        if path.ends_with('/') || is_macos_metadata(&path) {
            continue;
        }
        if files.len() == FILES_MAX {
            return Err(InvalidSkill::TooLarge);
        }
        // Checks the declared size first. Extraction stops at the limit even if the declared size is wrong.
        if entry.size() > rest {
            return Err(InvalidSkill::TooLarge);
        }
        let is_executable = entry.unix_mode().is_some_and(|mode| mode & 0o100 != 0);
        let mut content = Vec::new();
        let read = entry.take(rest + 1).read_to_end(&mut content);
        read.map_err(|error| no_zip(&error))?;
        rest = rest
            .checked_sub(content.len() as u64)
            .ok_or(InvalidSkill::TooLarge)?;
        files.insert(
            path,
            File {
                content,
                is_executable,
            },
        );
    }
    Ok(files)
}

/// Whether a path stays within its directory on every operating system.
pub fn is_safe_path(path: &str) -> bool {
    let is_name = |part: &str| !matches!(part, "" | "." | "..");
    let whole = path.strip_suffix('/').unwrap_or(path);
    let is_plain = |character: char| !character.is_control() && !matches!(character, '\\' | ':');
    path.len() <= SKILL_PATH_BYTES_MAX && whole.chars().all(is_plain) && whole.split('/').all(is_name)
}

fn is_macos_metadata(path: &str) -> bool {
    path.split('/')
        .any(|part| part == "__MACOSX" || part == ".DS_Store" || part.starts_with("._"))
}

/// The outermost directories that contain a `SKILL.md`. Each path ends with `/`, unless it is empty.
fn skill_directories(files: &Files) -> Vec<String> {
    let mains = files
        .keys()
        .filter_map(|path| path.strip_suffix(SKILL_MD_FILE_NAME));
    let all: Vec<_> = mains.filter(|dir| dir.is_empty() || dir.ends_with('/')).collect();
    let is_inner = |dir: &str| all.iter().any(|other| *other != dir && dir.starts_with(other));
    let outermost = all.iter().filter(|dir| !is_inner(dir));
    outermost.map(|dir| (*dir).to_owned()).collect()
}

/// Returns the files and directories of an upload that belong to no skill. A directory is listed instead of the
/// individual files in it.
pub fn paths_outside_skills(files: &Files) -> BTreeSet<String> {
    let dirs = skill_directories(files);
    let mut found = BTreeSet::new();
    for path in files.keys() {
        if dirs.iter().any(|dir| path.starts_with(dir)) {
            continue;
        }
        let mut around = path.match_indices('/').filter_map(|(at, _)| path.get(..=at));
        let unused = around.find(|around| !dirs.iter().any(|dir| dir.starts_with(around)));
        found.insert(unused.unwrap_or(path).trim_end_matches('/').to_owned());
    }
    found
}

/// Formats paths for a message.
pub fn format_paths(paths: impl IntoIterator<Item = String>) -> String {
    let mut paths = paths.into_iter();
    let first: Vec<_> = paths.by_ref().take(LISTED_PATHS_MAX).collect();
    match paths.count() {
        0 => first.join(", "),
        more => format!("{}, and {more} more", first.join(", ")),
    }
}

/// The files of the only skill in `files`, with paths relative to its directory.
fn files_of_only_skill(mut files: Files) -> Result<Files, InvalidSkill> {
    let dirs = skill_directories(&files);
    match dirs.as_slice() {
        [] => Err(InvalidSkill::MissingSkillMd),
        [dir] => Ok(take_files_in_directory(&mut files, dir)),
        _ => Err(InvalidSkill::MultipleSkills(format_paths(dirs))),
    }
}

fn skill_md_content(files: &Files) -> Result<&[u8], InvalidSkill> {
    let main = files
        .get(SKILL_MD_FILE_NAME)
        .ok_or(InvalidSkill::MissingSkillMd)?;
    Ok(&main.content)
}

/// Removes the files of a directory from `files` and returns them.
fn take_files_in_directory(files: &mut Files, dir: &str) -> Files {
    let inside = files.extract_if(.., |path, _| path.starts_with(dir));
    let inside = inside.filter_map(|(path, file)| Some((path.strip_prefix(dir)?.to_owned(), file)));
    inside.collect()
}

fn declared_version(fields: &front_matter::Fields, files: &Files) -> Result<Option<Version>, InvalidSkill> {
    let in_main = fields.get("version").or(fields.get("metadata.version"));
    let in_main = in_main.map(|field| {
        (
            format!("{SKILL_MD_FILE_NAME}, line {}", field.line),
            field.text.clone(),
        )
    });
    let beside = || {
        let json = decode_text(&files.get(META_FILE_NAME)?.content).ok()?;
        let meta: JsonObject = serde_json::from_str(&json).ok()?;
        Some((
            META_FILE_NAME.to_owned(),
            string_field(&meta, "version")?.to_owned(),
        ))
    };
    let Some((place, version)) = in_main.or_else(beside) else {
        return Ok(None);
    };
    Version::parse_lenient(&version)
        .map(Some)
        .ok_or_else(|| InvalidSkill::Version {
            place,
            version: version.chars().take(SKILL_NAME_LENGTH_MAX).collect(),
        })
}

impl Skill {
    /// Reads the skill in these files. It may be in a subdirectory; [`paths_outside_skills`] lists the files outside
    /// it.
    ///
    /// # Errors
    /// See [`InvalidSkill`].
    pub fn from_files(files: Files) -> Result<Skill, InvalidSkill> {
        let files = files_of_only_skill(files)?;
        let nul_line = first_nul_line(&String::from_utf8_lossy(skill_md_content(&files)?));
        if let Some(line) = nul_line {
            return Err(InvalidSkill::Encoding(line));
        }
        Skill::parse(files)
    }

    /// Reads a skill whose `SKILL.md` is at the top of these files.
    fn parse(files: Files) -> Result<Skill, InvalidSkill> {
        let fields = front_matter::read(skill_md_content(&files)?)?;
        let field = |name| fields.get(name).ok_or(InvalidSkill::Missing(name));
        let name = field("name")?;
        check_name(&name.text).map_err(|bad| InvalidSkill::NameAt(name.line, Box::new(bad)))?;
        Ok(Skill {
            name: name.text.clone(),
            description: field("description")?.text.clone(),
            version: declared_version(&fields, &files),
            files,
        })
    }

    /// Reads all skills in an upload, at any depth. Also returns the reason why each remaining path was skipped.
    pub fn all_from_files(mut files: Files) -> (Vec<Skill>, Vec<(String, InvalidSkill)>) {
        let others = paths_outside_skills(&files).into_iter();
        let mut failed: Vec<_> = others.map(|path| (path, InvalidSkill::MissingSkillMd)).collect();
        let mut skills: Vec<Skill> = Vec::new();
        for dir in skill_directories(&files) {
            let shown = dir.trim_end_matches('/').to_owned();
            match Skill::from_files(take_files_in_directory(&mut files, &dir)) {
                Ok(skill) if skills.iter().any(|other| other.name == skill.name) => {
                    failed.push((shown, InvalidSkill::DuplicateName(skill.name)));
                }
                Ok(skill) => skills.push(skill),
                Err(reason) => failed.push((shown, reason)),
            }
        }
        (skills, failed)
    }

    /// Reads a skill from its stored zip file. NUL characters are accepted, because stored versions must stay readable.
    ///
    /// # Errors
    /// See [`InvalidSkill`].
    pub fn from_zip(packed: &[u8]) -> Result<Skill, InvalidSkill> {
        Skill::parse(files_of_only_skill(unpack(packed)?)?)
    }

    /// Whether both skills have the same file contents, ignoring the declared version.
    pub fn has_same_contents(&self, other: &Skill) -> bool {
        let [own, others] =
            [self, other].map(|skill| skill.files.iter().filter(|(path, _)| *path != META_FILE_NAME));
        own.clone().count() == others.clone().count()
            && own.zip(others).all(|((path, own), (other_path, other))| {
                path == other_path
                    && (own.content == other.content
                        || (path == SKILL_MD_FILE_NAME
                            && front_matter::differ_only_in_version(&own.content, &other.content)))
            })
    }

    /// Like [`Skill::has_same_contents`], and also compares the executable flags.
    pub fn has_same_contents_and_modes(&self, other: &Skill) -> bool {
        let [own, others] = [self, other].map(|skill| {
            let programs = skill.files.iter().filter(|(_, file)| file.is_executable);
            programs.map(|(path, _)| path)
        });
        own.eq(others) && self.has_same_contents(other)
    }

    /// Reads a skill as web consoles send it: `{name, description, skillMd, resource: {"TYPE::NAME": {name, type,
    /// content}}}`.
    ///
    /// # Errors
    /// See [`InvalidSkill`].
    pub fn from_skill_card_json(card: &JsonObject) -> Result<Skill, InvalidSkill> {
        let main = string_field(card, "skillMd").ok_or(InvalidSkill::MissingSkillMd)?;
        let mut files = Files::from([(SKILL_MD_FILE_NAME.to_owned(), File::non_executable(main))]);
        let mut bytes = main.len();
        for one in card
            .get("resource")
            .and_then(Value::as_object)
            .into_iter()
            .flatten()
        {
            let Some(file) = one.1.as_object() else { continue };
            let by_key = one.0.rsplit_once("::");
            let name = string_field(file, "name")
                .or(by_key.map(|(_, name)| name))
                .unwrap_or(one.0);
            let dir = string_field(file, "type").or(by_key.map(|(dir, _)| dir));
            let path = dir.map_or_else(|| name.to_owned(), |dir| format!("{dir}/{name}"));
            if !is_safe_path(&path) {
                return Err(InvalidSkill::Path(path));
            }
            let content = file.get("content").and_then(Value::as_str).unwrap_or_default();
            bytes += content.len();
            files.insert(path, File::non_executable(content));
        }
        if files.len() > FILES_MAX || bytes > UNPACKED_BYTES_MAX {
            return Err(InvalidSkill::TooLarge);
        }
        let mut skill = Skill::from_files(files)?;
        if let Some(description) = string_field(card, "description") {
            description.clone_into(&mut skill.description);
        }
        Ok(skill)
    }

    /// Serializes the skill in the format that [`Skill::from_skill_card_json`] reads. The content of binary files is
    /// omitted.
    pub fn to_skill_card_json(&self) -> Value {
        let others = self.files.iter().filter(|(path, _)| *path != SKILL_MD_FILE_NAME);
        let resource = others.map(|(path, file)| {
            let (dir, name) = path.split_once('/').unwrap_or(("", path));
            let content = std::str::from_utf8(&file.content).ok();
            let key = if dir.is_empty() {
                name.to_owned()
            } else {
                format!("{dir}::{name}")
            };
            (key, json!({"name": name, "type": dir, "content": content}))
        });
        let main = self
            .files
            .get(SKILL_MD_FILE_NAME)
            .map(|main| String::from_utf8_lossy(&main.content));
        json!({
            "name": self.name,
            "description": self.description,
            "skillMd": main,
            "resource": Value::Object(resource.collect()),
        })
    }

    /// Packs the skill into a directory named after it. The output is deterministic.
    ///
    /// # Errors
    /// The zip file is too large.
    pub fn pack(&self) -> Result<Vec<u8>, InvalidSkill> {
        pack_files(&self.files, &format!("{}/", self.name))
    }
}

/// Packs files into a directory, whose name must end with `/` unless it is empty. The output is deterministic.
///
/// # Errors
/// The zip file is too large.
pub fn pack_files(files: &Files, dir: &str) -> Result<Vec<u8>, InvalidSkill> {
    let options = SimpleFileOptions::default().compression_method(CompressionMethod::Deflated);
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let failed = |error: &dyn std::fmt::Display| InvalidSkill::InvalidZip(error.to_string());
    for (path, file) in files {
        let options = if file.is_executable {
            options.unix_permissions(0o755)
        } else {
            options
        };
        zip.start_file(format!("{dir}{path}"), options)
            .map_err(|error| failed(&error))?;
        zip.write_all(&file.content).map_err(|error| failed(&error))?;
    }
    let packed = zip.finish().map_err(|error| failed(&error))?.into_inner();
    if packed.len() > ZIP_BYTES_MAX {
        return Err(InvalidSkill::TooLarge);
    }
    Ok(packed)
}

#[cfg(test)]
mod tests;
