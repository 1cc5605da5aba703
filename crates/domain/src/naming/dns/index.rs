//! Index of the listed services by full DNS name, including the parent names.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::model::dns::{self, Namespaces};
use crate::model::{NamespaceId, ServiceKey};

use super::super::service_table::ServiceTable;
use super::super::view::Filter;
use super::targets::DnsService;

/// The longest suffix that is appended to expand a short DNS name to a full name.
const DEFAULT_SUFFIX: &str = ".default_group.public";

/// The default group as written in a DNS name, followed by its alias that is valid in host names (RFC 1123).
pub(super) const DEFAULT_GROUP: &str = "default_group";
pub(super) const DEFAULT_GROUP_ALIAS: &str = "default-group";

#[derive(Debug)]
pub(in crate::naming) struct DnsIndex {
    namespaces: Namespaces,
    /// Secret hash seed, so that an attacker cannot construct colliding names.
    seed: u64,
    /// Keyed by a 128-bit hash of the DNS name. With names as keys, each query would cost an additional cache
    /// miss, and growing the map would read all names.
    nodes: HashMap<u128, DnsNameNode, storage::RandomSeedHashBuilder>,
}

/// A DNS name. It exists while it has services or child names.
#[derive(Debug, Default)]
struct DnsNameNode {
    /// Number of services whose DNS names are subdomains of this name.
    descendant_count: usize,
    /// Services with this full name, sorted. There is almost always at most one.
    services: Vec<ServiceKey>,
    /// The service that this name has last resolved to, with its instances. Valid until one of the services changes.
    cached: Option<Arc<DnsService>>,
}

/// The form of a DNS name: which parts of the service key it contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DnsNameFormat {
    Full,
    Group,
    Service,
}

/// The result of resolving a DNS name.
#[derive(Clone, Debug)]
pub(super) enum Resolution {
    Service(Arc<DnsService>),
    /// The name matches several services.
    Ambiguous,
    /// The name matches no service, but has names below it.
    Parent,
    NotFound,
}

/// The services that a DNS name matches.
enum NameMatch<'a> {
    /// One service, and the key of its node.
    One(&'a ServiceKey, u128),
    Several,
    None,
}

/// The reason why a service is not in the index.
#[derive(Clone, Copy, Debug)]
pub(super) enum ExclusionReason {
    Namespace,
    Characters,
    Reserved,
}

impl DnsIndex {
    pub(super) fn new(namespaces: Namespaces) -> DnsIndex {
        DnsIndex {
            namespaces,
            seed: RandomState::new().hash_one(0),
            nodes: HashMap::default(),
        }
    }

    /// Checks that a service belongs in the index.
    pub(super) fn check_indexable(&self, key: &ServiceKey) -> Result<(), ExclusionReason> {
        if !self.namespaces.contains(key.namespace()) {
            return Err(ExclusionReason::Namespace);
        }
        let namespace = public_namespace_id(key);
        if namespace.contains('.')
            || ![key.name(), key.group(), namespace]
                .into_iter()
                .all(dns::has_valid_labels)
        {
            return Err(ExclusionReason::Characters);
        }
        if key.group().eq_ignore_ascii_case(dns::ADDRESS_PARENT_LABEL) {
            return Err(ExclusionReason::Reserved);
        }
        Ok(())
    }

    /// Adds a service to the DNS index, or removes it.
    pub(in crate::naming) fn set_service_exists(&mut self, key: &ServiceKey, exists: bool) {
        if self.check_indexable(key).is_err() {
            return;
        }
        let name = full_name(key);
        let mut is_change = true;
        self.update_node(&name, |node| {
            node.cached = None;
            match (node.services.binary_search(key), exists) {
                (Err(place), true) => {
                    if node.services.is_empty() {
                        node.services.reserve_exact(1);
                    }
                    node.services.insert(place, key.clone());
                }
                (Ok(place), false) => drop(node.services.remove(place)),
                (Ok(_), true) | (Err(_), false) => is_change = false,
            }
        });
        if !is_change {
            return;
        }
        for (dot, _) in name.match_indices('.') {
            self.update_node(&name[dot + 1..], |node| {
                node.descendant_count = if exists {
                    node.descendant_count + 1
                } else {
                    node.descendant_count - 1
                };
            });
        }
        self.nodes.shrink_to(self.nodes.len() * 2);
    }

