//! The routes with which `rnacos config pull` and `push` track what a directory has seen. The push itself is a release.

use std::sync::Arc;

use serde::de::DeserializeOwned;

use crate::extension_routes::extension_routes;
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::access::Kind;
use domain::api::configs::RevisionListParams;
use domain::config::push::{
    AdoptedRevision, AdoptionRequest, ConflictRequest, IntendedChange, PushConflict, PushMode, PushedChange,
    RevisionList,
};
use domain::model::{ConfigKey, Md5, NamespaceId};
use engine::error::{Error, Result};
use rnacos_service::config::RawConfigName;

extension_routes! {
    /// Lists the change that made each config of a namespace, and the deletions that a push may not revert.
    Get "/v3/admin/rnacos/pushes/revisions" Admin ConfigList Log V3
        listConfigRevisions: list_revisions(RevisionListParams) -> RevisionList;

    /// Returns the conflict of each change of a push, or null if it has none.
    Post "/v3/admin/rnacos/pushes/conflicts" Admin Checked Log V3
        findPushConflicts: find_conflicts() body(ConflictRequest) -> Vec<Option<PushConflict>>;

    /// Records that a directory matches these revisions, so that later pushes may replace them.
    Post "/v3/admin/rnacos/pushes/adoptions" Admin Checked Leader V3
        adoptConfigRevisions: adopt() body(AdoptionRequest) -> bool;
}

fn list_revisions(call: Call<'_>, params: RevisionListParams) -> Result<HandlerOutput> {
    let namespace = params.namespace_id.or(params.tenant);
    let name = RawConfigName {
        namespace: namespace.as_deref(),
        ..RawConfigName::default()
    };
    name.check_characters()?;
    let namespace = NamespaceId::from(name.namespace);
    let visible = call.visibility_filter(Kind::Config, Some(&namespace))?;
    call.reply_blocking(move |services| services.configs.releases.revisions(&namespace, &visible))
}

fn find_conflicts(call: Call<'_>) -> Result<HandlerOutput> {
    let request: ConflictRequest = parse_body(&call)?;
    let mode = PushMode {
        is_proposal: request.propose,
        at_ms: request.at_ms,
    };
    let parse_change = |change: IntendedChange| {
        Ok(PushedChange {
            key: parse_key(&request.namespace_id, &change.group_name, &change.data_id)?,
            gray_name: None,
            md5: change.md5.as_deref().map(parse_md5).transpose()?,
            changes_attributes: change.changes_attributes,
            seen: change.seen,
        })
    };
    let changes = request.changes.into_iter().map(parse_change);
    let changes = changes.collect::<Result<Vec<_>>>()?;

    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move {
        services
            .configs
            .releases
            .push_conflicts(&caller, changes, mode)
            .await
    })
}

fn adopt(call: Call<'_>) -> Result<HandlerOutput> {
    let request: AdoptionRequest = parse_body(&call)?;
    let parse_revision = |adopted: &AdoptedRevision| {
        let key = parse_key(&request.namespace_id, &adopted.group_name, &adopted.data_id)?;
        Ok((key, adopted.revision))
    };
    let revisions = request.revisions.iter().map(parse_revision);
    let revisions = revisions.collect::<Result<Vec<_>>>()?;

    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move {
        services.configs.releases.adopt(&caller, revisions).await?;
        Ok(true)
    })
}

fn parse_body<T: DeserializeOwned>(call: &Call<'_>) -> Result<T> {
    serde_json::from_slice(&call.request.body)
        .map_err(|error| Error::Invalid(format!("the request body is not a valid JSON object: {error}")))
}

fn parse_key(namespace: &str, group: &str, data_id: &str) -> Result<ConfigKey> {
    let name = RawConfigName {
        namespace: Some(namespace),
        group: Some(group),
        data_id: Some(data_id),
    };
    name.key()
}

fn parse_md5(text: &str) -> Result<Md5> {
    Md5::from_hex(text).ok_or_else(|| Error::Invalid(format!("{text:?} is not a valid MD5 hash")))
}
