//! Imports services and persistent instances.

use std::collections::BTreeMap;

use client::{ClusterSettings, ServiceSettings};
use migration::item::{Instance, Item, ItemName, Service};
use migration::sync::Snapshot;

use super::{ImportOptions, ImportStep, ItemImportResult, Outcome};
use crate::follow::SyncDependencies;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{ClusterMetadata, InstanceKind, Metadata, ServiceMetadata};
use engine::error::{Error, Result};
use rnacos_service::naming::copy_target::CopyTarget;
use rnacos_service::naming::lists::{ServiceDescription, default_cluster_metadata};
use rnacos_service::naming::{NewInstance, ServiceName, admin, check_cluster, check_metadata};

pub(super) fn parse_service_key(name: &ItemName) -> Result<ServiceKey> {
    ServiceName {
        namespace: Some(&name.namespace),
        group: Some(&name.group),
        service: Some(&name.name),
    }
    .key()
}

fn to_metadata(pairs: BTreeMap<String, String>) -> Metadata {
    pairs.into_iter().collect()
}

/// Normalizes cluster settings as an import does, so that differences in JSON formatting between servers are ignored.
fn normalize_cluster_metadata(cluster: &ClusterMetadata) -> ClusterMetadata {
    let checker = serde_json::from_str(&cluster.checker).unwrap_or_default();
    ClusterMetadata {
        checker: ClusterSettings::normalize_checker(&checker).into(),
        ..cluster.clone()
    }
}

/// The settings of a service that an import compares.
#[derive(Debug, Default, PartialEq)]
struct ComparedServiceSettings {
    protect_threshold: f64,
    selector: String,
    metadata: Metadata,
    /// Only the clusters with non-default settings.
    clusters: BTreeMap<String, ClusterMetadata>,
}

impl ComparedServiceSettings {
    fn into_service(self, like: &Service) -> Service {
        let pairs = |all: &Metadata| {
            all.iter()
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect()
        };
        let cluster = |it: ClusterMetadata| ClusterSettings {
            checker: it.checker.to_string(),
            check_port: it.check_port,
            use_instance_port: it.use_instance_port,
            metadata: pairs(&it.metadata),
        };
        Service {
            protect_threshold: self.protect_threshold,
            metadata: pairs(&self.metadata),
            selector: self.selector,
            clusters: self
                .clusters
                .into_iter()
                .map(|(name, it)| (name, cluster(it)))
                .collect(),
            ..like.clone()
        }
    }

    fn from_description(here: ServiceDescription) -> ComparedServiceSettings {
        let clusters = here
            .clusters
            .iter()
            .map(|(name, set)| (name.to_string(), normalize_cluster_metadata(set)));
        ComparedServiceSettings {
            protect_threshold: here.settings.protect_threshold,
            selector: ServiceSettings::normalize_selector(
                &serde_json::from_str(&here.settings.selector).unwrap_or_default(),
            ),
            clusters: clusters
                .filter(|(_, set)| *set != default_cluster_metadata())
                .collect(),
            metadata: here.settings.metadata,
        }
    }
}

impl SyncDependencies {
    /// Imports the settings of a service and its clusters. The cleanup of empty services spares them until the
    /// service's first instance registers.
    pub(super) async fn import_service(
        &self,
        it: Service,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let service = parse_service_key(&it.name)?;
        let ephemeral = it.ephemeral;
        let (mut wanted, notes) = self.supported_settings(it)?;
        let here = self
            .registry
            .describe(&service)
            .map(ComparedServiceSettings::from_description);
        // A service that was created implicitly by instance registrations has no settings that could be overwritten.
        let set = here
            .as_ref()
            .filter(|here| **here != ComparedServiceSettings::default() || **here == wanted);
        let differences = set.map(|here| {
            if *here == wanted {
                String::new()
            } else {
                "the existing service has different settings".to_owned()
            }
        });
        let outcome = match options.decide_step(differences) {
            ImportStep::Skip(done) if done.outcome == Outcome::Equal => Outcome::Equal,
            ImportStep::Skip(done) => return Ok(done),
            ImportStep::Write(outcome) => outcome,
        };
        let done = ItemImportResult::new(outcome, notes.join("; "));
        if outcome == Outcome::Equal || options.caller.release_options.is_dry_run {
            return Ok(done);
        }
        let set = ServiceMetadata {
            ephemeral,
            protect_threshold: wanted.protect_threshold,
            selector: wanted.selector.into(),
            metadata: wanted.metadata,
            awaits_instances: true,
        };
        match here {
            None => {
                self.registry
                    .create_service(service.clone(), set, &options.caller)
                    .await?
            }
            Some(here) => {
                self.registry
                    .update_service(service.clone(), set, &options.caller)
                    .await?;
                for name in here.clusters.into_keys() {
                    wanted
                        .clusters
                        .entry(name)
                        .or_insert_with(default_cluster_metadata);
                }
            }
        }
        for (name, set) in wanted.clusters {
            self.registry
                .update_cluster(service.clone(), &name, set, &options.caller)
                .await?;
        }
        Ok(done)
    }

