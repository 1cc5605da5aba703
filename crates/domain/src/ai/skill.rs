//! Skills: folders with instructions for language models. Each has a `SKILL.md`, which begins with a name and a
//! description in YAML, and any other files.
//!
//! Whoever may write a skill can send any bytes as its zip file. So sizes are counted while it is unpacked, whatever it
//! declares, and names that lead out of the folder and links are refused. A skill is packed once, and the bytes are
//! kept: clients compare their MD5.

use std::collections::BTreeMap;
use std::io::{Cursor, Read, Write};

use saphyr_parser::{Event, Parser};
use serde_json::{Value, json};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

use super::{Object, text};

/// Maximum size of a zip file, in bytes.
pub const PACKED_MAX: usize = 10 << 20;
/// Maximum size of all files of an upload, in bytes.
pub const UNPACKED_MAX: usize = 50 << 20;
/// Maximum number of files of an upload.
pub const FILES_MAX: usize = 500;
/// Maximum length of a skill's name.
pub const NAME_MAX: usize = 64;
/// Maximum length of a file's path, in bytes.
const PATH_MAX: usize = 512;
/// Maximum number of signatures of entries in a zip file. A file in it may be a zip file itself, so there can be more of
/// them than entries; the index of so many takes a few MiB.
const SIGNATURES_MAX: usize = 5_000;
/// The file that makes a folder a skill.
pub const MAIN: &str = "SKILL.md";

/// Files by path, with `/` between the parts.
pub type Files = BTreeMap<String, Vec<u8>>;

/// Why a skill is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadSkill {
    /// The file cannot be read as a zip file.
    #[error("the file is not a readable zip file: {0}")]
    NoZip(String),
    /// It exceeds a limit.
    #[error("a skill can have {FILES_MAX} files, {} MiB unpacked and {} MiB packed", UNPACKED_MAX >> 20, PACKED_MAX >> 20)]
    TooLarge,
    /// A file would lie outside of the folder, or is a link.
    #[error("the file {0:?} is a link, or lies outside of the folder")]
    Path(String),
    /// There is no `SKILL.md`.
    #[error("there is no SKILL.md in the file")]
    NoMain,
    /// `SKILL.md` lacks something.
    #[error("SKILL.md {0}")]
    Main(String),
    /// The name cannot be used.
    #[error("the name {0:?} must have 1 to {NAME_MAX} lower-case letters, digits and single hyphens")]
    Name(String),
}

/// A skill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skill {
    /// Name of the skill.
    pub name: String,
    /// What it is for.
    pub description: String,
    /// The version in its `SKILL.md`, or in `_meta.json` beside it.
    pub version: Option<String>,
    /// Files of the skill, with [`MAIN`].
    pub files: Files,
}

/// Checks the name of a skill.
///
/// # Errors
/// It cannot be used.
pub fn check_name(name: &str) -> Result<(), BadSkill> {
    let is_part = |part: &str| {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        !part.is_empty() && part.bytes().all(is_plain)
    };
    if name.len() <= NAME_MAX && name.split('-').all(is_part) {
        return Ok(());
    }
    Err(BadSkill::Name(name.chars().take(NAME_MAX).collect()))
}

/// Unpacks a zip file within the limits. Files that macOS adds are left out.
///
/// # Errors
/// See [`BadSkill`].
pub fn unpack(packed: &[u8]) -> Result<Files, BadSkill> {
    if packed.len() > PACKED_MAX {
        return Err(BadSkill::TooLarge);
    }
    // The index is built before anything can be checked, so the number of entries is limited first.
    let signatures = packed.windows(4).filter(|bytes| *bytes == b"PK\x01\x02");
    if signatures.take(SIGNATURES_MAX + 1).count() > SIGNATURES_MAX {
        return Err(BadSkill::TooLarge);
    }
    let no_zip = |error: &dyn std::fmt::Display| BadSkill::NoZip(error.to_string());
    let mut zip = ZipArchive::new(Cursor::new(packed)).map_err(|error| no_zip(&error))?;
    let (mut files, mut rest) = (Files::new(), UNPACKED_MAX as u64);
    for place in 0..zip.len() {
        let entry = zip.by_index(place).map_err(|error| no_zip(&error))?;
        let path = entry.name().map_err(|error| no_zip(&error))?.into_owned();
        if entry.is_symlink() || !is_inside(&path) {
            return Err(BadSkill::Path(path.chars().take(PATH_MAX).collect()));
        }
        if path.ends_with('/') || is_of_macos(&path) {
            continue;
        }
        if files.len() == FILES_MAX {
            return Err(BadSkill::TooLarge);
        }
        // An honest file tells its size. Whatever it tells, no more than the limit is unpacked.
        if entry.size() > rest {
            return Err(BadSkill::TooLarge);
        }
        let mut content = Vec::new();
        let read = entry.take(rest + 1).read_to_end(&mut content);
        read.map_err(|error| no_zip(&error))?;
        rest = rest.checked_sub(content.len() as u64).ok_or(BadSkill::TooLarge)?;
        files.insert(path, content);
    }
    Ok(files)
}

