//! `rnacos config undo`: takes back a release, which has changed several configs with one message.

use super::plan::{Desired, How, TakenBack, take_back};
use crate::arguments::config::UndoCommand;
use crate::{CommandResult, Context, Failure};
use client::{Listed, Version};

/// Maximum time between two changes of a release, ms. Older servers write them one after the other.
const PAUSE_MS: i64 = 2_000;

/// A config that a release has changed.
struct Released {
    listed: Listed,
    change: Version,
    at_ms: i64,
    /// True if the config has not changed since the release.
    is_newest: bool,
}

pub(super) async fn undo(mut context: Context, command: &UndoCommand) -> CommandResult {
    let (namespace, message) = (&command.namespace, &command.release);
    let released = last_release(&mut context, namespace, message).await?;
    if released.is_empty() {
        return Err(Failure::NotDone(format!(
            "no config of {namespace} was changed with the message {message:?}"
        )));
    }
    let mut back = TakenBack::default();
    for one in released {
        let name = format!("{}/{}", one.listed.group, one.listed.data_id);
        if !one.is_newest {
            back.left_out
                .push(format!("{name}: it was changed since, and stays as it is"));
            continue;
        }
        let key = (
            namespace.as_str(),
            one.listed.group.as_str(),
            one.listed.data_id.as_str(),
        );
        match context.client.replaced(key, &one.change).await? {
            None => back.new.push(one.listed),
            Some((content, attributes)) => back.before.push(Desired {
                group: one.listed.group.to_string(),
                data_id: one.listed.data_id.to_string(),
                content,
                attributes,
                file_md5: None,
            }),
        }
    }
    let message = format!("undo: {message}");
    let how = How {
        message: &message,
        prune: false,
        dry_run: command.dry_run,
        yes: command.yes,
    };
    take_back(context, namespace, back, how).await
}

/// The configs that were changed with this message when it was used last.
async fn last_release(
    context: &mut Context,
    namespace: &str,
    message: &str,
) -> Result<Vec<Released>, Failure> {
    let mut released = Vec::new();
    for listed in context.client.configs_with_attributes(namespace).await? {
        let key = (namespace, listed.group.as_str(), listed.data_id.as_str());
        let changes = context.client.history(key).await?;
        let changes = changes.into_iter().filter(|change| !change.is_variant);
        let mut changes = changes.enumerate();
        let Some((position, change)) = changes.find(|(_, change)| change.message == message) else {
            continue;
        };
        released.push(Released {
            listed,
            at_ms: change.at.parse().unwrap_or_default(),
            change,
            is_newest: position == 0,
        });
    }
    released.sort_by_key(|one| std::cmp::Reverse(one.at_ms));
    let mut pairs = released.windows(2);
    let end = pairs.position(|pair| pair[0].at_ms - pair[1].at_ms > PAUSE_MS);
    released.truncate(end.map_or(released.len(), |last| last + 1));
    Ok(released)
}
