//! Asks the directory.
//!
//! 1. Bind with the account of this server, and find the entry of the user. Exactly one must match.
//! 2. Bind as this entry with the password.
//! 3. Bind with the account again, and read the groups.
//!
//! Without an account of its own, the server makes the name of the entry, binds as the user, and reads as the user.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ldap3::adapters::{Adapter, EntriesOnly, PagedResults};
use ldap3::{
    Ldap, LdapConnAsync, LdapConnSettings, LdapError, LdapResult, Scope, SearchEntry, SearchOptions,
    dn_escape, ldap_escape, parse_filter,
};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use super::dn::{Dn, domain_of};
use crate::SetUpError;
use client::http::{Tls, TlsFiles};
use domain::access::{Account, CompanyLogin, CompanyUser, LDAP};
use engine::clock;
use engine::error::with_causes;
use engine::settings::{self, LdapLogin, LdapUrl};

/// Maximum number of queries at the same time. Directories serve whole companies.
const QUERIES_MAX: usize = 16;

/// Time limit for a connection to one server of the directory, TLS included.
const CONNECT_WITHIN: Duration = Duration::from_secs(2);

/// Maximum number of steps from a group to the groups that it belongs to.
const LEVELS_MAX: usize = 5;

/// Maximum number of groups of a user that are looked at.
const GROUPS_MAX: usize = 1_000;

/// Number of groups that are asked for with one filter.
const GROUPS_AT_ONCE: usize = 50;

/// Entries on a page of a long answer. Active Directory gives no more than 1,000.
const PAGE: i32 = 500;

/// Rule of Active Directory that follows groups of groups.
const IN_CHAIN: &str = "1.2.840.113556.1.4.1941";

/// Attributes with the lasting id of an entry. The second one is that of Active Directory.
const ENTRY_UUID: &str = "entryUUID";
const OBJECT_GUID: &str = "objectGUID";

const MEMBER_OF: &str = "memberOf";

/// Codes of LDAP for a server that cannot answer now, or not over this connection.
const NOT_NOW: [u32; 8] = [1, 2, 3, 8, 13, 51, 52, 80];

/// How Active Directory says that an account is disabled or has expired, and how 389 Directory Server says the first.
const DISABLED: [&str; 3] = ["data 533", "data 701", "Account inactivated"];

/// What the directory says of a name and a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DirectoryAnswer {
    /// They belong to this account.
    Proven(CompanyLogin),
    /// They belong to no account.
    Refused,
    /// The account that had this name is gone or disabled.
    Gone,
}

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NoAnswer {
    /// Too many queries are under way.
    Busy,
    /// The directory does not answer, or not as it must.
    Silent(String),
}

/// The directory.
#[derive(Debug)]
pub(super) struct Directory {
    settings: settings::Ldap,
    tls: Option<Tls>,
    /// The groups that the settings name, by their text there.
    groups: HashMap<Box<str>, Dn>,
    permits: Arc<Semaphore>,
    /// The server that has answered last. It is asked first.
    first: AtomicUsize,
}

/// An open connection.
struct Connection {
    ldap: Ldap,
    _driver: AbortOnDropHandle<()>,
}

/// An entry of the directory.
struct Entry(SearchEntry);

type Outcome<T> = Result<T, String>;

impl Directory {
    pub(super) fn new(settings: &settings::Ldap) -> Result<Directory, SetUpError> {
        let uses_tls = settings.starttls || settings.urls.iter().any(|url| url.is_tls);
        let files = TlsFiles {
            authorities: settings.authorities.clone(),
            ..TlsFiles::default()
        };
        let tls = uses_tls.then(|| Tls::new(&files)).transpose();
        let filters = match &settings.login {
            LdapLogin::Search { filter, password, .. } => {
                password.read().map_err(|error| SetUpError(error.to_string()))?;
                [Some(filter), settings.group_filter.as_ref()]
            }
            LdapLogin::Direct { filter, .. } => [filter.as_ref(), settings.group_filter.as_ref()],
        };
        for filter in filters.into_iter().flatten() {
            let example = filter.replace("%s", "x");
            parse_filter(&example).map_err(|()| SetUpError(format!("{filter} is not an LDAP filter")))?;
        }
        Ok(Directory {
            tls: tls.map_err(|error| SetUpError(error.to_string()))?,
            groups: groups(settings)?,
            settings: settings.clone(),
            permits: Arc::new(Semaphore::new(QUERIES_MAX)),
            first: AtomicUsize::new(0),
        })
    }

