//! Settings of the LDAP directory.

use std::fmt;
use std::path::PathBuf;

use super::{
    GroupRoles, StoredSecret, parse_group_roles, parse_or_report, parse_r_nacos_role, read_stored_secret,
};
use crate::{Sources, value_parsers};

const LDAP_ENABLE_SETTING: &str = "RNACOS_LDAP_ENABLE";
const LDAP_URL_SETTING: &str = "RNACOS_LDAP_URL";
const STARTTLS_SETTING: &str = "RNACOS_LDAP_STARTTLS";
const LDAP_CA_FILE_SETTING: &str = "RNACOS_LDAP_CA_FILE";
const BIND_DN_SETTING: &str = "RNACOS_LDAP_BIND_DN";
const BIND_PASSWORD_SETTING: &str = "RNACOS_LDAP_BIND_PASSWORD";
const BIND_PASSWORD_FILE_SETTING: &str = "RNACOS_LDAP_BIND_PASSWORD_FILE";
const USER_BASE_DN_SETTING: &str = "RNACOS_LDAP_USER_BASE_DN";
const USER_FILTER_SETTING: &str = "RNACOS_LDAP_USER_FILTER";
const USER_DN_SETTING: &str = "RNACOS_LDAP_USER_DN";
const GROUP_BASE_DN_SETTING: &str = "RNACOS_LDAP_GROUP_BASE_DN";
const GROUP_FILTER_SETTING: &str = "RNACOS_LDAP_GROUP_FILTER";
const LDAP_ROLES_SETTING: &str = "RNACOS_LDAP_ROLES";
const DEVELOPER_GROUP_SETTING: &str = "RNACOS_LDAP_USER_DEVELOPER_GROUP";
const ADMIN_GROUP_SETTING: &str = "RNACOS_LDAP_USER_ADMIN_GROUP";
const LDAP_DEFAULT_ROLE_SETTING: &str = "RNACOS_LDAP_USER_DEFAULT_ROLE";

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
        let enabled = sources.read_optional(LDAP_ENABLE_SETTING, value_parsers::parse_boolean);
        let password = read_stored_secret(sources, BIND_PASSWORD_SETTING, BIND_PASSWORD_FILE_SETTING);
        let mut text = |name| sources.read_optional(name, value_parsers::parse_string);
        let texts = RawLdapSettings {
            is_off: enabled == Some(false),
            url: text(LDAP_URL_SETTING),
            starttls: text(STARTTLS_SETTING),
            ca_file: text(LDAP_CA_FILE_SETTING),
            bind_dn: text(BIND_DN_SETTING),
            password,
            user_base: text(USER_BASE_DN_SETTING),
            user_filter: text(USER_FILTER_SETTING),
            user_dn: text(USER_DN_SETTING),
            group_base: text(GROUP_BASE_DN_SETTING),
            group_filter: text(GROUP_FILTER_SETTING),
            roles: text(LDAP_ROLES_SETTING),
            developers: text(DEVELOPER_GROUP_SETTING),
            managers: text(ADMIN_GROUP_SETTING),
            default_role: text(LDAP_DEFAULT_ROLE_SETTING),
        };
        if enabled == Some(true) && texts.url.is_none() {
            sources.report_error(LDAP_URL_SETTING, "the URL of the LDAP server is missing");
        }
        texts
    }

    /// Returns the name of a configured setting that requires the LDAP URL, if any. The r-nacos variables are ignored,
    /// because without the URL they have no effect in r-nacos either.
    fn setting_requiring_url(&self) -> Option<&'static str> {
        let given = [
            (BIND_DN_SETTING, self.bind_dn.is_some()),
            (BIND_PASSWORD_SETTING, self.password.is_some()),
            (USER_DN_SETTING, self.user_dn.is_some()),
            (GROUP_BASE_DN_SETTING, self.group_base.is_some()),
            (GROUP_FILTER_SETTING, self.group_filter.is_some()),
            (LDAP_ROLES_SETTING, self.roles.is_some()),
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
                LDAP_URL_SETTING,
                &format!("this setting is required when {name} is set"),
            );
        }
        return None;
    };
    let urls = parse_or_report(sources, LDAP_URL_SETTING, url, parse_ldap_urls).unwrap_or_default();
    let starttls = texts.starttls.as_deref();
    let starttls = starttls
        .and_then(|text| parse_or_report(sources, STARTTLS_SETTING, text, value_parsers::parse_boolean));
    let starttls = starttls.unwrap_or(false);
    if starttls && urls.iter().any(|url| url.is_tls) {
        sources.report_error(
            STARTTLS_SETTING,
            "ldaps:// connections already use TLS: use ldap://, or remove this setting",
        );
    }
    let plain_url = urls.iter().find(|url| !url.is_tls);
    if let Some(url) = plain_url.filter(|_| texts.starttls.is_none()) {
        let choice = format!(
            "this setting is required for {url}: set it to true to encrypt the connection, or to false to send \
             passwords in plaintext"
        );
        sources.report_error(STARTTLS_SETTING, &choice);
    }
    let is_clear = |url: &LdapUrl| !url.is_tls && !starttls;
    if texts.ca_file.is_some() && urls.iter().any(is_clear) {
        sources.report_error(
            LDAP_CA_FILE_SETTING,
            "the LDAP connection does not use TLS: use ldaps://, or set RNACOS_LDAP_STARTTLS=true",
        );
    }
    let Some(user_base) = texts.user_base.clone() else {
        sources.report_error(USER_BASE_DN_SETTING, "the base DN for users is missing");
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
        Some(text) => Some(parse_or_report(
            sources,
            USER_FILTER_SETTING,
            text,
            parse_filter_with_placeholder,
        )?),
        None => None,
    };
    match (&texts.bind_dn, &texts.password) {
        (Some(dn), Some(password)) => {
            if texts.user_dn.is_some() {
                sources.report_error(
                    USER_DN_SETTING,
                    "this setting conflicts with RNACOS_LDAP_BIND_DN, which is used to search for the user: \
                     remove one of them",
                );
            }
            Some(LdapLogin::Search {
                dn: dn.clone(),
                password: password.clone(),
                filter: filter.unwrap_or_else(|| "(uid=%s)".to_owned()),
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
            let dn = parse_or_report(sources, USER_DN_SETTING, dn, |text| {
                let expected = "expected a DN with %s in place of the username";
                let has_name = text.contains("=%s");
                has_name
                    .then(|| text.to_owned())
                    .ok_or_else(|| expected.to_owned())
            })?;
            Some(LdapLogin::Direct {
                dns: vec![dn],
                filter,
            })
        }
        (Some(_), None) => {
            let expected = format!(
                "{BIND_DN_SETTING} requires a password, in this setting or in {BIND_PASSWORD_FILE_SETTING}"
            );
            sources.report_error(BIND_PASSWORD_SETTING, &expected);
            None
        }
        (None, Some(_)) => {
            sources.report_error(
                BIND_DN_SETTING,
                "the LDAP bind DN is required when a bind password is set",
            );
            None
        }
    }
}

fn read_group_filter(sources: &mut Sources, texts: &RawLdapSettings) -> Option<String> {
    let filter = parse_or_report(
        sources,
        GROUP_FILTER_SETTING,
        texts.group_filter.as_deref()?,
        parse_filter_with_placeholder,
    );
    if texts.group_base.is_none() {
        sources.report_error(
            GROUP_BASE_DN_SETTING,
            "the base DN for groups is required when RNACOS_LDAP_GROUP_FILTER is set",
        );
    }
    filter
}

fn read_group_roles(sources: &mut Sources, texts: &RawLdapSettings) -> Option<GroupRoles> {
    let mut roles = match &texts.roles {
        Some(text) => parse_or_report(sources, LDAP_ROLES_SETTING, text, parse_group_roles)?,
        None => GroupRoles::default(),
    };
    roles.add_groups(
        domain::access::ADMINISTRATOR_ROLE,
        texts.managers.as_deref().unwrap_or_default(),
    );
    roles.add_groups("developer", texts.developers.as_deref().unwrap_or_default());
    if let Some(text) = &texts.default_role {
        roles.of_all = Some(parse_or_report(
            sources,
            LDAP_DEFAULT_ROLE_SETTING,
            text,
            parse_r_nacos_role,
        )?);
    }
    let bare = roles.groups().find(|(_, group)| !group.contains('='));
    if let Some((_, group)) = bare.filter(|_| texts.group_base.is_none()) {
        // A base DN is required: otherwise a group with this name anywhere in the directory would match,
        // including one that another user can create.
        let expected = format!(
            "the base DN for groups is required because group {group} is not a full DN: set this to the \
             parent DN of the group, or use its full DN"
        );
        sources.report_error(GROUP_BASE_DN_SETTING, &expected);
    }
    Some(roles)
}

/// Parses URLs separated by commas or spaces.
fn parse_ldap_urls(text: &str) -> value_parsers::ParseResult<Vec<LdapUrl>> {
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
fn parse_filter_with_placeholder(text: &str) -> value_parsers::ParseResult<String> {
    let opened = text.matches('(').count();
    let is_filter = text.starts_with('(') && text.ends_with(')') && opened == text.matches(')').count();
    if !is_filter || !text.contains("=%s") {
        return Err(
            "expected a filter in parentheses with %s in place of the name, such as (uid=%s)".to_owned(),
        );
    }
    Ok(text.to_owned())
}
