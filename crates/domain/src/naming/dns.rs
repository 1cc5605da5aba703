//! Maps DNS names to services and back. In this module, names are in lower case and have no domain suffix.
//!
//! A service has up to three names. The first is its full name, and the others are short names:
//! 1. `SERVICE.GROUP.NAMESPACE`
//! 2. `SERVICE.GROUP`, in the default namespace
//! 3. `SERVICE`, in the default group of the default namespace
//!
//! `default_group` is not valid in a host name, so `default-group` is an alias for it.
//!
//! Dots and the alias let a name match several services, which different users may own. Such a name resolves to none
//! of them. The only exception is a full name, which is never read as a short name of another service.

mod index;
mod targets;

use std::sync::Arc;

use crate::model::ServiceKey;
use crate::model::dns::{self, Namespaces};

pub(super) use self::index::DnsIndex;
use self::index::{
    DEFAULT_GROUP, DEFAULT_GROUP_ALIAS, DnsNameFormat, ExclusionReason, Resolution, differ_only_in_case,
};
pub use self::targets::{DnsService, Host, RingItem, SrvTarget, Targets, ring_indexes_for_client};
use super::registry::Registry;

/// Prefix of a service name in an SRV query (RFC 2782).
const SRV_SERVICE_PREFIX: &str = "_http._tcp.";
const SRV_PROTOCOL_PREFIX: &str = "_tcp.";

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
    /// The name matches several services.
    Ambiguous,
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
    /// Every DNS name of the service also matches another service. Contains the key of one of those services.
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
        match name
            .strip_prefix(SRV_SERVICE_PREFIX)
            .map(|rest| self.resolve_name(rest))
        {
            Some(DnsLookupResult::Service(service)) => return DnsLookupResult::Srv(service),
            Some(DnsLookupResult::Ambiguous) => return DnsLookupResult::Ambiguous,
            _ => {}
        }
        match (self.resolve_name(name), name.strip_prefix(SRV_PROTOCOL_PREFIX)) {
            (DnsLookupResult::Missing, Some(rest)) => match self.resolve_name(rest) {
                DnsLookupResult::Service(_) | DnsLookupResult::Ambiguous => DnsLookupResult::EmptyNonTerminal,
                _ => DnsLookupResult::Missing,
            },
            (entry, _) => entry,
        }
    }

    fn resolve_name(&mut self, name: &str) -> DnsLookupResult {
        let index = self.index.dns.as_deref_mut();
        let Some(index) = index.filter(|_| dns::strip_address_suffix(name).is_none()) else {
            return DnsLookupResult::Missing;
        };
        match index.resolve(name, &self.services) {
            Resolution::Service(service) => DnsLookupResult::Service(service),
            Resolution::Ambiguous => DnsLookupResult::Ambiguous,
            Resolution::Parent => DnsLookupResult::EmptyNonTerminal,
            Resolution::NotFound => DnsLookupResult::Missing,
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
            let rival = ports_of.and_then(|rest| index.rival_service(rest, key));
            reason = match rival.or_else(|| index.rival_service(&name, key)) {
                _ if is_reserved => DnsNameError::Reserved,
                Some(rival) => DnsNameError::Taken(rival.clone()),
                None if index.owning_service(&name) == Some(key) => return Ok(name),
                None => DnsNameError::Case,
            };
        }
        Err(reason)
    }

    /// Returns the name with group and namespace, if it resolves to this service and has at most `length_max` bytes.
    /// The default group is written as `default-group`, unless that name also matches another service.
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
        let aliased = DnsNameFormat::Full.replace_group_label(&full, DEFAULT_GROUP, DEFAULT_GROUP_ALIAS);
        let is_own = |name: &String| index.owning_service(name) == Some(key);
        Some(aliased.filter(is_own).unwrap_or(full))
    }

    /// Returns a service that keeps the shortest DNS name of this service from resolving to it, unless the two differ
    /// only in case.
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
        index.rival_service(&shortest, key)
    }

    /// Returns the other services whose names equal this service's name, ignoring case.
    pub fn dns_case_conflicts<'a>(&'a self, key: &'a ServiceKey) -> impl Iterator<Item = &'a ServiceKey> {
        let same = self
            .index
            .dns
            .iter()
            .flat_map(|index| index.services_with_same_name(key));
        same.filter(move |other| *other != key && differ_only_in_case(other, key))
    }
}

#[cfg(test)]
mod tests;
