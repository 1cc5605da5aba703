//! Determines which of the configured groups an entry belongs to, including through nested groups.
//!
//! | directory | method |
//! |---|---|
//! | with a group filter | searches for the groups that have the entry as a member, then for their parent groups |
//! | Active Directory | checks membership in the configured groups only, because listing all groups is very slow in a large domain |
//! | others | reads `memberOf` of the entry, then that of its groups |

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};

use ldap3::adapters::{Adapter, EntriesOnly, PagedResults};
use ldap3::{Scope, SearchEntry, dn_escape, ldap_escape};

use super::connection::{
    Connection, ENTRY_NOT_FOUND_CODES, Entry, LdapCallResult, NO_ATTRIBUTES, OBJECT_GUID, describe_error,
    describe_result,
};
use super::dn::{Dn, domain_components};
use crate::SetupError;

pub(super) const MEMBER_OF: &str = "memberOf";

/// Maximum depth of nested groups.
const GROUP_NESTING_DEPTH_MAX: usize = 5;

/// Maximum number of groups examined per user.
const GROUPS_MAX: usize = 1_000;

/// Number of groups queried with one filter.
const GROUPS_PER_FILTER: usize = 50;

/// Page size of paged searches. Active Directory returns at most 1,000 entries per page.
const SEARCH_PAGE_SIZE: i32 = 500;

/// The Active Directory matching rule that follows nested groups.
const MATCHING_RULE_IN_CHAIN: &str = "1.2.840.113556.1.4.1941";

/// The LDAP groups that the settings map to roles.
#[derive(Debug)]
pub(super) struct ConfiguredGroups {
    /// The groups, keyed by their configured name.
    by_name: HashMap<Box<str>, Group>,
    base: Option<String>,
    filter: Option<String>,
    is_base_checked: AtomicBool,
}

#[derive(Debug)]
struct Group {
    dn: Dn,
    /// The DN as sent to the server.
    text: String,
    /// Whether the group is outside the group search base.
    is_outside: bool,
}

impl ConfiguredGroups {
    pub(super) fn new(settings: &settings::Ldap) -> Result<ConfiguredGroups, SetupError> {
        let parsed =
            |text: &str| Dn::parse(text).ok_or_else(|| SetupError(format!("{text} is not a valid DN")));
        let base = settings.group_base.as_deref();
        let base = base.map(|text| parsed(text).map(|dn| (dn, text))).transpose()?;
        let named = settings.roles.groups().map(|(role, name)| {
            let (dn, text) = match &base {
                Some((dn, text)) if !name.contains('=') => {
                    (dn.child(name), format!("cn={},{text}", dn_escape(name)))
                }
                _ => (parsed(name)?, name.to_owned()),
            };
            let is_outside = base.as_ref().is_some_and(|(base, _)| !dn.is_within(base));
            if is_outside {
                tracing::warn!(
                    role,
                    group = name,
                    "RNACOS_LDAP_ROLES grants a role to a group outside \
                    RNACOS_LDAP_GROUP_BASE_DN; the mapping takes effect, so remove it if it is not intended"
                );
            }
            Ok((name.into(), Group { dn, text, is_outside }))
        });
        Ok(ConfiguredGroups {
            by_name: named.collect::<Result<_, SetupError>>()?,
            base: settings.group_base.clone(),
            filter: settings.group_filter.clone(),
            is_base_checked: AtomicBool::new(false),
        })
    }

    /// The configured names of the groups that the entry belongs to.
    pub(super) async fn groups_for_entry(
        &self,
        connection: &mut Connection,
        entry: &Entry,
    ) -> LdapCallResult<HashSet<&str>> {
        if self.by_name.is_empty() {
            return Ok(HashSet::new());
        }
        let is_active_directory = entry.id_from_attribute(OBJECT_GUID).is_some();
        let base = self.base.as_deref().unwrap_or_default();
        let known = match &self.filter {
            Some(filter) => {
                self.walk_nested_groups(connection, entry, Some((base, filter)))
                    .await?
            }
            None if !is_active_directory => self.walk_nested_groups(connection, entry, None).await?,
            None if has_member_of_attribute(entry) => {
                self.query_active_directory_groups(connection, entry).await?
            }
            // Without `memberOf`, the user either has no groups or the attribute is hidden from the service account, so
            // search the groups by `member`.
            None => {
                let domain = domain_components(&entry.0.dn);
                let search = (domain.as_deref().unwrap_or(base), "(member=%s)");
                self.walk_nested_groups(connection, entry, Some(search)).await?
            }
        };
        let found = self.by_name.iter().filter(|(_, group)| known.contains(&group.dn));
        let found: HashSet<&str> = found.map(|(name, _)| &**name).collect();
        if found.is_empty() {
            self.warn_if_base_missing(connection).await?;
        }
        Ok(found)
    }

    /// Queries Active Directory for membership in many groups at a time, and bisects each set that matches.
    async fn query_active_directory_groups(
        &self,
        connection: &mut Connection,
        entry: &Entry,
    ) -> LdapCallResult<HashSet<Dn>> {
        let mut known = HashSet::new();
        insert_new_groups(&mut known, entry.string_values(MEMBER_OF));
        let open = self.by_name.values().filter(|group| !known.contains(&group.dn));
        let open: Vec<&Group> = open.collect();
        let mut sets: Vec<&[&Group]> = open.chunks(GROUPS_PER_FILTER).collect();
        while let Some(set) = sets.pop() {
            let each = set.iter().map(|group| {
                format!(
                    "({MEMBER_OF}:{MATCHING_RULE_IN_CHAIN}:={})",
                    ldap_escape(&*group.text)
                )
            });
            let any = format!("(|{})", each.collect::<String>());
            if !connection.entry_matches_filter(&entry.0.dn, &any).await? {
                continue;
            }
            if let [group] = set {
                known.insert(group.dn.clone());
            } else {
                let (one, other) = set.split_at(set.len() / 2);
                sets.extend([one, other]);
            }
        }
        Ok(known)
    }