    /// Asks whose name and password they are. `id` is that of the account that had this name at an earlier login.
    pub(super) async fn ask(
        self: &Arc<Self>,
        user: &str,
        password: &str,
        id: Option<&str>,
        deadline: Instant,
    ) -> Result<DirectoryAnswer, NoAnswer> {
        let permit = timeout_at(deadline, Arc::clone(&self.permits).acquire_owned()).await;
        let Ok(Ok(permit)) = permit else {
            return Err(NoAnswer::Busy);
        };
        let (here, user, password) = (Arc::clone(self), user.to_owned(), password.to_owned());
        let id = id.map(str::to_owned);
        // The LDAP library panics on some malformed answers. That must end nothing but this query.
        let query = AbortOnDropHandle::new(tokio::task::spawn(async move {
            let _permit = permit;
            here.answer(&user, &password, id.as_deref()).await
        }));
        match timeout_at(deadline, query).await {
            Ok(Ok(answer)) => answer.map_err(NoAnswer::Silent),
            Ok(Err(_)) => Err(NoAnswer::Silent("its answer is malformed".to_owned())),
            Err(_) => Err(NoAnswer::Silent("no answer in time".to_owned())),
        }
    }

    /// Asks the servers in turn until one can be used.
    async fn answer(&self, user: &str, password: &str, id: Option<&str>) -> Outcome<DirectoryAnswer> {
        let (count, first) = (self.settings.urls.len(), self.first.load(Ordering::Relaxed));
        let mut failures = Vec::new();
        for at in (0..count).map(|step| (first + step) % count) {
            let Some(url) = self.settings.urls.get(at) else {
                continue;
            };
            match self.answer_of(url, user, password, id).await {
                Ok(answer) => {
                    self.first.store(at, Ordering::Relaxed);
                    return Ok(answer);
                }
                Err(why) => failures.push(format!("{url}: {why}")),
            }
        }
        Err(failures.join("; "))
    }

    async fn answer_of(
        &self,
        url: &LdapUrl,
        user: &str,
        password: &str,
        id: Option<&str>,
    ) -> Outcome<DirectoryAnswer> {
        let mut connection = self.connect(url).await?;
        let found = match &self.settings.login {
            LdapLogin::Search { filter, .. } => {
                self.bind_own(&mut connection).await?;
                let named = filter.replace("%s", &ldap_escape(user));
                let found = self.find(&mut connection, &self.settings.user_base, Scope::Subtree, &named);
                let Some(entry) = found.await? else {
                    return self.not_found(&mut connection, filter, id).await;
                };
                if let Some(refusal) = bind(&mut connection, &entry.0.dn, password).await? {
                    // The name may belong to another account by now.
                    let is_known = entry
                        .id_in(ENTRY_UUID)
                        .or_else(|| entry.id_in(OBJECT_GUID))
                        .as_deref()
                        == id;
                    return Ok(if is_known {
                        refusal
                    } else {
                        DirectoryAnswer::Refused
                    });
                }
                self.bind_own(&mut connection).await?;
                entry
            }
            LdapLogin::Direct { dn, filter } => {
                let dn = dn.replace("%s", &dn_escape(user));
                if let Some(refusal) = bind(&mut connection, &dn, password).await? {
                    return Ok(refusal);
                }
                // Only the entry that has bound counts. Below a base, another one could have the same name.
                let filter = filter.as_deref().unwrap_or("(objectClass=*)");
                let filter = filter.replace("%s", &ldap_escape(user));
                match self.find(&mut connection, &dn, Scope::Base, &filter).await? {
                    Some(entry) => entry,
                    None => return Ok(DirectoryAnswer::Refused),
                }
            }
        };
        let groups = self.groups_of(&mut connection, &found).await?;
        self.login(&found, &groups)
    }

