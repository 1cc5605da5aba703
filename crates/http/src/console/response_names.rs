//! Names of configs and services in responses.

use serde::Serialize;

use domain::model::{ConfigKey, ServiceKey};

/// The name of a config.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ConfigKeyJson {
    namespace_id: String,
    group_name: String,
    data_id: String,
}

impl From<&ConfigKey> for ConfigKeyJson {
    fn from(key: &ConfigKey) -> ConfigKeyJson {
        ConfigKeyJson {
            namespace_id: key.public_namespace().to_owned(),
            group_name: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
        }
    }
}

/// The name of a service.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServiceKeyJson {
    namespace_id: String,
    group_name: String,
    name: String,
}

impl From<&ServiceKey> for ServiceKeyJson {
    fn from(key: &ServiceKey) -> ServiceKeyJson {
        ServiceKeyJson {
            namespace_id: key.namespace_id().as_public_str().to_owned(),
            group_name: key.group().to_owned(),
            name: key.name().to_owned(),
        }
    }
}
