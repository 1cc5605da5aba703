//! Exports and imports config archives, and clones configs between namespaces. API v1 and v3 have the same
//! operations with different formats.

use std::collections::BTreeSet;
use std::io::Cursor;
use std::sync::Arc;

use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, HeaderValue};
use http::{Response, StatusCode};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::selection::{self, parse_config_ids};
use crate::dialect::Dialect;
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::reply::{self, Reply, ResultEnvelope};
use crate::request_names;
use crate::response_body::{ChunkWriter, ResponseBody};
use crate::routes::{Api, Call, Route, route_table};
use domain::access::{Action, Kind, Resource, VisibilityFilter};
use domain::archive::{Archive, ArchiveError, ManifestFormat, Source};
use domain::config::{ConfigId, Pattern, Query};
use domain::model::{ConfigKey, NamespaceId, format_date_time};
use engine::clock;
use engine::error::{Error, Result};
use planner::Confirmations;
use rnacos_service::config::copies::confirmations;
use rnacos_service::config::import_export::{ImportConflictPolicy, ImportItem, ImportTarget, TransferResult};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v3/admin/cs/config/export"    Admin   Checked Log     V3 export [Copies];
    Post "/v3/admin/cs/config/import"    Admin   Checked Leader  V3 import [Upload, Copies];
    Post "/v3/admin/cs/config/clone"     Admin   Checked Leader  V3 clone_configs [Copies];
    Get  "/v3/console/cs/config/export2" Console Checked Log     V3 export [Copies];
    Post "/v3/console/cs/config/export2" Console Checked Log     V3 export_selected [Copies];
    Post "/v3/console/cs/config/import"  Console Checked Leader  V3 import [Upload, Copies];
    Post "/v3/console/cs/config/clone"   Console Checked Leader  V3 clone_configs [Copies];
};

fn export(call: Call<'_>) -> Result<HandlerOutput> {
    export_archive(&call, ManifestFormat::V2)
}

/// Like [`export`], but with the config IDs in a form body, because thousands of IDs do not fit into a GET URL.
fn export_selected(call: Call<'_>) -> Result<HandlerOutput> {
    let ids = call.params.joined_values(&["ids"]);
    if ids.is_none_or(|ids| ids.trim().is_empty()) {
        return Err(Error::missing_parameter("ids"));
    }
    export_archive(&call, ManifestFormat::V2)
}

/// Exports the configs whose IDs are in `ids`, or else those that match the query.
pub(super) fn export_archive(call: &Call<'_>, form: ManifestFormat) -> Result<HandlerOutput> {
    let params = &call.params;
    let text = |names: &[&str]| params.first_present(names).unwrap_or_default();
    let chosen = params
        .joined_values(&["ids"])
        .filter(|ids| !ids.trim().is_empty());
    let chosen = chosen.map(|list| parse_config_ids(&list)).transpose()?;
    let namespace = requested_namespace(call)?;
    let chosen = chosen.map(|ids| selection::selected_ids(call, &ids, Action::Read));
    let chosen = chosen.transpose()?;
    if let Some(ids) = &chosen {
        call.services.configs.check_exportable(ids)?;
    }
    let visible = match &chosen {
        Some(_) => VisibilityFilter::allow_all(),
        None => call.visibility_filter(Kind::Config, Some(&namespace))?,
    };
    let sources = match &chosen {
        Some(ids) => {
            let keys = call.services.configs.keys_by_id(ids);
            keys.iter().map(ConfigKey::namespace_id).collect()
        }
        None => BTreeSet::from([namespace.clone()]),
    };
    let warnings = call.services.configs.inheritance.own_configs_warnings(&sources);
    let query = Query {
        data_id: Pattern::blur(text(&["dataId"])),
        group: Pattern::blur(params.group().unwrap_or_default()),
        app_name: Pattern::accurate(text(&["appName"])),
        ..Query::all(namespace)
    };
    let services = Arc::clone(call.services);
    let write = move |writer: &mut ChunkWriter| match chosen {
        Some(ids) => services.configs.export_configs_by_id(&ids, form, writer),
        None => services.configs.export(&query, &visible, form, writer),
    };
    let now = format_date_time(clock::wall_ms()).replace(['-', ' ', ':'], "");
    let name = format!("attachment;filename=nacos_config_export_{now}.zip");
    call.reply_export(move || {
        let mut reply = Response::new(ResponseBody::from_writer(write));
        let headers = reply.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        if let Ok(name) = HeaderValue::try_from(name) {
            headers.insert(CONTENT_DISPOSITION, name);
        }
        if !warnings.is_empty() {
            reply::add_warning_header(headers, &warnings.join("\n"));
        }
        reply
    })
}

