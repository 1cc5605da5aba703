//! MCP server versions that are hidden from clients: the draft, and versions that were taken offline.
//!
//! They have configs like other versions, but the summary lists them in a separate field. Gateways and Nacos servers
//! read only the list of published versions. A server that has only a draft has neither a latest version nor a protocol
//! in its summary, so gateways skip it.

use serde_json::{Value, json};

use super::{HIDDEN_VERSIONS_FIELD, MCP_SUMMARY_FIELDS, McpServerSummary};
use crate::ai::prompts_and_skills::State;
use crate::ai::summary::{ROLLED_BACK_TO_FIELD, VERSION_DETAILS_FIELD};
use crate::ai::version::Version;
use crate::ai::{array_field, format_utc_timestamp, string_field};

/// A state transition of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionTransition {
    /// Publishes a draft.
    Submit,
    /// Publishes a version that was submitted before.
    Publish,
    /// Like [`VersionTransition::Publish`], and the version becomes the latest, even if higher versions exist.
    MakeLatest,
    /// Publishes a version in any state.
    ForcePublish,
    /// Takes a published version offline.
    TakeOffline,
}

impl VersionTransition {
    /// The resulting state for a version in the state `from`; `None` if the transition is not allowed.
    pub fn target_state(self, from: State) -> Option<State> {
        match (self, from) {
            (VersionTransition::Submit, State::Draft)
            | (VersionTransition::Publish | VersionTransition::MakeLatest, State::Online | State::Offline)
            | (VersionTransition::ForcePublish, _) => Some(State::Online),
            (VersionTransition::TakeOffline, State::Online | State::Offline) => Some(State::Offline),
            _ => None,
        }
    }
}

impl McpServerSummary {
    /// Returns the next version number after the highest existing version.
    pub fn next_version(&self) -> String {
        let greatest = self
            .version_states()
            .filter_map(|(version, _)| Version::parse_lenient(version))
            .max();
        greatest
            .map_or_else(Version::first, |version| version.next_patch())
            .to_string()
    }

    /// Adds a draft version, which may be the first version of the MCP server.
    pub fn add_draft(&mut self, id: &str, name: &str, version: &str, now_ms: i64) {
        self.0.insert("id".to_owned(), id.into());
        self.0.insert("name".to_owned(), name.into());
        self.hide_version(version, State::Draft, now_ms);
    }

    /// State of a version; `None` if there is no such version.
    pub fn version_state(&self, version: &str) -> Option<State> {
        if self.versions().any(|found| found == version) {
            return Some(State::Online);
        }
        let mut hidden = self.hidden_versions();
        hidden
            .find(|(found, _)| *found == version)
            .map(|(_, state)| state)
    }

    /// The versions hidden from clients, with their states.
    pub fn hidden_versions(&self) -> impl Iterator<Item = (&str, State)> {
        let all = array_field(&self.0, HIDDEN_VERSIONS_FIELD)
            .iter()
            .filter_map(Value::as_object);
        all.filter_map(|one| {
            let state = match string_field(one, "status")? {
                "draft" => State::Draft,
                _ => State::Offline,
            };
            Some((string_field(one, "version")?, state))
        })
    }

    /// All versions with their states, draft and offline versions first.
    pub fn version_states(&self) -> impl Iterator<Item = (&str, State)> {
        let published = self.versions().map(|version| (version, State::Online));
        self.hidden_versions().chain(published)
    }

    /// The draft, if there is one.
    pub fn draft(&self) -> Option<&str> {
        let mut hidden = self.hidden_versions();
        hidden
            .find(|(_, state)| *state == State::Draft)
            .map(|(version, _)| version)
    }

    /// The time at which a draft or offline version entered its current state.
    pub fn hidden_since(&self, version: &str) -> Option<&str> {
        let mut all = array_field(&self.0, HIDDEN_VERSIONS_FIELD)
            .iter()
            .filter_map(Value::as_object);
        let found = all.find(|one| string_field(one, "version") == Some(version))?;
        string_field(found, "release_date")
    }

