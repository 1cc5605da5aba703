//! The links between namespaces in a migration. A child without its ancestors is incomplete, because its applications
//! get configs and services from them. So it is copied together with them, or refused.

use domain::model::NamespaceId;
use domain::namespace::{Link, Links};

/// Maximum number of children that a refusal names.
const NAMED_CHILDREN_MAX: usize = 10;

/// The links in a server's namespace list. Only rnacos has any.
pub fn listed_links(namespaces: &[client::Namespace]) -> Links {
    let mut links = Links::default();
    for namespace in namespaces {
        links.set(
            &NamespaceId::new(&namespace.id),
            namespace.link.as_ref().map(Link::from),
        );
    }
    links
}

/// Checks that the selected namespaces can be copied to or from a registry without parent namespaces.
///
/// # Errors
/// One of them has a parent.
pub fn check_no_child(links: &Links, is_selected: impl Fn(&NamespaceId) -> bool) -> Result<(), String> {
    let children = selected_children(links, is_selected);
    let Some(first) = children.first() else {
        return Ok(());
    };

    let mut named = Vec::from_iter(children.iter().take(NAMED_CHILDREN_MAX).map(NamespaceId::as_str));
    if children.len() > named.len() {
        named.push("…");
    }
    Err(format!(
        "namespaces with a parent cannot be migrated, because their applications would lose what they inherit: \
         {}. End each link first, as in `rnacos namespace parent {first} --none --copy`",
        named.join(", ")
    ))
}

/// Checks that the ancestors of the selected namespaces are selected too.
///
/// # Errors
/// An ancestor is missing.
pub fn check_ancestors_selected(
    links: &Links,
    is_selected: impl Fn(&NamespaceId) -> bool,
) -> Result<(), String> {
    let children = selected_children(links, &is_selected);
    children
        .iter()
        .try_for_each(|child| check_ancestors_of(links, child, &is_selected))
}

/// Like [`check_ancestors_selected`], for one namespace.
///
/// # Errors
/// An ancestor is missing.
pub fn check_ancestors_of(
    links: &Links,
    child: &NamespaceId,
    is_selected: impl Fn(&NamespaceId) -> bool,
) -> Result<(), String> {
    match links
        .ancestors(child.as_str())
        .find(|ancestor| !is_selected(ancestor))
    {
        None => Ok(()),
        Some(ancestor) => Err(format!(
            "namespace {child} inherits from {ancestor}, and cannot be copied without it: select {ancestor} too"
        )),
    }
}

fn selected_children(links: &Links, is_selected: impl Fn(&NamespaceId) -> bool) -> Vec<NamespaceId> {
    links
        .child_ids()
        .map(NamespaceId::new)
        .filter(is_selected)
        .collect()
}