    fn update_node(&mut self, name: &str, edit: impl FnOnce(&mut DnsNameNode)) {
        let mut node = match self.nodes.entry(self.hash(name.as_bytes())) {
            Entry::Occupied(node) => node,
            Entry::Vacant(free) => free.insert_entry(DnsNameNode::default()),
        };
        edit(node.get_mut());
        if node.get().descendant_count == 0 && node.get().services.is_empty() {
            node.remove();
        }
    }

    /// Invalidates the cached lookups after a visible change to this service.
    pub(in crate::naming) fn invalidate(&mut self, key: &ServiceKey) {
        if let Some(node) = self.nodes.get_mut(&self.hash(full_name(key).as_bytes())) {
            node.cached = None;
        }
    }

    /// Resolves a DNS name.
    pub(super) fn resolve(&mut self, name: &str, services: &ServiceTable) -> Resolution {
        let (service, hash) = match self.match_name(name) {
            NameMatch::One(key, hash) => match &self.nodes[&hash].cached {
                Some(cached) if cached.key == *key => return Resolution::Service(Arc::clone(cached)),
                _ => (services.get(key), hash),
            },
            NameMatch::Several => return Resolution::Ambiguous,
            NameMatch::None if self.has_names_below(name) => return Resolution::Parent,
            NameMatch::None => return Resolution::NotFound,
        };
        let (Some(service), Some(node)) = (service, self.nodes.get_mut(&hash)) else {
            return Resolution::NotFound;
        };

        let view = service.view(&Filter::default());
        let resolved = Arc::new(DnsService::new(service.key.clone(), view));
        node.cached = Some(Arc::clone(&resolved));
        Resolution::Service(resolved)
    }

    /// Returns the service that a DNS name resolves to, without reading its instances.
    pub(super) fn owning_service(&self, name: &str) -> Option<&ServiceKey> {
        match self.match_name(name) {
            NameMatch::One(key, _) => Some(key),
            NameMatch::Several | NameMatch::None => None,
        }
    }

    /// Returns a service that also matches this name of `key`, and differs from `key` in more than case.
    pub(super) fn rival_service(&self, name: &str, key: &ServiceKey) -> Option<&ServiceKey> {
        if self.owning_service(name) == Some(key) {
            return None;
        }
        let mut matching = self
            .readings(name, &DnsNameFormat::ALL)
            .flat_map(|(form, _, node)| {
                let services = node.services.iter();
                services.filter(move |other| form.can_represent_service(other))
            });
        matching.find(|other| !differ_only_in_case(other, key))
    }

    /// A full name always denotes its own service. Otherwise a service with a dotted name in the default namespace
    /// could make any service of another namespace unreachable.
    fn match_name(&self, name: &str) -> NameMatch<'_> {
        match self.match_in_forms(name, &[DnsNameFormat::Full]) {
            NameMatch::None => self.match_in_forms(name, &[DnsNameFormat::Group, DnsNameFormat::Service]),
            found => found,
        }
    }

    fn match_in_forms(&self, name: &str, forms: &[DnsNameFormat]) -> NameMatch<'_> {
        let mut found = NameMatch::None;
        for (form, hash, node) in self.readings(name, forms) {
            match (select_service(&node.services, form), &found) {
                (Ok(None), _) => {}
                (Ok(Some(key)), NameMatch::None) => found = NameMatch::One(key, hash),
                (Ok(Some(_)) | Err(AmbiguousName), _) => return NameMatch::Several,
            }
        }
        found
    }

    fn has_names_below(&self, name: &str) -> bool {
        self.readings(name, &DnsNameFormat::ALL)
            .any(|(_, _, node)| node.descendant_count > 0)
    }

    /// The nodes that a name can denote in these forms, as written or with the alias of the default group.
    fn readings<'a>(
        &'a self,
        name: &str,
        forms: &[DnsNameFormat],
    ) -> impl Iterator<Item = (DnsNameFormat, u128, &'a DnsNameNode)> {
        forms.iter().flat_map(move |&form| {
            let literal = self.hash_expanded_name(name, form);
            let aliased = form.replace_group_label(name, DEFAULT_GROUP_ALIAS, DEFAULT_GROUP);
            let aliased = aliased.and_then(|name| self.hash_expanded_name(&name, form));
            let hashes = literal.into_iter().chain(aliased);
            hashes.filter_map(move |hash| Some((form, hash, self.nodes.get(&hash)?)))
        })
    }

    /// All services with the same full name as this one.
    pub(super) fn services_with_same_name(&self, key: &ServiceKey) -> &[ServiceKey] {
        let node = self.nodes.get(&self.hash(full_name(key).as_bytes()));
        node.map_or(&[], |node| &node.services)
    }

    /// Returns the hash of the full name that a name in this form expands to; `None` if the name is too long for DNS.
    fn hash_expanded_name(&self, name: &str, form: DnsNameFormat) -> Option<u128> {
        let mut buffer = [0; dns::NAME_MAX + DEFAULT_SUFFIX.len()];
        let omitted = form.omitted_suffix();
        let full = buffer.get_mut(..name.len() + omitted.len())?;
        let (start, end) = full.split_at_mut(name.len());
        start.copy_from_slice(name.as_bytes());
        end.copy_from_slice(omitted.as_bytes());
        Some(self.hash(full))
    }

    fn hash(&self, name: &[u8]) -> u128 {
        xxh3_128_with_seed(name, self.seed)
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.nodes.len()
    }
}

