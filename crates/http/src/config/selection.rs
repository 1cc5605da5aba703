//! Configs that a request selects by ID.

use crate::dialect::Dialect;
use crate::routes::Call;
use domain::access::Action;
use domain::config::ConfigId;
use engine::error::{Error, Result};

pub(super) fn parse_config_ids(list: &str) -> Result<Vec<ConfigId>> {
    let id = |text: &str| match text.trim().parse() {
        Ok(id) => Ok(ConfigId(id)),
        Err(_) => Err(Error::Unreadable {
            kind: "java.util.List",
            text: text.to_owned(),
        }),
    };
    list.split(',')
        .filter(|text| !text.trim().is_empty())
        .map(id)
        .collect()
}

/// Filters config IDs to the request's namespace, if it specifies one. Checks the permission for each config.
///
/// API v1 selects across all namespaces, as in Nacos 2. The maintainer client of Nacos 3.0 sends no namespace, and its
/// console sends an empty one.
pub(super) fn selected_ids(call: &Call<'_>, ids: &[ConfigId], action: Action) -> Result<Vec<ConfigId>> {
    let namespace = match call.route.dialect {
        Dialect::V3 => call.params.namespace(),
        _ => None,
    };
    call.services
        .configs
        .select_by_ids(&call.permissions(), ids, namespace, action)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_lists_are_parsed() {
        assert_eq!(parse_config_ids("1,2"), Ok(vec![ConfigId(1), ConfigId(2)]));
        assert_eq!(parse_config_ids(""), Ok(vec![]));
        assert!(matches!(parse_config_ids("1,abc"), Err(Error::Unreadable { .. })));
        assert!(matches!(parse_config_ids("-1"), Err(Error::Unreadable { .. })));
    }
}