    /// Reduces a service to the settings that this server supports. Returns the local ones, unless they are the
    /// defaults, and a warning for each unsupported part.
    pub(crate) fn comparable_service(&self, it: &mut Service) -> Result<(Option<Snapshot>, Vec<String>)> {
        let (supported, notes) = self.supported_settings(it.clone())?;
        let local = self
            .registry
            .describe(&it.name.service_key())
            .map(ComparedServiceSettings::from_description);
        let local = local.filter(|local| *local != ComparedServiceSettings::default() || *local == supported);
        *it = supported.into_service(it);
        Ok((
            local.map(|local| Item::Service(local.into_service(it)).into()),
            notes,
        ))
    }

    /// The service settings that this server supports, and a warning for each unsupported part.
    fn supported_settings(&self, it: Service) -> Result<(ComparedServiceSettings, Vec<String>)> {
        let mut notes = Vec::new();
        let mut wanted = ComparedServiceSettings {
            protect_threshold: it.protect_threshold,
            metadata: to_metadata(it.metadata),
            ..ComparedServiceSettings::default()
        };
        check_metadata(&wanted.metadata, self.registry.metadata_length_max())?;
        match admin::validate_selector(&it.selector) {
            Ok(selector) => wanted.selector = selector.into(),
            Err(error) => notes.push(format!("without its selector: {error}")),
        }
        for (name, cluster) in it.clusters {
            match self.to_cluster_metadata(&name, cluster) {
                Ok(set) => drop(wanted.clusters.insert(name, set)),
                Err(error) => notes.push(format!("skipped the settings of cluster {name}: {error}")),
            }
        }
        Ok((wanted, notes))
    }

    fn to_cluster_metadata(&self, name: &str, it: ClusterSettings) -> Result<ClusterMetadata> {
        check_cluster(name)?;
        let set = ClusterMetadata {
            check_port: it.check_port,
            use_instance_port: it.use_instance_port,
            checker: admin::validate_health_checker(&it.checker)?,
            metadata: to_metadata(it.metadata),
        };
        check_metadata(&set.metadata, self.registry.metadata_length_max())?;
        Ok(normalize_cluster_metadata(&set))
    }

    pub(super) fn validate_instance(&self, it: Instance) -> Result<(Endpoint, domain::naming::Instance)> {
        let new = NewInstance {
            ip: it.ip.into(),
            port: it.port,
            cluster: it.cluster.into(),
            weight: Some(it.weight),
            enabled: Some(it.enabled),
            metadata: to_metadata(it.metadata),
        };
        new.validate(self.registry.metadata_length_max())
    }

    pub(super) async fn import_instance(
        &self,
        it: Instance,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let service = parse_service_key(&it.name)?;
        let healthy = it.healthy;
        let (endpoint, instance) = self.validate_instance(it)?;
        let here = self.registry.instance(&service, &endpoint).ok();
        let differences = here.map(|here| {
            if domain::follow::diff_as_patches(&here.instance, &instance).is_empty() {
                String::new()
            } else {
                "the existing instance has a different weight, state or metadata".to_owned()
            }
        });
        match options.decide_step(differences) {
            ImportStep::Skip(done) => Ok(done),
            ImportStep::Write(_) if CopyTarget(&self.registry).service_kind(&service) == Some(InstanceKind::Ephemeral) => Err(Error::Invalid(
                "the service has ephemeral instances in this cluster, so it cannot get a persistent instance".to_owned(),
            )),
            ImportStep::Write(outcome) => {
                CopyTarget(&self.registry).check_namespace_writable(&service, &options.caller)?;
                let write = self.registry.register_persistent(service, endpoint, instance, healthy, &options.caller);
                options.write_unless_dry_run(outcome, write).await
            }
        }
    }
}
