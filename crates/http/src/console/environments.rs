//! `/v3/console/rnacos/configs/stages`: the configs of several namespaces side by side.

use std::borrow::Cow;
use std::cell::Cell;

use crate::extension_routes::extension_routes;
use crate::handler_output::HandlerOutput;
use crate::pagination::PageJson;
use crate::routes::Call;
use domain::access::Kind;
use domain::api::configs::{CompareParams, EnvironmentCellJson, EnvironmentRowJson, EnvironmentsJson};
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::config::environments::{
    ContentComparison, ENVIRONMENTS_MAX, EnvironmentFilter, EnvironmentMarks, EnvironmentRow,
};
use rnacos_service::search_pattern::SearchPattern;

extension_routes! {
    /// Lists the configs of several namespaces side by side.
    Get "/v3/console/rnacos/configs/stages" Console ConfigList Log V3
        compareEnvironments: compare_environments(CompareParams)
        -> EnvironmentsJson<'_, PageJson<Vec<EnvironmentRowJson<'_>>>>;
}

/// Maximum total size of the config contents in a response, in bytes. Configs beyond it are returned without
/// content.
const CONTENTS_BYTES_MAX: usize = 4 << 20;

/// Maximum number of environment-specific keys that are listed for one config.
const LISTED_KEYS_MAX: usize = 1_000;

const COMPARISON_NAMES: [(&str, ContentComparison); 6] = [
    ("same", ContentComparison::Same),
    ("differs", ContentComparison::Differs),
    ("missing", ContentComparison::Missing),
    ("inherited", ContentComparison::Inherited),
    ("unequal", ContentComparison::Unequal),
    ("unknown", ContentComparison::Unknown),
];

fn compare_environments(call: Call<'_>, params: CompareParams) -> Result<HandlerOutput> {
    let page = params.page;
    let with_text = params.with_text;
    let ids = params.namespaces;
    if ids.len() > ENVIRONMENTS_MAX {
        return Err(Error::Invalid(format!(
            "at most {ENVIRONMENTS_MAX} namespaces can be compared, got {}",
            ids.len()
        )));
    }
    let mut namespaces = Vec::with_capacity(ids.len());
    for id in &ids {
        let id = NamespaceId::from(Some(id.as_str()));
        let visible = call.visibility_filter(Kind::Config, Some(&id))?;
        namespaces.push((id, visible));
    }
    let wanted = EnvironmentFilter {
        name: SearchPattern::substring(&params.name)?,
        is_overlapping: params.overlapping,
        without_ai: params.ai.without_ai,
        comparison: match params.state.as_str() {
            "" => None,
            text => {
                let known = COMPARISON_NAMES.iter().find(|(name, _)| *name == text);
                let (_, agreement) = known.ok_or_else(|| {
                    Error::Invalid(format!(
                        "invalid state '{text}': expected same, differs, missing, inherited, unequal or unknown"
                    ))
                })?;
                Some(*agreement)
            }
        },
    };
    call.reply_with_list(move |services, list| {
        let found = services
            .configs
            .compare_environments(&namespaces, &wanted, page)?;
        let room = Cell::new(if with_text { CONTENTS_BYTES_MAX } else { 0 });
        list.reply(EnvironmentsJson {
            namespaces: namespaces.iter().map(|(id, _)| id.as_public_str()).collect(),
            same: found.same,
            differing: found.differing,
            missing: found.missing,
            unequal: found.unequal,
            unknown: found.unknown,
            inherited: found.inherited,
            configs: PageJson::with_lazy_items(&found.page, |row| config_row_json(row, &found.marks, &room)),
        })
    })
}

/// Renders one config row as JSON. `room` is the remaining budget for contents, in bytes.
fn config_row_json<'a>(
    row: &'a EnvironmentRow,
    marks: &EnvironmentMarks,
    room: &Cell<usize>,
) -> EnvironmentRowJson<'a> {
    let agreement = row.comparison();
    let state = COMPARISON_NAMES.iter().find(|(_, one)| *one == agreement);
    let key = row.first_config().map(|entry| &entry.key);
    let needs_contents = agreement != ContentComparison::Same || row.differs_in_environment_keys;
    let cells = row.cells.iter().enumerate().map(|(position, entry)| {
        entry.as_ref().map(|entry| {
            let is_inherited = row.inherited.contains(&position);
            // A link does not grant access to a config that uses secrets.
            let is_granted = !is_inherited || entry.attributes.secret_versions.is_empty();
            let rest = room.get().checked_sub(entry.content.len());
            let text = rest.filter(|_| needs_contents && is_granted).map(|rest| {
                room.set(rest);
                entry.text()
            });
            EnvironmentCellJson {
                id: entry.id.0.to_string(),
                md5: entry.md5_hex.as_str(),
                r#type: entry.attributes.kind.as_str(),
                modified_ms: entry.modified_ms,
                content: text,
                inherited_from: is_inherited.then(|| entry.key.public_namespace().to_owned()),
            }
        })
    });
    let cells = Vec::from_iter(cells);
    let has_contents = cells.iter().flatten().all(|cell| cell.content.is_some());
    let mut environment_keys = Vec::new();
    if has_contents && row.has_different_md5() {
        environment_keys = marks.intended_differences(row);
        environment_keys.truncate(LISTED_KEYS_MAX);
    }
    EnvironmentRowJson {
        group_name: key.map_or("", |key| key.group()),
        data_id: key.map_or("", |key| key.data_id()),
        state: state.map(|(name, _)| *name),
        differs: row.has_different_content(),
        is_missing: agreement == ContentComparison::Missing,
        unreadable: Cow::Borrowed(&row.unreadable),
        differs_in_environment_keys: row.differs_in_environment_keys,
        environment_keys,
        cells,
    }
}
