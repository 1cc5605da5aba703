//! SSO and LDAP settings.

pub(super) mod ldap;
mod oauth2;
pub(super) mod oidc;

use std::io;
use std::path::PathBuf;

pub use self::ldap::{Ldap, LdapLogin, LdapUrl};
pub use self::oidc::{CALLBACK_PATHS, Oidc, Provider};
use super::{Secret, Sources, read_file, value_parsers};
use crate::declaration::Optional;
use crate::definitions::{RNACOS_OAUTH2_ENABLE, RNACOS_PASSWORD_LOGIN};
use domain::access::{ADMINISTRATOR_ROLE, MAPPED_ROLES_MAX, NAME_BYTES_MAX};
use domain::model::text::decode_text;

/// How users and applications log in with external accounts (SSO and LDAP).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalAuth {
    /// LDAP settings; `None` if LDAP is not configured.
    pub ldap: Option<Ldap>,
    /// SSO (OIDC or OAuth 2) settings; `None` if SSO is not configured.
    pub oidc: Option<Oidc>,
    /// Whether users may log in to the console with a password. Local administrators always may.
    pub with_passwords: bool,
}

impl ExternalAuth {
    /// True if SSO or LDAP is configured.
    pub fn is_used(&self) -> bool {
        self.ldap.is_some() || self.oidc.is_some()
    }

    /// A hash of the settings that determine accounts and their roles, for comparison between nodes. 0
    /// without SSO or LDAP. It excludes secrets and addresses, which may differ.
    pub fn fingerprint(&self) -> u64 {
        if !self.is_used() {
            return 0;
        }
        let ldap = self
            .ldap
            .as_ref()
            .map(Ldap::identity_settings_summary)
            .unwrap_or_default();
        let oidc = self
            .oidc
            .as_ref()
            .map(Oidc::identity_settings_summary)
            .unwrap_or_default();
        xxhash_rust::xxh3::xxh3_64(format!("{ldap}{oidc}").as_bytes())
    }

    /// True if a setting maps external groups to this role.
    pub fn has_group_mapping_for_role(&self, role: &str) -> bool {
        let ldap = self.ldap.iter().map(|ldap| &ldap.roles);
        let oidc = self.oidc.iter().map(|oidc| &oidc.roles);
        ldap.chain(oidc).any(|roles| roles.contains_role(role))
    }

    /// Returns a warning if secrets are sent to the identity provider in plaintext.
    pub fn exposure(&self) -> impl Iterator<Item = String> {
        self.oidc.as_ref().and_then(Oidc::plaintext_warning).into_iter()
    }
}

/// Reads the SSO and LDAP settings.
pub(super) fn read(sources: &mut Sources) -> ExternalAuth {
    let ldap = ldap::read(sources);
    let plain = oauth2::read(sources);
    let oidc = oidc::read(sources);
    if plain.is_some() && oidc.is_some() {
        let expected = "this setting conflicts with RNACOS_OIDC_ISSUER, which configures another identity provider: \
             remove one of them";
        sources.report_error(RNACOS_OAUTH2_ENABLE.name, expected);
    }
    let external_auth = ExternalAuth {
        ldap,
        oidc: oidc.or(plain),
        with_passwords: sources.read(&RNACOS_PASSWORD_LOGIN),
    };
    if !external_auth.with_passwords && !external_auth.is_used() {
        let expected = "users would be unable to log in: also set RNACOS_OIDC_ISSUER or RNACOS_LDAP_URL (docs/guides/sso.md)";
        sources.report_error(RNACOS_PASSWORD_LOGIN.name, expected);
    }
    external_auth
}

/// Mapping from external groups to roles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupRoles {
    /// Pairs of role and group.
    by_group: Vec<(Box<str>, Box<str>)>,
    /// Role of every user who logs in.
    of_all: Option<Box<str>>,
}

impl GroupRoles {
    /// The configured groups, each with its role.
    pub fn groups(&self) -> impl Iterator<Item = (&str, &str)> {
        self.by_group.iter().map(|(role, group)| (&**role, &**group))
    }

