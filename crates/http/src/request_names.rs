//! Names of configs and services in a request.
//!
//! Each version of the API has its own parameters for them and its own errors. Handlers therefore get names from their
//! [`Call`], which knows the version. `guard` uses the same functions, so that both refer to the same resource.

use super::form::{ApiVersion, Params};
use super::routes::Call;
use domain::archive::ManifestFormat;
use domain::config::Client;
use domain::model::{ConfigKey, NamespaceId, ServiceKey, reserved_names, validate};
use engine::error::{Error, Result};
use rnacos_service::config::{ConfigRead, RawConfigName};
use rnacos_service::naming::ServiceName;

/// The unvalidated namespace, group and Data ID of a config. A handler that needs a valid one calls
/// [`Call::config_key`].
pub(super) fn raw_config_name<'a>(params: &'a Params<'_>) -> RawConfigName<'a> {
    RawConfigName {
        namespace: params.namespace().or_else(|| {
            // Only import requests use the parameter name `namespace`.
            params.get("import")?;
            params.get("namespace")
        }),
        group: params.group(),
        data_id: params.get("dataId"),
    }
}

/// The unvalidated name of a service. A handler calls [`Call::service_key`].
pub(super) fn raw_service_name<'a>(params: &'a Params<'_>) -> ServiceName<'a> {
    ServiceName {
        namespace: params.get("namespaceId"),
        group: params.get("groupName"),
        service: params.get("serviceName"),
    }
}

/// Validates the namespace of a naming request.
pub(super) fn parse_naming_namespace(text: &str) -> Result<NamespaceId> {
    let text = text.trim();
    let checked = validate::namespace_id(text).map_err(|invalid| Error::Illegal(invalid.to_string()));
    checked.map(|()| NamespaceId::new(text))
}

/// The archive format, if a GET `/v1/cs/configs` request is an export.
pub(super) fn export_format(params: &Params<'_>) -> Option<ManifestFormat> {
    let markers = [("export", ManifestFormat::V1), ("exportV2", ManifestFormat::V2)];
    let asked = markers
        .into_iter()
        .find(|(marker, _)| params.get(marker) == Some("true"));
    asked.map(|(_, form)| form)
}

/// True if a GET `/v1/cs/configs` request asks for something other than the content that an application gets.
pub(super) fn is_admin_read(params: &Params<'_>) -> bool {
    is_list_request(params) || params.get("show") == Some("all") || params.get("beta") == Some("true")
}

/// True if a GET `/v1/cs/configs` request is a list query. The list contains only the configs that the caller may read.
pub(super) fn is_list_request(params: &Params<'_>) -> bool {
    params.get("search").is_some() || export_format(params).is_some()
}

impl Call<'_> {
    /// Parses the key of the requested config. In API v3, missing and blank names cause the same error. Names
    /// that are not allowed for new configs are rejected unless such a config exists, so that it can still be
    /// read and deleted.
    pub(super) fn config_key(&self) -> Result<ConfigKey> {
        let name = raw_config_name(&self.params);
        let key = || {
            self.params
                .checked_config
                .get()
                .cloned()
                .map_or_else(|| name.key(), Ok)
        };
        if self.route.dialect.version() != ApiVersion::V3 {
            return key();
        }
        name.check_characters()?;
        for (text, name) in [(name.group, "groupName"), (name.data_id, "dataId")] {
            if text.is_none_or(|text| text.trim().is_empty()) {
                return Err(Error::Missing { name, kind: "" });
            }
        }
        let key = key()?;
        let read = || self.services.configs.read(&key, None, &Client::default());
        match reserved_names::check(&key) {
            Err(invalid) if matches!(read(), ConfigRead::Missing) => Err(Error::Illegal(invalid.to_string())),
            _ => Ok(key),
        }
    }

    /// Parses the key of the requested service.
    pub(super) fn service_key(&self) -> Result<ServiceKey> {
        let name = raw_service_name(&self.params);
        let checked = self.params.checked_service.get().cloned();
        checked.map_or_else(|| name.key(), Ok)
    }

    /// Like [`Call::service_key`], for v1 and v2 routes where the Java server's framework reports a missing name with a
    /// different message. In v3 there is no difference.
    pub(super) fn service_key_with_spring_errors(&self) -> Result<ServiceKey> {
        if self.params.get("serviceName").is_none() {
            return Err(Error::missing_parameter("serviceName"));
        }
        self.service_key()
    }

    /// The namespace of a naming request.
    pub(super) fn naming_namespace(&self) -> Result<NamespaceId> {
        parse_naming_namespace(self.params.get("namespaceId").unwrap_or_default())
    }

    /// The service group of a naming request, or the default group.
    pub(super) fn naming_group(&self) -> Result<&str> {
        let text = self.params.get("groupName").map(str::trim).unwrap_or_default();
        validate::group(text).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
        Ok(if text.is_empty() {
            ServiceKey::DEFAULT_GROUP
        } else {
            text
        })
    }
}
