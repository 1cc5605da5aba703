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
    /// Cached DNS lookup results, valid until one of the services changes. The second element caches the result for
    /// [`DnsNameFormat::Service`], a form that only services in the default group have.
    cached: [Option<Resolution>; 2],
}

/// The form of a DNS name: which parts of the service key it contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DnsNameFormat {
    Full,
    Group,
    Service,
}

/// The result of resolving a DNS name in one form.
#[derive(Clone, Debug)]
pub(super) enum Resolution {
    Service(Arc<DnsService>),
    /// Several services that differ only in case, none of them in lower case.
    Ambiguous,
    NotFound,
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
            node.cached = Default::default();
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
            node.cached = Default::default();
        }
    }

    /// Resolves a DNS name in the given form. Also returns whether it has child names.
    pub(super) fn resolve(
        &mut self,
        name: &str,
        form: DnsNameFormat,
        services: &ServiceTable,
    ) -> (Resolution, bool) {
        let hash = self.hash_expanded_name(name, form);
        let Some(node) = hash.and_then(|hash| self.nodes.get_mut(&hash)) else {
            return (Resolution::NotFound, false);
        };
        let known = node.cached[usize::from(form == DnsNameFormat::Service)].get_or_insert_with(|| {
            match select_preferred_service(&node.services, form).map(|key| services.get(key?)) {
                Ok(Some(service)) => {
                    let view = service.view(&Filter::default());
                    Resolution::Service(Arc::new(DnsService::new(service.key.clone(), view)))
                }
                Ok(None) => Resolution::NotFound,
                Err(AmbiguousName) => Resolution::Ambiguous,
            }
        });
        (known.clone(), node.descendant_count > 0)
    }

    /// Returns the service that a DNS name resolves to in any form, without reading its instances.
    pub(super) fn owning_service(&self, name: &str) -> Option<&ServiceKey> {
        let mut winners = DnsNameFormat::ALL.into_iter().filter_map(|form| {
            let node = self.nodes.get(&self.hash_expanded_name(name, form)?)?;
            select_preferred_service(&node.services, form).transpose()
        });
        winners.next()?.ok()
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
    /// All forms, in order of precedence.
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

    /// The DNS name of a service in this form, if it has one.
    pub(super) fn service_dns_name(self, key: &ServiceKey) -> Option<String> {
        let full = full_name(key);
        let name = full
            .strip_suffix(self.omitted_suffix())
            .filter(|_| self.can_represent_service(key))?;
        Some(name.to_owned())
    }
}

/// The DNS name matches several services, and none takes precedence.
struct AmbiguousName;

/// Selects among services with the same full DNS name. For `a.b.c`, service `a` in group `b.c` takes precedence over
/// service `a.b` in group `c`. The remaining candidates differ only in case, and the one that is lower case at every
/// differing position wins. Upper case that all candidates share, as in `DEFAULT_GROUP`, is ignored.
fn select_preferred_service(
    services: &[ServiceKey],
    form: DnsNameFormat,
) -> Result<Option<&ServiceKey>, AmbiguousName> {
    let fitting = services.iter().filter(|key| form.can_represent_service(key));
    let Some(first) = fitting.clone().min_by_key(|key| key.name().len()) else {
        return Ok(None);
    };
    let mut rivals = fitting.filter(|key| key.name().len() == first.name().len());
    let parts: [fn(&ServiceKey) -> &str; 3] = [ServiceKey::namespace, ServiceKey::group, ServiceKey::name];
    let differing = parts.map(|part| rivals.clone().any(|key| part(key) != part(first)).then_some(part));
    let is_lower = |text: &str| !text.bytes().any(|byte| byte.is_ascii_uppercase());
    let winner = rivals.find(|key| differing.iter().flatten().all(|part| is_lower(part(key))));
    winner.map(Some).ok_or(AmbiguousName)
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
