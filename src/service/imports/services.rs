//! Services and persistent instances of other registries.

use std::collections::BTreeMap;

use migration::item::{Instance, Name, Service};

use super::{ImportOptions, Imported, Outcome, Step};
use crate::service::naming::{NewInstance, ServiceName, ServiceRegistry, check_metadata};
use domain::model::ServiceKey;
use domain::naming::{Metadata, ServiceMetadata};
use engine::error::Result;

fn key(name: &Name) -> Result<ServiceKey> {
    ServiceName {
        namespace: Some(&name.namespace),
        group: Some(&name.group),
        service: Some(&name.name),
    }
    .key()
}

fn metadata(pairs: BTreeMap<String, String>) -> Metadata {
    pairs.into_iter().collect()
}

impl ServiceRegistry {
    pub(super) async fn import_service(&self, it: Service, options: &ImportOptions) -> Result<Imported> {
        let service = key(&it.name)?;
        let here = self.describe(&service).map(|here| here.set);
        let wanted = ServiceMetadata {
            ephemeral: here.as_ref().map_or(it.ephemeral, |here| here.ephemeral),
            protect_threshold: it.protect_threshold,
            awaits_instances: false,
            selector: here
                .as_ref()
                .map(|here| here.selector.clone())
                .unwrap_or_default(),
            metadata: metadata(it.metadata),
        };
        check_metadata(&wanted.metadata, self.metadata_max())?;
        let differences = here.map(|here| {
            if here == wanted {
                String::new()
            } else {
                "it has other settings here".to_owned()
            }
        });
        match options.step(differences) {
            Step::Stay(done) => Ok(done),
            Step::Write(Outcome::Created) => {
                options
                    .write(
                        Outcome::Created,
                        self.create_service(service, wanted, &options.caller),
                    )
                    .await
            }
            Step::Write(outcome) => {
                options
                    .write(outcome, self.update_service(service, wanted, &options.caller))
                    .await
            }
        }
    }

    pub(super) async fn import_instance(&self, it: Instance, options: &ImportOptions) -> Result<Imported> {
        let service = key(&it.name)?;
        let new = NewInstance {
            ip: it.ip.into(),
            port: it.port,
            cluster: it.cluster.into(),
            weight: Some(it.weight),
            enabled: Some(it.enabled),
            metadata: metadata(it.metadata),
        };
        let (endpoint, instance) = new.check(self.metadata_max())?;
        let here = self.instance(&service, &endpoint).ok();
        let differences = here.map(|here| match *here.instance == instance {
            true => String::new(),
            false => "it has another weight, state or metadata here".to_owned(),
        });
        match options.step(differences) {
            Step::Stay(done) => Ok(done),
            Step::Write(outcome) => {
                let write =
                    self.register_persistent(service, endpoint, instance, it.healthy, &options.caller);
                options.write(outcome, write).await
            }
        }
    }
}
