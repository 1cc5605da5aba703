//! Settings of the LDAP directory.

use std::fmt;
use std::path::PathBuf;

use super::{GroupRoles, StoredSecret, read_stored_secret};
use crate::definitions::*;
use crate::{Sources, value_parsers};

/// The LDAP directory, and how to look up users and their groups in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ldap {
    /// The LDAP servers. All have the same accounts; they are tried in this order.
    pub urls: Vec<LdapUrl>,
    /// Whether plaintext connections are upgraded with StartTLS before anything is sent.
    pub starttls: bool,
    /// PEM file with the CA certificates for verifying the servers; defaults to the system trust store.
    pub authorities: Option<PathBuf>,
    /// How users are authenticated.
    pub login: LdapLogin,
    /// Base DN for users.
    pub user_base: String,
    /// Base DN for groups.
    pub group_base: Option<String>,
    /// Filter that finds the groups of a member, whose DN replaces `%s`. Without it, groups are read from the
    /// `memberOf` attribute.
    pub group_filter: Option<String>,
    /// Roles by group: the full DN, or the `cn` of a group directly below `group_base`.
    pub roles: GroupRoles,
}

/// How users are authenticated against the LDAP directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LdapLogin {
    /// A service account searches for the user's entry, and the user then binds.
    Search {
        /// DN of the service account.
        dn: String,
        /// Password of the service account.
        password: StoredSecret,
        /// Filter that finds the user, whose name replaces `%s`.
        filter: String,
    },
    /// The user binds with a DN that is built from the user name.
    Direct {
        /// DN templates, tried in order; the user name replaces `%s`.
        dns: Vec<String>,
        /// Filter that the entry must match; the name replaces `%s`.
        filter: Option<String>,
    },
}

/// Address of an LDAP server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LdapUrl {
    /// Whether the connection begins with TLS.
    pub is_tls: bool,
    /// Name or address; IPv6 addresses in brackets.
    pub host: String,
    /// TCP port of the LDAP server.
    pub port: u16,
}

impl fmt::Display for LdapUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.is_tls { "ldaps" } else { "ldap" };
        write!(f, "{scheme}://{}:{}", self.host, self.port)
    }
}

impl Ldap {
    /// The settings that determine user identities, as a comparable string.
    pub(super) fn identity_settings_summary(&self) -> String {
        let login = match &self.login {
            LdapLogin::Search { filter, .. } => ("", Some(filter)),
            // Use only the first DN template in sort order, to produce the same string as version 0.3 nodes, whose only
            // default is `cn=…`.
            LdapLogin::Direct { dns, filter } => {
                (dns.iter().min().map_or("", String::as_str), filter.as_ref())
            }
        };
        let groups = (&self.group_base, &self.group_filter);
        let roles: Vec<_> = self.roles.groups().collect();
        format!(
            "{:?}",
            (login, &self.user_base, groups, roles, &self.roles.of_all)
        )
    }
}

/// The unparsed values of the LDAP settings. All are read on every start, so that `--print-settings` shows them.
struct RawLdapSettings {
    is_off: bool,
    url: Option<String>,
    starttls: Option<String>,
    ca_file: Option<String>,
    bind_dn: Option<String>,
    password: Option<StoredSecret>,
    user_base: Option<String>,
    user_filter: Option<String>,
    user_dn: Option<String>,
    group_base: Option<String>,
    group_filter: Option<String>,
    roles: Option<String>,
    developers: Option<String>,
    managers: Option<String>,
    default_role: Option<String>,
}

impl RawLdapSettings {
    fn from_sources(sources: &mut Sources) -> RawLdapSettings {
        let enabled = sources.read_optional(&RNACOS_LDAP_ENABLE);
        let password = read_stored_secret(
            sources,
            &RNACOS_LDAP_BIND_PASSWORD,
            &RNACOS_LDAP_BIND_PASSWORD_FILE,
        );
        let mut text = |name| sources.read_text(name);
        let texts = RawLdapSettings {
            is_off: enabled == Some(false),
            url: text(RNACOS_LDAP_URL.name),
            starttls: text(RNACOS_LDAP_STARTTLS.name),
            ca_file: text(RNACOS_LDAP_CA_FILE.name),
            bind_dn: text(RNACOS_LDAP_BIND_DN.name),
            password,
            user_base: text(RNACOS_LDAP_USER_BASE_DN.name),
            user_filter: text(RNACOS_LDAP_USER_FILTER.name),
            user_dn: text(RNACOS_LDAP_USER_DN.name),
            group_base: text(RNACOS_LDAP_GROUP_BASE_DN.name),
            group_filter: text(RNACOS_LDAP_GROUP_FILTER.name),
            roles: text(RNACOS_LDAP_ROLES.name),
            developers: text(RNACOS_LDAP_USER_DEVELOPER_GROUP.name),
            managers: text(RNACOS_LDAP_USER_ADMIN_GROUP.name),
            default_role: text(RNACOS_LDAP_USER_DEFAULT_ROLE.name),
        };
        if enabled == Some(true) && texts.url.is_none() {
            sources.report_error(RNACOS_LDAP_URL.name, "the URL of the LDAP server is missing");
        }
        texts
    }

