//! Dubbo mappings: configs that list the applications that provide an interface.
//!
//! An application adds itself only when it starts, so one that is removed stays hidden from consumers until then.

use crate::{Context, Failure};
use client::ResourceKey;
use domain::follow::{is_application_list, is_mapping_name};

/// Returns the content of a config if it is a mapping.
pub(super) async fn read_mapping(
    context: &mut Context,
    key: ResourceKey<'_>,
) -> Result<Option<String>, Failure> {
    let (_, group, data_id) = key;
    if !is_mapping_name(group, data_id) {
        return Ok(None);
    }
    let content = context.client.get_config(key).await?.map(|config| config.content);
    Ok(content.filter(|content| is_application_list(content)))
}
