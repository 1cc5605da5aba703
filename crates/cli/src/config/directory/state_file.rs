//! `.rnacos-state.json` in a config directory: its namespace, and the version of each config that it has pulled.
//!
//! The entries are sorted and span several lines, so that Git can merge the pulls of different configs.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::Failure;
use crate::arguments::names::DirectoryNamespace;
use crate::config::directory_scan::write_file;
use crate::output::warn;
use client::Attributes;
use domain::archive::STATE_FILE_NAME;
use domain::config::push::SeenVersion;
use domain::model::text::decode_text;
use domain::model::{Md5, NamespaceId, SecretPins, validate};

/// What a directory has pulled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::config) struct StateFile {
    namespace: String,
    /// Whether the server was not rnacos.
    #[serde(rename = "fromNacos", default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::config) is_from_nacos: bool,
    /// The configs by GROUP/DATA_ID.
    configs: BTreeMap<String, PulledConfig>,
}

/// A version or a deletion that a directory has pulled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::config) struct PulledConfig {
    /// MD5 of the content; `None` for a deletion.
    pub(in crate::config) md5: Option<String>,
    /// See [`attributes_md5`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(in crate::config) attributes: Option<String>,
    /// `None` if the server has not recorded the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(in crate::config) revision: Option<u64>,
}

impl PulledConfig {
    pub(in crate::config) fn new(
        data_id: &str,
        md5: Md5,
        attributes: &Attributes,
        revision: Option<u64>,
    ) -> PulledConfig {
        PulledConfig {
            md5: Some(md5.to_string()),
            attributes: Some(attributes_md5(data_id, attributes)),
            revision,
        }
    }

    pub(in crate::config) fn seen_version(&self) -> Option<SeenVersion> {
        Some(SeenVersion {
            md5: self.md5.clone(),
            revision: self.revision?,
        })
    }
}

impl StateFile {
    /// The namespace from which the directory was pulled.
    pub(super) fn namespace(&self) -> &str {
        &self.namespace
    }

    pub(super) fn new(namespace: &str) -> StateFile {
        StateFile {
            namespace: NamespaceId::new(namespace).as_public_str().to_owned(),
            ..StateFile::default()
        }
    }

    /// Reads the state file of a directory, if it has one.
    pub(super) fn read(dir: &Path) -> Result<Option<StateFile>, Failure> {
        let path = dir.join(STATE_FILE_NAME);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(Failure::file_error_mapper(&path)(error)),
        };
        let invalid = |reason| Failure::Failed(format!("nothing was changed: {}: {reason}", path.display()));
        StateFile::parse(&bytes).map(Some).map_err(invalid)
    }

    fn parse(bytes: &[u8]) -> Result<StateFile, String> {
        let text = decode_text(bytes).map_err(|error| error.to_string())?;
        let is_marker = |line: &str| {
            ["<<<<<<<", "=======", ">>>>>>>"]
                .iter()
                .any(|marker| line.starts_with(marker))
        };
        if let Some(index) = text.lines().position(is_marker) {
            return Err(format!(
                "unresolved merge conflict in line {}; keep the side whose config files you have kept, or delete the \
                 file and pull again",
                index + 1
            ));
        }

        let state: StateFile = serde_json::from_str(&text)
            .map_err(|error| format!("invalid state file: {error}; delete it and pull again"))?;
        validate::namespace_id(&state.namespace).map_err(|error| error.to_string())?;
        Ok(state)
    }

    /// Writes the file, unless it already has this state. Its line endings may then differ.
    pub(in crate::config) fn write(&self, dir: &Path) -> Result<(), Failure> {
        if StateFile::read(dir)?.as_ref() == Some(self) {
            return Ok(());
        }
        let text = serde_json::to_string_pretty(self).map_err(|error| Failure::Failed(error.to_string()))?;
        write_file(&dir.join(STATE_FILE_NAME), &(text + "\n"))
    }

    pub(super) fn is_of_namespace(&self, namespace: &str) -> bool {
        NamespaceId::new(&self.namespace) == NamespaceId::new(namespace)
    }

    pub(in crate::config) fn get(&self, group: &str, data_id: &str) -> Option<&PulledConfig> {
        self.configs.get(&format!("{group}/{data_id}"))
    }

    pub(in crate::config) fn insert(&mut self, group: &str, data_id: &str, pulled: PulledConfig) {
        self.configs.insert(format!("{group}/{data_id}"), pulled);
    }

    pub(in crate::config) fn remove(&mut self, group: &str, data_id: &str) {
        self.configs.remove(&format!("{group}/{data_id}"));
    }

    /// Drops the entries of the configs that have no file in the directory.
    pub(super) fn retain_existing_files(&mut self, dir: &Path) {
        self.configs.retain(|name, _| dir.join(name).exists());
    }
}

/// Returns the given namespace, or else the one that the directory was pulled from, or else `public`.
///
/// # Errors
/// The directory was pulled from another namespace than the one that a variable or a profile selects.
pub(super) fn select_namespace(
    dir: &Path,
    state: Option<&StateFile>,
    given: &DirectoryNamespace,
) -> Result<String, Failure> {
    let Some(state) = state else {
        return Ok(given.id.as_deref().unwrap_or("public").to_owned());
    };
    let namespace = given.id.as_deref().unwrap_or(&state.namespace);
    if state.is_of_namespace(namespace) {
        return Ok(namespace.to_owned());
    }

    let mismatch = format!(
        "{} was pulled from the namespace {}, not from {}",
        dir.display(),
        state.namespace,
        NamespaceId::new(namespace).as_public_str()
    );
    if !given.is_named {
        return Err(Failure::Failed(format!(
            "nothing was changed: {mismatch}; name one of them with -n"
        )));
    }
    warn(mismatch);
    Ok(namespace.to_owned())
}

/// The MD5 of the attributes that a push can set.
pub(in crate::config) fn attributes_md5(data_id: &str, attributes: &Attributes) -> String {
    let normalized = Attributes {
        secret_versions: SecretPins::default(),
        ..Attributes::from(&attributes.to_stored_attributes(data_id))
    };
    Md5::of(serde_json::json!(normalized).to_string().as_bytes()).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &str = "{\n  \"namespace\": \"prod\",\n  \"configs\": {\n    \"g/a\": {\n      \"md5\": null,\n      \"revision\": 7\n    }\n  }\n}\n";

    #[test]
    fn line_endings_and_byte_order_mark_make_no_difference() {
        let state = StateFile::parse(SAMPLE.as_bytes()).expect("it is valid");
        assert_eq!(state.get("g", "a").and_then(|pulled| pulled.revision), Some(7));
        let from_windows = format!("\u{feff}{}", SAMPLE.replace('\n', "\r\n"));
        assert_eq!(StateFile::parse(from_windows.as_bytes()), Ok(state));
    }

    #[test]
    fn merge_conflict_is_reported_with_its_line() {
        let merged = SAMPLE.replace("      \"md5\"", "<<<<<<< HEAD\n      \"md5\"");
        let error = StateFile::parse(merged.as_bytes()).expect_err("it is invalid");
        assert!(
            error.starts_with("unresolved merge conflict in line 5"),
            "{error}"
        );
    }
}
