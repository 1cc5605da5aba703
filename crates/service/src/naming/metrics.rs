//! Numbers of services, instances and clients, for the metrics page and in the format of Nacos.

use serde::Serialize;

use super::ServiceRegistry;
use super::subscribers::Subscribers;
use super::switches::ServerStatus;
use engine::metrics::{MetricsWriter, names, process};

/// `/v1/ns/operator/metrics?onlyStatus=false`. Fields and names are those of Nacos 2.5.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NamingMetrics {
    status: &'static str,
    service_count: usize,
    instance_count: usize,
    subscribe_count: usize,
    /// Number of instances that were registered through this node, plus persistent ones that it
    /// health-checks. On a single node these are all instances, as observed in Nacos.
    responsible_instance_count: usize,
    client_count: usize,
    connection_based_client_count: usize,
    /// Number of ephemeral HTTP clients; each instance registered over HTTP counts as one.
    ephemeral_ip_port_client_count: usize,
    persistent_ip_port_client_count: usize,
    responsible_client_count: usize,
    /// Load of the machine relative to the number of processors, 0 to 1.
    cpu: f64,
    /// Load average over the last minute.
    load: f64,
    /// Fraction of the machine's memory in use, 0 to 1.
    mem: f64,
}

impl ServiceRegistry {
    /// The status that this node reports: `UP`, unless an operator has overridden it. A node that is still starting
    /// does not respond at all.
    pub fn status(&self) -> &'static str {
        let overridden = self.switches().overridden_server_status;
        overridden.unwrap_or(ServerStatus::Up).as_str()
    }
}

impl Subscribers {
    /// Collects all naming metrics. Visits all services.
    pub fn naming_metrics(&self) -> NamingMetrics {
        let (services, instances, connections, kept, own) =
            self.registry.discovery.with_registry(|registry, _| {
                let (connections, kept) = registry.connection_counts();
                let own = registry.local_record_count();
                let services = registry.listed_service_count();
                let instances = registry.instance_count();
                (services, instances, connections, kept, own)
            });
        let mut of_services = Vec::new();
        self.registry.scan_all(|registry, service| {
            let all = registry.instances(service);
            let persistent = all.filter(|(_, seen)| !seen.ephemeral).count();
            if persistent > 0 {
                of_services.push((service.clone(), persistent));
            }
        });
        let persistent: usize = of_services.iter().map(|(_, count)| count).sum();
        // Persistent instances that this node health-checks.
        let here = of_services
            .iter()
            .filter(|(service, _)| self.registry.discovery.is_responsible(service));
        let checked: usize = here.map(|(_, count)| count).sum();
        let beating = instances.saturating_sub(persistent + kept);
        let machine = process::machine_load();
        NamingMetrics {
            status: self.registry.status(),
            service_count: services,
            instance_count: instances,
            subscribe_count: self.subscription_count(),
            responsible_instance_count: own.min(instances - persistent.min(instances)) + checked,
            client_count: connections + beating + persistent,
            connection_based_client_count: connections,
            ephemeral_ip_port_client_count: beating,
            persistent_ip_port_client_count: persistent,
            responsible_client_count: connections + beating.min(own) + checked,
            cpu: machine.load_ratio,
            load: machine.load,
            mem: machine.memory_ratio,
        }
    }

    /// Adds the service registry metrics to the metrics page.
    pub(crate) fn render_naming_metrics(&self, page: &mut MetricsWriter) {
        let (services, instances) = self
            .registry
            .discovery
            .with_registry(|registry, _| (registry.listed_service_count(), registry.instance_count()));
        let figures = self.registry.discovery.stats();
        for (family, value) in [
            (&names::NAMING_SERVICES, services),
            (&names::NAMING_INSTANCES, instances),
            (&names::NAMING_OWN_RECORDS, figures.own_records),
            (&names::NAMING_COPIES, figures.replicated_records),
            (&names::NAMING_ANSWER_BYTES, figures.response_cache_bytes),
            (&names::NAMING_UDP, self.udp_push.subscription_count()),
            (&names::NAMING_FORWARDED, figures.forwarded),
            (&names::DISTRO_PEERS, figures.distro.peers),
            (&names::DISTRO_ABSENT, figures.distro.absent),
        ] {
            page.add_integer(family, &[], value as u64);
        }
        page.add_integer(&names::DISTRO_BEHIND, &[], figures.distro.behind);
        let ready = self.registry.check_readable().is_ok();
        page.add_integer(&names::NAMING_READY, &[], u64::from(ready));
    }
}