    /// Returns the name of a configured setting that requires the LDAP URL, if any. The r-nacos variables are ignored,
    /// because without the URL they have no effect in r-nacos either.
    fn setting_requiring_url(&self) -> Option<&'static str> {
        let given = [
            (RNACOS_LDAP_BIND_DN.name, self.bind_dn.is_some()),
            (RNACOS_LDAP_BIND_PASSWORD.name, self.password.is_some()),
            (RNACOS_LDAP_USER_DN.name, self.user_dn.is_some()),
            (RNACOS_LDAP_GROUP_BASE_DN.name, self.group_base.is_some()),
            (RNACOS_LDAP_GROUP_FILTER.name, self.group_filter.is_some()),
            (RNACOS_LDAP_ROLES.name, self.roles.is_some()),
        ];
        given
            .into_iter()
            .find_map(|(name, is_given)| is_given.then_some(name))
    }
}

/// Reads the LDAP settings. `None` if LDAP is not configured.
pub(super) fn read(sources: &mut Sources) -> Option<Ldap> {
    let texts = RawLdapSettings::from_sources(sources);
    if texts.is_off {
        return None;
    }
    let Some(url) = &texts.url else {
        if let Some(name) = texts.setting_requiring_url() {
            sources.report_error(
                RNACOS_LDAP_URL.name,
                &format!("this setting is required when {name} is set"),
            );
        }
        return None;
    };
    let urls = sources.parse(&RNACOS_LDAP_URL, url).unwrap_or_default();
    let starttls = texts.starttls.as_deref();
    let starttls = starttls.and_then(|text| sources.parse(&RNACOS_LDAP_STARTTLS, text));
    let starttls = starttls.unwrap_or(false);
    if starttls && urls.iter().any(|url| url.is_tls) {
        sources.report_error(
            RNACOS_LDAP_STARTTLS.name,
            "ldaps:// connections already use TLS: use ldap://, or remove this setting",
        );
    }
    let plain_url = urls.iter().find(|url| !url.is_tls);
    if let Some(url) = plain_url.filter(|_| texts.starttls.is_none()) {
        let choice = format!(
            "this setting is required for {url}: set it to true to encrypt the connection, or to false to send \
             passwords in plaintext"
        );
        sources.report_error(RNACOS_LDAP_STARTTLS.name, &choice);
    }
    let is_clear = |url: &LdapUrl| !url.is_tls && !starttls;
    if texts.ca_file.is_some() && urls.iter().any(is_clear) {
        sources.report_error(
            RNACOS_LDAP_CA_FILE.name,
            "the LDAP connection does not use TLS: use ldaps://, or set RNACOS_LDAP_STARTTLS=true",
        );
    }
    let Some(user_base) = texts.user_base.clone() else {
        sources.report_error(RNACOS_LDAP_USER_BASE_DN.name, "the base DN for users is missing");
        return None;
    };
    Some(Ldap {
        urls,
        starttls,
        authorities: texts.ca_file.as_ref().map(PathBuf::from),
        login: read_login_method(sources, &texts, &user_base)?,
        roles: read_group_roles(sources, &texts)?,
        group_filter: read_group_filter(sources, &texts),
        group_base: texts.group_base,
        user_base,
    })
}

fn read_login_method(sources: &mut Sources, texts: &RawLdapSettings, user_base: &str) -> Option<LdapLogin> {
    let filter = texts.user_filter.as_deref();
    let filter = match filter {
        Some(text) => Some(sources.parse(&RNACOS_LDAP_USER_FILTER, text)?),
        None => None,
    };
    match (&texts.bind_dn, &texts.password) {
        (Some(dn), Some(password)) => {
            if texts.user_dn.is_some() {
                sources.report_error(
                    RNACOS_LDAP_USER_DN.name,
                    "this setting conflicts with RNACOS_LDAP_BIND_DN, which is used to search for the user: \
                     remove one of them",
                );
            }
            Some(LdapLogin::Search {
                dn: dn.clone(),
                password: password.clone(),
                filter: filter.unwrap_or_else(|| RNACOS_LDAP_USER_FILTER.default_value()),
            })
        }
        (None, None) => {
            let Some(dn) = &texts.user_dn else {
                // r-nacos binds with `uid` since version 0.7.9, and with `cn` before.
                let mut dns = ["cn", "uid"]
                    .map(|name| format!("{name}=%s,{user_base}"))
                    .to_vec();
                if filter
                    .as_ref()
                    .is_some_and(|filter| filter.to_ascii_lowercase().contains("(uid=%s)"))
                {
                    dns.reverse();
                }
                return Some(LdapLogin::Direct { dns, filter });
            };
            let dn = sources.parse(&RNACOS_LDAP_USER_DN, dn)?;
            Some(LdapLogin::Direct {
                dns: vec![dn],
                filter,
            })
        }
        (Some(_), None) => {
            let expected = format!(
                "{RNACOS_LDAP_BIND_DN} requires a password, in this setting or in {RNACOS_LDAP_BIND_PASSWORD_FILE}"
            );
            sources.report_error(RNACOS_LDAP_BIND_PASSWORD.name, &expected);
            None
        }
        (None, Some(_)) => {
            sources.report_error(
                RNACOS_LDAP_BIND_DN.name,
                "the LDAP bind DN is required when a bind password is set",
            );
            None
        }
    }
}

