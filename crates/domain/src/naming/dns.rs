//! Maps DNS names to services and back. In this module, names are in lower case and have no domain suffix.
//!
//! A service has up to three names. If a name matches several services, the first form in this list wins:
//! 1. `SERVICE.GROUP.NAMESPACE`
//! 2. `SERVICE.GROUP`, in the default namespace
//! 3. `SERVICE`, in the default group of the default namespace
//!
//! `default_group` is not valid in a host name, so `default-group` is an alias: a name that matches no service is
//! looked up again with `default_group` in its place.

mod index;
mod targets;

use std::sync::Arc;

use crate::model::ServiceKey;
use crate::model::dns::{self, Namespaces};

pub(super) use self::index::DnsIndex;
use self::index::{DnsNameFormat, ExclusionReason, Resolution};
pub use self::targets::{DnsService, Host, RingItem, SrvTarget, Targets, ring_indexes_for_client};
use super::registry::Registry;

/// Prefix of a service name in an SRV query (RFC 2782).
const SRV_SERVICE_PREFIX: &str = "_http._tcp.";
const SRV_PROTOCOL_PREFIX: &str = "_tcp.";

/// The default group as written in a DNS name, followed by its alias that is valid in host names (RFC 1123).
const DEFAULT_GROUP: &str = "default_group";
const DEFAULT_GROUP_ALIAS: &str = "default-group";

/// The result of resolving a DNS name.
#[derive(Clone, Debug)]
pub enum DnsLookupResult {
    /// The name of a service. It has addresses and SRV records.
    Service(Arc<DnsService>),
    /// An SRV name: `_http._tcp.` followed by the service name. It has only SRV records.
    Srv(Arc<DnsService>),
    /// An empty non-terminal: a name that has no records but has names below it. If it were reported as
    /// missing, a resolver that queries label by label would skip all its subdomains (RFC 8020).
    EmptyNonTerminal,
    /// No such name.
    Missing,
}

/// The reason why a service has no DNS name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DnsNameError {
    /// The namespace is not served over DNS.
    Namespace,
    /// The name, group or namespace contains a character that is invalid in DNS, or a label that is empty or too long.
    Characters,
    /// The full name is too long.
    Length,
    /// The group, or the last label of all DNS names of the service, is the reserved word `addr`.
    Reserved,
    /// Another service has the same name except for case, and this service's name does not take precedence (lower case
    /// wins).
    Case,
    /// Every DNS name of the service resolves to another service. Contains the key of one of those services.
    Taken(ServiceKey),
    /// The service does not exist.
    Unknown,
}

impl Registry {
    /// Enables DNS names for the current and future services of these namespaces. Later calls have no effect. Without
    /// this call, no names exist and the registry does not maintain the index.
    pub fn enable_dns_names(&mut self, namespaces: &Namespaces) {
        if self.index.dns.is_some() {
            return;
        }
        let mut index = DnsIndex::new(namespaces.clone());
        for key in self.services.names().iter().filter(|key| self.is_listed(key)) {
            index.set_service_exists(key, true);
        }
        self.index.dns = Some(Box::new(index));
    }

    /// Resolves a DNS name. Only the first query after a change iterates over the instances of a service.
    pub fn dns_entry(&mut self, name: &str) -> DnsLookupResult {
        if let Some(rest) = name.strip_prefix(SRV_SERVICE_PREFIX)
            && let DnsLookupResult::Service(service) = self.resolve_with_group_alias(rest)
        {
            return DnsLookupResult::Srv(service);
        }
        match (
            self.resolve_with_group_alias(name),
            name.strip_prefix(SRV_PROTOCOL_PREFIX),
        ) {
            (DnsLookupResult::Missing, Some(rest))
                if matches!(self.resolve_with_group_alias(rest), DnsLookupResult::Service(_)) =>
            {
                DnsLookupResult::EmptyNonTerminal
            }
            (entry, _) => entry,
        }
    }

    fn resolve_with_group_alias(&mut self, name: &str) -> DnsLookupResult {
        let entry = self.resolve_literal_name(name);
        if matches!(entry, DnsLookupResult::Service(_)) {
            return entry;
        }
        match expand_group_alias(name).map(|name| self.resolve_literal_name(&name)) {
            None | Some(DnsLookupResult::Missing) => entry,
            Some(aliased) => aliased,
        }
    }

    fn resolve_literal_name(&mut self, name: &str) -> DnsLookupResult {
        let services = &self.services;
        let index = self.index.dns.as_deref_mut();
        let Some(index) = index.filter(|_| dns::strip_address_suffix(name).is_none()) else {
            return DnsLookupResult::Missing;
        };
        let mut is_above = false;
        let mut is_disputed = false;
        for form in DnsNameFormat::ALL {
            let (meaning, has_below) = index.resolve(name, form, services);
            is_above |= has_below;
            match meaning {
                Resolution::Service(service) if !is_disputed => return DnsLookupResult::Service(service),
                Resolution::Ambiguous => is_disputed = true,
                Resolution::Service(_) | Resolution::NotFound => {}
            }
        }
        if is_above {
            DnsLookupResult::EmptyNonTerminal
        } else {
            DnsLookupResult::Missing
        }
    }

