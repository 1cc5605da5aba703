//! Operator settings for services, clusters and instances. They are stored separately from client registrations and are
//! replicated through the log.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::model::Endpoint;

use super::instance::{Instance, Metadata};

/// Settings of a service.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ServiceMetadata {
    /// Whether the instances of the service are ephemeral.
    pub ephemeral: bool,
    /// Protection threshold: if the share of healthy instances (0 to 1) is at or below this value, all
    /// instances are shown as healthy. 0 disables it.
    pub protect_threshold: f64,
    /// The service selector as JSON. Only the type `none` is effective, because the server does not know the labels of
    /// clients.
    pub selector: Box<str>,
    /// Metadata set by the operator.
    pub metadata: Metadata,
    /// True from an import until the service gets its first instance. Until then, the settings are kept even though the
    /// service is empty.
    pub awaits_instances: bool,
}

/// Settings of a cluster of a service.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterMetadata {
    /// Port for health checks; ignored if `use_instance_port` is true.
    pub check_port: u16,
    /// If true, health checks use the port of the instance.
    pub use_instance_port: bool,
    /// The health checker as its JSON text.
    pub checker: Box<str>,
    /// Metadata set by the operator.
    pub metadata: Metadata,
}

/// Operator overrides for an instance. They take precedence over the client's registration and survive re-registration.
/// `None` keeps the client's value.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InstanceOverride {
    /// Replaces the client's weight.
    pub weight: Option<f64>,
    /// Replaces the client's `enabled`.
    pub enabled: Option<bool>,
    /// Merged into the client's metadata, and takes precedence for the same key (Nacos 2.5
    /// `InstanceUtil.updateInstanceMetadata`). Other keys that a later version of the client adds remain visible.
    pub metadata: Metadata,
    /// Expiry of the `enabled` override, as Unix time in milliseconds; `None` if it lasts until an operator changes it.
    pub until_ms: Option<i64>,
    /// Whether the instance was taken offline for maintenance, without a time limit.
    pub is_maintenance: bool,
    /// Whether an operator has enabled the instance, so that it is enabled again after a maintenance.
    pub was_enabled: bool,
    /// Whether a sync has copied these values from a remote list, which does not show whether an operator or the
    /// application has set them. Any other change clears it.
    pub is_inherited: bool,
    /// Keys of the client's metadata that are hidden from consumers; see [`MetadataPatch::Remove`].
    pub hidden: BTreeSet<Box<str>>,
}

impl InstanceOverride {
    /// The instance as consumers see it, with these settings applied.
    pub fn apply_to_instance(&self, instance: &Arc<Instance>) -> Arc<Instance> {
        if *self == InstanceOverride::default() {
            return Arc::clone(instance);
        }
        Arc::new(Instance {
            weight: self.weight.unwrap_or(instance.weight),
            enabled: self.enabled.unwrap_or(instance.enabled),
            metadata: self.merged_metadata(&instance.metadata),
            id: instance.id.clone(),
        })
    }

    /// Whether the override must outlive its instance, because the machine may be down during maintenance.
    pub fn outlives_instance(&self) -> bool {
        self.is_maintenance || self.until_ms.is_some()
    }

    /// Whether an operator has taken the instance offline without a time limit, through any API.
    pub fn is_offline_indefinitely(&self) -> bool {
        self.enabled == Some(false) && self.until_ms.is_none()
    }

    fn metadata_without(&self, names: &BTreeSet<Box<str>>) -> Metadata {
        self.metadata
            .iter()
            .filter(|(name, _)| !names.contains(*name))
            .collect()
    }

    fn merged_metadata(&self, clients: &Metadata) -> Metadata {
        if self.metadata.is_empty() && self.hidden.is_empty() {
            return clients.clone();
        }
        let shown = clients.iter().filter(|(name, _)| !self.hidden.contains(*name));
        shown.chain(self.metadata.iter()).collect()
    }

    /// Whether maintenance takes precedence over the value of `enabled` in a patch.
    pub fn ignores_enabled(&self, patch: &OverridePatch) -> bool {
        patch.intent == EnableIntent::Implied && self.outlives_instance()
    }

    /// Returns these overrides with a patch applied.
    pub fn with_patch(&self, patch: &OverridePatch) -> InstanceOverride {
        let mut hidden = self.hidden.clone();
        let metadata = match &patch.metadata {
            MetadataPatch::Keep => self.metadata.clone(),
            MetadataPatch::Set(metadata) => {
                hidden.clear();
                metadata.clone()
            }
            MetadataPatch::Merge(metadata) => {
                hidden.retain(|name| metadata.get(name).is_none());
                self.metadata.iter().chain(metadata.iter()).collect()
            }
            MetadataPatch::Remove(names) => {
                hidden.extend(names.iter().cloned());
                self.metadata_without(names)
            }
            MetadataPatch::Unset(names) => self.metadata_without(names),
        };
        let enabled = patch.enabled.filter(|_| !self.ignores_enabled(patch));
        let keeps_maintenance = enabled != Some(true) && patch.until_ms.is_none();
        InstanceOverride {
            is_maintenance: keeps_maintenance && (self.is_maintenance || patch.is_maintenance),
            weight: patch.weight.or(self.weight),
            was_enabled: self.was_enabled,
            is_inherited: false,
            enabled: enabled.or(self.enabled),
            until_ms: if enabled.is_some() {
                patch.until_ms
            } else {
                self.until_ms
            },
            metadata,
            hidden,
        }
    }