fn requested_namespace(call: &Call<'_>) -> Result<NamespaceId> {
    let name = request_names::raw_config_name(&call.params);
    validate_namespace(name.namespace.or(call.params.get("targetNamespaceId")))
}

fn validate_namespace(namespace: Option<&str>) -> Result<NamespaceId> {
    let checked = domain::model::validate::namespace_id(namespace.unwrap_or_default());
    checked.map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    Ok(NamespaceId::from(namespace))
}

/// Parses the options of an import and checks that the caller has permission for the whole namespace.
fn parse_import_target(call: &Call<'_>, namespace: NamespaceId) -> Result<ImportTarget> {
    let caller = call.caller_with_release_options()?;
    let everything = Resource::all_in_namespace(Kind::Config, namespace.as_str());
    call.services.configs.releases.check_permission(
        &caller,
        everything,
        caller.release_options.required_action(),
    )?;
    let policy = call.params.get("policy").map(str::trim).unwrap_or_default();
    let policy = match policy {
        "" => ImportConflictPolicy::Abort,
        name => ImportConflictPolicy::from_name(name).ok_or_else(|| Error::Unreadable {
            kind: "com.alibaba.nacos.config.server.model.SameConfigPolicy",
            text: name.to_owned(),
        })?,
    };
    let excluded = call.params.joined_values(&["exclude"]).unwrap_or_default();
    Ok(ImportTarget {
        namespace,
        policy,
        excluded: excluded.split(',').map(str::to_owned).collect(),
        confirmations: parse_confirmations(&call.params)?,
        caller,
        source_user: call
            .params
            .first_present(&["src_user", "srcUser"])
            .unwrap_or_default()
            .to_owned(),
    })
}

/// Reason why nothing could be imported. All API versions respond with status 200 and a code.
#[derive(Clone, Copy)]
enum EmptyImportReason {
    NoNamespace,
    Manifest,
    Unreadable,
    Empty,
    NothingSelected,
}

/// The response if nothing could be imported or copied.
fn empty_import_reply(dialect: Dialect, reason: EmptyImportReason, data: Value) -> Reply {
    let (code, message) = match (dialect, reason) {
        (Dialect::V3, EmptyImportReason::NoNamespace) => (22_001, "namespace not exist"),
        (Dialect::V3, EmptyImportReason::Manifest) => (100_002, "Imported metadata is invalid"),
        (Dialect::V3, EmptyImportReason::Unreadable) => (100_004, "Failed to parse data"),
        (Dialect::V3, EmptyImportReason::Empty) => (100_005, "Imported file data is empty"),
        (Dialect::V3, EmptyImportReason::NothingSelected) => (100_006, "No configuration selected"),
        (_, EmptyImportReason::NoNamespace) => (100_001, "目标 namespace 不存在"),
        (_, EmptyImportReason::Manifest) => (100_002, "导入的元数据非法"),
        (_, EmptyImportReason::Unreadable) => (100_004, "解析数据失败"),
        (_, EmptyImportReason::Empty) => (100_005, "导入的文件数据为空"),
        (_, EmptyImportReason::NothingSelected) => (100_006, "没有选择任何配置"),
    };
    reply_with_code(dialect, code, message, data)
}

/// The response to a completed import or copy. `message` is shown in v1.
fn import_or_clone_reply(
    dialect: Dialect,
    message: &'static str,
    done: &TransferResult,
    release: Option<u64>,
) -> Reply {
    let data = TransferResultJson::new(done, release);
    match dialect {
        Dialect::V3 => dialect.reply(data),
        _ => reply_with_code(dialect, 200, message, data),
    }
}

fn reply_with_code(dialect: Dialect, code: i32, message: &'static str, data: impl Serialize) -> Reply {
    let body = ResultEnvelope { code, message, data };
    reply::json_with_status(StatusCode::OK, dialect.content_type(), &body)
}

/// The result of an import or a clone. Empty lists are omitted.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct TransferResultJson<'a> {
    succ_count: usize,
    skip_count: usize,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    fail_data: &'a [ImportItem],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    skip_data: &'a [ImportItem],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    planned_data: &'a [ImportItem],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    warn_data: &'a [ImportItem],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    not_copied: &'a [String],
    /// Only with `withRelease=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    release: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    proposal: Option<u64>,
    /// Only with `proposal`.
    #[serde(skip_serializing_if = "Option::is_none")]
    warnings: Option<&'a [String]>,
    #[serde(flatten)]
    unrecognized: UnrecognizedFilesJson<'a>,
}

