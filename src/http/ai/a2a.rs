//! `/v3/admin/ai/a2a`: agents.

use std::sync::Arc;

use super::request::twins;
use super::request::{OK, given, namespace, pattern, permit, required, visible};
use crate::http::answer::Answer;
use crate::http::pages::{PageJson, page_v3};
use crate::http::routes::{Call, Route};
use crate::service::ai::{self, AgentRelease};
use domain::access::Action;
use domain::ai::text;
use domain::model::NamespaceId;
use engine::error::Result;

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = twins! {
    Get    "/a2a"              get;
    Post   "/a2a"              create;
    Put    "/a2a"              update;
    Delete "/a2a"              delete;
    Get    "/a2a/list"         list;
    Get    "/a2a/version/list" versions;
};

/// Namespace and name of the agent in the request, after a check of the permission.
fn agent(call: &Call<'_>, action: Action) -> Result<(NamespaceId, String)> {
    let (namespace, name) = (namespace(call)?, required(&call.params, "agentName")?);
    permit(call, &namespace, Some(name), action)?;
    Ok((namespace, name.to_owned()))
}

fn get(call: Call<'_>) -> Result<Answer> {
    let (namespace, name) = agent(&call, Action::Read)?;
    let (version, kind) = (
        given(&call.params, "version"),
        given(&call.params, "registrationType"),
    );
    call.reply(
        call.services
            .ai
            .agents
            .card(&namespace, &name, version, kind, &call.rights())?,
    )
}

fn list(call: Call<'_>) -> Result<Answer> {
    let (namespace, page) = (namespace(&call)?, page_v3(&call.params)?);
    let (pattern, visible) = (pattern(&call.params, "agentName")?, visible(&call, &namespace)?);
    call.reply_listing(move |services, list| {
        let found = services.ai.agents.list(&namespace, &pattern, &visible, page);
        list.reply(PageJson::from(found))
    })
}

fn versions(call: Call<'_>) -> Result<Answer> {
    let (namespace, name) = agent(&call, Action::Read)?;
    call.reply(call.services.ai.agents.versions(&namespace, &name)?)
}

fn card(call: &Call<'_>, default_type: &str) -> Result<AgentRelease> {
    let card = ai::object("agentCard", required(&call.params, "agentCard")?)?;
    let namespace = namespace(call)?;
    permit(call, &namespace, text(&card, "name"), Action::Write)?;
    Ok(AgentRelease {
        namespace,
        card,
        registration_type: given(&call.params, "registrationType")
            .unwrap_or(default_type)
            .to_owned(),
        as_latest: call.params.flag("setAsLatest")?.unwrap_or(false),
        is_by_client: false,
    })
}

fn create(call: Call<'_>) -> Result<Answer> {
    let release = card(&call, "URL")?;
    let (services, caller) = (Arc::clone(call.services), call.caller());
    call.done_after(
        async move { services.ai.agents.release(release, &caller).await },
        OK,
    )
}

fn update(call: Call<'_>) -> Result<Answer> {
    let release = card(&call, "")?;
    let (services, caller) = (Arc::clone(call.services), call.caller());
    call.done_after(
        async move { services.ai.agents.change(release, &caller).await },
        OK,
    )
}

fn delete(call: Call<'_>) -> Result<Answer> {
    let (namespace, name) = agent(&call, Action::Write)?;
    let version = given(&call.params, "version").map(str::to_owned);
    let (services, caller) = (Arc::clone(call.services), call.caller());
    let deleted = async move {
        services
            .ai
            .agents
            .delete(&namespace, &name, version.as_deref(), &caller)
            .await
    };
    call.done_after(deleted, OK)
}
