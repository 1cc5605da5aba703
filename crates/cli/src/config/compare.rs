//! `rnacos config compare`: the configs of several namespaces side by side.

use http::Method;
use serde::Deserialize;
use serde_json::Value;

use crate::output::parse_response;
use crate::{CommandResult, Context, Output};
use domain::api::configs::{CompareParams, EnvironmentRowJson, EnvironmentsJson, ExcludeAiParams};
use domain::model::PageRequest;

/// Number of configs requested per page.
const PAGE_SIZE: usize = 1_000;

/// A page in the format of Nacos.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ConfigPage {
    /// The configs stay JSON values, because `--json` prints them unchanged.
    page_items: Vec<Value>,
}

/// Lists the configs that differ between the namespaces, or all configs if `includes_equal` is set.
pub(super) async fn list(
    mut context: Context,
    namespaces: &[String],
    name: &str,
    includes_equal: bool,
) -> CommandResult {
    for namespace in namespaces {
        crate::namespace::require_namespace(&mut context, namespace).await?;
    }
    let mut configs: Vec<Value> = Vec::new();
    // The server returns a separate list for each comparison state.
    let states: &[&str] = if includes_equal {
        &[""]
    } else {
        &["differs", "missing", "unknown", "inherited"]
    };
    let mut inherited_count = 0;
    for state in states {
        // A server without parent namespaces rejects this state.
        if *state == "inherited" && inherited_count == 0 {
            continue;
        }
        for page in 1.. {
            let params = CompareParams {
                ai: ExcludeAiParams::default(),
                page: PageRequest {
                    number: page,
                    size: PAGE_SIZE,
                },
                namespaces: namespaces.to_vec(),
                name: name.to_owned(),
                state: (*state).to_owned(),
                overlapping: false,
                with_text: false,
            };
            let response = context
                .client
                .request_typed(Method::GET, "/v3/console/rnacos/configs/stages", &params)
                .await?;
            let comparison: EnvironmentsJson<'_, ConfigPage> = parse_response(&response)?;
            inherited_count = comparison.inherited;
            let items = comparison.configs.page_items;
            let is_last_page = items.len() < PAGE_SIZE;
            configs.extend(items);
            if is_last_page {
                break;
            }
        }
    }

    let mut rows = Vec::new();
    for json in &configs {
        let config: EnvironmentRowJson<'_> = parse_response(json)?;
        rows.push(comparison_row(&config, namespaces));
    }
    let header = ["GROUP", "DATA ID", "STATE", "TEXTS"];
    let output = Output::table(context.json, &configs, header, &rows);
    context
        .with_namespace_names(output, std::iter::repeat_n(namespaces, rows.len()))
        .await
}

/// Formats a row such as `test=A prod=B`, where equal letters mean equal content, including environment-specific keys.
/// `-` means that the config is missing, and `?` that the user may not read it.
fn comparison_row(config: &EnvironmentRowJson<'_>, namespaces: &[String]) -> [String; 4] {
    let mut distinct_md5s: Vec<&str> = Vec::new();
    let labels = config
        .cells
        .iter()
        .zip(namespaces)
        .enumerate()
        .map(|(position, (cell, namespace))| {
            if config.unreadable.contains(&position) {
                return format!("{namespace}=?");
            }
            let Some(cell) = cell else {
                return format!("{namespace}=-");
            };
            let md5 = cell.md5;
            let index = distinct_md5s
                .iter()
                .position(|seen_md5| *seen_md5 == md5)
                .unwrap_or_else(|| {
                    distinct_md5s.push(md5);
                    distinct_md5s.len() - 1
                });
            let letter = u8::try_from(index).map_or('?', |index| char::from(b'A'.saturating_add(index)));
            match &cell.inherited_from {
                Some(source) => format!("{namespace}={letter} (inherited from {source})"),
                None => format!("{namespace}={letter}"),
            }
        });
    let labels: Vec<_> = labels.collect();
    [
        config.group_name.to_owned(),
        config.data_id.to_owned(),
        config.state.unwrap_or_default().to_owned(),
        labels.join(" "),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn identical_configs_get_same_label() {
        let namespaces = ["dev", "test", "prod", "old", "closed"].map(str::to_owned);
        let cell = |md5: &str| json!({"id": "1", "md5": md5, "type": "text", "modifiedMs": 0});
        let cells = json!([cell("x"), cell("y"), cell("x"), null, null]);
        let config = json!({"groupName": "g", "dataId": "d", "state": "missing", "differs": true, "isMissing": true,
            "cells": cells, "unreadable": [4]});
        let config = EnvironmentRowJson::deserialize(&config).unwrap();
        assert_eq!(
            comparison_row(&config, &namespaces),
            ["g", "d", "missing", "dev=A test=B prod=A old=- closed=?"]
        );
    }
}
