//! A hook and how far it is, as they are stored.

use std::collections::BTreeSet;
use std::net::IpAddr;

use http::Uri;
use serde::{Deserialize, Serialize};

use super::troubles::Trouble;
use super::{ENTRY, Format, HookChange};
use crate::service::proposals::proposal_in;
use domain::config::Pattern;
use domain::proposal::Proposed;
use domain::state::Record;
use engine::error::{Error, Result};
use engine::probe::Guard;

/// Maximum length of names and patterns, in bytes.
const TEXT_MAX: usize = 256;
/// Maximum length of addresses and secrets, in bytes.
const SECRET_MAX: usize = 2_048;

/// Contents of this group describe tools with their credentials. No hook is told of them.
const TOOLS: &str = "mcp-tools";

pub(super) fn hook_switch(number: u32) -> String {
    format!("{ENTRY}:{number}")
}

pub(super) fn progress_switch(number: u32) -> String {
    format!("{ENTRY}-progress:{number}")
}

/// A kind of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Configs are published and deleted.
    Config,
    /// Proposals are opened, approved and published.
    Proposal,
    /// Administrators change users, permissions, namespaces, services and switches.
    Administration,
    /// Services lose their last instance, and get one again.
    Service,
    /// Nodes do not answer, and are back.
    Node,
    /// Logins from an address are refused because of many wrong passwords.
    Login,
    /// Backups fail, and succeed again.
    Backup,
}

impl Kind {
    fn of(action: &str) -> Kind {
        match action.split('.').next() {
            Some("config") => Kind::Config,
            Some("proposal") => Kind::Proposal,
            _ => Kind::Administration,
        }
    }
}

/// What a hook is told. Empty texts and lists mean everything; in texts `*` stands for any characters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Filter {
    /// Kinds of changes.
    pub kinds: Vec<Kind>,
    /// Namespace of configs.
    pub namespace_id: String,
    /// Group of configs.
    pub group_name: String,
    /// Data id of configs.
    pub data_id: String,
}

impl Filter {
    /// Whether a hook is told of a change. `proposed` returns the configs of a proposal.
    pub(super) fn wants(&self, record: &Record, proposed: impl FnOnce(u64) -> Vec<Proposed>) -> bool {
        let kind = Kind::of(&record.action);
        if !self.kinds.is_empty() && !self.kinds.contains(&kind) {
            return false;
        }
        let first = ConfigTarget::of(&record.target);
        match kind {
            Kind::Administration | Kind::Service | Kind::Node | Kind::Login | Kind::Backup => true,
            Kind::Config => first.is_some_and(|config| self.covers(config)),
            // One for rules has no configs.
            Kind::Proposal => match (first, proposal_in(&record.target)) {
                (Some(first), Some(id)) => {
                    self.covers(first)
                        || proposed(id)
                            .iter()
                            .any(|one| self.covers(ConfigTarget::from(one)))
                }
                _ => true,
            },
        }
    }

    pub(super) fn covers(&self, config: ConfigTarget<'_>) -> bool {
        let matches = |pattern: &str, text: &str| Pattern::blur(pattern).matches(text);
        config.group != TOOLS
            && matches(&self.namespace_id, config.namespace)
            && matches(&self.group_name, config.group)
            && matches(&self.data_id, config.data_id)
    }
}

/// The config in the target of an audit row: `namespace:group:config/data id`, for a variant followed by ` variant NAME`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ConfigTarget<'a> {
    pub(super) namespace: &'a str,
    pub(super) group: &'a str,
    pub(super) data_id: &'a str,
}

impl<'a> ConfigTarget<'a> {
    pub(super) fn of(target: &'a str) -> Option<ConfigTarget<'a>> {
        let (namespace, rest) = target.split_once(':')?;
        let (group, name) = rest.split_once(":config/")?;
        Some(ConfigTarget {
            namespace,
            group,
            // Data ids contain no blanks.
            data_id: name.split(' ').next().unwrap_or_default(),
        })
    }
}

impl<'a> From<&'a Proposed> for ConfigTarget<'a> {
    fn from(proposed: &'a Proposed) -> ConfigTarget<'a> {
        ConfigTarget {
            namespace: &proposed.namespace_id,
            group: &proposed.group_name,
            data_id: &proposed.data_id,
        }
    }
}

/// A hook.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Hook {
    /// Random; tells it from an earlier hook with the same number.
    pub id: String,
    /// Name of the webhook.
    pub name: String,
    /// Address of the receiver.
    pub url: String,
    /// Secret for signatures; empty for none.
    pub secret: String,
    /// Format of the messages.
    pub form: Format,
    /// What it is told.
    pub filter: Filter,
    /// Whether it is told anything.
    pub is_on: bool,
}