    /// The roles of a user who belongs to the groups for which `is_member` is true, sorted and deduplicated.
    pub fn roles_for_member(&self, mut is_member: impl FnMut(&str) -> bool) -> Vec<Box<str>> {
        let mut roles: Vec<Box<str>> = self.of_all.iter().cloned().collect();
        let given = self.by_group.iter().filter(|(_, group)| is_member(group));
        roles.extend(given.map(|(role, _)| role.clone()));
        roles.sort_unstable();
        roles.dedup();
        roles
    }

    /// True if this role is assigned to a group or to all users.
    pub fn contains_role(&self, role: &str) -> bool {
        self.groups().any(|(one, _)| one == role) || self.of_all.as_deref() == Some(role)
    }

    /// Adds the comma-separated groups from an r-nacos variable.
    fn add_groups(&mut self, role: &str, groups: &str) {
        let groups = groups.split(',').map(str::trim).filter(|group| !group.is_empty());
        self.by_group
            .extend(groups.map(|group| (role.into(), group.into())));
    }
}

/// Parses `ROLE=GROUP;ROLE=GROUP`. Group names may contain commas and equals signs.
pub(super) fn parse_group_roles(text: &str) -> value_parsers::ParseResult<GroupRoles> {
    let expected =
        || "expected ROLE=GROUP entries separated by `;`, such as ROLE_ADMIN=ops;shop=/shop/dev".to_owned();
    let mut roles = GroupRoles::default();
    for entry in text.split(';').map(str::trim).filter(|entry| !entry.is_empty()) {
        let (role, group) = entry.split_once('=').ok_or_else(expected)?;
        let role = role.trim();
        let group = group.trim();
        let is_name = !role.is_empty() && role.len() <= NAME_BYTES_MAX && !role.contains(char::is_control);
        if !is_name || group.is_empty() {
            return Err(expected());
        }
        roles.by_group.push((role.into(), group.into()));
    }
    if roles.by_group.len() > MAPPED_ROLES_MAX {
        return Err(format!("expected at most {MAPPED_ROLES_MAX} ROLE=GROUP entries"));
    }
    Ok(roles)
}

/// Parses an r-nacos role name. Users imported from r-nacos get the same roles.
pub(super) fn parse_r_nacos_role(text: &str) -> value_parsers::ParseResult<Box<str>> {
    match text.to_ascii_lowercase().as_str() {
        "manager" | "admin" | "0" => Ok(ADMINISTRATOR_ROLE.into()),
        "developer" | "1" => Ok("developer".into()),
        "visitor" | "2" => Ok("visitor".into()),
        _ => Err("expected MANAGER, DEVELOPER or VISITOR".to_owned()),
    }
}

/// A secret that is set directly or stored in a file. The file is read on each use, so it can be replaced while the
/// server runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredSecret {
    /// A secret that is set directly.
    Text(Secret),
    /// The file that contains the secret.
    File(PathBuf),
}

impl StoredSecret {
    /// Returns the secret. Blocks if it is read from a file.
    ///
    /// # Errors
    /// The file cannot be read, or is empty. The error message names the file.
    pub fn read(&self) -> io::Result<Secret> {
        let path = match self {
            StoredSecret::Text(secret) => return Ok(secret.clone()),
            StoredSecret::File(path) => path,
        };
        let wrong =
            |reason: &dyn std::fmt::Display| io::Error::other(format!("{}: {reason}", path.display()));
        let bytes = read_file(path).map_err(|error| wrong(&error))?;
        let text = decode_text(&bytes).map_err(|error| wrong(&error))?;
        let text = text.trim_end_matches(['\r', '\n']);
        if text.is_empty() {
            return Err(wrong(&"the secret file is empty"));
        }
        Ok(Secret::new(text.to_owned()))
    }
}

/// Reads a secret that is either in the setting `secret` or in the file that the setting `file` names.
fn read_stored_secret(
    sources: &mut Sources,
    secret: &Optional<Secret>,
    file: &Optional<String>,
) -> Option<StoredSecret> {
    let text = sources.read_optional(secret);
    let path = sources.read_optional(file);
    match (text, path) {
        (Some(text), Some(_)) => {
            sources.report_error(
                file.name,
                &format!("this setting conflicts with {secret}: remove one of them"),
            );
            Some(StoredSecret::Text(text))
        }
        (Some(text), None) => Some(StoredSecret::Text(text)),
        (None, path) => path.map(|path| StoredSecret::File(path.into())),
    }
}

#[cfg(test)]
mod tests;
