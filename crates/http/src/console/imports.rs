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
use crate::handler_output::HandlerOutput;
use crate::reply::{self, Reply};
use crate::routes::{Call, Route, route_table};
use domain::model::Reason;
use engine::error::{Error, Result};
use rnacos_service::api_code;
use rnacos_service::imports::{ImportOptions, ImportSource};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Post   "/v3/console/rnacos/import"     Console Users Leader V3 import [Copies];
    Get    "/v3/console/rnacos/import/inventory" Console Users Leader V3 get_inventory;
    Get    "/v3/console/rnacos/import/job" Console Users Log V3 get_import_job;
    Post   "/v3/console/rnacos/import/job" Console Users Leader V3 start_import [Upload];
    Delete "/v3/console/rnacos/import/job" Console Users Log V3 cancel;
};

/// Maximum number of items in an import request.
const ITEMS_MAX: usize = 10_000;
/// Maximum length of a remote registry's address, which is recorded in the history of each config.
const URL_BYTES_MAX: usize = 500;

/// Imports a JSON list of items and returns a result for each. Parameters: `policy` is `SKIP` (the default)
/// or `OVERWRITE`; with `dryRun=true` nothing is written; `message` is recorded in the history of the
/// configs; `source` is the address of the registry for which the last-synced state is recorded.
fn import(call: Call<'_>) -> Result<HandlerOutput> {
    let mut options = parse_import_options(
        &call,
        call.params.get("message").unwrap_or_default(),
        call.params.get("source"),
    )?;
    let since = call.params.get("since").map(str::parse).transpose();
    options.since =
        since.map_err(|_| Error::Invalid("the parameter since must be a log index".to_owned()))?;
    let body = call.request.body.clone();
    let services = Arc::clone(call.services);
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        let items = tokio::task::spawn_blocking(move || serde_json::from_slice::<Vec<Item>>(&body)).await;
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
        let done = services.migration.importer.import(items, &options).await?;
        let importer = &services.migration.importer;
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

/// Lists the items of this cluster, for a comparison with the registry at the address `source`.
fn get_inventory(call: Call<'_>) -> Result<HandlerOutput> {
    let source = call.params.get("source");
    let source = parse_registry(&call, source.ok_or(Error::missing_parameter("source"))?)?;
    let dependencies = Arc::clone(&call.services.migration.sync_dependencies);
    call.reply_async(dependencies.inventory(source))
}

/// Parses the import options from the parameters `policy`, `ignoreBase` and `dryRun`.
fn parse_import_options(call: &Call<'_>, message: &str, source: Option<&str>) -> Result<ImportOptions> {
    let overwrites = match call.params.get("policy").map(str::trim).unwrap_or_default() {
        "" | "SKIP" => false,
        "OVERWRITE" => true,
        other => {
            return Err(Error::Invalid(format!(
                "invalid policy '{other}': expected SKIP or OVERWRITE"
            )));
        }
    };
    let caller = call.caller_with_release_options()?;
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
        registry: source
            .filter(|source| !source.is_empty())
            .map(|source| parse_registry(call, source))
            .transpose()?,
        since: None,
        ignores_base: call.params.flag("ignoreBase")?.unwrap_or(false),
        caller,
        accounts: Arc::default(),
    })
}

/// The running or most recent import on any node of the cluster; `null` if there was none.
fn get_import_job(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move { Ok(services.migration.imports.status().await) })
}

/// Starts an import on this node from another registry. Parameters: `from` is `nacos` or `r-nacos`; `url`, or
/// an r-nacos export file or a Nacos SQL dump as `file`, the latter with a `timezone`;
/// `remoteUser` and `remotePassword`, or the r-nacos backup token as
/// `remoteToken`; comma-separated `namespaces`; `users`; `decrypt`; `policy` and `dryRun` as in [`import`].
fn start_import(call: Call<'_>) -> Result<HandlerOutput> {
    let source = parse_import_source(&call)?;
    let namespaces = call.params.get("namespaces").unwrap_or_default().split(',');
    let namespaces = namespaces.map(str::trim).filter(|id| !id.is_empty());
    let wanted = ImportFilter::new(namespaces, !call.params.flag("users")?.unwrap_or(true));
    let wanted = wanted.with_decryption(call.params.flag("decrypt")?.unwrap_or(false));
    let options = parse_import_options(
        &call,
        &format!("from {source}"),
        source.registry_address().as_deref(),
    )?;
    let services = Arc::clone(call.services);
    let started = async move {
        services
            .migration
            .imports
            .start_job(source, wanted, options)
            .await
    };
    call.await_and_reply_success(started, true)
}

fn parse_import_source(call: &Call<'_>) -> Result<ImportSource> {
    let given = |name| call.params.get(name).map(str::trim).unwrap_or_default();
    let kind = match given("from") {
        "nacos" => SourceProduct::Nacos,
        "r-nacos" => SourceProduct::RNacos,
        "" => return Err(Error::missing_parameter("from")),
        other => {
            let reason =
                format!("invalid value {other:?} for the parameter `from`: expected `nacos` or `r-nacos`");
            return Err(Error::Invalid(reason));
        }
    };
    let url = given("url");
    if url.is_empty() {
        let zone = Some(given("timezone")).filter(|zone| !zone.is_empty());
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
    let password = call.params.get("remotePassword").unwrap_or_default().to_owned();
    let source = match (given("remoteToken"), given("remoteUser")) {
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

/// Cancels the import. Data that was already written is kept.
fn cancel(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.await_and_reply_success(
        async move {
            services.migration.imports.cancel().await;
            Ok(())
        },
        true,
    )
}
