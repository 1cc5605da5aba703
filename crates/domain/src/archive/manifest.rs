//! The two manifest formats that Nacos adds to archives: `.meta.yml`, which is not YAML and contains only application
//! names, and `.metadata.yml`.
//!
//! Nacos and r-nacos ignore unknown fields in `.metadata.yml`. rnacos writes all attributes there.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Display;

use base64::Engine as _;
use saphyr_parser::{Event, Parser, ScalarStyle};

use super::yaml_1_1::{self, ReplacedCharacters};
use super::{ConfigDescriptor, paths};
use crate::model::text::decode_text;
use crate::model::{Attributes, ConfigType, SecretPins};

/// Format of an archive's manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ManifestFormat {
    /// `.meta.yml`: one line `group.dataId.app=name` for each config with an application.
    V1,
    /// `.metadata.yml`: all attributes.
    V2,
}

/// Attributes of the configs in an archive, as given by its manifest.
#[derive(Debug, Default)]
pub(super) enum Manifest {
    /// The archive has no manifest. The type of each config is inferred from its Data ID.
    #[default]
    Missing,
    /// Application names, keyed by the text before `.app=`.
    V1(HashMap<String, String>),
    /// Configs by the path of their entry.
    V2(BTreeMap<String, ConfigDescriptor>),
}

impl ManifestFormat {
    /// The format whose manifest has this file name.
    pub(super) fn from_file_name(name: &str) -> Option<ManifestFormat> {
        [ManifestFormat::V1, ManifestFormat::V2]
            .into_iter()
            .find(|form| form.name() == name)
    }

    /// File name of the manifest.
    pub(super) fn name(self) -> &'static str {
        match self {
            ManifestFormat::V1 => ".meta.yml",
            ManifestFormat::V2 => MANIFEST_FILE_NAME,
        }
    }

    pub(super) fn header(self) -> &'static str {
        match self {
            ManifestFormat::V1 => "",
            ManifestFormat::V2 => "metadata:\n",
        }
    }

    /// Finishes the manifest and returns its complete text.
    pub(super) fn finish(self, text: String) -> String {
        match self {
            ManifestFormat::V2 if text == self.header() => "metadata: []\n".to_owned(),
            ManifestFormat::V1 | ManifestFormat::V2 => text,
        }
    }

    /// Adds a config to the manifest. Fields are sorted by name, as in Nacos.
    pub(super) fn append_config(self, about: &ConfigDescriptor, path: &str, text: &mut String) {
        let Attributes {
            kind,
            app_name,
            tags,
            description,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions,
        } = &about.attributes;
        let given = |text: &'_ str| !text.is_empty();
        let tags = tags.join(",");
        let secret_versions = secret_versions.to_string();
        match self {
            ManifestFormat::V1 if app_name.is_empty() => {}
            ManifestFormat::V1 => {
                let key = v1_key(&about.group, &about.data_id);
                text.push_str(&format!("{key}.app={app_name}\r\n"));
            }
            ManifestFormat::V2 => {
                let fields = [
                    (
                        "appName",
                        Some(&**app_name).filter(|text| given(text) || about.clears_app_name),
                    ),
                    (
                        "configTags",
                        Some(&*tags).filter(|text| given(text) || about.clears_tags),
                    ),
                    ("dataId", Some(&*about.data_id)),
                    ("desc", description.as_deref()),
                    ("effect", effect.as_deref()),
                    (
                        "encryptedDataKey",
                        Some(&**encrypted_data_key).filter(|text| given(text)),
                    ),
                    (
                        "file",
                        Some(path)
                            .filter(|path| *path != paths::standard_entry_path(&about.group, &about.data_id)),
                    ),
                    ("group", Some(&*about.group)),
                    ("schema", schema.as_deref()),
                    (
                        "secretVersions",
                        Some(&*secret_versions).filter(|text| given(text)),
                    ),
                    ("type", Some(kind.as_str())),
                    ("use", purpose.as_deref()),
                ];
                let mut beginning = "- ";
                for (name, value) in fields {
                    let Some(value) = value else { continue };
                    text.push_str(beginning);
                    text.push_str(name);
                    text.push_str(": ");
                    write_yaml_scalar(value, text);
                    text.push('\n');
                    beginning = "  ";
                }
            }
        }
    }

    /// Parses the manifest of an archive that has `files` other files.
    ///
    /// # Errors
    /// The reason why the manifest is invalid.
    pub(super) fn read(self, text: &[u8], files: usize) -> Result<Manifest, String> {
        match self {
            ManifestFormat::V1 => {
                let text = decode_text(text).map_err(|reason| self.error_message(reason))?;
                let lines = text.lines().filter(|line| !line.trim().is_empty());
                let pair = |line: &str| {
                    let (key, name) = line.split_once(".app=")?;
                    Some((key.to_owned(), name.to_owned()))
                };
                // Manifest lines without `.app=` are ignored. Nacos would reject the entire archive because
                // of them.
                Ok(Manifest::V1(lines.filter_map(pair).collect()))
            }
            ManifestFormat::V2 => {
                let rows = read_manifest(text)?;
                match files {
                    _ if !rows.is_empty() => {}
                    0 => return Err(self.error_message(super::EMPTY_MANIFEST)),
                    _ => {
                        return Err(self.error_message("the manifest lists none of the files in the archive"));
                    }
                }
                Ok(Manifest::V2(rows))
            }
        }
    }

    fn error_message(self, reason: impl Display) -> String {
        format!("{}: {reason}", self.name())
    }
}

