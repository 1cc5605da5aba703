//! Imports data from other registries.

use std::io::{Cursor, Read};
use std::sync::Arc;

use client::Credentials;
use http::StatusCode;
use migration::batcher::ImportFilter;
use migration::item::Item;
use migration::live_server::SourceProduct;
use migration::report::ImportResultsJson;
use serde::Serialize;

use super::registry_sync::parse_registry;
use crate::config::import_export::parse_key_list;
use crate::extension_routes::{Context, extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::release_options::with_release_options;
use crate::reply::{self, Reply};
use crate::routes::Call;
use domain::api::parameters::Text;
use domain::api::sync::{ImportOptionParams, InventoryParams};
use domain::model::Reason;
use engine::error::{Error, Result};
use migration::inventory::Inventory;
use migration::notice::Topic;
use rnacos_service::config::copies::confirmations;
use rnacos_service::{Caller, api_code};
use rnacos_sync::WithMigration as _;
use rnacos_sync::imports::{ImportOptions, ImportSource, JobStatus};

extension_routes! {
    /// Imports a list of configs, services, users and other items from another registry.
    Post "/v3/console/rnacos/import" Console Users Leader V3 [Copies]
        importItems: import(ImportParams) body(Vec<Item>) -> ImportResultsJson<Topic>;

    /// Lists the items of this cluster, and what it means if another registry does not have them.
    Get "/v3/console/rnacos/import/inventory" Console Users Leader V3
        getImportInventory: async get_inventory(InventoryParams) -> Inventory;

    /// Returns the running or latest import job, or null if there was none.
    Get "/v3/console/rnacos/import/job" Console Users Log V3
        getImportJob: async get_import_job() -> Option<JobStatus>;

    /// Starts an import from another registry.
    Post "/v3/console/rnacos/import/job" Console Users Leader V3 [Upload]
        startImportJob: start_import(ImportJobParams) -> bool;

    /// Cancels the import job. Data that was already written is kept.
    Delete "/v3/console/rnacos/import/job" Console Users Log V3
        cancelImportJob: async cancel() -> bool;
}

parameters! {
    struct ImportParams {
        ..options: ImportOptionParams,
        /// The change message recorded in the config history.
        Optional message "message": String,
        /// Address of the source registry. The last-synced state of the imported items is stored for this address.
        Optional source "source": String,
        /// The revision of the base before the source was read. Items synced later are kept.
        Optional since "since": Option<Text<u64>>,
        /// Without `source`: the environment-specific keys that the configs may change, as a JSON array.
        Optional confirmed_keys "confirmedKeys": String,
    }

    #[expect(dead_code, reason = "the file is taken from the request, which may have stored it on disk")]
    struct ImportJobParams {
        ..options: ImportOptionParams,
        /// `nacos` or `r-nacos`.
        Required from "from": String,
        /// URL of the source registry. Required unless a file is uploaded.
        Optional url "url": String,
        /// A file exported from the r-nacos console.
        Upload file "file": (),
        /// User name for the source registry.
        Optional remote_user "remoteUser": String,
        /// Password for the source registry.
        Optional remote_password "remotePassword": String,
        /// An access token of Nacos, or the backup token of r-nacos.
        Optional remote_token "remoteToken": String,
        /// Comma-separated namespace IDs. The default is all namespaces.
        Optional namespaces "namespaces": String,
        /// Set to `false` to omit users, roles and permissions.
        Optional users "users": Option<bool>,
        /// Decrypts encrypted configs.
        Optional decrypt "decrypt": bool,
        /// The time zone of the times in a SQL dump of Nacos.
        Hidden timezone "timezone": String,
    }
}

/// Maximum number of items in an import request.
const ITEMS_MAX: usize = 10_000;
/// Maximum length of a remote registry's address, which is recorded in the history of each config.
const URL_BYTES_MAX: usize = 500;

fn import(call: Call<'_>, params: ImportParams) -> Result<HandlerOutput> {
    let mut options = parse_import_options(call.caller(), &params.options, &params.message, &params.source)?;
    let since = params.since.as_deref().map(str::parse).transpose();
    options.since =
        since.map_err(|_| Error::Invalid("the parameter since must be a log index".to_owned()))?;
    options.confirmations = confirmations(&parse_key_list("confirmedKeys", &params.confirmed_keys)?, &[])?;
    let body = call.request.body.clone();
    let services = Arc::clone(call.services);
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        let items =
            engine::blocking::spawn_blocking(move || serde_json::from_slice::<Vec<Item>>(&body)).await;
        let items = items.map_err(|error| Error::Internal(error.to_string()))?;
        let items = items.map_err(|error| {
            Error::Invalid(format!("the request body must be a JSON array of items: {error}"))
        })?;
        if items.len() > ITEMS_MAX {
            let reason = format!(
                "{} items exceed the limit of {ITEMS_MAX}: send them in batches",
                items.len()
            );
            return Err(Error::Invalid(reason));
        }
        let done = services.migration().importer.import(items, &options).await?;
        let importer = &services.migration().importer;
        let results = ImportResultsJson {
            results: done.results,
            broken_off: done.interruption.clone(),
            met: importer.suppressed_warning_topics(),
            stores_base: true,
        };
        Ok(match done.interruption {
            None => dialect.reply(results),
            Some(cause) => interrupted_reply(cause, results),
        })
    }))
}