impl std::fmt::Debug for Hook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let host = self.host();
        f.debug_struct("Hook")
            .field("host", &host)
            .finish_non_exhaustive()
    }
}

impl Hook {
    pub(super) fn host(&self) -> String {
        let uri: Option<Uri> = self.url.parse().ok();
        let host = uri.as_ref().and_then(Uri::host).unwrap_or_default();
        host.to_owned()
    }

    /// Address and port, if the URL has an address instead of a name. Names are resolved when a message is sent.
    fn address(&self) -> Option<(IpAddr, u16)> {
        let uri: Uri = self.url.parse().ok()?;
        let address = uri.host()?.trim_matches(['[', ']']).parse().ok()?;
        let port = match uri.scheme_str() {
            Some("https") => 443,
            _ => 80,
        };
        Some((address, uri.port_u16().unwrap_or(port)))
    }

    /// Refuses an address to which no message would be sent.
    pub(super) fn check_address(&self, guard: &Guard) -> Result<()> {
        match self.address() {
            Some((address, port)) if !guard.allows(address, port) => Err(Error::Invalid(format!(
                "{address} must not be contacted: it is this machine, a link-local address or a metadata service; \
                 RNACOS_WEBHOOK_NETWORKS allows further networks"
            ))),
            _ => Ok(()),
        }
    }

    /// Changes what is given.
    pub(super) fn change(&mut self, change: HookChange) -> Result<()> {
        let HookChange {
            name,
            url,
            secret,
            form,
            filter,
            is_on,
        } = change;
        let set = |place: &mut String, name: &str, text: Option<String>, max: usize| match text {
            Some(text) if text.len() > max => Err(Error::Invalid(format!("too long {name}, over {max}"))),
            Some(text) => {
                text.trim().clone_into(place);
                Ok(())
            }
            None => Ok(()),
        };
        set(&mut self.name, "name", name, TEXT_MAX)?;
        set(&mut self.url, "url", url, SECRET_MAX)?;
        set(&mut self.secret, "secret", secret, SECRET_MAX)?;
        self.form = form.unwrap_or(self.form);
        self.is_on = is_on.unwrap_or(self.is_on);
        if let Some(filter) = filter {
            self.filter = filter;
        }
        let Filter {
            kinds: _,
            namespace_id,
            group_name,
            data_id,
        } = &self.filter;
        if [namespace_id, group_name, data_id]
            .iter()
            .any(|pattern| pattern.len() > TEXT_MAX)
        {
            return Err(Error::Invalid(format!("too long filter, over {TEXT_MAX}")));
        }
        let uri: Option<Uri> = self.url.parse().ok();
        let is_http =
            uri.is_some_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some());
        if !is_http {
            return Err(Error::Invalid(
                "the address of a webhook begins with http:// or https://".to_owned(),
            ));
        }
        if self.name.is_empty() {
            self.name = self.host();
        }
        self.form.check_secret(&self.secret)
    }
}

/// How far a hook is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Progress {
    /// Number of the first audit row that was not sent.
    pub(super) next: u64,
    /// Number of rows that somebody has left out, or that were trimmed. The next message tells it.
    pub(super) missed: u64,
    /// Since when the receiver does not accept messages, ms since 1970.
    pub(super) failing_since_ms: Option<i64>,
    /// Why not.
    pub(super) error: String,
    /// Whether the server has given up.
    pub(super) is_stopped: bool,
    /// Counts how often somebody has sent again. The delivery then begins anew.
    pub(super) resumed: u64,
    /// What is wrong, as far as the hook was told.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) troubles: BTreeSet<Trouble>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The guard has tests of its own; nothing is contacted here.
    #[test]
    fn an_address_that_would_be_refused_at_each_message_is_refused_at_once() {
        let is_refused = |url: &str, guard: &Guard| {
            let hook = Hook {
                url: url.to_owned(),
                ..Hook::default()
            };
            hook.check_address(guard).is_err()
        };
        let guard = Guard::default();
        for refused in ["http://127.0.0.1/x", "https://127.0.0.1:8443", "http://[::1]:80/"] {
            assert!(is_refused(refused, &guard), "{refused}");
        }
        // Names can change until a message is sent.
        for fine in [
            "http://10.0.0.1/x",
            "https://chat.example:8443/x",
            "http://[fd00::1]/",
        ] {
            assert!(!is_refused(fine, &guard), "{fine}");
        }
        let here = Guard::new(
            vec!["127.0.0.0/8".parse().expect("a network")],
            vec![1..=u16::MAX],
        );
        assert!(!is_refused("http://127.0.0.1/x", &here));
    }
}