/// Whether a path stays within its folder on every system.
fn is_inside(path: &str) -> bool {
    let is_name = |part: &str| !matches!(part, "" | "." | "..");
    let whole = path.strip_suffix('/').unwrap_or(path);
    let is_plain = |character: char| !character.is_control() && !matches!(character, '\\' | ':');
    path.len() <= PATH_MAX && whole.chars().all(is_plain) && whole.split('/').all(is_name)
}

fn is_of_macos(path: &str) -> bool {
    path.split('/')
        .any(|part| part == "__MACOSX" || part == ".DS_Store" || part.starts_with("._"))
}

impl Skill {
    /// Reads the skill in these files. They may all lie in one folder.
    ///
    /// # Errors
    /// See [`BadSkill`].
    pub fn of_files(files: Files) -> Result<Skill, BadSkill> {
        let folder = match files.contains_key(MAIN) {
            true => String::new(),
            false => {
                let mains = files
                    .keys()
                    .filter_map(|path| path.strip_suffix(MAIN)?.strip_suffix('/'));
                let top = mains.min_by_key(|folder| folder.matches('/').count());
                format!("{}/", top.ok_or(BadSkill::NoMain)?)
            }
        };
        let inside = files.into_iter();
        let inside =
            inside.filter_map(|(path, content)| Some((path.strip_prefix(&folder)?.to_owned(), content)));
        let mut files: Files = inside.collect();
        let fields = {
            let main = files.get(MAIN).ok_or(BadSkill::NoMain)?;
            let main = std::str::from_utf8(main).map_err(|_| BadSkill::Main("is not UTF-8".to_owned()))?;
            front_matter(main)?
        };
        let field = |name: &str| {
            fields
                .get(name)
                .map(|text| text.trim())
                .filter(|text| !text.is_empty())
        };
        let name = field("name").ok_or_else(|| BadSkill::Main("has no name at its beginning".to_owned()))?;
        check_name(name)?;
        let missing = || BadSkill::Main("has no description at its beginning".to_owned());
        let description = field("description").ok_or_else(missing)?.to_owned();
        let beside = files.remove("_meta.json").and_then(|meta| {
            let meta: Object = serde_json::from_slice(&meta).ok()?;
            text(&meta, "version").map(str::to_owned)
        });
        Ok(Skill {
            name: name.to_owned(),
            description,
            version: field("version").map(str::to_owned).or(beside),
            files,
        })
    }

    /// Reads the skills of an upload that has a folder for each. Returns the reason for each folder that has none.
    pub fn each_of(files: Files) -> (Vec<Skill>, Vec<(String, BadSkill)>) {
        let mut folders: BTreeMap<String, Files> = BTreeMap::new();
        for (path, content) in files {
            let (folder, rest) = match path.split_once('/') {
                Some((folder, rest)) => (folder.to_owned(), rest.to_owned()),
                None => (String::new(), path),
            };
            folders.entry(folder).or_default().insert(rest, content);
        }
        let (mut skills, mut failed) = (Vec::new(), Vec::new());
        for (folder, files) in folders {
            match Skill::of_files(files) {
                Ok(skill) => skills.push(skill),
                Err(reason) => failed.push((folder, reason)),
            }
        }
        (skills, failed)
    }

    /// Reads a skill as web consoles send it: `{name, description, skillMd, resource: {"TYPE::NAME": {name, type,
    /// content}}}`.
    ///
    /// # Errors
    /// See [`BadSkill`].
    pub fn of_card(card: &Object) -> Result<Skill, BadSkill> {
        let main = text(card, "skillMd").ok_or(BadSkill::NoMain)?;
        let mut files = Files::from([(MAIN.to_owned(), main.as_bytes().to_vec())]);
        let mut bytes = main.len();
        for one in card
            .get("resource")
            .and_then(Value::as_object)
            .into_iter()
            .flatten()
        {
            let Some(file) = one.1.as_object() else { continue };
            let by_key = one.0.rsplit_once("::");
            let name = text(file, "name")
                .or(by_key.map(|(_, name)| name))
                .unwrap_or(one.0);
            let folder = text(file, "type").or(by_key.map(|(folder, _)| folder));
            let path = folder.map_or_else(|| name.to_owned(), |folder| format!("{folder}/{name}"));
            if !is_inside(&path) {
                return Err(BadSkill::Path(path));
            }
            let content = file.get("content").and_then(Value::as_str).unwrap_or_default();
            bytes += content.len();
            files.insert(path, content.as_bytes().to_vec());
        }
        if files.len() > FILES_MAX || bytes > UNPACKED_MAX {
            return Err(BadSkill::TooLarge);
        }
        let mut skill = Skill::of_files(files)?;
        if let Some(description) = text(card, "description") {
            description.clone_into(&mut skill.description);
        }
        Ok(skill)
    }