    /// The answer for a name that no entry has. Its account may only have been renamed, so it is looked up by its id.
    async fn not_found(
        &self,
        connection: &mut Connection,
        filter: &str,
        id: Option<&str>,
    ) -> Outcome<DirectoryAnswer> {
        let Some(id) = id else {
            return Ok(DirectoryAnswer::Refused);
        };
        let is_guid = id.len() == 32 && id.bytes().all(|digit| digit.is_ascii_hexdigit());
        let mut by_id = format!("({ENTRY_UUID}={})", ldap_escape(id));
        if is_guid {
            let bytes = id
                .as_bytes()
                .chunks(2)
                .map(|pair| format!("\\{}", String::from_utf8_lossy(pair)));
            by_id = format!("(|{by_id}({OBJECT_GUID}={}))", bytes.collect::<String>());
        }
        // The filter of the settings may leave out disabled accounts.
        let filter = format!("(&{by_id}{})", any_name(filter));
        let search = connection
            .ldap
            .search(&self.settings.user_base, Scope::Subtree, &filter, vec!["1.1"]);
        let ldap3::SearchResult(entries, result) = search.await.map_err(said)?;
        Ok(match result.rc == 0 && entries.is_empty() {
            true => DirectoryAnswer::Gone,
            false => DirectoryAnswer::Refused,
        })
    }

    async fn connect(&self, url: &LdapUrl) -> Outcome<Connection> {
        let mut settings = LdapConnSettings::new().set_starttls(self.settings.starttls);
        if let Some(tls) = &self.tls {
            settings = settings.set_config(tls.config());
        }
        let address = url.to_string();
        let connected = timeout(CONNECT_WITHIN, LdapConnAsync::with_settings(settings, &address)).await;
        let connected =
            connected.map_err(|_| format!("no connection within {} s", CONNECT_WITHIN.as_secs()))?;
        let (connection, ldap) = connected.map_err(said)?;
        let driver = tokio::task::spawn(async move {
            // Its error is also that of the query under way.
            let _ended = connection.drive().await;
        });
        Ok(Connection {
            ldap,
            _driver: AbortOnDropHandle::new(driver),
        })
    }

    /// Binds with the account of this server. Without one, the connection stays that of the user.
    async fn bind_own(&self, connection: &mut Connection) -> Outcome<()> {
        let LdapLogin::Search { dn, password, .. } = &self.settings.login else {
            return Ok(());
        };
        let password = password.clone();
        let password = tokio::task::spawn_blocking(move || password.read()).await;
        let password = password.map_err(|error| error.to_string())?;
        let password = password.map_err(|error| error.to_string())?;
        let bound = connection
            .ldap
            .simple_bind(dn, password.expose())
            .await
            .map_err(said)?;
        match bound.rc {
            0 => Ok(()),
            _ => Err(format!("it refuses RNACOS_LDAP_BIND_DN ({})", refusal(&bound))),
        }
    }

    /// The only entry that matches.
    async fn find(
        &self,
        connection: &mut Connection,
        base: &str,
        scope: Scope,
        filter: &str,
    ) -> Outcome<Option<Entry>> {
        let attributes = vec![
            self.name_attribute(),
            "cn",
            "displayName",
            ENTRY_UUID,
            OBJECT_GUID,
            MEMBER_OF,
        ];
        let ldap = &mut connection.ldap;
        // Two are enough to know that there are several.
        ldap.with_search_options(SearchOptions::new().sizelimit(2));
        let found = ldap.search(base, scope, filter, attributes).await.map_err(said)?;
        let ldap3::SearchResult(mut entries, result) = found;
        if entries.len() > 1 {
            tracing::warn!("several entries of the LDAP directory match {filter}: the login is refused");
            return Ok(None);
        }
        match (result.rc, entries.pop()) {
            (0, entry) => Ok(entry.map(|entry| Entry(SearchEntry::construct(entry)))),
            // There is no such entry, or the user may not see it.
            (32 | 34 | 50, _) => Ok(None),
            _ => Err(refusal(&result)),
        }
    }

    /// The attribute that names a user, from the filter or DN that contains the name.
    fn name_attribute(&self) -> &str {
        let pattern = match &self.settings.login {
            LdapLogin::Search { filter, .. } => filter,
            LdapLogin::Direct { dn, .. } => dn,
        };
        let before = pattern.split("=%s").next().unwrap_or_default();
        let name = before.rsplit(['(', ',', '+']).next().unwrap_or_default();
        name.split(':').next().unwrap_or_default().trim()
    }

