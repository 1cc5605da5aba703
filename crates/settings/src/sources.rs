//! The sources of setting values, and validation errors.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use super::declaration::{Declaration, Optional, WithDefault};
use super::definitions::{RNACOS_NACOS_COMPAT, SETTINGS, find};
use super::existing_data::ExistingData;
use super::unsupported::UNSUPPORTED_VARIABLES;
use super::{env_file, service_links, value_parsers};

/// Variables of the commands in the crate `cli`. The server does not use them.
pub const CLI_VARIABLES: [&str; 14] = [
    "RNACOS_CA_FILE",
    "RNACOS_CERT_FILE",
    "RNACOS_KEY_FILE",
    "RNACOS_NAMESPACE",
    "RNACOS_PASSWORD",
    "RNACOS_PROFILE",
    "RNACOS_PROTECTED",
    "RNACOS_REMOTE_PASSWORD",
    "RNACOS_REMOTE_TOKEN",
    "RNACOS_REMOTE_USER",
    "RNACOS_TOKEN",
    "RNACOS_URL",
    "RNACOS_USER",
    "RNACOS_WEBHOOK_SECRET",
];

/// The file that is read when none is specified.
const DEFAULT_FILE: &str = ".env";

/// The source of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ValueSource {
    /// A command-line flag.
    Flag,
    /// An environment variable.
    Environment,
    /// An env file.
    File(PathBuf),
    /// This Nacos variable or property, in the Nacos-compatible mode.
    Nacos(String),
    /// Not set; the default applies.
    Default,
}

impl fmt::Display for ValueSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ValueSource::Flag => f.write_str("flag"),
            ValueSource::Environment => f.write_str("environment"),
            ValueSource::File(path) => write!(f, "{}", path.display()),
            ValueSource::Nacos(origin) => f.write_str(origin),
            ValueSource::Default => f.write_str("default"),
        }
    }
}

/// A validation error in one setting or settings file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingError {
    /// Name of the setting, or of the file.
    pub name: String,
    /// The given value, if it may be shown, and its source.
    pub given: Option<(String, ValueSource)>,
    /// Description of the expected value.
    pub expected: String,
}

/// All settings errors. Never empty.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct SettingErrors(pub Vec<SettingError>);

impl fmt::Display for SettingErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.len() {
            1 => writeln!(f, "invalid setting:")?,
            n => writeln!(f, "{n} invalid settings:")?,
        }
        for error in &self.0 {
            match &error.given {
                Some((given, source)) => {
                    let given = mask_credentials(given);
                    writeln!(f, "  {}={given} ({source}): {}", error.name, error.expected)?
                }
                None => writeln!(f, "  {}: {}", error.name, error.expected)?,
            }
        }
        f.write_str("`rnacos --help` lists every setting with its default.")
    }
}

/// The setting values of one process, and the errors found while reading them.
#[derive(Debug)]
pub struct Sources {
    flags: BTreeMap<String, String>,
    environment: BTreeMap<String, String>,
    file: BTreeMap<String, String>,
    /// Values from the settings of Nacos, with their origins.
    adopted: BTreeMap<&'static str, (String, String)>,
    /// Where `file` was read from.
    path: PathBuf,
    /// Warnings about probably unintended values in the file.
    file_warnings: Vec<String>,
    /// Warnings about Kubernetes service links and Nacos settings, which are logged only at startup.
    startup_warnings: Vec<String>,
    /// Warnings that the running server repeats until the settings are changed.
    persistent_warnings: Vec<String>,
    existing_data: ExistingData,
    errors: Vec<SettingError>,
    /// Name, effective value (secrets masked) and source of each setting, in the order in which they were read.
    effective_values: Vec<(String, String, ValueSource)>,
}

impl Sources {
    /// Creates the sources from command-line and environment values. An empty value counts as unset.
    pub fn new(flags: BTreeMap<String, String>, environment: BTreeMap<String, String>) -> Sources {
        let [flags, mut environment] = [flags, environment].map(|mut values| {
            values.retain(|_, value| !without_quotes(value).trim().is_empty());
            values
        });
        let links = service_links::remove_service_link_variables(&mut environment);
        let path = PathBuf::from(DEFAULT_FILE);
        Sources {
            flags,
            environment,
            file: BTreeMap::new(),
            adopted: BTreeMap::new(),
            path,
            file_warnings: Vec::new(),
            startup_warnings: links,
            persistent_warnings: Vec::new(),
            existing_data: ExistingData::default(),
            errors: Vec::new(),
            effective_values: Vec::new(),
        }
    }