impl DnsNameFormat {
    /// All forms, longest first.
    pub(super) const ALL: [DnsNameFormat; 3] =
        [DnsNameFormat::Full, DnsNameFormat::Group, DnsNameFormat::Service];

    /// Returns the suffix of the full name that this form omits.
    fn omitted_suffix(self) -> &'static str {
        match self {
            DnsNameFormat::Full => "",
            DnsNameFormat::Group => ".public",
            DnsNameFormat::Service => DEFAULT_SUFFIX,
        }
    }

    fn can_represent_service(self, key: &ServiceKey) -> bool {
        match self {
            DnsNameFormat::Full => true,
            DnsNameFormat::Group => key.namespace().is_empty(),
            DnsNameFormat::Service => key.namespace().is_empty() && key.group() == ServiceKey::DEFAULT_GROUP,
        }
    }

    /// Replaces the last label of the group in a name of this form; `None` if that label is not `group`.
    pub(super) fn replace_group_label(self, name: &str, group: &str, replacement: &str) -> Option<String> {
        let (service_and_group, rest) = match self {
            DnsNameFormat::Full => name.split_at(name.rfind('.')?),
            DnsNameFormat::Group => (name, ""),
            DnsNameFormat::Service => return None,
        };
        let start = service_and_group.strip_suffix(group)?;
        let is_whole_label = start.is_empty() || start.ends_with('.');
        is_whole_label.then(|| [start, replacement, rest].concat())
    }

    /// The DNS name of a service in this form, if it has one.
    pub(super) fn service_dns_name(self, key: &ServiceKey) -> Option<String> {
        let full = full_name(key);
        let name = full
            .strip_suffix(self.omitted_suffix())
            .filter(|_| self.can_represent_service(key))?;
        Some(name.to_owned())
    }
}

/// The DNS name matches several services.
struct AmbiguousName;

/// Selects among services with the same full DNS name. The name is ambiguous if they divide it differently, as do the
/// service `a` in the group `b.c` and the service `a.b` in the group `c`. If they differ only in case, the one that is
/// lower case at every differing position wins. Upper case that all share, as in `DEFAULT_GROUP`, is ignored.
fn select_service(
    services: &[ServiceKey],
    form: DnsNameFormat,
) -> Result<Option<&ServiceKey>, AmbiguousName> {
    let mut rivals = services.iter().filter(|key| form.can_represent_service(key));
    let Some(first) = rivals.clone().next() else {
        return Ok(None);
    };
    if rivals.clone().any(|key| key.name().len() != first.name().len()) {
        return Err(AmbiguousName);
    }

    let parts: [fn(&ServiceKey) -> &str; 3] = [ServiceKey::namespace, ServiceKey::group, ServiceKey::name];
    let differing = parts.map(|part| rivals.clone().any(|key| part(key) != part(first)).then_some(part));
    let is_lower = |text: &str| !text.bytes().any(|byte| byte.is_ascii_uppercase());
    let winner = rivals.find(|key| differing.iter().flatten().all(|part| is_lower(part(key))));
    winner.map(Some).ok_or(AmbiguousName)
}

pub(super) fn differ_only_in_case(one: &ServiceKey, other: &ServiceKey) -> bool {
    one.as_bytes().eq_ignore_ascii_case(other.as_bytes())
}

fn full_name(key: &ServiceKey) -> String {
    let mut name = [key.name(), key.group(), public_namespace_id(key)].join(".");
    name.make_ascii_lowercase();
    name
}

fn public_namespace_id(key: &ServiceKey) -> &str {
    match key.namespace() {
        "" => NamespaceId::PUBLIC,
        id => id,
    }
}