    /// The names of all groups that the entry belongs to, also through other groups.
    async fn groups_of(&self, connection: &mut Connection, entry: &Entry) -> Outcome<HashSet<Dn>> {
        let mut known = HashSet::new();
        if self.groups.is_empty() {
            return Ok(known);
        }
        let is_active_directory = entry.id_in(OBJECT_GUID).is_some();
        if self.settings.group_filter.is_none() && is_active_directory {
            let base = self
                .settings
                .group_base
                .clone()
                .or_else(|| domain_of(&entry.0.dn));
            let filter = format!("(member:{IN_CHAIN}:={})", ldap_escape(&*entry.0.dn));
            let found = names(connection, &base.unwrap_or_default(), &filter).await?;
            add(&mut known, found);
            return Ok(known);
        }
        let mut next = vec![entry.0.dn.clone()];
        for level in 0..=LEVELS_MAX {
            let found = match &self.settings.group_filter {
                Some(filter) => self.containing(connection, filter, &next).await?,
                None if level == 0 => entry.texts(MEMBER_OF),
                None => parents(connection, &next).await?,
            };
            next = add(&mut known, found);
            if next.is_empty() || known.len() >= GROUPS_MAX {
                break;
            }
        }
        if known.len() >= GROUPS_MAX {
            tracing::warn!(
                "{} belongs to {GROUPS_MAX} groups or more: the others give no roles",
                entry.0.dn
            );
        }
        Ok(known)
    }

    /// The groups of which one of these entries is a member.
    async fn containing(
        &self,
        connection: &mut Connection,
        filter: &str,
        members: &[String],
    ) -> Outcome<Vec<String>> {
        let base = self.settings.group_base.as_deref().unwrap_or_default();
        let mut groups = Vec::new();
        for members in members.chunks(GROUPS_AT_ONCE) {
            let each = members
                .iter()
                .map(|member| filter.replace("%s", &ldap_escape(&**member)));
            let any = format!("(|{})", each.collect::<String>());
            groups.extend(names(connection, base, &any).await?);
        }
        Ok(groups)
    }

    fn login(&self, entry: &Entry, groups: &HashSet<Dn>) -> Outcome<DirectoryAnswer> {
        let dn = &entry.0.dn;
        let Some(id) = entry.id_in(ENTRY_UUID).or_else(|| entry.id_in(OBJECT_GUID)) else {
            return Err(format!(
                "{dn} has neither {ENTRY_UUID} nor {OBJECT_GUID}, or they may not be read"
            ));
        };
        let attribute = self.name_attribute();
        let Some(user) = entry.texts(attribute).into_iter().next() else {
            return Err(format!("{dn} has no {attribute}, or it may not be read"));
        };
        let shown = ["displayName", "cn"]
            .iter()
            .find_map(|name| entry.texts(name).into_iter().next());
        let shown = shown.unwrap_or_else(|| user.clone());
        let is_member = |group: &str| self.groups.get(group).is_some_and(|group| groups.contains(group));
        let roles = self.settings.roles.of_member(is_member);
        Ok(DirectoryAnswer::Proven(CompanyLogin {
            user: user.to_lowercase().into(),
            company: CompanyUser {
                account: Account {
                    source: LDAP.into(),
                    id: id.into(),
                    name: cut(&shown).into(),
                },
                roles: roles.into_iter().map(Arc::from).collect(),
                lacks_groups: false,
                login_ms: clock::wall_ms(),
                has_left: false,
            },
        }))
    }
}

impl Entry {
    /// The values of an attribute that are text. Servers may write its name in other letters.
    fn texts(&self, name: &str) -> Vec<String> {
        let found = self
            .0
            .attrs
            .iter()
            .find(|(one, _)| one.eq_ignore_ascii_case(name));
        found.map(|(_, values)| values.clone()).unwrap_or_default()
    }

