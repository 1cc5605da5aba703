//! Selects the sync base of the registry that an import or export names.

use http::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::Failure;
use crate::arguments::import::MigrationOptions;
use client::{Client, ClientError};
use domain::follow::{LastSyncedEntry, RegistryId};
use domain::model::without_credentials;
use engine::terminal::print_error;
use migration::last_synced::{LAST_SYNCED_API_PATH, LastSyncedJson, SelectedBase};

/// The route for the base of one registry. Servers before 0.6 do not have it.
pub(crate) const REGISTRY_API_PATH: &str = "/v3/console/rnacos/follow/registry";

pub(crate) fn invalid_base(reason: impl std::fmt::Display) -> ClientError {
    ClientError::Refused(format!("the server sent an invalid sync base: {reason}").into())
}

/// Parses a response; `None` if the server is too old for the request.
fn parse<T: DeserializeOwned>(response: client::Result<Value>) -> client::Result<Option<T>> {
    match response {
        Err(error) if error.is_unsupported() || matches!(error, ClientError::NotFound(_)) => Ok(None),
        response => serde_json::from_value(response?).map_err(invalid_base),
    }
}

/// Returns the last-synced MD5s for all registries; `None` if the server stores none, or if the user may not read them.
pub(crate) async fn read(own: &mut Client) -> Result<Option<Vec<LastSyncedEntry>>, Failure> {
    let rows: Vec<LastSyncedJson> = match parse(
        own.request_extension(Method::GET, LAST_SYNCED_API_PATH, &[])
            .await,
    ) {
        Ok(None) | Err(ClientError::NotAllowed(_)) => return Ok(None),
        rows => rows?.unwrap_or_default(),
    };
    let mut entries = Vec::new();
    for row in rows {
        let (key, registry, record) = row.parse().map_err(invalid_base)?;
        entries.extend(
            record
                .and_then(|it| it.last_synced_md5s())
                .map(|md5s| LastSyncedEntry { key, md5s, registry }),
        );
    }
    Ok(Some(entries))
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

    /// Returns the base, and with `opens` lets the server store it; `None` below feature level 6.
    pub(crate) async fn select_base(
        &self,
        own: &mut Client,
        opens: bool,
        with_items: bool,
    ) -> client::Result<Option<SelectedBase>> {
        let params = [
            &self.params()[..],
            &[("items", if with_items { "true" } else { "false" })],
        ]
        .concat();
        let method = if opens { Method::PUT } else { Method::GET };
        let selected: Option<SelectedBase> =
            parse(own.request_extension(method, REGISTRY_API_PATH, &params).await)?;
        if let Some(notice) = selected.as_ref().and_then(|it| it.notice.as_ref()) {
            print_error(format!("note: {notice}"));
        }
        Ok(selected)
    }

    /// Below feature level 6, an item has only one base. This moves those of the resembling registries to this one.
    pub(crate) async fn take_over_bases(&self, own: &mut Client) -> client::Result<()> {
        let declared =
            (!self.same_as.is_empty()).then(|| RegistryId::from_address(&self.same_as).to_string());
        let aliases =
            Vec::from_iter(self.resembles.split_terminator(',').chain(declared.as_deref())).join(",");
        if !aliases.is_empty() {
            own.request_extension(
                Method::PUT,
                LAST_SYNCED_API_PATH,
                &[("source", &self.address), ("aliases", &aliases)],
            )
            .await?;
        }
        Ok(())
    }
}
