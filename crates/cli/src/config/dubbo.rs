//! Dubbo mappings: configs that list the applications that provide an interface.
//!
//! An application adds itself only when it starts, so one that is removed stays hidden from consumers until then.

use crate::{Context, Failure};
use client::ResourceKey;
use domain::follow::{MAPPING_GROUP, application_names, is_application_list, merge_application_lists};

/// Adds the applications of the target's mapping to a copied one.
pub(crate) async fn keep_dubbo_providers(
    context: &mut Context,
    target: ResourceKey<'_>,
    content: String,
) -> Result<String, Failure> {
    if !is_application_list(&content) {
        return Ok(content);
    }
    Ok(match read_mapping(context, target).await? {
        Some(existing) if existing != content => merge_application_lists(&content, &existing),
        _ => content,
    })
}

/// Whether replacing the target with `content` removes an application from a mapping.
pub(super) async fn hides_provider(
    context: &mut Context,
    target: ResourceKey<'_>,
    content: &str,
) -> Result<bool, Failure> {
    let existing = read_mapping(context, target).await?;
    Ok(existing.is_some_and(|existing| !application_names(&existing).is_subset(&application_names(content))))
}

/// Returns the content of a config if it is a mapping.
async fn read_mapping(context: &mut Context, key: ResourceKey<'_>) -> Result<Option<String>, Failure> {
    let (_, group, interface) = key;
    let is_interface = interface
        .rsplit_once('.')
        .is_some_and(|(_, name)| name.starts_with(char::is_uppercase));
    if group != MAPPING_GROUP || !is_interface {
        return Ok(None);
    }
    let content = context.client.get_config(key).await?.map(|config| config.content);
    Ok(content.filter(|content| is_application_list(content)))
}
