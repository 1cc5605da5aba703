//! Who may publish a proposal, and how many others must have approved it.
//!
//! From feature level 4 on, an account that was deleted and made again under its name is somebody else. What the company has
//! said of its accounts counts as well.

use super::{Proposal, Rules};
use crate::access::{ADMINISTRATOR, Action, Directory, User};
use crate::model::NamespaceId;

/// Time after a login for which the roles from the company count for later checks, ms. Part of the log format.
pub const COMPANY_ROLES_MS: i64 = 30 * 86_400_000;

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

/// Users and permissions at the time of a check.
#[derive(Clone, Copy, Debug)]
pub struct People<'a> {
    /// Users, tokens, roles and permissions.
    pub directory: &'a Directory,
    /// Time of the check, ms since 1970.
    pub now_ms: i64,
    /// Whether accounts are known by their ids, as from feature level 4 on.
    pub has_ids: bool,
}

impl People<'_> {
    /// The id of an account, as a proposal stores it; `None` below feature level 4.
    pub fn account(self, name: &str) -> Option<u64> {
        self.has_ids.then(|| self.directory.account_id(name))
    }

    /// Whether a name still belongs to whoever acted under it. The account had this id, and existed at this log index.
    fn is_still(self, name: &str, id: Option<u64>, index: u64) -> bool {
        let existed = self.directory.user(name).is_none_or(|user| user.created <= index);
        !self.has_ids || existed && id.is_none_or(|id| id == self.directory.account_id(name))
    }
}

impl Proposal {
    /// The approvals that the present rules ask for, and those that count now.
    pub fn approvals_at(&self, rules: &Rules, people: People<'_>) -> Approvals {
        let asked = match &self.rules {
            Some(wanted) => rules.needed_to_set(&NamespaceId::new(&wanted.namespace_id), &wanted.rules),
            None => {
                let needed = self.configs.iter().map(|one| one.needed(rules));
                needed.max().unwrap_or_default()
            }
        };
        // Only accounts that are older than the proposal can approve it.
        let counts = |user: &&String| people.is_still(user, None, self.id) && self.may_later(user, people);
        let given = self.approvals.iter().filter(counts).count();
        Approvals {
            needed: asked + u32::from(asked > 0 && !self.is_by_users(people)),
            given: u32::try_from(given).unwrap_or(u32::MAX),
        }
    }

    /// Whether users have written all of it. Otherwise one approval more is needed: a token or the machine does not tell
    /// who has used it, and that person may be among those who approve.
    fn is_by_users(&self, people: People<'_>) -> bool {
        self.editors.iter().all(|name| {
            people.directory.user(name).is_some()
                && people.is_still(name, self.accounts.get(name).copied(), self.revision)
        })
    }

    /// Whether the account with this name has opened it.
    pub fn is_by(&self, name: &str, people: People<'_>) -> bool {
        self.author == name && people.is_still(name, self.accounts.get(name).copied(), self.id)
    }

    /// Whether whoever has set its time may publish it.
    pub fn may_be_published_in_time(&self, people: People<'_>) -> bool {
        let guarded = self.schedule.as_ref().filter(|schedule| schedule.time.is_guarded);
        guarded.is_none_or(|schedule| {
            people.is_still(&schedule.user, schedule.account, self.revision)
                && self.may_later(&schedule.user, people)
        })
    }

    /// Whether a user or an API token that acts now may write everything that it changes.
    pub fn may_be_published_by(&self, name: &str, people: People<'_>) -> bool {
        self.is_permitted(name, people, |_| true)
    }

    /// The same for somebody who has acted earlier. Whoever has approved this revision or set its time was logged in after it
    /// was made. Below feature level 4, neither its time nor each login was stored, so such a revision has no limit.
    fn may_later(&self, name: &str, people: People<'_>) -> bool {
        self.is_permitted(name, people, |login_ms| {
            let seen_ms = login_ms.max(self.revised_ms);
            self.revised_ms == 0 || people.now_ms.saturating_sub(seen_ms) <= COMPANY_ROLES_MS
        })
    }

    /// `is_recent` says whether the roles from a login at the company still count.
    fn is_permitted(&self, name: &str, people: People<'_>, is_recent: impl Fn(i64) -> bool) -> bool {
        let directory = people.directory;
        let is_old = |user: &User| {
            user.company
                .as_ref()
                .is_some_and(|company| !is_recent(company.login_ms))
        };
        let roles: Vec<&str> = match (directory.user(name), directory.token_named(name)) {
            (Some(user), _) if !user.is_active() => return false,
            (Some(user), _) if is_old(user) => directory.given_roles(name).collect(),
            (Some(_), _) => directory.roles_of(name).collect(),
            (None, Some(token)) if people.now_ms < token.expires_ms => vec![&token.role],
            (None, _) => return false,
        };
        match &self.rules {
            Some(_) => roles.contains(&ADMINISTRATOR),
            None => self.configs.iter().all(|one| {
                one.as_permission(|target| directory.permits(roles.iter().copied(), target, Action::Write))
            }),
        }
    }
}
