//! `/v3/admin/ai/a2a`: agents.

use serde_json::{Value, json};

use super::mcp_versions::VersionStatusJson;
use super::request::admin_and_console_routes;
use super::request::{
    OK, apply_change, name_pattern, non_blank_param, requested_namespace, required_param, visibility_filter,
};
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page_v3};
use crate::routes::{Call, Route};
use domain::ai::string_field;
use domain::model::NamespaceId;
use engine::error::Result;
use rnacos_service::ai::{self, AgentQuery, AgentRelease, ReadTransport};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = admin_and_console_routes! {
    Get    "/a2a"              get;
    Post   "/a2a"              create;
    Put    "/a2a"              update;
    Delete "/a2a"              delete;
    Post   "/a2a/latest"       set_latest;
    Get    "/a2a/list"         list;
    Get    "/a2a/version/list" list_versions;
};

/// Namespace and name of the agent in the request.
fn requested_agent(call: &Call<'_>) -> Result<(NamespaceId, String)> {
    Ok((
        requested_namespace(call)?,
        required_param(&call.params, "agentName")?.to_owned(),
    ))
}

fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = requested_agent(&call)?;
    let caller = call.caller();
    let query = AgentQuery {
        name: &name,
        version: non_blank_param(&call.params, "version"),
        registration_type: non_blank_param(&call.params, "registrationType"),
        client: &caller.ip,
        transport: ReadTransport::Http,
    };
    call.reply(call.services.ai.agents.card(&namespace, query, &caller)?)
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let page = parse_page_v3(&call.params)?;
    let pattern = name_pattern(&call.params, "agentName")?;
    let visible = visibility_filter(&call, &namespace)?;
    call.reply_with_list(move |services, list| {
        let found = services.ai.agents.list(&namespace, &pattern, &visible, page);
        list.reply(PageJson::from(found))
    })
}

fn list_versions(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = requested_agent(&call)?;
    let caller = call.caller();
    call.reply_blocking(move |services| {
        let versions = services.ai.agents.versions(&namespace, &name, &caller)?;
        let items = versions.into_iter().map(|(mut detail, status)| {
            if let Value::Object(status) = json!(VersionStatusJson::from(status)) {
                detail.extend(status);
            }
            detail
        });
        Ok(Vec::from_iter(items))
    })
}

fn parse_agent_card(call: &Call<'_>, default_type: &str) -> Result<AgentRelease> {
    let card = ai::parse_json_object("agentCard", required_param(&call.params, "agentCard")?)?;
    let namespace = requested_namespace(call)?;
    let registration_type = non_blank_param(&call.params, "registrationType")
        .or(string_field(&card, "registrationType"))
        .unwrap_or(default_type);
    Ok(AgentRelease {
        namespace,
        registration_type: registration_type.to_owned(),
        card,
        as_latest: call.params.flag("setAsLatest")?.unwrap_or(false),
        is_by_client: false,
    })
}

fn create(call: Call<'_>) -> Result<HandlerOutput> {
    let new = parse_agent_card(&call, "URL")?;
    apply_change(&call, |services, caller| async move {
        Ok((OK, services.ai.agents.release(&new, &caller).await?))
    })
}

fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let new = parse_agent_card(&call, "")?;
    apply_change(&call, |services, caller| async move {
        Ok((OK, services.ai.agents.update(&new, &caller).await?))
    })
}

fn set_latest(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = requested_agent(&call)?;
    let version = required_param(&call.params, "version")?.trim().to_owned();
    apply_change(&call, |services, caller| async move {
        let agents = &services.ai.agents;
        Ok((OK, agents.set_latest(&namespace, &name, &version, &caller).await?))
    })
}

fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = requested_agent(&call)?;
    let version = non_blank_param(&call.params, "version").map(str::to_owned);
    apply_change(&call, |services, caller| async move {
        let agents = &services.ai.agents;
        Ok((
            OK,
            agents
                .delete(&namespace, &name, version.as_deref(), &caller)
                .await?,
        ))
    })
}
