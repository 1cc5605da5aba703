//! `rnacos config compare`: the configs of several namespaces side by side.

use http::Method;
use serde_json::Value;

use crate::output::field_or_empty;
use crate::{CommandResult, Context, Output};

/// Number of configs requested per page.
const PAGE_SIZE: usize = 1_000;

/// Lists the configs that differ between the namespaces, or all configs if `all` is set.
pub(super) async fn list(
    mut context: Context,
    namespaces: &[String],
    name: &str,
    all: bool,
) -> CommandResult {
    for namespace in namespaces {
        crate::namespace::require_namespace(&mut context, namespace).await?;
    }
    let mut found: Vec<Value> = Vec::new();
    // The server returns a separate list for each comparison state.
    let states: &[&str] = if all {
        &[""]
    } else {
        &["differs", "missing", "unknown"]
    };
    let mut has_unknown = false;
    for state in states {
        // Servers before 0.4 do not support the comparison state `unknown`.
        if *state == "unknown" && !has_unknown {
            break;
        }
        for page in 1.. {
            let page = page.to_string();
            let size = PAGE_SIZE.to_string();
            let params = [
                ("namespaces", namespaces.join(",")),
                ("name", name.to_owned()),
                ("state", (*state).to_owned()),
                ("pageNo", page),
                ("pageSize", size),
            ];
            let params = params.each_ref().map(|(name, value)| (*name, value.as_str()));
            let mut response = context
                .client
                .request_extension(Method::GET, "/v3/console/rnacos/configs/stages", &params)
                .await?;
            has_unknown = response.get("unknown").and_then(Value::as_u64) > Some(0);
            let items = response.pointer_mut("/configs/pageItems").map(Value::take);
            let Some(Value::Array(items)) = items else { break };
            let is_last = items.len() < PAGE_SIZE;
            found.extend(items);
            if is_last {
                break;
            }
        }
    }
    let rows: Vec<_> = found
        .iter()
        .map(|config| comparison_row(config, namespaces))
        .collect();
    let head = ["GROUP", "DATA ID", "STATE", "TEXTS"];
    Ok(Output::table(context.json, &found, head, &rows))
}

/// Formats a row such as `test=A prod=B`, where equal letters mean equal content. `-` means that the config is missing,
/// and `?` that the user may not read it.
fn comparison_row(config: &Value, namespaces: &[String]) -> [String; 4] {
    let cells = config.get("cells").and_then(Value::as_array);
    let unreadable = config.get("unreadable").and_then(Value::as_array);
    let mut known: Vec<&str> = Vec::new();
    let texts = cells
        .into_iter()
        .flatten()
        .zip(namespaces)
        .enumerate()
        .map(|(stage, (cell, namespace))| {
            if unreadable.is_some_and(|all| all.contains(&stage.into())) {
                return format!("{namespace}=?");
            }
            let Some(md5) = cell.get("md5").and_then(Value::as_str) else {
                return format!("{namespace}=-");
            };
            let at = known.iter().position(|one| *one == md5).unwrap_or_else(|| {
                known.push(md5);
                known.len() - 1
            });
            let letter = u8::try_from(at).map_or('?', |at| char::from(b'A'.saturating_add(at)));
            format!("{namespace}={letter}")
        });
    let texts: Vec<_> = texts.collect();
    [
        field_or_empty(config, "groupName"),
        field_or_empty(config, "dataId"),
        field_or_empty(config, "state"),
        texts.join(" "),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn identical_configs_get_same_label() {
        let namespaces = ["dev", "test", "prod", "old", "closed"].map(str::to_owned);
        let cells = json!([{"md5": "x"}, {"md5": "y"}, {"md5": "x"}, null, null]);
        let config =
            json!({"groupName": "g", "dataId": "d", "state": "missing", "cells": cells, "unreadable": [4]});
        assert_eq!(
            comparison_row(&config, &namespaces),
            ["g", "d", "missing", "dev=A test=B prod=A old=- closed=?"]
        );
    }
}
