//! `rnacos config ls --inherited`: the configs that a namespace gets from its ancestors.

use crate::output::parse_response;
use crate::{CommandResult, Context, Failure, Output};
use client::substring_pattern;
use domain::api::links::InheritedConfig;

pub(super) async fn list(mut context: Context, namespace: &str, group: &str, pattern: &str) -> CommandResult {
    let group = substring_pattern(group);
    let pattern = substring_pattern(pattern);
    let params = [
        ("namespaceId", namespace),
        ("groupName", &group),
        ("dataId", &pattern),
    ];
    let path = "/v3/console/rnacos/configs/inherited";
    let items = context.client.fetch_all_extension_pages(path, &params).await?;

    let rows = items.iter().map(|item| {
        let config: InheritedConfig = parse_response(item)?;
        Ok([config.group_name, config.data_id, config.kind, config.source])
    });
    let rows = rows.collect::<Result<Vec<_>, Failure>>()?;
    let table = Output::table(
        context.json,
        &items,
        ["GROUP", "DATA ID", "TYPE", "SOURCE"],
        &rows,
    );
    let sources = rows.iter().map(|[.., source]| [source]);
    context.with_namespace_names(table, sources).await
}