    /// Adds a file: the specified one, which must exist, or ./.env if it exists.
    pub fn add_file(&mut self, named: Option<&Path>, read: impl Fn(&Path) -> std::io::Result<Vec<u8>>) {
        self.path = named.unwrap_or(Path::new(DEFAULT_FILE)).to_owned();
        let text = match read(&self.path) {
            Ok(text) => text,
            Err(error) if named.is_none() && error.kind() == std::io::ErrorKind::NotFound => return,
            Err(error) => {
                let expected = format!("expected a readable text file with KEY=VALUE lines ({error})");
                return self.errors.push(SettingError {
                    name: self.path.display().to_string(),
                    given: None,
                    expected,
                });
            }
        };
        match env_file::parse(&text) {
            Ok(file) => {
                self.file = without_empty_values(file.values);
                self.file_warnings = file.warnings;
            }
            Err(malformed) => self.errors.extend(malformed.into_iter().map(|line| SettingError {
                name: self.path.display().to_string(),
                given: None,
                expected: line.to_string(),
            })),
        }
    }

    /// Inspects the data directory. `holds_data` returns whether a node has used a directory.
    pub fn detect_existing_data(&mut self, holds_data: impl Fn(&Path) -> bool) {
        self.existing_data = ExistingData::detect(self, holds_data);
    }

    /// The result of [`Sources::detect_existing_data`].
    pub(super) fn existing_data(&self) -> &ExistingData {
        &self.existing_data
    }

    /// Adds a warning that the running server repeats until the settings are changed.
    pub(super) fn warn(&mut self, sentence: String) {
        self.persistent_warnings.push(sentence);
    }

    pub(super) fn persistent_warnings(&self) -> &[String] {
        &self.persistent_warnings
    }

    pub(super) fn warn_once(&mut self, sentence: String) {
        self.startup_warnings.push(sentence);
    }

    pub(super) fn is_nacos_mode(&self) -> bool {
        self.value(RNACOS_NACOS_COMPAT.name)
            .is_some_and(|value| value_parsers::is_true(&value))
    }

    /// Adds a value with a lower precedence than all present ones.
    pub(super) fn adopt(&mut self, name: &'static str, value: &str, origin: &str) {
        self.adopted
            .entry(name)
            .or_insert_with(|| (value.to_owned(), origin.to_owned()));
    }

    /// True if a setting was set under its own name.
    pub(super) fn is_explicit(&self, name: &str) -> bool {
        !matches!(self.raw_value(name), None | Some((_, ValueSource::Nacos(_))))
    }

    pub(super) fn variable_names(&self) -> impl Iterator<Item = &str> {
        self.file
            .keys()
            .chain(self.environment.keys())
            .map(String::as_str)
    }

    /// The value of a setting, or its default.
    pub(super) fn read<T>(&mut self, setting: &WithDefault<T>) -> T {
        self.read_optional(setting)
            .unwrap_or_else(|| setting.default_value())
    }

    /// The value of a setting, or a computed default.
    pub(super) fn read_or_else<T: fmt::Display>(
        &mut self,
        setting: &Optional<T>,
        default: impl FnOnce() -> T,
    ) -> T {
        self.read_optional(setting).unwrap_or_else(|| {
            let default = default();
            // The declaration only describes how the default is computed; show the computed value instead.
            self.show_default(&[setting.name], &default.to_string());
            default
        })
    }

    /// The value of a setting, if it is set. An invalid value is recorded as an error and treated as unset.
    pub(super) fn read_optional<T, const HAS_DEFAULT: bool>(
        &mut self,
        setting: &Declaration<T, HAS_DEFAULT>,
    ) -> Option<T> {
        let text = self.read_text(setting.name)?;
        self.parse(setting, &text)
    }

    /// The unparsed value of a setting, which is recorded for `--print-settings`.
    pub(super) fn read_text(&mut self, name: &'static str) -> Option<String> {
        let setting = find(name).unwrap_or_else(|| panic!("{name} is missing from the settings table"));
        let Some((text, source)) = self.look_up(name) else {
            self.effective_values
                .push((name.to_owned(), setting.default.to_owned(), ValueSource::Default));
            return None;
        };
        let shown = if setting.secret {
            "(hidden)".to_owned()
        } else {
            text.clone()
        };
        self.effective_values.push((name.to_owned(), shown, source));
        Some(text)
    }

    /// Parses the value of a setting, and records an error if it is invalid.
    pub(super) fn parse<T, const HAS_DEFAULT: bool>(
        &mut self,
        setting: &Declaration<T, HAS_DEFAULT>,
        text: &str,
    ) -> Option<T> {
        let parsed = (setting.parse)(text);
        parsed
            .map_err(|expected| self.report_error(setting.name, &expected))
            .ok()
    }

