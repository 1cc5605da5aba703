//! `rnacos follow resolve`

use http::Method;

use super::field_to_string;
use crate::arguments::follow::{ConflictWinner, ResolveArgs};
use crate::output::format_count;
use crate::{CommandResult, Context, Output};
use domain::model::without_credentials;
use engine::settings::Settings;

const UNDECIDED_API_PATH: &str = "/v3/console/rnacos/follow/undecided";

pub(super) async fn run(arguments: &ResolveArgs, settings: &Settings) -> CommandResult {
    let mut context = Context::read_only(&arguments.server, settings)?;
    let address = without_credentials(arguments.registry.as_deref().unwrap_or_default());
    let registry = ("registry", address.as_str());
    let Some(kept) = arguments.keep else {
        let items = context
            .client
            .request_extension(Method::GET, UNDECIDED_API_PATH, &[registry])
            .await?;
        let rows = Vec::from_iter(items.as_array().into_iter().flatten().map(|it| {
            let state = |side: &str| if it[side] == true { "exists" } else { "missing" }.to_owned();
            [
                field_to_string(it, "item"),
                field_to_string(it, "registry"),
                state("ours"),
                state("theirs"),
                Vec::from_iter(
                    it["differences"]
                        .as_array()
                        .into_iter()
                        .flatten()
                        .filter_map(|it| it.as_str()),
                )
                .join(","),
            ]
        }));
        return Ok(Output::table(
            context.json,
            &items,
            ["ITEM", "REGISTRY", "OURS", "THEIRS", "DIFFERENCES"],
            &rows,
        ));
    };
    let (version, command) = match kept {
        ConflictWinner::Ours => (
            "this cluster's version",
            "export copies it (a deletion needs --prune)",
        ),
        ConflictWinner::Theirs => (
            "the remote version",
            "import copies it (an import never deletes: delete the item here if it is missing there)",
        ),
    };
    context.confirm_write(&format!("keep {version} of undecided items"))?;
    let mut count = 0;
    for selection in arguments
        .items
        .iter()
        .map(|item| ("item", item.as_str()))
        .chain(arguments.all.then_some(("all", "true")))
    {
        let params = [registry, ("keep", kept.as_str()), selection];
        count += context
            .client
            .request_extension(Method::PUT, UNDECIDED_API_PATH, &params)
            .await?
            .as_u64()
            .unwrap_or_default();
    }
    let sentence = match count {
        0 => "no item is undecided".to_owned(),
        _ => format!(
            "chose {version} of {}; a running sync or the next {command}",
            format_count(count, "item")
        ),
    };
    Ok(Output::success(context.json, sentence))
}
