//! `rnacos follow resolve`

use std::collections::BTreeSet;
use std::io::IsTerminal as _;

use http::Method;

use crate::arguments::follow::{ConflictWinner, ResolveArgs};
use crate::output::{format_count, parse_response, sanitize_line, warn};
use crate::{CommandResult, Context, Output};
use domain::api::sync::{
    ResolveParams, UndecidedItem, UndecidedItemParams, UndecidedListParams, UndecidedVersions,
};
use domain::model::without_credentials;
use settings::Settings;

const UNDECIDED_API_PATH: &str = "/v3/console/rnacos/follow/undecided";
const VERSIONS_API_PATH: &str = "/v3/console/rnacos/follow/versions";

pub(super) async fn run(arguments: &ResolveArgs, settings: &Settings) -> CommandResult {
    let mut context = Context::read_only(&arguments.server, settings)?;
    let registry = without_credentials(arguments.registry.as_deref().unwrap_or_default());
    if arguments.keep.is_none() && !arguments.items.is_empty() {
        return show_versions(&mut context, &arguments.items).await;
    }
    let params = UndecidedListParams {
        registry: registry.clone(),
    };
    let response = context
        .client
        .request_typed(Method::GET, UNDECIDED_API_PATH, &params)
        .await?;
    let items: Vec<UndecidedItem> = parse_response(&response)?;
    let Some(winner) = arguments.keep else {
        let header = [
            "ITEM",
            "REGISTRY",
            "OURS",
            "THEIRS",
            "DIFFERENCES",
            "OUR MD5",
            "THEIR MD5",
            "REASON",
        ];
        let rows = Vec::from_iter(items.iter().map(item_row));
        let hint = "`rnacos follow resolve ITEM` shows both versions; add --keep ours or --keep theirs to choose one";
        return Ok(Output::table(context.json, &response, header, &rows)
            .with_stderr_message((!rows.is_empty() && !context.json).then(|| hint.to_owned())));
    };

    let (version, command) = match winner {
        ConflictWinner::Ours => (
            "this cluster's version",
            "export copies it (a deletion needs --prune)",
        ),
        ConflictWinner::Theirs => (
            "the remote version",
            "import copies it (an import never deletes: delete the item here if it is missing there)",
        ),
    };
    // A held deletion is a safeguard, so a script must accept it explicitly.
    let accepts_held = !arguments.all || arguments.yes || std::io::stdin().is_terminal();
    let (held, items): (Vec<_>, Vec<_>) = items
        .into_iter()
        .partition(|item| !accepts_held && item.is_held && describe_deletion(item, winner).is_some());
    for item in &held {
        warn(format_args!(
            "{}: {}; pass --yes to delete it",
            item.item, item.reason
        ));
    }
    let deletions = String::from_iter(items.iter().filter_map(|item| describe_deletion(item, winner)));
    if arguments.all && !deletions.is_empty() {
        context.confirm_on_terminal(&deletions, arguments.yes)?;
    } else {
        context.confirm_write(&format!("keep {version} of undecided items"))?;
    }

    // Each request resolves one item, or all of them if it names none.
    let mut selections = Vec::from_iter(arguments.items.iter().map(|item| Some(item.as_str())));
    if arguments.all && held.is_empty() {
        selections.push(None);
    } else if arguments.all {
        let names = BTreeSet::from_iter(items.iter().map(|item| item.item.as_str()));
        let is_held = |name: &&str| held.iter().any(|item| item.item == *name);
        selections.extend(names.into_iter().filter(|name| !is_held(name)).map(Some));
    }
    let mut count = 0;
    for selection in selections {
        let params = ResolveParams {
            keep: Some(winner.as_str().to_owned()),
            item: selection.map(str::to_owned),
            all: selection.is_none(),
            registry: registry.clone(),
        };
        let response = context
            .client
            .request_typed(Method::PUT, UNDECIDED_API_PATH, &params)
            .await?;
        count += parse_response::<usize>(&response)?;
    }
    let message = match count {
        0 if held.is_empty() => "no item is undecided".to_owned(),
        0 => format!("{} stayed held", format_count(held.len(), "deletion")),
        _ => format!(
            "chose {version} of {}; a running sync or the next {command}",
            format_count(count, "item")
        ),
    };
    Ok(Output::success(context.json, message))
}

async fn show_versions(context: &mut Context, items: &[String]) -> CommandResult {
    let mut responses = serde_json::Map::new();
    let mut text = String::new();
    for item in items {
        let params = UndecidedItemParams { item: item.clone() };
        let response = context
            .client
            .request_typed(Method::GET, VERSIONS_API_PATH, &params)
            .await?;
        let versions: UndecidedVersions = parse_response(&response)?;
        for (side, version) in [("ours", versions.ours), ("theirs", versions.theirs)] {
            text.push_str(&format!("=== {side}: {item}\n"));
            for line in version.as_deref().unwrap_or("(missing)").lines() {
                text.push_str(&format!("{}\n", sanitize_line(line)));
            }
        }
        responses.insert(item.clone(), response);
    }
    Ok(if context.json {
        Output::json(&responses)
    } else {
        Output::text(text)
    })
}

fn item_row(item: &UndecidedItem) -> [String; 8] {
    let presence_label = |exists| if exists { "exists" } else { "missing" }.to_owned();
    let short_md5 = |md5: &Option<String>| md5.as_deref().unwrap_or("-").chars().take(8).collect();
    [
        sanitize_line(&item.item),
        sanitize_line(&item.registry),
        presence_label(item.ours),
        presence_label(item.theirs),
        Vec::from_iter(item.differences.iter().map(String::as_str)).join(","),
        short_md5(&item.ours_md5),
        short_md5(&item.theirs_md5),
        sanitize_line(&item.reason),
    ]
}

/// Returns a "to delete in …" line if the item is missing on the `winner` side, and so is deleted on the other.
fn describe_deletion(item: &UndecidedItem, winner: ConflictWinner) -> Option<String> {
    let side = match winner {
        ConflictWinner::Ours if !item.ours => &item.registry,
        ConflictWinner::Theirs if !item.theirs => "this cluster",
        _ => return None,
    };
    Some(sanitize_line(&format!("to delete in {side}: {}", item.item)) + "\n")
}