impl<'a> TransferResultJson<'a> {
    fn new(done: &'a TransferResult, release: Option<u64>) -> TransferResultJson<'a> {
        let proposal = done.released.proposal;
        TransferResultJson {
            succ_count: done.written,
            skip_count: done.skipped.len(),
            fail_data: &done.failed,
            skip_data: &done.skipped,
            planned_data: &done.planned,
            warn_data: &done.warned,
            not_copied: &done.not_copied,
            release,
            proposal,
            warnings: proposal.map(|_| done.released.warnings.as_slice()),
            unrecognized: UnrecognizedFilesJson::new(&done.unrecognized),
        }
    }
}

/// The entries of an archive that are not configs.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct UnrecognizedFilesJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    unrecognized_count: Option<usize>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unrecognized_data: Vec<UnrecognizedFileJson<'a>>,
}

#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct UnrecognizedFileJson<'a> {
    item_name: &'a str,
}

impl<'a> UnrecognizedFilesJson<'a> {
    fn new(names: &'a [String]) -> UnrecognizedFilesJson<'a> {
        UnrecognizedFilesJson {
            unrecognized_count: (!names.is_empty()).then_some(names.len()),
            unrecognized_data: names
                .iter()
                .map(|item_name| UnrecognizedFileJson { item_name })
                .collect(),
        }
    }
}

/// Imports the configs of a file. With `dryRun=true`, only reports what would happen.
pub(super) fn import(call: Call<'_>) -> Result<HandlerOutput> {
    let target = parse_import_target(&call, requested_namespace(&call)?)?;
    let dialect = call.route.dialect;
    let large = call.request.upload.clone().filter(|upload| !upload.is_empty());
    let source: Box<dyn Source> = match (large, call.request.file()?) {
        (Some(upload), _) => Box::new(upload),
        (None, Some(file)) if !file.is_empty() => Box::new(Cursor::new(file)),
        _ => {
            return Ok(HandlerOutput::Ready(empty_import_reply(
                dialect,
                EmptyImportReason::Empty,
                json!({}),
            )));
        }
    };
    let services = Arc::clone(call.services);
    let with_release = call.includes_release_id()?;
    Ok(HandlerOutput::deferred(async move {
        let opened = engine::blocking::spawn_blocking(move || Archive::open(source)).await;
        let none = |why, reason: String| {
            Ok(empty_import_reply(
                dialect,
                why,
                json!({"succCount": 0, "reason": reason}),
            ))
        };
        let archive = match opened.map_err(|error| Error::Internal(error.to_string()))? {
            Ok(archive) => archive,
            Err(ArchiveError::Empty { unrecognized }) => {
                let mut data = json!(UnrecognizedFilesJson::new(&unrecognized));
                data["succCount"] = 0.into();
                return Ok(empty_import_reply(dialect, EmptyImportReason::Empty, data));
            }
            Err(error @ ArchiveError::InvalidZip(_)) => {
                return none(EmptyImportReason::Unreadable, error.to_string());
            }
            Err(ArchiveError::Manifest(reason)) => return none(EmptyImportReason::Manifest, reason),
        };
        match services.configs.import(archive, &target).await {
            Ok(transferred) => Ok(import_or_clone_reply(
                dialect,
                "import success",
                &transferred,
                target.release_id().await.filter(|_| with_release),
            )),
            Err(Error::NoNamespace { .. }) => Ok(empty_import_reply(
                dialect,
                EmptyImportReason::NoNamespace,
                json!({"succCount": 0}),
            )),
            Err(error) => Err(error),
        }
    }))
}

/// A config to copy. The API versions use different field names, and tools send several of them together.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ClonedConfigJson {
    cfg_id: Option<IdJson>,
    config_id: Option<IdJson>,
    target_data_id: Option<String>,
    target_group_name: Option<String>,
    data_id: Option<String>,
    group: Option<String>,
}

/// A config ID as a number or a numeric string, because some scripting languages cannot represent large
/// integers.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum IdJson {
    Number(u64),
    Text(String),
}

impl ClonedConfigJson {
    fn id(&self) -> Result<ConfigId> {
        let id = match self.cfg_id.as_ref().or(self.config_id.as_ref()) {
            Some(IdJson::Number(id)) => Ok(*id),
            Some(IdJson::Text(text)) => text
                .trim()
                .parse()
                .map_err(|_| format!("invalid config ID {text:?}")),
            None => Err("cfgId is required for each config to clone".to_owned()),
        };
        id.map(ConfigId).map_err(Error::Invalid)
    }
}

