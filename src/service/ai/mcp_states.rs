//! States of the versions of MCP servers: drafts, published ones, and those that were taken offline.

use super::mcp::{Known, McpName, McpServers, no_server, no_version, unreadable};
use super::mcp_contents::publish_summary;
use super::while_others_change;
use crate::service::caller::Caller;
use crate::service::config::Together;
use domain::ai::resource::State;
use domain::ai::{Object, mcp, version};
use domain::model::{ConfigKey, NamespaceId};
use engine::clock;
use engine::error::{Error, Result};

/// A change of the state of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum McpTurn {
    /// Publishes a draft.
    Submit,
    /// Publishes a version that was submitted before.
    Publish,
    /// Publishes a version in any state.
    ForcePublish,
    /// Takes a published version offline.
    TakeOffline,
}

impl McpTurn {
    /// The state afterwards, for a version that is in the state `from`.
    fn state(self, from: State) -> Option<State> {
        match (self, from) {
            (McpTurn::Submit, State::Draft)
            | (McpTurn::Publish, State::Online | State::Offline)
            | (McpTurn::ForcePublish, _) => Some(State::Online),
            (McpTurn::TakeOffline, State::Online | State::Offline) => Some(State::Offline),
            _ => None,
        }
    }
}

impl McpServers {
    /// Changes the state of a version. Without one it is the draft. Returns the version.
    ///
    /// # Errors
    /// There is no such version, or its state does not allow this; otherwise as
    /// [`Configs::publish`](crate::service::config::Configs::publish).
    pub async fn turn(
        &self,
        namespace: &NamespaceId,
        server: &str,
        version: Option<&str>,
        turn: McpTurn,
        caller: &Caller,
    ) -> Result<String> {
        let named = McpName {
            name: Some(server),
            id: None,
        };
        while_others_change(|| async move {
            let known = self.index.known(namespace, named);
            let known = known.ok_or_else(|| no_server(namespace, named))?;
            let version = version.or(known.summary.draft());
            let version = version.ok_or_else(|| no_version(server, "that is a draft"))?;
            let from = known.summary.state(version);
            let from = from.ok_or_else(|| no_version(server, version))?;
            let to = turn.state(from).ok_or_else(|| {
                Error::Invalid(format!(
                    "version {version} of the MCP server {server} is {}, which does not allow this",
                    from.as_str()
                ))
            })?;
            if from != to {
                self.set_mcp_state(namespace, &known, version, to, caller).await?;
            }
            Ok(version.to_owned())
        })
        .await
    }

    async fn set_mcp_state(
        &self,
        namespace: &NamespaceId,
        known: &Known,
        version: &str,
        state: State,
        caller: &Caller,
    ) -> Result<()> {
        let (mut summary, now_ms) = (known.summary.clone(), clock::wall_ms());
        let is_enabled = summary.0.get("enabled").cloned();
        if state == State::Online {
            let server = self.stored_mcp(namespace, known.id(), version)?;
            let latest = summary.latest();
            let is_newer = latest.is_none_or(|latest| version::compare(version, latest).is_gt());
            summary.release(known.id(), &server, is_newer, now_ms);
        } else {
            summary.hide(version, state, now_ms);
            if let Some(latest) = summary.latest().map(str::to_owned) {
                summary.describe(&self.stored_mcp(namespace, known.id(), &latest)?);
            }
        }
        // An operator may have switched off the server as a whole.
        summary
            .0
            .extend(is_enabled.map(|is_enabled| ("enabled".to_owned(), is_enabled)));
        let mut changes = Together::default();
        publish_summary(
            &self.configs,
            namespace,
            known.id(),
            &summary,
            &mut changes,
            known.expected(),
            caller,
        )?;
        self.configs.change_together(changes, caller).await
    }

    fn stored_mcp(&self, namespace: &NamespaceId, id: &str, version: &str) -> Result<Object> {
        let key = ConfigKey::new(namespace, mcp::SERVERS, &mcp::server_id(id, version));
        let stored = self.configs.state.get(&key);
        let stored = stored.ok_or_else(|| no_version(id, version))?;
        serde_json::from_slice(&stored.content).map_err(|_| unreadable(&key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_submitted_version_is_published() {
        assert_eq!(McpTurn::Submit.state(State::Draft), Some(State::Online));
        assert_eq!(McpTurn::Submit.state(State::Online), None);
        assert_eq!(McpTurn::Publish.state(State::Draft), None);
        assert_eq!(McpTurn::Publish.state(State::Offline), Some(State::Online));
        assert_eq!(McpTurn::ForcePublish.state(State::Draft), Some(State::Online));
        assert_eq!(McpTurn::TakeOffline.state(State::Draft), None);
    }
}