fn read_group_filter(sources: &mut Sources, texts: &RawLdapSettings) -> Option<String> {
    let filter = sources.parse(&RNACOS_LDAP_GROUP_FILTER, texts.group_filter.as_deref()?);
    if texts.group_base.is_none() {
        sources.report_error(
            RNACOS_LDAP_GROUP_BASE_DN.name,
            "the base DN for groups is required when RNACOS_LDAP_GROUP_FILTER is set",
        );
    }
    filter
}

fn read_group_roles(sources: &mut Sources, texts: &RawLdapSettings) -> Option<GroupRoles> {
    let mut roles = match &texts.roles {
        Some(text) => sources.parse(&RNACOS_LDAP_ROLES, text)?,
        None => GroupRoles::default(),
    };
    roles.add_groups(
        domain::access::ADMINISTRATOR_ROLE,
        texts.managers.as_deref().unwrap_or_default(),
    );
    roles.add_groups("developer", texts.developers.as_deref().unwrap_or_default());
    if let Some(text) = &texts.default_role {
        roles.of_all = Some(sources.parse(&RNACOS_LDAP_USER_DEFAULT_ROLE, text)?);
    }
    let bare = roles.groups().find(|(_, group)| !group.contains('='));
    if let Some((_, group)) = bare.filter(|_| texts.group_base.is_none()) {
        // A base DN is required: otherwise a group with this name anywhere in the directory would match,
        // including one that another user can create.
        let expected = format!(
            "the base DN for groups is required because group {group} is not a full DN: set this to the \
             parent DN of the group, or use its full DN"
        );
        sources.report_error(RNACOS_LDAP_GROUP_BASE_DN.name, &expected);
    }
    Some(roles)
}

/// Parses URLs separated by commas or spaces.
pub(crate) fn parse_ldap_urls(text: &str) -> value_parsers::ParseResult<Vec<LdapUrl>> {
    let each = text.split([',', ' ']).filter(|text| !text.is_empty());
    let urls: Vec<LdapUrl> = each.map(parse_ldap_url).collect::<Result<_, _>>()?;
    if urls.is_empty() {
        Err(expected_url_message())
    } else {
        Ok(urls)
    }
}

fn expected_url_message() -> String {
    "expected one or more comma-separated URLs such as ldaps://ldap.example.com".to_owned()
}

fn parse_ldap_url(text: &str) -> value_parsers::ParseResult<LdapUrl> {
    let (scheme, rest) = text.split_once("://").ok_or_else(expected_url_message)?;
    let is_tls = match scheme.to_ascii_lowercase().as_str() {
        "ldap" => false,
        "ldaps" => true,
        _ => return Err(expected_url_message()),
    };
    let authority = rest.strip_suffix('/').unwrap_or(rest);
    let has_port = authority
        .rsplit_once(':')
        .is_some_and(|(host, _)| !host.contains(':') || host.ends_with(']'));
    let with_port = match (has_port, is_tls) {
        (true, _) => authority.to_owned(),
        (false, true) => format!("{authority}:636"),
        (false, false) => format!("{authority}:389"),
    };
    let with_port = value_parsers::parse_host_port(&with_port).map_err(|_| expected_url_message())?;
    let (host, port) = with_port.rsplit_once(':').ok_or_else(expected_url_message)?;
    if host.contains(['@', '?', '%']) {
        return Err(expected_url_message());
    }
    Ok(LdapUrl {
        is_tls,
        host: host.to_owned(),
        port: port.parse().map_err(|_| expected_url_message())?,
    })
}

/// Parses a search filter, which must contain `%s`. Otherwise it would find the same entry for every name.
pub(crate) fn parse_filter_with_placeholder(text: &str) -> value_parsers::ParseResult<String> {
    let opened = text.matches('(').count();
    let is_filter = text.starts_with('(') && text.ends_with(')') && opened == text.matches(')').count();
    if !is_filter || !text.contains("=%s") {
        return Err(
            "expected a filter in parentheses with %s in place of the name, such as (uid=%s)".to_owned(),
        );
    }
    Ok(text.to_owned())
}

/// Parses a DN, which must contain `%s`.
pub(crate) fn parse_dn_with_placeholder(text: &str) -> value_parsers::ParseResult<String> {
    if !text.contains("=%s") {
        return Err("expected a DN with %s in place of the username".to_owned());
    }
    Ok(text.to_owned())
}