/// The target and source namespaces of a clone request. In API v3, `namespaceId` is the source if `targetNamespaceId`
/// is present (as web consoles send it), and the target otherwise (as tools send it). Without a source, configs may
/// come from any namespace.
fn clone_target_and_source<'a>(
    params: &'a Params<'_>,
    dialect: Dialect,
) -> (Option<&'a str>, Option<&'a str>) {
    let named = params.namespace();
    let target = params.get("targetNamespaceId");
    match (dialect, target) {
        (Dialect::V3, Some(_)) => (params.get("sourceNamespaceId").or(named), target),
        (Dialect::V3, None) => (params.get("sourceNamespaceId"), named),
        _ => (None, named.or(target)),
    }
}

/// Parses the parameters `confirmedKeys` and `keptKeys`.
fn parse_confirmations(params: &Params<'_>) -> Result<Arc<Confirmations>> {
    let keys = |name: &str| parse_key_list(name, params.get(name).unwrap_or_default());
    confirmations(&keys("confirmedKeys")?, &keys("keptKeys")?)
}

/// Parses a parameter that lists environment-specific keys. It may be empty.
pub(crate) fn parse_key_list(name: &str, list: &str) -> Result<Vec<String>> {
    if list.is_empty() {
        return Ok(Vec::new());
    }
    serde_json::from_str(list)
        .map_err(|error| Error::Invalid(format!("{name} must be a JSON array: {error}")))
}

/// Copies configs to a namespace.
pub(super) fn clone_configs(call: Call<'_>) -> Result<HandlerOutput> {
    let name = match call.route.api {
        Api::Console => "targetNamespaceId",
        Api::Admin => "namespaceId",
        _ => "tenant",
    };
    let (source, into) = clone_target_and_source(&call.params, call.route.dialect);
    let into = validate_namespace(Some(into.ok_or(Error::missing_parameter(name))?))?;
    let target = parse_import_target(&call, into)?;
    let dialect = call.route.dialect;
    let chosen: Vec<ClonedConfigJson> = serde_json::from_slice(&call.request.body).map_err(|error| {
        Error::Invalid(format!(
            "the request body must be a JSON array of configs to clone: {error}"
        ))
    })?;
    let none = |reason| empty_import_reply(dialect, reason, json!({"succCount": 0}));
    if chosen.is_empty() {
        return Ok(HandlerOutput::Ready(none(EmptyImportReason::NothingSelected)));
    }
    let chosen = chosen.into_iter().map(|one| {
        let group = one.target_group_name.clone().or(one.group.clone());
        Ok((one.id()?, group, one.target_data_id.or(one.data_id)))
    });
    let mut chosen: Vec<_> = chosen.collect::<Result<_>>()?;
    let ids: Vec<_> = chosen.iter().map(|(id, ..)| *id).collect();
    let ids = call
        .services
        .configs
        .select_by_ids(&call.permissions(), &ids, source, Action::Read)?;
    let known = call.services.configs.keys_by_id(&ids);
    let ids: BTreeSet<_> = ids.into_iter().collect();
    chosen.retain(|(id, ..)| ids.contains(id));
    if known.is_empty() && call.services.namespaces.exists(target.namespace.as_public_str()) {
        return Ok(HandlerOutput::Ready(none(EmptyImportReason::Empty)));
    }
    let services = Arc::clone(call.services);
    let with_release = call.includes_release_id()?;
    Ok(HandlerOutput::deferred(async move {
        match services.configs.clone_configs(&chosen, &target).await {
            Ok(transferred) => Ok(import_or_clone_reply(
                dialect,
                "Clone Completed Successfully",
                &transferred,
                target.release_id().await.filter(|_| with_release),
            )),
            Err(Error::NoNamespace { .. }) => Ok(empty_import_reply(
                dialect,
                EmptyImportReason::NoNamespace,
                json!({"succCount": 0}),
            )),
            Err(error) => Err(error),
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cloned_config_requires_id() {
        let id = |json: &str| serde_json::from_str::<ClonedConfigJson>(json).expect("JSON").id();
        assert_eq!(id(r#"{"cfgId":7}"#).expect("an id"), ConfigId(7));
        assert_eq!(id(r#"{"configId":" 7 "}"#).expect("an id"), ConfigId(7));
        for (json, reason) in [
            (r#"{"cfgId":"x"}"#, "invalid config ID \"x\""),
            (r#"{"dataId":"a"}"#, "cfgId is required for each config to clone"),
        ] {
            assert_eq!(id(json).expect_err("no id").to_string(), reason);
        }
    }
}
