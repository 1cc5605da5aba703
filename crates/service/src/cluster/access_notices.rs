//! Notices about ways to reach data without a login, or with a password that anyone knows.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

use super::notices::Notice;
use crate::access::api_tokens::ListedApiToken;
use crate::access::{Access, ApiArea};
use settings::{AuthMode, Settings};

/// Collects the notices about access control on this node.
#[derive(Debug)]
pub struct AccessNotices {
    pub(super) access: Arc<Access>,
    /// The settings that open an API family even while client authentication is required, each with what it opens.
    openings: Vec<(&'static str, &'static str)>,
    /// The other members whose settings require client authentication, as of the last state comparison.
    protected_peers: Mutex<BTreeSet<u64>>,
}

impl AccessNotices {
    /// Creates the collector for a node with these settings.
    pub fn new(access: Arc<Access>, settings: &Settings) -> AccessNotices {
        let mut openings = Vec::new();
        if settings.access.administration == AuthMode::Never {
            openings.push(("RNACOS_ENABLE_ADMIN_AUTH=false", "the admin API"));
        }
        if !settings.access.access {
            openings.push(("RNACOS_ENABLE_CONSOLE_AUTH=false", "the console and its API"));
        }
        if settings.access.ai_is_public {
            openings.push(("RNACOS_AI_PUBLIC=true", "the public entries of the AI registry"));
        }
        if settings.dns.is_some() {
            openings.push(("RNACOS_DNS_NAMESPACES", "DNS lookups of instances"));
        }
        AccessNotices {
            access,
            openings,
            protected_peers: Mutex::default(),
        }
    }

    pub(super) fn api_tokens(&self) -> Vec<ListedApiToken> {
        self.access.accounts.api_tokens()
    }

    pub(super) fn set_protected_peers(&self, peers: BTreeSet<u64>) {
        *self.protected_peers.lock() = peers;
    }

    pub(super) fn all(&self) -> Vec<Notice> {
        // Until then, every area requires a login, and the state has no users.
        if !self.access.has_loaded_state() {
            return Vec::new();
        }
        let mut notices = if self.access.requires_auth(ApiArea::Applications) {
            self.openings.iter().map(opening_notice).collect()
        } else {
            Vec::from_iter(self.open_node_notice())
        };
        let administrators = self.access.public_passwords.administrators();
        notices.extend(administrators.iter().map(|name| public_password_notice(name)));
        notices.extend(self.access.finds_no_ldap_account().then(no_ldap_account_notice));
        notices
    }

    /// The notice of a node that requires no login, although another node does.
    fn open_node_notice(&self) -> Option<Notice> {
        let peer = *self.protected_peers.lock().first()?;
        Some(Notice {
            message: format!(
                "client authentication is required on node {peer}, but disabled on this node: use the same \
                 RNACOS_ENABLE_OPEN_API_AUTH on all nodes"
            ),
            is_problem: false,
            is_node_specific: true,
        })
    }
}

fn opening_notice((setting, opened): &(&str, &str)) -> Notice {
    Notice {
        message: format!("client authentication is required, but {setting} allows anyone to use {opened}"),
        is_problem: false,
        is_node_specific: true,
    }
}

fn public_password_notice(name: &str) -> Notice {
    Notice {
        message: format!(
            "administrator {name} has a publicly known password, so anyone can log in as this user: change it in the \
             console, or with `rnacos user reset-password {name}`"
        ),
        is_problem: false,
        is_node_specific: false,
    }
}

fn no_ldap_account_notice() -> Notice {
    Notice {
        message: "the LDAP server finds none of the linked accounts, so rnacos does not revoke their access: check \
                  RNACOS_LDAP_USER_BASE_DN, RNACOS_LDAP_USER_FILTER and the permissions of the service account, or delete \
                  the users whose accounts no longer exist"
            .to_owned(),
        is_problem: false,
        is_node_specific: false,
    }
}
