//! Selects the sync base of the registry that an import or export names.

use http::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::Failure;
use crate::arguments::import::MigrationOptions;
use client::{Client, ClientError};
use domain::api::sync::{InventoryParams, SyncBaseParams};
use domain::follow::{LastSyncedEntry, RegistryId};
use domain::model::without_credentials;
use engine::terminal::print_error;
use migration::inventory::{INVENTORY_API_PATH, Inventory};
use migration::last_synced::{LAST_SYNCED_API_PATH, LastSyncedJson, SelectedBase};

/// The route for the base of one registry.
pub(crate) const REGISTRY_API_PATH: &str = "/v3/console/rnacos/follow/registry";

pub(crate) fn invalid_base(reason: impl std::fmt::Display) -> ClientError {
    ClientError::Refused(format!("the server sent an invalid sync base: {reason}").into())
}

fn parse<T: DeserializeOwned>(response: Value) -> client::Result<T> {
    serde_json::from_value(response).map_err(invalid_base)
}

/// Returns the last-synced MD5s for all registries; `None` if the server is Nacos, or if the user may not read them.
pub(crate) async fn read(own: &mut Client) -> Result<Option<Vec<LastSyncedEntry>>, Failure> {
    let response = own
        .request_extension(Method::GET, LAST_SYNCED_API_PATH, &[])
        .await;
    let rows: Vec<LastSyncedJson> = match response {
        Err(ClientError::NotAllowed(_) | ClientError::NotFound(_)) => return Ok(None),
        Err(error) if error.is_unsupported() => return Ok(None),
        response => parse(response?)?,
    };
    let entries: Result<Vec<_>, _> = rows.iter().map(LastSyncedJson::parse).collect();
    Ok(Some(entries.map_err(invalid_base)?))
}

/// A remote registry, as requests to the server name it.
#[derive(Clone, Debug, Default)]
pub(crate) struct NamedRegistry {
    /// Empty for a source that has no base.
    pub(crate) address: String,
    same_as: String,
    resembles: String,
}

impl NamedRegistry {
    pub(crate) fn new(address: &str, how: &MigrationOptions, resembles: &[RegistryId]) -> NamedRegistry {
        NamedRegistry {
            address: without_credentials(address),
            same_as: without_credentials(how.same_as.as_deref().unwrap_or_default()),
            resembles: Vec::from_iter(resembles.iter().map(ToString::to_string)).join(","),
        }
    }

    pub(crate) fn params(&self) -> [(&'static str, &str); 3] {
        [
            ("source", &self.address),
            ("sameAs", &self.same_as),
            ("resembles", &self.resembles),
        ]
    }

    /// Lists the items of the cluster, for a comparison with this registry.
    pub(crate) async fn inventory(&self, own: &mut Client) -> client::Result<Inventory> {
        let params = InventoryParams {
            source: self.address.clone(),
            same_as: self.same_as.clone(),
            resembles: Some(self.resembles.clone()),
        };
        parse(
            own.request_typed(Method::GET, INVENTORY_API_PATH, &params)
                .await?,
        )
    }

    /// Returns the base, and with `opens` lets the server store it.
    pub(crate) async fn select_base(
        &self,
        own: &mut Client,
        opens: bool,
        with_items: bool,
    ) -> client::Result<SelectedBase> {
        let params = SyncBaseParams {
            source: self.address.clone(),
            same_as: self.same_as.clone(),
            resembles: Some(self.resembles.clone()),
            items: with_items,
        };
        let method = if opens { Method::PUT } else { Method::GET };
        let selected: SelectedBase = parse(own.request_typed(method, REGISTRY_API_PATH, &params).await?)?;
        if let Some(notice) = &selected.notice {
            print_error(format!("note: {notice}"));
        }
        Ok(selected)
    }
}