/// File name of the V2 manifest, which has all attributes.
pub const MANIFEST_FILE_NAME: &str = ".metadata.yml";

/// Parses a V2 manifest into configs by path.
///
/// # Errors
/// The reason why the manifest is invalid.
pub fn read_manifest(text: &[u8]) -> Result<BTreeMap<String, ConfigDescriptor>, String> {
    let read = decode_text(text)
        .map_err(|reason| reason.to_string())
        .and_then(|text| parse_rows_any_yaml_version(&text));
    read.map_err(|reason| ManifestFormat::V2.error_message(reason))
}

/// Serializes configs by path as a V2 manifest.
pub fn write_manifest(configs: &BTreeMap<String, ConfigDescriptor>) -> String {
    let mut text = ManifestFormat::V2.header().to_owned();
    for (path, about) in configs {
        ManifestFormat::V2.append_config(about, path, &mut text);
    }
    ManifestFormat::V2.finish(text)
}

/// The property key that identifies a config in a V1 manifest. Only the last dot of the Data ID is replaced by `~`.
fn v1_key(group: &str, data_id: &str) -> String {
    match data_id.rsplit_once('.') {
        Some((before, ending)) => format!("{group}.{before}~{ending}"),
        None => format!("{group}.{data_id}"),
    }
}

impl Manifest {
    /// Removes and returns the config descriptor for a zip entry. Returns `None` if the entry is not in the manifest,
    /// was already removed, or is not a config.
    pub(super) fn take_descriptor(&mut self, path: &str) -> Option<ConfigDescriptor> {
        if let Manifest::V2(rows) = self {
            return rows.remove(path);
        }
        let (group, data_id) = path.split_once('/')?;
        if data_id.contains('/')
            || ManifestFormat::from_file_name(data_id).is_some()
            || paths::is_tool_metadata(path)
        {
            return None;
        }
        let app_name = match self {
            Manifest::V1(applications) => applications.get(&v1_key(group, data_id)),
            Manifest::Missing | Manifest::V2(_) => None,
        };
        Some(ConfigDescriptor {
            group: group.to_owned(),
            data_id: data_id.to_owned(),
            attributes: Attributes {
                kind: ConfigType::from_file_name(data_id),
                app_name: app_name.cloned().unwrap_or_default().into(),
                ..Attributes::default()
            },
            clears_app_name: app_name.is_some_and(String::is_empty),
            clears_tags: false,
        })
    }

    /// Paths of the manifest's configs that have no matching entry in the archive.
    pub(super) fn unmatched_paths(&self) -> impl Iterator<Item = String> {
        let rows = match self {
            Manifest::V2(rows) => Some(rows),
            Manifest::Missing | Manifest::V1(_) => None,
        };
        rows.into_iter().flat_map(BTreeMap::keys).cloned()
    }
}

/// Parses the manifest as YAML 1.1, which Nacos writes, and falls back to YAML 1.2.
fn parse_rows_any_yaml_version(text: &str) -> Result<BTreeMap<String, ConfigDescriptor>, String> {
    let as_it_is = || parse_manifest_rows(text, &ReplacedCharacters::default());
    match yaml_1_1::to_yaml_1_2(text) {
        Some((text, original)) => parse_manifest_rows(&text, &original).or_else(|_| as_it_is()),
        None => as_it_is(),
    }
}

/// Parses `metadata`, a list of objects whose values are all strings. Scalars are read as strings even if YAML would
/// give them another type, so that a name such as `0o17` is preserved.
fn parse_manifest_rows(
    text: &str,
    original: &ReplacedCharacters,
) -> Result<BTreeMap<String, ConfigDescriptor>, String> {
    let mut rows = BTreeMap::new();
    let mut depth = 0;
    let mut row = BTreeMap::new();
    let mut name = None::<String>;
    // Line of the most recent YAML key, starting at 1. A block scalar starts on the next line.
    let mut line = 0;
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|error| error.to_string())?;
        match event {
            Event::MappingStart(..) | Event::SequenceStart(..) => {
                depth += 1;
                row = BTreeMap::new();
                name = None;
                if depth > 3 {
                    return Err("a config in the manifest has a field that is not a string".to_owned());
                }
            }
            Event::MappingEnd | Event::SequenceEnd => {
                if depth == 3 {
                    let (path, about) = parse_row(std::mem::take(&mut row))?;
                    let other = rows.insert(path.clone(), about.clone());
                    if other.is_some_and(|other| other != about) {
                        return Err(format!("{path} is listed twice, with different fields"));
                    }
                }
                depth -= 1;
            }
            Event::Scalar(value, style, _, tag) if depth == 3 => {
                let is_binary = tag.is_some_and(|tag| tag.suffix == "binary");
                match name.take() {
                    None => (name, line) = (Some(value.into_owned()), span.start.line()),
                    Some(name) if is_binary => {
                        row.insert(
                            name,
                            decode_binary_scalar(&value)
                                .ok_or("a binary value in the manifest is not valid base64")?,
                        );
                    }
                    Some(name) => {
                        let is_null = style == ScalarStyle::Plain && matches!(&*value, "" | "~" | "null");
                        if !is_null {
                            let block_after = (style == ScalarStyle::Literal).then_some(line);
                            row.insert(name, original.restore_value(&value, block_after));
                        }
                    }
                }
            }
            Event::Alias(_) => return Err("YAML aliases are not supported".to_owned()),
            _ => {}
        }
    }
    Ok(rows)
}

