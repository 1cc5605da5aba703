//! Reads the services of a running server: their settings and their persistent instances.

use std::collections::{BTreeMap, BTreeSet};

use client::{ClientError, Instance, ServiceSettings};
use domain::model::address;
use serde_json::Value;

use super::{ServerReader, SourceProduct};
use crate::item::{self, Item, ItemName, Service, SkippedItem, SourceEvent};
use crate::name_rules;
use crate::notice::Topic;
use crate::source::{Result, SourceError};

impl ServerReader<'_> {
    pub(super) async fn read_services(&mut self, namespace: &str) -> Result<()> {
        for service in self.client.services(namespace, "").await? {
            let name = ItemName::new(namespace, &service.group, &service.name);
            if let Some(topic) = name_rules::check_service(&name) {
                self.emit_notice(topic, &format!("service {name}")).await?;
            }
            match self.read_service(&name).await {
                Err(SourceError::Client(ClientError::Refused(reason))) => {
                    self.emit(SkippedItem::failure_event(format!("service {name}"), reason))
                        .await?;
                }
                // The service was removed after it was listed.
                Err(SourceError::Client(ClientError::NotFound(_))) => {}
                read => read?,
            }
        }
        Ok(())
    }

    /// Warns about an instance whose application would behave differently after the switch.
    async fn emit_instance_notices(&self, service: &ItemName, instance: &Instance) -> Result<()> {
        let label = || {
            let address = address::join_host_port(&instance.ip, &instance.port);
            format!("instance {address} of {service}")
        };
        if let Some(topic) = name_rules::check_instance(instance) {
            self.emit_notice(topic, &label()).await?;
        }
        let has_no_weight = instance.weight.parse::<f64>().is_ok_and(|weight| weight <= 0.0);
        if instance.ephemeral != "false" && (instance.enabled == "false" || has_no_weight) {
            self.emit_notice(Topic::OfflineInstances, &label()).await?;
        }
        Ok(())
    }

    async fn read_service(&mut self, name: &ItemName) -> Result<()> {
        let instances = self.client.instances(name.key()).await?;
        for instance in &instances {
            self.emit_instance_notices(name, instance).await?;
        }
        let (persistent, others): (Vec<_>, Vec<_>) = instances.iter().partition(|it| it.ephemeral == "false");
        if self.kind == SourceProduct::Nacos {
            let mut set = self
                .client
                .service_settings(name.key())
                .await?
                .unwrap_or_default();
            let mut topics = if self.is_rnacos {
                BTreeSet::new()
            } else {
                compatibility_notices(&set, &persistent)
            };
            if !persistent.is_empty() && !others.is_empty() {
                topics.insert(Topic::MixedServices);
            }
            for topic in topics {
                self.emit_notice(topic, name).await?;
            }
            if !set.is_default() {
                if set.ephemeral.is_none() && instances.is_empty() {
                    set.ephemeral = self.client.is_ephemeral_service(name.key()).await?;
                }
                let ephemeral = set.ephemeral.unwrap_or(persistent.is_empty());
                self.emit(Item::Service(Service::new(name.clone(), ephemeral, set)))
                    .await?;
            }
        }
        let mut clusters = BTreeMap::new();
        for it in persistent {
            let first = clusters.entry((&it.ip, &it.port)).or_insert(&it.cluster);
            if **first == it.cluster {
                self.emit(convert_persistent_instance(name, it)).await?;
            } else {
                let what = format!(
                    "instance {} of {name} in {}",
                    address::join_host_port(&it.ip, &it.port),
                    it.cluster
                );
                self.emit(SkippedItem::skip_event(
                    what,
                    "an instance address can belong to only one cluster",
                ))
                .await?;
            }
        }
        Ok(())
    }
}

/// Migration warnings for Nacos features that the service uses and rnacos may not provide.
fn compatibility_notices(set: &ServiceSettings, persistent: &[&Instance]) -> BTreeSet<Topic> {
    let mut topics = BTreeSet::new();
    for instance in persistent {
        let cluster = set.clusters.get(&instance.cluster).cloned().unwrap_or_default();
        topics.extend(match cluster.checker_type().as_str() {
            "NONE" => &[][..],
            "MYSQL" => &[Topic::HealthChecks, Topic::MysqlChecks],
            "HTTP" => &[Topic::HealthChecks, Topic::HttpChecks],
            _ => &[Topic::HealthChecks],
        });
    }
    if !set.selector.is_empty() {
        topics.insert(Topic::Selectors);
    }
    topics
}

fn convert_persistent_instance(name: &ItemName, it: &Instance) -> SourceEvent {
    let numbers = it.port.parse().ok().zip(it.weight.parse().ok());
    let Some((port, weight)) = numbers else {
        return SkippedItem::skip_event(
            format!("instance {} of {name}", address::join_host_port(&it.ip, &it.port)),
            "invalid port or weight",
        );
    };
    let metadata = it.metadata.as_object().into_iter().flatten();
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    SourceEvent::Item(Item::Instance(item::Instance {
        name: name.clone(),
        cluster: it.cluster.clone(),
        ip: it.ip.clone(),
        port,
        weight,
        enabled: it.enabled != "false",
        healthy: it.healthy == "true",
        metadata: metadata
            .map(|(name, value)| (name.clone(), text(value)))
            .collect(),
    }))
}