    /// Returns the shortest name that resolves to this service, if it has at most `length_max` bytes.
    ///
    /// # Errors
    /// The service has no such name; the error gives the reason.
    pub fn dns_name(&self, key: &ServiceKey, length_max: usize) -> Result<String, DnsNameError> {
        let index = self.index.dns.as_deref().ok_or(DnsNameError::Namespace)?;
        index.check_indexable(key).map_err(|unfit| match unfit {
            ExclusionReason::Namespace => DnsNameError::Namespace,
            ExclusionReason::Characters => DnsNameError::Characters,
            ExclusionReason::Reserved => DnsNameError::Reserved,
        })?;
        if !self.is_listed(key) {
            return Err(DnsNameError::Unknown);
        }
        let names = DnsNameFormat::ALL
            .into_iter()
            .rev()
            .filter_map(|form| form.service_dns_name(key));
        let mut reason = DnsNameError::Length;
        for name in names.filter(|name| name.len() <= length_max) {
            let is_reserved = dns::strip_address_suffix(&name).is_some();
            let ports_of = name.strip_prefix(SRV_SERVICE_PREFIX);
            let other = ports_of.and_then(|rest| index.owning_service(rest));
            reason = match other.or_else(|| index.owning_service(&name)) {
                _ if is_reserved => DnsNameError::Reserved,
                Some(owner) if owner == key => return Ok(name),
                Some(owner) if !owner.as_bytes().eq_ignore_ascii_case(key.as_bytes()) => {
                    DnsNameError::Taken(owner.clone())
                }
                _ => DnsNameError::Case,
            };
        }
        Err(reason)
    }

    /// Returns the name with group and namespace, if it resolves to this service and has at most `length_max` bytes.
    /// The default group is written as `default-group`, unless that name resolves to another service.
    pub fn dns_full_name(&self, key: &ServiceKey, length_max: usize) -> Option<String> {
        let index = self.index.dns.as_deref()?;
        let full = DnsNameFormat::Full
            .service_dns_name(key)
            .filter(|name| name.len() <= length_max)?;
        if index.owning_service(&full) != Some(key)
            || dns::strip_address_suffix(&full).is_some()
            || full.starts_with(SRV_SERVICE_PREFIX)
        {
            return None;
        }
        let aliased = replace_group_label(&full, DEFAULT_GROUP, DEFAULT_GROUP_ALIAS);
        let is_free = |name: &String| {
            index.owning_service(name).is_none() && expand_group_alias(name).as_ref() == Some(&full)
        };
        Some(aliased.filter(is_free).unwrap_or(full))
    }

    /// Returns the service that shadows the shortest DNS name of this service, unless the two differ only in
    /// case.
    pub fn dns_shadowing_service(&self, key: &ServiceKey) -> Option<&ServiceKey> {
        let index = self
            .index
            .dns
            .as_deref()
            .filter(|index| index.check_indexable(key).is_ok())?;
        let shortest = DnsNameFormat::ALL
            .into_iter()
            .rev()
            .find_map(|form| form.service_dns_name(key))?;
        index
            .owning_service(&shortest)
            .filter(|owner| !owner.as_bytes().eq_ignore_ascii_case(key.as_bytes()))
    }

    /// Returns the other services whose names equal this service's name, ignoring case.
    pub fn dns_case_conflicts<'a>(&'a self, key: &'a ServiceKey) -> impl Iterator<Item = &'a ServiceKey> {
        let same = self
            .index
            .dns
            .iter()
            .flat_map(|index| index.services_with_same_name(key));
        same.filter(move |other| *other != key && other.as_bytes().eq_ignore_ascii_case(key.as_bytes()))
    }
}

fn expand_group_alias(name: &str) -> Option<String> {
    replace_group_label(name, DEFAULT_GROUP_ALIAS, DEFAULT_GROUP)
}

/// Replaces the group label of a DNS name, which is the second-to-last or the last label.
fn replace_group_label(name: &str, group: &str, replacement: &str) -> Option<String> {
    if !name.contains(group) {
        return None;
    }
    let mut labels: Vec<&str> = name.split('.').collect();
    let places = labels.len().saturating_sub(2)..labels.len();
    *labels
        .get_mut(places)?
        .iter_mut()
        .find(|label| **label == group)? = replacement;
    Some(labels.join("."))
}

#[cfg(test)]
mod tests;
