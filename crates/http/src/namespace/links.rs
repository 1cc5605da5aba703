//! Routes that set and end the link of a namespace to its parent.

use std::sync::Arc;

use super::v1::check_id;
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::model::NamespaceId;
use domain::namespace::Link;
use engine::error::{Error, Result};
use rnacos_service::namespace::link::NewChild;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Put    "/v3/console/rnacos/namespaces/parent"   Console NamespaceWrite Leader V3 set_parent;
    Delete "/v3/console/rnacos/namespaces/parent"   Console NamespaceWrite Leader V3 remove_parent;
    Post   "/v3/console/rnacos/namespaces/children" Console NamespaceWrite Leader V3 create_child;
};

fn set_parent(call: Call<'_>) -> Result<HandlerOutput> {
    let id = required_namespace(&call, "namespaceId")?;
    let link = parse_link(&call)?;
    let caller = call.caller_with_release_options()?;
    let services = Arc::clone(call.services);
    call.reply_async(async move { services.change_link(&caller, &id, Some(link)).await })
}

fn remove_parent(call: Call<'_>) -> Result<HandlerOutput> {
    let id = required_namespace(&call, "namespaceId")?;
    let copies_configs = call.params.flag("copy")?.unwrap_or(false);
    let caller = call.caller_with_release_options()?;
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        if copies_configs {
            services.end_link_with_copy(&caller, &id).await
        } else {
            services.change_link(&caller, &id, None).await
        }
    })
}

fn create_child(call: Call<'_>) -> Result<HandlerOutput> {
    let given = |name| call.params.get(name).filter(|text| !text.is_empty());
    let id = required_namespace(&call, "namespaceId")?;
    let child = NewChild {
        name: given("namespaceName").unwrap_or(id.as_public_str()).to_owned(),
        description: given("namespaceDesc").unwrap_or_default().to_owned(),
        link: parse_link(&call)?,
        owner: given("username").map(str::to_owned),
        id,
    };
    let caller = call.caller_with_release_options()?;
    let services = Arc::clone(call.services);
    call.reply_async(async move { services.create_child(&caller, child).await })
}

fn parse_link(call: &Call<'_>) -> Result<Link> {
    Ok(Link {
        parent: required_namespace(call, "parent")?,
        services: call.params.flag("services")?.unwrap_or(false),
    })
}

/// An empty value does not mean `public` here, so that an unset variable in a script cannot share that namespace.
fn required_namespace(call: &Call<'_>, name: &'static str) -> Result<NamespaceId> {
    let id = call.params.get(name).filter(|id| !id.trim().is_empty());
    let id = id.ok_or(Error::missing_parameter(name))?;
    check_id(Some(id))?;
    Ok(NamespaceId::new(id))
}