    /// If an online or offline version was rolled back, the version that replaced it.
    pub fn rollback_target(&self, version: &str) -> Option<&str> {
        let lists = [VERSION_DETAILS_FIELD, HIDDEN_VERSIONS_FIELD].into_iter();
        let mut all = lists.flat_map(|list| array_field(&self.0, list));
        let detail = all.find(|detail| detail["version"] == version)?;
        detail[ROLLED_BACK_TO_FIELD].as_str()
    }

    /// Adds a draft or offline version, or hides a published version from clients.
    pub fn hide_version(&mut self, version: &str, state: State, now_ms: i64) {
        let rollback_target = self.rollback_target(version).map(Value::from);
        self.remove_hidden_version(version);
        if !self.remove_version(version) {
            self.0
                .retain(|name, _| name == "name" || !MCP_SUMMARY_FIELDS.contains(&name.as_str()));
        }
        let mut hidden = json!({"version": version, "status": state.as_str(), "release_date": format_utc_timestamp(now_ms)});
        if let Some(target) = rollback_target {
            hidden[ROLLED_BACK_TO_FIELD] = target;
        }
        match self
            .0
            .get_mut(HIDDEN_VERSIONS_FIELD)
            .and_then(Value::as_array_mut)
        {
            Some(all) => all.push(hidden),
            None => drop(self.0.insert(HIDDEN_VERSIONS_FIELD.to_owned(), json!([hidden]))),
        }
    }

    /// Removes a draft or offline version; does nothing for a published version.
    pub fn remove_hidden_version(&mut self, version: &str) {
        let Some(all) = self
            .0
            .get_mut(HIDDEN_VERSIONS_FIELD)
            .and_then(Value::as_array_mut)
        else {
            return;
        };
        all.retain(|one| one.get("version").is_none_or(|found| found != version));
        if all.is_empty() {
            self.0.remove(HIDDEN_VERSIONS_FIELD);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ai::JsonObject;

    fn server_specification(version: &str) -> JsonObject {
        let server =
            json!({"name": "weather", "frontProtocol": "mcp-sse", "versionDetail": {"version": version}});
        server.as_object().cloned().unwrap_or_default()
    }

    #[test]
    fn only_submitted_version_can_be_published() {
        assert_eq!(
            VersionTransition::Submit.target_state(State::Draft),
            Some(State::Online)
        );
        assert_eq!(VersionTransition::Submit.target_state(State::Online), None);
        assert_eq!(VersionTransition::Publish.target_state(State::Draft), None);
        assert_eq!(
            VersionTransition::Publish.target_state(State::Offline),
            Some(State::Online)
        );
        assert_eq!(
            VersionTransition::ForcePublish.target_state(State::Draft),
            Some(State::Online)
        );
        assert_eq!(VersionTransition::TakeOffline.target_state(State::Draft), None);
    }

    #[test]
    fn draft_is_hidden_until_released() {
        let mut summary = McpServerSummary(
            json!({"name": "weather"})
                .as_object()
                .cloned()
                .unwrap_or_default(),
        );
        summary.hide_version("1.0.0", State::Draft, 0);
        assert_eq!((summary.draft(), summary.latest_version()), (Some("1.0.0"), None));
        assert_eq!((summary.name(), summary.versions().count()), ("weather", 0));
        summary.release_version("7", &server_specification("1.0.0"), false, 0);
        assert_eq!((summary.draft(), summary.latest_version()), (None, Some("1.0.0")));
        assert_eq!(summary.version_state("1.0.0"), Some(State::Online));
        summary.release_version("7", &server_specification("1.1.0"), true, 0);
        summary.hide_version("1.1.0", State::Offline, 0);
        let states: Vec<_> = summary.version_states().collect();
        assert_eq!(states, [("1.1.0", State::Offline), ("1.0.0", State::Online)]);
        assert_eq!(summary.latest_version(), Some("1.0.0"));
        assert_eq!(summary.version_state("1.1.0"), Some(State::Offline));
        summary.hide_version("1.0.0", State::Offline, 0);
        assert_eq!(summary.latest_version(), None);
        assert!(
            !summary.0.contains_key("frontProtocol"),
            "gateways would follow it"
        );
        summary.remove_hidden_version("1.0.0");
        assert_eq!(summary.version_state("1.0.0"), None);
    }
}