fn decode_binary_scalar(value: &str) -> Option<String> {
    let text: String = value.split_whitespace().collect();
    let bytes = base64::engine::general_purpose::STANDARD.decode(text).ok()?;
    String::from_utf8(bytes).ok()
}

/// Converts a manifest row into a config and the path of its entry.
fn parse_row(mut row: BTreeMap<String, String>) -> Result<(String, ConfigDescriptor), String> {
    let mut text = |name: &str| row.remove(name).map(String::into_boxed_str);
    let named = |text: Option<Box<str>>| text.filter(|text| !text.trim().is_empty()).map(String::from);
    let unnamed = "a config is missing its dataId or group";
    let group = named(text("group")).ok_or(unnamed)?;
    let data_id = named(text("dataId")).ok_or(unnamed)?;
    let path = text("file").map_or_else(|| paths::standard_entry_path(&group, &data_id), String::from);
    let app_name = text("appName");
    let tags = text("configTags").map(|list| Attributes::parse_distinct_tags(&list));
    let clears_app_name = app_name.as_deref() == Some("");
    let clears_tags = tags.as_ref().is_some_and(Vec::is_empty);
    let attributes = Attributes {
        kind: parse_config_type(&text("type").unwrap_or_default(), &data_id)?,
        app_name: app_name.unwrap_or_default(),
        tags: tags.unwrap_or_default(),
        description: text("desc"),
        purpose: text("use"),
        effect: text("effect"),
        schema: text("schema"),
        encrypted_data_key: text("encryptedDataKey").unwrap_or_default(),
        secret_versions: SecretPins::parse(&text("secretVersions").unwrap_or_default()),
    };
    let about = ConfigDescriptor {
        group,
        data_id,
        attributes,
        clears_app_name,
        clears_tags,
    };
    Ok((path, about))
}

/// Parses a config type. Also accepts file extensions such as `yml`. A missing type is inferred from the Data ID.
fn parse_config_type(name: &str, data_id: &str) -> Result<ConfigType, String> {
    let name = name.trim().to_ascii_lowercase();
    if name.is_empty() {
        return Ok(ConfigType::from_file_name(data_id));
    }
    if let Some(known) = ConfigType::ALL.into_iter().find(|kind| kind.as_str() == name) {
        return Ok(known);
    }
    match ConfigType::from_file_name(&format!(".{name}")) {
        ConfigType::Text if name != "txt" => Err(format!(
            "{data_id} has the unknown type {name:?}; use text, json, xml, yaml, html, properties or toml"
        )),
        kind => Ok(kind),
    }
}

/// Writes a string so that every YAML parser reads it back unchanged: unquoted if it has no special meaning, otherwise
/// quoted.
fn write_yaml_scalar(value: &str, text: &mut String) {
    if is_plain_scalar(value) {
        text.push_str(value);
    } else if value
        .chars()
        .any(|character| character.is_control() || matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}'))
    {
        // A JSON string is also valid in YAML if Unicode line breaks are escaped.
        let quoted = serde_json::Value::from(value).to_string();
        for character in quoted.chars() {
            match character {
                '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' => {
                    text.push_str(&format!("\\u{:04x}", u32::from(character)));
                }
                character => text.push(character),
            }
        }
    } else {
        text.push('\'');
        text.push_str(&value.replace('\'', "''"));
        text.push('\'');
    }
}

fn is_plain_scalar(value: &str) -> bool {
    let is_word = |character: char| {
        character.is_alphanumeric() || matches!(character, '_' | '-' | '.' | '/' | ' ' | ',')
    };
    let begins = value.starts_with(|character: char| character.is_alphabetic());
    let reserved = ["true", "false", "yes", "no", "on", "off", "null", "y", "n"];
    let is_reserved = reserved.iter().any(|word| value.eq_ignore_ascii_case(word));
    begins && !is_reserved && value.chars().all(is_word) && !value.ends_with(' ')
}
