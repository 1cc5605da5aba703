//! Who may publish a proposal, and how many others must have approved it.

use super::{Proposal, Rules};
use crate::access::{ADMINISTRATOR, Action, Directory, Resource};
use crate::model::NamespaceId;

/// What a proposal has and lacks before it can be published.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Approvals {
    /// How many others must approve.
    pub needed: u32,
    /// How many have, and may still publish it themselves.
    pub given: u32,
}

impl Approvals {
    /// Those of a proposal that has ended. The present rules say nothing about it.
    pub fn of_ended(proposal: &Proposal) -> Approvals {
        let given = u32::try_from(proposal.approvals.len()).unwrap_or(u32::MAX);
        Approvals { needed: given, given }
    }

    /// Whether enough others have approved.
    pub fn are_enough(self) -> bool {
        self.given >= self.needed
    }
}

impl Proposal {
    /// The approvals that the present rules ask for, and those that count now.
    pub fn approvals_at(&self, rules: &Rules, directory: &Directory, now_ms: i64) -> Approvals {
        let asked = match &self.rules {
            Some(wanted) => rules.needed_to_set(&NamespaceId::new(&wanted.namespace_id), &wanted.rules),
            None => {
                let needed = self.keys().map(|key| rules.needed(&key));
                needed.max().unwrap_or_default()
            }
        };
        let given = self
            .approvals
            .iter()
            .filter(|user| self.may_be_published_by(user, directory, now_ms));
        Approvals {
            needed: asked + u32::from(asked > 0 && !self.is_by_users(directory)),
            given: u32::try_from(given.count()).unwrap_or(u32::MAX),
        }
    }

    /// Whether users have written all of it. Otherwise one approval more is needed: a token or the machine does not tell
    /// who has used it, and that person may be among those who approve.
    fn is_by_users(&self, directory: &Directory) -> bool {
        self.editors.iter().all(|name| directory.user(name).is_some())
    }

    /// Whether a user or an API token may write everything that it changes.
    pub fn may_be_published_by(&self, name: &str, directory: &Directory, now_ms: i64) -> bool {
        let roles: Vec<&str> = match (directory.user(name), directory.token_named(name)) {
            (Some(user), _) if !user.locked => directory.roles_of(name).collect(),
            (None, Some(token)) if now_ms < token.expires_ms => vec![&token.role],
            _ => return false,
        };
        match &self.rules {
            Some(_) => roles.contains(&ADMINISTRATOR),
            None => self.keys().all(|key| {
                let config = Resource::config(&key);
                directory.permits(roles.iter().copied(), &config, Action::Write)
            }),
        }
    }
}