    /// A lasting id. Those of Active Directory are bytes, which may be text by chance.
    fn id_in(&self, name: &str) -> Option<String> {
        let text = self.texts(name).into_iter().next();
        if name == ENTRY_UUID {
            return text.map(|text| text.to_ascii_lowercase());
        }
        let binary = self
            .0
            .bin_attrs
            .iter()
            .find(|(one, _)| one.eq_ignore_ascii_case(name));
        let binary = binary.and_then(|(_, values)| values.first().cloned());
        let bytes = binary.or_else(|| text.map(String::into_bytes))?;
        Some(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
    }
}

/// The groups of the settings.
fn groups(settings: &settings::Ldap) -> Result<HashMap<Box<str>, Dn>, SetUpError> {
    let parsed = |text: &str| Dn::parse(text).ok_or_else(|| SetUpError(format!("{text} is not a DN")));
    let base = settings.group_base.as_deref().map(parsed).transpose()?;
    let each = settings.roles.groups().map(|(_, group)| {
        let dn = match &base {
            Some(base) if !group.contains('=') => base.child(group),
            _ => parsed(group)?,
        };
        Ok((group.into(), dn))
    });
    each.collect()
}

/// A filter for users that matches any name.
fn any_name(filter: &str) -> String {
    let filter = filter.replace("%s", "*");
    match filter.starts_with('(') {
        true => filter,
        false => format!("({filter})"),
    }
}

/// Proves a password. `None` if the directory accepts it.
async fn bind(connection: &mut Connection, dn: &str, password: &str) -> Outcome<Option<DirectoryAnswer>> {
    let bound = connection.ldap.simple_bind(dn, password).await.map_err(said)?;
    match bound.rc {
        0 => Ok(None),
        code if NOT_NOW.contains(&code) => Err(refusal(&bound)),
        _ if DISABLED.iter().any(|text| bound.text.contains(text)) => Ok(Some(DirectoryAnswer::Gone)),
        _ => Ok(Some(DirectoryAnswer::Refused)),
    }
}

/// The names of all entries that match, of any number.
async fn names(connection: &mut Connection, base: &str, filter: &str) -> Outcome<Vec<String>> {
    // `1.1` stands for no attributes.
    let attributes = vec!["1.1"];
    let adapters: Vec<Box<dyn Adapter<'_, &str, Vec<&str>>>> =
        vec![Box::new(EntriesOnly::new()), Box::new(PagedResults::new(PAGE))];
    let ldap = &mut connection.ldap;
    let search = ldap.streaming_search_with(adapters, base, Scope::Subtree, filter, attributes);
    let mut found = search.await.map_err(said)?;
    let mut names = Vec::new();
    while let Some(entry) = found.next().await.map_err(said)? {
        names.push(SearchEntry::construct(entry).dn);
        if names.len() >= GROUPS_MAX {
            return Ok(names);
        }
    }
    let result = found.finish().await;
    match result.rc {
        0 | 32 => Ok(names),
        // A limit of the directory. Roles of further groups are missing, so the log must say why.
        3 | 4 | 11 => {
            tracing::warn!(
                "the LDAP directory gave only {} groups ({})",
                names.len(),
                refusal(&result)
            );
            Ok(names)
        }
        _ => Err(refusal(&result)),
    }
}

/// The groups that these groups belong to, from their attribute.
async fn parents(connection: &mut Connection, groups: &[String]) -> Outcome<Vec<String>> {
    let mut parents = Vec::new();
    for group in groups {
        let search = connection
            .ldap
            .search(group, Scope::Base, "(objectClass=*)", vec![MEMBER_OF]);
        let ldap3::SearchResult(entries, result) = search.await.map_err(said)?;
        match result.rc {
            0 => {}
            // The group was deleted a moment ago, or may not be read.
            32 | 50 => continue,
            _ => return Err(refusal(&result)),
        }
        for entry in entries {
            parents.extend(Entry(SearchEntry::construct(entry)).texts(MEMBER_OF));
        }
    }
    Ok(parents)
}

/// Adds groups, and returns those that are new.
fn add(known: &mut HashSet<Dn>, found: Vec<String>) -> Vec<String> {
    let mut new = Vec::new();
    for text in found {
        if known.len() < GROUPS_MAX
            && let Some(dn) = Dn::parse(&text)
            && known.insert(dn)
        {
            new.push(text);
        }
    }
    new
}

fn said(error: LdapError) -> String {
    match error {
        // Its text would contain the request, and thus the password.
        LdapError::OpSend { .. } | LdapError::ResultRecv { .. } | LdapError::EndOfStream => {
            "it has closed the connection".to_owned()
        }
        error => with_causes(&error),
    }
}

/// A code and a text of the directory, in one line.
fn refusal(result: &LdapResult) -> String {
    let text: String = result
        .text
        .chars()
        .filter(|sign| !sign.is_control())
        .take(200)
        .collect();
    match text.is_empty() {
        true => format!("LDAP code {}", result.rc),
        false => format!("LDAP code {}: {text}", result.rc),
    }
}

/// A name for people, of limited length.
fn cut(name: &str) -> &str {
    name.get(..name.floor_char_boundary(128)).unwrap_or_default()
}
