//! Routes that set and end the link of a namespace to its parent.

use super::v1::check_id;
use crate::extension_routes::{Context, extension_routes};
use crate::form::required_text;
use crate::release_options::with_release_options;
use domain::api::links::{CreateChildParams, LinkChange, LinkParams, RemoveParentParams, SetParentParams};
use domain::model::NamespaceId;
use domain::namespace::Link;
use engine::error::Result;
use rnacos_service::namespace::link::NewChild;

extension_routes! {
    /// Sets the parent of a namespace. Returns what its applications gain or lose.
    Put "/v3/console/rnacos/namespaces/parent" Console NamespaceWrite Leader V3
        setNamespaceParent: async set_parent(SetParentParams) -> LinkChange;

    /// Ends the link of a namespace to its parent. Returns what its applications lose.
    Delete "/v3/console/rnacos/namespaces/parent" Console NamespaceWrite Leader V3
        removeNamespaceParent: async remove_parent(RemoveParentParams) -> LinkChange;

    /// Creates a namespace with a parent.
    Post "/v3/console/rnacos/namespaces/children" Console NamespaceWrite Leader V3
        createChildNamespace: async create_child(CreateChildParams) -> LinkChange;
}

async fn set_parent(Context { services, caller }: Context, params: SetParentParams) -> Result<LinkChange> {
    let id = required_namespace("namespaceId", &params.link.namespace_id)?;
    let link = parse_link(&params.link)?;
    let caller = with_release_options(caller, &params.options);
    services.change_link(&caller, &id, Some(link)).await
}

async fn remove_parent(
    Context { services, caller }: Context,
    params: RemoveParentParams,
) -> Result<LinkChange> {
    let id = required_namespace("namespaceId", &params.namespace_id)?;
    let caller = with_release_options(caller, &params.options);
    if params.copy {
        services.end_link_with_copy(&caller, &id).await
    } else {
        services.change_link(&caller, &id, None).await
    }
}

async fn create_child(
    Context { services, caller }: Context,
    params: CreateChildParams,
) -> Result<LinkChange> {
    let given = |text: String| Some(text).filter(|text| !text.is_empty());
    let id = required_namespace("namespaceId", &params.link.namespace_id)?;
    let child = NewChild {
        name: given(params.namespace_name).unwrap_or_else(|| id.as_public_str().to_owned()),
        description: params.namespace_desc,
        link: parse_link(&params.link)?,
        owner: given(params.username),
        id,
    };
    let caller = with_release_options(caller, &params.options);
    services.create_child(&caller, child).await
}

fn parse_link(params: &LinkParams) -> Result<Link> {
    Ok(Link {
        parent: required_namespace("parent", &params.parent)?,
        services: params.services,
    })
}

/// An empty value does not mean `public` here, so that an unset variable in a script cannot share that namespace.
fn required_namespace(name: &'static str, id: &str) -> Result<NamespaceId> {
    required_text(name, id)?;
    check_id(Some(id))?;
    Ok(NamespaceId::new(id))
}
