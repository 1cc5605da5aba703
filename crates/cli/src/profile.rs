//! CLI profiles: server addresses and credentials, stored in files of KEY=VALUE lines.

use crate::output::warn;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;

use domain::model::nearest_name;
use engine::platform::{self, HOME_VARIABLE};
use settings::{parse_boolean, parse_env_file};

/// The profile directory: `$XDG_CONFIG_HOME/rnacos`, or else `~/.config/rnacos`.
fn profile_dir() -> Option<PathBuf> {
    let set = |name| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    let base = set("XDG_CONFIG_HOME").or_else(|| set(HOME_VARIABLE).map(|home| home.join(".config")));
    base.map(|base| base.join("rnacos"))
}

/// The user's editor: `$VISUAL`, `$EDITOR` or the system default.
pub(crate) fn editor() -> String {
    let chosen = ["VISUAL", "EDITOR"]
        .iter()
        .filter_map(|name| std::env::var(name).ok())
        .find(|editor| !editor.trim().is_empty());
    chosen.unwrap_or_else(|| platform::DEFAULT_EDITOR.to_owned())
}

/// The value of `RNACOS_URL` in the environment.
pub(crate) fn url_from_env() -> Option<String> {
    std::env::var("RNACOS_URL").ok()
}

/// Whether credentials were given on the command line, rather than in the environment.
pub(crate) fn has_login_flag(server: &crate::arguments::server::ConnectionArgs) -> bool {
    is_flag(&server.user, "RNACOS_USER")
        || is_flag(&server.password, "RNACOS_PASSWORD")
        || is_flag(&server.token, "RNACOS_TOKEN")
}

/// Whether a value comes from the command line, rather than from this environment variable.
pub(crate) fn is_flag(value: &Option<String>, variable: &str) -> bool {
    value.is_some() && *value != std::env::var(variable).ok()
}

/// Reads a profile.
///
/// # Errors
/// The profile does not exist, is readable by other users, or has an invalid line.
pub(crate) fn read(name: &str) -> Result<BTreeMap<String, String>, String> {
    let dir = profile_dir()
        .ok_or_else(|| format!("cannot locate the profile directory: {HOME_VARIABLE} is not set"))?;
    if !platform::is_valid_file_name(name) {
        return Err(format!("invalid profile name {name}"));
    }
    let path = dir.join(format!("{name}.env"));
    let at = path.display();
    let bytes = std::fs::read(&path).map_err(|error| match error.kind() {
        ErrorKind::NotFound => format!(
            "profile {name} not found; create {at} with lines such as RNACOS_URL=http://10.0.0.1:8848, \
             RNACOS_USER=…, RNACOS_PASSWORD=…"
        ),
        _ => format!("{at}: {error}"),
    })?;
    let about = std::fs::metadata(&path).map_err(|error| format!("{at}: {error}"))?;
    if platform::is_accessible_by_others(&about) {
        return Err(format!(
            "{at} is readable by other users and may contain a password; run chmod 600 {at}"
        ));
    }
    let read = parse_env_file(&bytes).map_err(|errors| {
        let errors: Vec<_> = errors.iter().map(ToString::to_string).collect();
        format!("{at}: {}", errors.join("; "))
    })?;
    read.warnings
        .iter()
        .for_each(|warning| warn(format_args!("{at}, {warning}")));
    Ok(read.values)
}

/// The variables that a profile can set.
const PROFILE_VARIABLES: [&str; 9] = [
    "RNACOS_URL",
    "RNACOS_USER",
    "RNACOS_PASSWORD",
    "RNACOS_TOKEN",
    "RNACOS_NAMESPACE",
    "RNACOS_CA_FILE",
    "RNACOS_CERT_FILE",
    "RNACOS_KEY_FILE",
    "RNACOS_PROTECTED",
];

/// Reads a profile. `has_url` is true if `--url` selects the server.
///
/// # Errors
/// Same as [`read`]. Also fails if the profile has no URL, an unknown variable or an invalid value.
pub(crate) fn read_and_validate_profile(
    name: &str,
    has_url: bool,
) -> Result<BTreeMap<String, String>, String> {
    let mut values = read(name)?;
    let is_unknown = |variable: &&String| !PROFILE_VARIABLES.contains(&variable.as_str());
    if let Some(unknown) = values.keys().find(is_unknown) {
        let meant =
            nearest_name(unknown, PROFILE_VARIABLES, 3).map(|meant| format!("; did you mean {meant}?"));
        return Err(format!(
            "profile {name}: unknown variable {unknown}{}",
            meant.unwrap_or_default()
        ));
    }
    values.retain(|_, value| !value.trim().is_empty());
    match values.get("RNACOS_URL").map(|url| client::parse_nacos_urls(url)) {
        Some(Err(error)) => return Err(format!("profile {name}: invalid RNACOS_URL: {error}")),
        None if !has_url => {
            return Err(format!(
                "profile {name} has no RNACOS_URL; add a line such as RNACOS_URL=http://10.0.0.1:8848"
            ));
        }
        _ => {}
    }
    if let Some(value) = values.get_mut("RNACOS_PROTECTED") {
        let is_protected = parse_boolean(value.trim())
            .map_err(|reason| format!("profile {name}: invalid RNACOS_PROTECTED={value}: {reason}"))?;
        *value = is_protected.to_string();
    }
    Ok(values)
}

/// Whether a validated profile or the environment marks the server as protected.
pub(crate) fn is_protected(profile: &BTreeMap<String, String>) -> Result<bool, String> {
    let is_set_in_profile = profile
        .get("RNACOS_PROTECTED")
        .is_some_and(|value| value == "true");
    let variable = std::env::var("RNACOS_PROTECTED").unwrap_or_default();
    match variable.trim() {
        "" => Ok(is_set_in_profile),
        value => parse_boolean(value)
            .map(|is_set| is_set || is_set_in_profile)
            .map_err(|reason| format!("invalid RNACOS_PROTECTED={value}: {reason}")),
    }
}