    /// Walks from the entry to its groups and their parents, by a search with this base and filter, or by `memberOf`.
    async fn walk_nested_groups(
        &self,
        connection: &mut Connection,
        entry: &Entry,
        search: Option<(&str, &str)>,
    ) -> LdapCallResult<HashSet<Dn>> {
        let mut known = HashSet::new();
        let mut next = vec![entry.0.dn.clone()];
        for level in 0..=GROUP_NESTING_DEPTH_MAX {
            let found = match search {
                Some((base, filter)) => {
                    self.search_groups_by_member(connection, base, filter, &next)
                        .await?
                }
                None if level == 0 => entry.string_values(MEMBER_OF),
                None => read_parent_groups(connection, &next).await?,
            };
            next = insert_new_groups(&mut known, found);
            if next.is_empty() || known.len() >= GROUPS_MAX {
                break;
            }
        }
        if known.len() >= GROUPS_MAX {
            tracing::warn!(
                "{} belongs to {GROUPS_MAX} or more groups; additional groups grant no roles",
                entry.0.dn
            );
        }
        Ok(known)
    }

    /// The groups that have one of these entries as a member: those below the base, and configured groups
    /// outside it.
    async fn search_groups_by_member(
        &self,
        connection: &mut Connection,
        base: &str,
        filter: &str,
        members: &[String],
    ) -> LdapCallResult<Vec<String>> {
        let mut groups = Vec::new();
        for members in members.chunks(GROUPS_PER_FILTER) {
            let each = members
                .iter()
                .map(|member| filter.replace("%s", &ldap_escape(&**member)));
            let any = format!("(|{})", each.collect::<String>());
            for group in self.by_name.values() {
                if group.is_outside && connection.entry_matches_filter(&group.text, &any).await? {
                    groups.push(group.text.clone());
                }
            }
            groups.extend(search_distinguished_names(connection, base, &any).await?);
        }
        Ok(groups)
    }

    /// Warns once if the group search base does not exist, which would otherwise silently leave all users without
    /// roles.
    async fn warn_if_base_missing(&self, connection: &mut Connection) -> LdapCallResult<()> {
        if let Some(base) = &self.base
            && !self.is_base_checked.swap(true, Ordering::Relaxed)
            && connection.is_entry_missing(base).await?
        {
            tracing::warn!(
                "RNACOS_LDAP_GROUP_BASE_DN is {base}, but that LDAP entry does not exist or is not visible; groups \
                 under it may grant no roles"
            );
        }
        Ok(())
    }
}

/// True if the entry has a `memberOf` attribute. Above 1,500 values, Active Directory names it like
/// `memberOf;range=0-1499`.
fn has_member_of_attribute(entry: &Entry) -> bool {
    let is_member_of = |name: &str| {
        name.split(';')
            .next()
            .is_some_and(|name| name.eq_ignore_ascii_case(MEMBER_OF))
    };
    entry
        .0
        .attrs
        .iter()
        .any(|(name, values)| is_member_of(name) && !values.is_empty())
}

/// The DNs of all matching entries, however many there are.
async fn search_distinguished_names(
    connection: &mut Connection,
    base: &str,
    filter: &str,
) -> LdapCallResult<Vec<String>> {
    let attributes = vec![NO_ATTRIBUTES];
    let adapters: Vec<Box<dyn Adapter<'_, &str, Vec<&str>>>> = vec![
        Box::new(EntriesOnly::new()),
        Box::new(PagedResults::new(SEARCH_PAGE_SIZE)),
    ];
    let ldap = &mut connection.ldap;
    let search = ldap.streaming_search_with(adapters, base, Scope::Subtree, filter, attributes);
    let mut found = search.await.map_err(describe_error)?;
    let mut names = Vec::new();
    while let Some(entry) = found.next().await.map_err(describe_error)? {
        names.push(SearchEntry::construct(entry).dn);
        if names.len() >= GROUPS_MAX {
            return Ok(names);
        }
    }
    let result = found.finish().await;
    match result.rc {
        0 | 10 | 32 | 34 => Ok(names),
        // The LDAP server hit a time, size or administrative limit and omitted some groups. Log a warning, because the
        // user loses the roles of those groups.
        3 | 4 | 11 => {
            tracing::warn!(
                "LDAP server returned an incomplete group list (count: {}; {})",
                names.len(),
                describe_result(&result)
            );
            Ok(names)
        }
        _ => Err(describe_result(&result)),
    }
}

/// The parent groups of these groups, read from their `memberOf` attribute.
async fn read_parent_groups(connection: &mut Connection, groups: &[String]) -> LdapCallResult<Vec<String>> {
    let mut parents = Vec::new();
    for group in groups {
        let search = connection
            .ldap
            .search(group, Scope::Base, "(objectClass=*)", vec![MEMBER_OF]);
        let ldap3::SearchResult(entries, result) = search.await.map_err(describe_error)?;
        match result.rc {
            0 => {}
            // The group was just deleted, is on another server, or is not readable.
            code if ENTRY_NOT_FOUND_CODES.contains(&code) => continue,
            _ => return Err(describe_result(&result)),
        }
        for entry in entries {
            parents.extend(Entry(SearchEntry::construct(entry)).string_values(MEMBER_OF));
        }
    }
    Ok(parents)
}

/// Adds groups, and returns those that are new.
fn insert_new_groups(known: &mut HashSet<Dn>, found: Vec<String>) -> Vec<String> {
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