    /// Total length of all metadata keys and values, in bytes.
    pub fn metadata_bytes(&self) -> usize {
        self.metadata.text_bytes() + self.hidden.iter().map(|name| name.len()).sum::<usize>()
    }
}

/// A change to the settings of an instance. `None` leaves a setting as it is.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OverridePatch {
    /// The new weight.
    pub weight: Option<f64>,
    /// The new value of `enabled`.
    pub enabled: Option<bool>,
    /// The meaning of `enabled` for an instance in maintenance.
    pub intent: EnableIntent,
    /// Expiry of the `enabled` override, as Unix time in milliseconds.
    pub until_ms: Option<i64>,
    /// Sets [`InstanceOverride::is_maintenance`].
    pub is_maintenance: bool,
    /// The patch applies only if the current override has expired by this Unix time in milliseconds.
    pub if_expired_by_ms: Option<i64>,
    /// The change to the metadata.
    pub metadata: MetadataPatch,
}

/// The reason why a patch enables an instance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EnableIntent {
    /// The request has named the value.
    #[default]
    Explicit,
    /// An update has omitted the value. That enables the instance, as in Nacos, unless it is in maintenance.
    Implied,
    /// An operator brings the instance online, so it returns to its state before the maintenance.
    EndMaintenance,
}

/// A change to the metadata that operators have set for an instance.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum MetadataPatch {
    /// No change.
    #[default]
    Keep,
    /// Replaces the metadata, and makes all hidden metadata keys visible to consumers again.
    Set(Metadata),
    /// Adds these metadata keys or replaces their values.
    Merge(Metadata),
    /// Hides these metadata keys from consumers, whether the client or an operator set them.
    Remove(BTreeSet<Box<str>>),
    /// Removes the values that operators have set for these keys, so that those of the client apply again.
    Unset(BTreeSet<Box<str>>),
}

/// All settings of a service, its clusters and its instances.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OperatorSettings {
    /// Settings of the service; `None` if it was created implicitly by a registration.
    pub service: Option<ServiceMetadata>,
    /// Settings of its clusters, by name.
    pub clusters: BTreeMap<Arc<str>, ClusterMetadata>,
    /// Settings of its instances.
    pub instances: BTreeMap<Endpoint, InstanceOverride>,
}

impl OperatorSettings {
    /// A registered instance with its overrides applied, which can change its timeouts.
    pub(super) fn effective_instance<'a>(
        &self,
        endpoint: &Endpoint,
        registered: &'a Arc<Instance>,
    ) -> Cow<'a, Arc<Instance>> {
        match self.instances.get(endpoint) {
            Some(overrides) => Cow::Owned(overrides.apply_to_instance(registered)),
            None => Cow::Borrowed(registered),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(names: &[&str]) -> BTreeSet<Box<str>> {
        names.iter().map(|name| Box::from(*name)).collect()
    }

    #[test]
    fn metadata_overrides_client_values_per_key() {
        let instance = Arc::new(Instance {
            metadata: [("a", "1"), ("b", "2")].into_iter().collect(),
            ..Instance::default()
        });
        let seen = |set: &InstanceOverride| {
            let over = set.apply_to_instance(&instance);
            over.metadata
                .iter()
                .map(|(name, value)| format!("{name}={value}"))
                .collect::<Vec<_>>()
        };
        let plain = InstanceOverride::default();
        let patch = |metadata| OverridePatch {
            metadata,
            ..OverridePatch::default()
        };
        let merged = plain.with_patch(&patch(MetadataPatch::Merge(
            [("b", "3"), ("c", "4")].into_iter().collect(),
        )));
        assert_eq!(seen(&merged), ["a=1", "b=3", "c=4"]);
        let less = merged.with_patch(&patch(MetadataPatch::Remove(names(&["a", "c"]))));
        assert_eq!(seen(&less), ["b=3"]);
        let again = less.with_patch(&patch(MetadataPatch::Merge([("a", "5")].into_iter().collect())));
        assert_eq!(seen(&again), ["a=5", "b=3"]);
        assert_eq!(again.hidden, names(&["c"]));
        let set = less.with_patch(&patch(MetadataPatch::Set([("d", "6")].into_iter().collect())));
        assert_eq!(seen(&set), ["a=1", "b=2", "d=6"]);
        assert_eq!(set.metadata_bytes(), 2);
        let unset = less.with_patch(&patch(MetadataPatch::Unset(names(&["a", "b"]))));
        assert_eq!(seen(&unset), ["b=2"], "a hidden key stays hidden");
    }

    #[test]
    fn patch_preserves_unspecified_fields() {
        let set = InstanceOverride::default().with_patch(&OverridePatch {
            weight: Some(3.0),
            enabled: Some(false),
            until_ms: Some(9),
            ..OverridePatch::default()
        });
        let next = set.with_patch(&OverridePatch {
            weight: Some(4.0),
            ..OverridePatch::default()
        });
        assert_eq!(
            (next.weight, next.enabled, next.until_ms),
            (Some(4.0), Some(false), Some(9))
        );
        let back = next.with_patch(&OverridePatch {
            enabled: Some(true),
            ..OverridePatch::default()
        });
        assert_eq!((back.enabled, back.until_ms), (Some(true), None));
    }
}