    /// Returns the effective value of a variable, if it was set. The variable need not be a known setting.
    pub(super) fn value(&self, name: &str) -> Option<String> {
        self.look_up(name).map(|(value, _)| value)
    }

    /// True if the setting was set explicitly.
    pub(super) fn is_set(&self, name: &str) -> bool {
        self.look_up(name).is_some()
    }

    /// Records that a value is invalid, or conflicts with another setting.
    pub(super) fn report_error(&mut self, name: &'static str, expected: &str) {
        let is_secret = find(name).is_some_and(|setting| setting.secret);
        let given = self.look_up(name).map(|(text, source)| {
            if is_secret {
                ("(hidden)".to_owned(), source)
            } else {
                (text, source)
            }
        });
        self.errors.push(SettingError {
            name: name.to_owned(),
            given,
            expected: expected.to_owned(),
        });
    }

    fn look_up(&self, name: &str) -> Option<(String, ValueSource)> {
        let (text, source) = self.raw_value(name)?;
        let text = match source {
            // The env file parser has already removed the quotes.
            ValueSource::File(_) => text.to_owned(),
            _ => without_quotes(text),
        };
        Some((text, source))
    }

    /// The effective value before quotes are removed, and its source.
    pub(super) fn raw_value(&self, name: &str) -> Option<(&str, ValueSource)> {
        let mut sources = [
            (&self.flags, ValueSource::Flag),
            (&self.environment, ValueSource::Environment),
            (&self.file, ValueSource::File(self.path.clone())),
        ]
        .into_iter();
        sources
            .find_map(|(values, source)| Some((values.get(name)?.as_str(), source)))
            .or_else(|| {
                self.adopted
                    .get(name)
                    .map(|(value, origin)| (value.as_str(), ValueSource::Nacos(origin.clone())))
            })
    }

    /// Warns about secrets whose value in the file is overridden by a different one. During secret rotation, the old
    /// value may still be in the shell's environment.
    fn overridden_secret_warnings(&self) -> impl Iterator<Item = String> {
        SETTINGS.iter().filter(|setting| setting.secret).filter_map(|setting| {
            let name = setting.name;
            let path = self.path.display();
            let in_file = self.file.get(name)?;
            let (value, source) = self.look_up(name)?;
            if value == *in_file {
                return None;
            }
            Some(match source {
                ValueSource::Flag => format!("{name} in {path} is overridden by a different value on the command line"),
                _ => format!(
                    "{name} in {path} is overridden by a different value in the environment: to use the value in the \
                     file, remove the variable (`unset {name}`) and restart the server"
                ),
            })
        })
    }

    /// Warnings about probably unintended settings: names that have no effect, unsubstituted variables, and warnings
    /// from parsing the file.
    pub fn warnings(&self) -> Vec<String> {
        let path = self.path.display();
        let remarks = self
            .file_warnings
            .iter()
            .map(|remark| format!("{path}, {remark}"));
        let literal = SETTINGS
            .iter()
            .filter(|setting| !setting.secret)
            .filter_map(|setting| {
                let name = setting.name;
                let value = self.flags.get(name).or_else(|| self.environment.get(name))?;
                if value.contains("${") || value.contains("$(") {
                    return Some(format!(
                        "{name}={value} contains a variable that was not expanded"
                    ));
                }
                let quotes = ['"', '\''];
                let is_quoted = value.starts_with(quotes) || value.ends_with(quotes);
                (is_quoted && env_file::strip_quotes(value).is_none()).then(|| {
                    format!("{name}={value} has an unmatched quote, which is treated as part of the value")
                })
            });
        let names = self
            .unknown_names()
            .into_iter()
            .filter_map(|name| self.explain_unknown_name(name));
        let links = self.startup_warnings.iter().cloned();
        let hidden = self.overridden_secret_warnings();
        links
            .chain(remarks)
            .chain(literal)
            .chain(names)
            .chain(hidden)
            .collect()
    }

