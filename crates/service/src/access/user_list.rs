//! The user list for administrators: authentication source, roles and their origin, and last login.

use std::collections::{BTreeMap, HashSet};

use serde::Serialize;

use super::accounts::AccessFilter;
use super::cluster_wide::ClusterAccess;
use super::external_accounts::UnlinkedAccount;
use super::login_history::LoginResult;
use super::{Access, Identity};
use crate::peer_queries::PeerQuery;
use domain::access::ExternalUser;
use domain::model::{Page, PageRequest};

/// Time of the last login by user, as Unix time in milliseconds.
pub(crate) type LastLogins = BTreeMap<String, i64>;

/// A user as shown in the administrator's user list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedUser {
    /// Local user name.
    pub username: String,
    /// Authentication source: `ldap`, or the URL of an identity provider. `None` for a local user.
    pub source: Option<String>,
    /// Current account name in LDAP or at the identity provider.
    pub company_name: Option<String>,
    /// True if the identity provider did not send the user's groups.
    pub lacks_groups: bool,
    /// Name of the missing groups claim, if any.
    pub missing_claim: Option<String>,
    /// Roles that were assigned locally.
    pub roles: Vec<String>,
    /// Roles mapped from SSO or LDAP groups.
    pub mapped_roles: Vec<String>,
    /// True if the user cannot log in.
    pub locked: bool,
    /// True if the user is the last administrator, who cannot be deleted, locked or demoted.
    pub is_last_administrator: bool,
    /// Time of the last login known to any node, as Unix time in milliseconds.
    pub last_login_ms: Option<i64>,
}

/// Information for a logged-in user who has no role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NoRoleNotice {
    /// Administrators who can assign a role. The list is truncated if there are many.
    pub administrators: Vec<String>,
    /// True if the identity provider did not send the user's groups.
    pub lacks_groups: bool,
    /// Name of the missing groups claim, if any.
    pub missing_claim: Option<String>,
}

/// Maximum number of administrators that are shown to a user without roles.
const LISTED_ADMINISTRATORS_MAX: usize = 5;

impl Access {
    /// For a user without any role, returns the administrators to contact.
    pub fn no_role_notice(&self, who: &Identity) -> Option<NoRoleNotice> {
        let Identity::User(name) = who else { return None };
        let directory = self.user_directory();
        if directory.user_roles(name).next().is_some() {
            return None;
        }
        let company = directory.user(name).and_then(|user| user.external.as_ref());
        let active_users = directory.users().filter(|(_, user)| user.is_active());
        let administrators = active_users.map(|(name, _)| name);
        let administrators = administrators.filter(|name| directory.is_administrator(name));
        Some(NoRoleNotice {
            administrators: administrators
                .take(LISTED_ADMINISTRATORS_MAX)
                .map(str::to_owned)
                .collect(),
            lacks_groups: company.is_some_and(|company| company.groups_missing),
            missing_claim: self.missing_groups_claim(company.map(AsRef::as_ref)),
        })
    }

    /// The name of the groups claim, if the identity provider omitted it at the user's last login.
    fn missing_groups_claim(&self, company: Option<&ExternalUser>) -> Option<String> {
        let oidc = self.external_auth.oidc.as_ref()?;
        let lacks_groups = company.is_some_and(|company| company.groups_missing);
        lacks_groups.then(|| oidc.groups_claim().to_owned())
    }

    /// The last successful logins of these users on this node, since its start.
    pub(crate) fn last_logins(&self, users: &[String]) -> LastLogins {
        let users: HashSet<&String> = users.iter().collect();
        let mut last = LastLogins::new();
        for row in self.logins.lock_records(LoginResult::LoggedIn).iter() {
            if users.contains(&row.user) {
                let at_ms = last.entry(row.user.clone()).or_insert(row.at_ms);
                *at_ms = row.at_ms.max(*at_ms);
            }
        }
        last
    }

    fn listed_user(&self, username: &str) -> ListedUser {
        let directory = self.user_directory();
        let user = directory.user(username);
        let company = user.and_then(|user| user.external.as_ref());
        let owned = |roles: &mut dyn Iterator<Item = &str>| roles.map(str::to_owned).collect();
        ListedUser {
            source: company.map(|company| company.account.source.to_string()),
            company_name: company.map(|company| company.account.name.to_string()),
            lacks_groups: company.is_some_and(|company| company.groups_missing),
            missing_claim: self.missing_groups_claim(company.map(AsRef::as_ref)),
            roles: owned(&mut directory.bound_roles(username)),
            mapped_roles: owned(&mut directory.mapped_roles(username)),
            locked: user.is_some_and(|user| user.locked),
            is_last_administrator: directory.is_last_administrator(username),
            last_login_ms: company.map(|company| company.login_ms).filter(|at_ms| *at_ms > 0),
            username: username.to_owned(),
        }
    }
}

impl ClusterAccess<'_> {
    /// A page of users.
    pub async fn listed_users(&self, wanted: &AccessFilter<'_>, page: PageRequest) -> Page<ListedUser> {
        let page = self.access.accounts.users(wanted, page);
        let users = page.items.clone();
        let mut last = vec![self.access.last_logins(&users)];
        let question = PeerQuery::LastLogins { users };
        last.extend(self.peers.query_connected::<LastLogins>(&question).await);
        page.map(|username| {
            let mut user = self.access.listed_user(&username);
            let latest = last.iter().filter_map(|logins| logins.get(&user.username)).max();
            user.last_login_ms = user.last_login_ms.max(latest.copied());
            user
        })
    }

    /// External accounts on all nodes that could not log in because another user has their name, newest first.
    pub async fn cluster_unlinked_accounts(&self) -> Vec<UnlinkedAccount> {
        let mut all = self.access.unlinked_accounts();
        for strangers in self
            .peers
            .query_connected::<Vec<UnlinkedAccount>>(&PeerQuery::Strangers {})
            .await
        {
            all.extend(strangers);
        }
        all.sort_by(|one, other| (other.at_ms, &other.id).cmp(&(one.at_ms, &one.id)));
        let mut seen = HashSet::new();
        all.retain(|one| seen.insert((one.source.clone(), one.id.clone())));
        all
    }
}