    /// The skill as [`Skill::of_card`] reads it. Files that are not text have no content there.
    pub fn card(&self) -> Value {
        let others = self.files.iter().filter(|(path, _)| *path != MAIN);
        let resource = others.map(|(path, content)| {
            let (folder, name) = path.split_once('/').unwrap_or(("", path));
            let content = std::str::from_utf8(content).ok();
            let key = if folder.is_empty() {
                name.to_owned()
            } else {
                format!("{folder}::{name}")
            };
            (key, json!({"name": name, "type": folder, "content": content}))
        });
        let main = self.files.get(MAIN).map(|main| String::from_utf8_lossy(main));
        json!({
            "name": self.name,
            "description": self.description,
            "skillMd": main,
            "resource": Value::Object(resource.collect()),
        })
    }

    /// Packs the skill in a folder of its name. `SKILL.md` gets the version. The same skill gives the same bytes.
    ///
    /// # Errors
    /// The zip file is too large.
    pub fn pack(&self, version: &str) -> Result<Vec<u8>, BadSkill> {
        let mut files = self.files.clone();
        if let Some(main) = files.get_mut(MAIN) {
            *main = with_version(&String::from_utf8_lossy(main), version).into_bytes();
        }
        pack_files(&files, &format!("{}/", self.name))
    }
}

/// Packs files into a folder, whose name ends with `/` unless it is empty. The same files give the same bytes.
///
/// # Errors
/// The zip file is too large.
pub fn pack_files(files: &Files, folder: &str) -> Result<Vec<u8>, BadSkill> {
    let options = SimpleFileOptions::default().compression_method(CompressionMethod::Deflated);
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let failed = |error: &dyn std::fmt::Display| BadSkill::NoZip(error.to_string());
    for (path, content) in files {
        zip.start_file(format!("{folder}{path}"), options)
            .map_err(|error| failed(&error))?;
        zip.write_all(content).map_err(|error| failed(&error))?;
    }
    let packed = zip.finish().map_err(|error| failed(&error))?.into_inner();
    if packed.len() > PACKED_MAX {
        return Err(BadSkill::TooLarge);
    }
    Ok(packed)
}

/// The texts at the beginning of `SKILL.md`, between two lines `---`, by name.
fn front_matter(main: &str) -> Result<BTreeMap<String, String>, BadSkill> {
    let wrong = |what: String| BadSkill::Main(what);
    let (yaml, _) =
        split(main).ok_or_else(|| wrong("does not begin with a block between two lines ---".to_owned()))?;
    let (mut fields, mut name, mut depth) = (BTreeMap::new(), None::<String>, 0);
    for event in Parser::new_from_str(yaml) {
        let (event, _) = event.map_err(|error| wrong(format!("does not begin with YAML: {error}")))?;
        match event {
            Event::MappingStart(..) | Event::SequenceStart(..) => {
                depth += 1;
                name = None;
            }
            Event::MappingEnd | Event::SequenceEnd => depth -= 1,
            Event::Scalar(value, ..) if depth == 1 => match name.take() {
                None => name = Some(value.into_owned()),
                Some(name) => drop(fields.insert(name, value.into_owned())),
            },
            _ => {}
        }
    }
    Ok(fields)
}

/// The YAML at the beginning, and where it ends: the position of the second line `---`.
fn split(main: &str) -> Option<(&str, usize)> {
    let text = main.strip_prefix('\u{feff}').unwrap_or(main);
    let begin = main.len() - text.len() + text.find('\n')? + 1;
    if text.lines().next()?.trim_end() != "---" {
        return None;
    }
    let mut at = begin;
    for line in main.get(begin..)?.split_inclusive('\n') {
        if line.trim_end() == "---" {
            return Some((main.get(begin..at)?, at));
        }
        at += line.len();
    }
    None
}

fn with_version(main: &str, version: &str) -> String {
    let Some((yaml, end)) = split(main) else {
        return main.to_owned();
    };
    let begin = end - yaml.len();
    let kept = yaml
        .split_inclusive('\n')
        .filter(|line| !line.starts_with("version:"));
    let kept: String = kept.collect();
    let (head, tail) = (main.get(..begin), main.get(end..));
    format!(
        "{}{kept}version: {version}\n{}",
        head.unwrap_or_default(),
        tail.unwrap_or_default()
    )
}

#[cfg(test)]
mod tests;