    /// The mistakes with which a node must not create a cluster, because correcting them later does not undo their
    /// effect: a misspelled setting, and a secret that is the name of a variable.
    pub(super) fn bootstrap_refusals(&self) -> Vec<String> {
        let is_misspelled = |name: &&str| {
            let spelled = normalize_name(name);
            let is_unsupported = UNSUPPORTED_VARIABLES
                .iter()
                .any(|variable| variable.name == spelled);
            spelled.starts_with("RNACOS_") && !is_unsupported && closest_setting(&spelled).is_some()
        };
        let misspelled = self.unknown_names().into_iter().filter(is_misspelled);
        let mut reasons = Vec::from_iter(misspelled.filter_map(|name| self.explain_unknown_name(name)));

        for setting in SETTINGS.iter().filter(|setting| setting.secret) {
            if self
                .value(setting.name)
                .is_some_and(|value| is_variable_reference(&value))
            {
                reasons.push(format!(
                    "{} is the name of a variable that was not expanded: replace it with the secret",
                    setting.name
                ));
            }
        }
        reasons
    }

    /// Explains why an unknown or unsupported variable has no effect.
    fn explain_unknown_name(&self, name: &str) -> Option<String> {
        if CLI_VARIABLES.contains(&name) || name == super::exposure::IMAGE_VARIABLE {
            return None;
        }
        if let Some(variable) = UNSUPPORTED_VARIABLES
            .iter()
            .find(|variable| variable.name == name)
        {
            return Some(format!("{name} is ignored: {}", variable.why));
        }
        let spelled = normalize_name(name);
        if spelled != name
            && (find(&spelled).is_some() || UNSUPPORTED_VARIABLES.iter().any(|no| no.name == spelled))
        {
            return Some(format!("{name} has no effect: the correct spelling is {spelled}"));
        }
        Some(match closest_setting(&spelled) {
            Some(near) => format!("unknown setting {name}; did you mean {near}?"),
            None => format!("unknown setting {name}"),
        })
    }

    /// Replaces the printed value of those of these settings that are not set.
    pub(super) fn show_default(&mut self, names: &[&str], value: &str) {
        for (name, shown, source) in &mut self.effective_values {
            if *source == ValueSource::Default && names.contains(&name.as_str()) {
                value.clone_into(shown);
            }
        }
    }

    /// The effective settings, as an env file with comments.
    pub fn render_effective_settings(&self) -> String {
        let mut text = String::new();
        for (name, value, source) in &self.effective_values {
            let set = *source != ValueSource::Default && value != "(hidden)";
            text.push_str(&if set {
                format!("{name}={value}  # {source}\n")
            } else {
                format!("# {name}: {value} ({source})\n")
            });
        }
        text
    }

    /// Finishes reading the settings.
    ///
    /// # Errors
    /// Returns all errors that were recorded.
    pub fn finish(self) -> Result<(), SettingErrors> {
        if self.errors.is_empty() {
            Ok(())
        } else {
            Err(SettingErrors(self.errors))
        }
    }

    /// Variable names that match no setting but were meant for this server: those that begin with RNACOS_, in any
    /// spelling, and those in the file that closely resemble a setting.
    fn unknown_names(&self) -> BTreeSet<&str> {
        let is_ours = |name: &str| normalize_name(name).starts_with("RNACOS_");
        let environment = self.environment.keys().filter(|name| is_ours(name));
        let file = self.file.keys().filter(|name| {
            is_ours(name)
                || (!super::nacos::is_listed(name) && closest_setting(&normalize_name(name)).is_some())
        });
        let names = environment.chain(file).map(String::as_str);
        names.filter(|name| find(name).is_none()).collect()
    }
}

/// Normalizes a name to the spelling used for settings.
fn normalize_name(name: &str) -> String {
    name.to_ascii_uppercase().replace(['-', '.'], "_")
}

/// Whether the whole value is `${NAME}` or `$(NAME)`.
fn is_variable_reference(value: &str) -> bool {
    let is_enclosed = |start: &str, end: char| value.starts_with(start) && value.ends_with(end);
    is_enclosed("${", '}') || is_enclosed("$(", ')')
}

fn without_quotes(text: &str) -> String {
    env_file::strip_quotes(text).unwrap_or_else(|| text.to_owned())
}

fn without_empty_values(mut values: BTreeMap<String, String>) -> BTreeMap<String, String> {
    values.retain(|_, value| !value.trim().is_empty());
    values
}

/// Returns the setting with the most similar name, if its edit distance is at most three.
fn closest_setting(name: &str) -> Option<&'static str> {
    domain::model::nearest_name(name, SETTINGS.iter().map(|setting| setting.name), 3)
}

/// Replaces the credentials with `***`, if the value is a URL that contains any.
fn mask_credentials(value: &str) -> String {
    let Some((login, place)) = value.rsplit_once('@').filter(|(login, _)| login.contains(':')) else {
        return value.to_owned();
    };
    match login.split_once("://") {
        Some((scheme, _)) => format!("{scheme}://***@{place}"),
        None => format!("***@{place}"),
    }
}
