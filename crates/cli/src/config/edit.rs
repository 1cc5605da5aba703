//! `rnacos config edit`: opens a config in an editor and merges concurrent changes by others.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::arguments::config::ConfigName;
use crate::config::text_file::read_config;
use crate::config::write::{ChangeOptions, ConfigOperation};
use crate::config::{config_key, full_name, unified_diff};
use crate::{CommandResult, Context, Failure, profile, release};
use client::{ClientError, Condition, Config, NewConfig, ReleaseResult};
use domain::archive::infer_config_type_name;
use engine::platform;

/// Opens the config in an editor, repeatedly if there are conflicts, until the result is published or nothing was
/// changed.
pub(super) async fn edit(mut context: Context, name: &ConfigName, how: ChangeOptions<'_>) -> CommandResult {
    let mut there = context.client.get_config(config_key(name)).await?;
    // An edit of the present content would revert the releases that are scheduled before it.
    let mut scheduled = None;
    if let Some(at_ms) = how.release_options.at_ms
        && let Some((id, content)) = super::proposals::scheduled_content(&mut context, name, at_ms).await?
    {
        crate::output::warn(format!(
            "editing the content of proposal {id}, which is scheduled earlier"
        ));
        scheduled = Some(content);
    }
    let file = EditorTempFile::new(&name.data_id)?;
    let mut text = scheduled
        .as_deref()
        .unwrap_or(content_or_empty(&there))
        .to_owned();
    let mut has_markers = false;
    loop {
        file.write(&text)?;
        open_editor(&file.path).map_err(|failure| file.keep_after_failure(&failure.to_string()))?;
        let edited =
            read_config(&file.path).map_err(|failure| file.keep_after_failure(&failure.to_string()))?;
        text = edited.text;
        if has_markers
            && text
                .lines()
                .any(|line| line.starts_with("<<<<<<<") || line.starts_with(">>>>>>>"))
        {
            return Err(file
                .keep_after_failure("the content still has conflict markers; resolve them, then publish it with `rnacos config put`"));
        }
        let merged = publish(
            &mut context,
            name,
            how,
            &mut there,
            scheduled.as_deref(),
            &mut text,
        )
        .await;
        match merged {
            Ok(EditPublishOutcome::Done(sentence, released)) => {
                file.remove();
                return Ok(release::release_output(&context, sentence, &released));
            }
            Ok(EditPublishOutcome::MergeConflict(marked)) => {
                text = marked;
                has_markers = true;
            }
            Err(failure) => return Err(file.keep_after_failure(&failure.to_string())),
        }
    }
}

enum EditPublishOutcome {
    Done(String, ReleaseResult),
    /// The user and a concurrent writer changed the same lines. The content has both versions between conflict markers.
    MergeConflict(String),
}

/// Publishes the edited `text`, whose base is the `scheduled` content or else `there`. Merges any changes that other users have
/// published since.
async fn publish(
    context: &mut Context,
    name: &ConfigName,
    how: ChangeOptions<'_>,
    there: &mut Option<Config>,
    scheduled: Option<&str>,
    text: &mut String,
) -> Result<EditPublishOutcome, Failure> {
    let mut was_merged = false;
    loop {
        let base = scheduled.unwrap_or(content_or_empty(there));
        if text == base {
            return Ok(EditPublishOutcome::Done(
                format!("{} is unchanged", full_name(name)),
                ReleaseResult::default(),
            ));
        }
        context.confirm_write(&format!("{}\n{}", full_name(name), unified_diff(base, text)))?;
        let rejection = match publish_if_unchanged(context, name, how, there.as_ref(), text).await {
            Ok(released) => {
                let mut sentence = how.outcome_message(name, ConfigOperation::Publish, &released);
                if was_merged {
                    sentence.push_str(", merged with a concurrent change");
                }
                return Ok(EditPublishOutcome::Done(sentence, released));
            }
            Err(Failure::Client(ClientError::Conflict(reason))) => reason,
            Err(failure) => return Err(failure),
        };
        let now = context.client.get_config(config_key(name)).await?;
        if now == *there {
            return Err(ClientError::Conflict(rejection).into());
        }
        let merged = diffy::merge(content_or_empty(there), text, content_or_empty(&now));
        *there = now;
        match merged {
            Ok(merged) => {
                *text = merged;
                was_merged = true;
            }
            Err(marked) => return Ok(EditPublishOutcome::MergeConflict(marked)),
        }
    }
}

/// Publishes `text` if the server still has the base version (`there`).
async fn publish_if_unchanged(
    context: &mut Context,
    name: &ConfigName,
    how: ChangeOptions<'_>,
    there: Option<&Config>,
    text: &str,
) -> Result<ReleaseResult, Failure> {
    let now = context.client.get_config(config_key(name)).await?;
    if there.map(|there| &there.md5) != now.as_ref().map(|now| &now.md5) {
        return Err(ClientError::Conflict("the config was modified concurrently".into()).into());
    }
    let mut attributes = now.map(|now| now.attributes).unwrap_or_default();
    if attributes.kind.is_empty() {
        infer_config_type_name(&name.data_id).clone_into(&mut attributes.kind);
    }
    let new = NewConfig {
        content: text,
        attributes: &attributes,
        message: how.message,
        condition: there.map_or(Condition::Absent, |there| Condition::Md5(&there.md5)),
    };
    how.publish(context, name, new).await
}

fn content_or_empty(config: &Option<Config>) -> &str {
    config
        .as_ref()
        .map(|config| config.content.as_str())
        .unwrap_or_default()
}

/// A temporary file with the config content. Its directory is readable only by the user, because configs may contain
/// passwords.
struct EditorTempFile {
    dir: PathBuf,
    path: PathBuf,
}

impl EditorTempFile {
    fn new(data_id: &str) -> Result<EditorTempFile, Failure> {
        let dir = std::env::temp_dir().join(format!("rnacos-edit-{}", std::process::id()));
        storage::platform::private_dir_builder()
            .create(&dir)
            .map_err(Failure::file_error_mapper(&dir))?;
        // Editors recognise the format by the file extension.
        let name: String = data_id
            .chars()
            .map(|c| {
                if c.is_alphanumeric() || matches!(c, '.' | '-' | '_') {
                    c
                } else {
                    '_'
                }
            })
            .collect();
        let path = match name.trim_start_matches('.') {
            name if platform::is_valid_file_name(name) => dir.join(name),
            name => dir.join(format!("_{}", name.trim_end_matches('.'))),
        };
        Ok(EditorTempFile { dir, path })
    }

    fn write(&self, text: &str) -> Result<(), Failure> {
        fs::write(&self.path, text).map_err(Failure::file_error_mapper(&self.path))
    }

    /// Keeps the file after a failure and adds its path to the error, so that no edits are lost.
    fn keep_after_failure(&self, reason: &str) -> Failure {
        Failure::Failed(format!(
            "{reason}. Your changes are saved in {}",
            self.path.display()
        ))
    }

    fn remove(&self) {
        // If the directory cannot be deleted, its contents are still unreadable for other users.
        drop(fs::remove_dir_all(&self.dir));
    }
}

/// Opens the editor through a shell, so that values with arguments such as `code --wait` work.
fn open_editor(path: &Path) -> Result<(), Failure> {
    let editor = profile::editor();
    match platform::run_shell_command_on_file(&editor, path) {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(io::Error::other(format!("editor `{editor}` failed ({status})"))),
        Err(error) => Err(error),
    }
    .map_err(Failure::file_error_mapper(path))
}