/// An error response that still has the results, because they tell which items were written.
fn interrupted_reply(cause: String, results: impl Serialize) -> Reply {
    let error = Error::ImportInterrupted(cause);
    let coded = api_code::to_v3_error(&error);
    let reply = reply::with_result_code(StatusCode::SERVICE_UNAVAILABLE, coded.code, &coded.data, results);
    reply::with_reason(reply, error.reason())
}

async fn get_inventory(Context { services, .. }: Context, params: InventoryParams) -> Result<Inventory> {
    let source = parse_registry(&params.source, &params.same_as, params.resembles.as_deref())?;
    let dependencies = Arc::clone(&services.migration().sync_dependencies);
    dependencies.inventory(source).await
}

/// `source` is the address of the registry whose sync base is updated, or empty.
fn parse_import_options(
    caller: Caller,
    params: &ImportOptionParams,
    message: &str,
    source: &str,
) -> Result<ImportOptions> {
    let overwrites = match params.policy.trim() {
        "" | "SKIP" => false,
        "OVERWRITE" => true,
        other => {
            return Err(Error::Invalid(format!(
                "invalid policy '{other}': expected SKIP or OVERWRITE"
            )));
        }
    };
    let caller = with_release_options(caller, params);
    if caller.release_options.proposal.is_some() {
        return Err(Error::Invalid(
            "an import cannot be submitted as a proposal: import into another namespace, then open a proposal to \
             promote its configs"
                .to_owned(),
        ));
    }
    Ok(ImportOptions {
        overwrites,
        message: message.to_owned(),
        registry: Some(source)
            .filter(|source| !source.is_empty())
            .map(|source| parse_registry(source, &params.same_as, params.resembles.as_deref()))
            .transpose()?,
        since: None,
        ignores_base: params.ignore_base,
        caller,
        accounts: Arc::default(),
        confirmations: Arc::default(),
    })
}

async fn get_import_job(Context { services, .. }: Context) -> Result<Option<JobStatus>> {
    Ok(services.migration().imports.status().await)
}

fn start_import(call: Call<'_>, params: ImportJobParams) -> Result<HandlerOutput> {
    let source = parse_import_source(&call, &params)?;
    let namespaces = params.namespaces.split(',');
    let namespaces = namespaces.map(str::trim).filter(|id| !id.is_empty());
    let wanted = ImportFilter::new(namespaces, !params.users.unwrap_or(true));
    let wanted = wanted.with_decryption(params.decrypt);
    let options = parse_import_options(
        call.caller(),
        &params.options,
        &format!("from {source}"),
        &source.registry_address().unwrap_or_default(),
    )?;
    let services = Arc::clone(call.services);
    let started = async move {
        services
            .migration()
            .imports
            .start_job(source, wanted, options)
            .await
    };
    call.await_and_reply_success(started, true)
}

fn parse_import_source(call: &Call<'_>, params: &ImportJobParams) -> Result<ImportSource> {
    let kind = match params.from.trim() {
        "nacos" => SourceProduct::Nacos,
        "r-nacos" => SourceProduct::RNacos,
        "" => return Err(Error::missing_parameter("from")),
        other => {
            let reason =
                format!("invalid value {other:?} for the parameter `from`: expected `nacos` or `r-nacos`");
            return Err(Error::Invalid(reason));
        }
    };
    let url = params.url.trim();
    if url.is_empty() {
        let zone = Some(params.timezone.trim()).filter(|zone| !zone.is_empty());
        let large = call.request.upload.clone().filter(|upload| !upload.is_empty());
        match (large, call.request.file()?) {
            (Some(upload), _) => return uploaded_source(upload, kind, zone),
            (None, Some(file)) if !file.is_empty() => return uploaded_source(Cursor::new(file), kind, zone),
            _ => return Err(Error::missing_parameter("url")),
        }
    }
    if url.len() > URL_BYTES_MAX {
        let reason = format!("the URL is longer than {URL_BYTES_MAX} bytes");
        return Err(Error::rejected(Reason::RemoteUnreachable, reason));
    }
    let password = params.remote_password.clone();
    let source = match (params.remote_token.trim(), params.remote_user.trim()) {
        ("", "") => ImportSource::from_server(url, Credentials::None, kind),
        ("", user) => ImportSource::from_server(url, Credentials::Password(user.to_owned(), password), kind),
        (token, _) if kind == SourceProduct::RNacos => {
            ImportSource::from_backup_endpoint(url, token.to_owned())
        }
        (token, _) => ImportSource::from_server(url, Credentials::Token(token.to_owned()), kind),
    };
    source.map_err(|error| Error::rejected(Reason::RemoteUnreachable, error.to_string()))
}

fn uploaded_source(
    file: impl Read + Clone + Send + Sync + 'static,
    kind: SourceProduct,
    zone: Option<&str>,
) -> Result<ImportSource> {
    match kind {
        SourceProduct::RNacos => Ok(ImportSource::from_file(file)),
        _ => ImportSource::from_dump(file, zone).map_err(Error::Invalid),
    }
}

async fn cancel(Context { services, .. }: Context) -> Result<bool> {
    services.migration().imports.cancel().await;
    Ok(true)
}
