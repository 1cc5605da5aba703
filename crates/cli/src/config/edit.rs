//! `rnacos config edit`: opens a config in an editor and merges concurrent changes by others.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::arguments::config::ConfigName;
use crate::config::text_file::read_config;
use crate::config::write::{ChangeOptions, ConfigOperation};
use crate::config::{config_key, full_name, unified_diff};
use crate::inheritance::config_of_ancestor;
use crate::{CommandResult, Context, Failure, Output, profile, release_report};
use client::{ClientError, Condition, Config, ConfigChange, NewConfig, ReleaseResult};
use domain::api::links::InheritedConfig;
use domain::archive::infer_config_type_name;
use engine::platform;

/// Opens the config in an editor, repeatedly if there are conflicts, until the result is published or nothing was
/// changed.
pub(super) async fn edit(
    mut context: Context,
    name: &ConfigName,
    options: ChangeOptions<'_>,
) -> CommandResult {
    let mut base_config = context.client.get_config(config_key(name)).await?;
    // A scheduled edit starts from the content of the release that is scheduled before it. Starting from the published
    // content would revert that release.
    let mut scheduled_content = None;
    if let Some(at_ms) = options.release_options.at_ms
        && let Some((id, content)) = super::proposals::scheduled_content(&mut context, name, at_ms).await?
    {
        crate::output::warn(format!(
            "editing the content of proposal {id}, which is scheduled earlier"
        ));
        scheduled_content = Some(content);
    }
    let mut inherited_content = None;
    if base_config.is_none() && scheduled_content.is_none() {
        inherited_content = content_to_override(&mut context, name).await?;
    }
    let file = EditorTempFile::new(&name.data_id)?;
    let mut text = scheduled_content
        .as_deref()
        .or(inherited_content.as_deref())
        .unwrap_or(content_or_empty(&base_config))
        .to_owned();
    let mut has_conflict_markers = false;
    loop {
        file.write(&text)?;
        open_editor(&file.path).map_err(|failure| file.keep_after_failure(&failure.to_string()))?;
        let edited =
            read_config(&file.path).map_err(|failure| file.keep_after_failure(&failure.to_string()))?;
        text = edited.text;
        if base_config.is_none() && inherited_content.as_ref() == Some(&text) {
            file.remove();
            let message = format!("{} is unchanged, and stays inherited", full_name(name));
            return Ok(Output::success(context.json, message));
        }
        if has_conflict_markers
            && text
                .lines()
                .any(|line| line.starts_with("<<<<<<<") || line.starts_with(">>>>>>>"))
        {
            return Err(file
                .keep_after_failure("the content still has conflict markers; resolve them, then publish it with `rnacos config put`"));
        }
        let outcome = publish(
            &mut context,
            name,
            options,
            &mut base_config,
            scheduled_content.as_deref(),
            &mut text,
        )
        .await;
        match outcome {
            Ok(EditPublishOutcome::Finished { message, result }) => {
                file.remove();
                return Ok(release_report::release_output(&context, message, &result));
            }
            Ok(EditPublishOutcome::MergeConflict(conflict_text)) => {
                text = conflict_text;
                has_conflict_markers = true;
            }
            Err(failure) => return Err(file.keep_after_failure(&failure.to_string())),
        }
    }
}

/// An override replaces the whole inherited config, so it starts from that content.
async fn content_to_override(context: &mut Context, name: &ConfigName) -> Result<Option<String>, Failure> {
    match config_of_ancestor(&mut context.client, config_key(name)).await? {
        Some(InheritedConfig {
            content: None,
            source,
            ..
        }) => Err(Failure::Failed(format!(
            "{} is inherited from namespace {source}, where it uses secrets and you may not read it; write the whole \
             override with `rnacos config put`",
            full_name(name)
        ))),
        inherited => Ok(inherited.and_then(|config| config.content)),
    }
}

enum EditPublishOutcome {
    Finished {
        message: String,
        result: ReleaseResult,
    },
    /// The user and a concurrent writer changed the same lines. The content has both versions between conflict markers.
    MergeConflict(String),
}

/// Publishes the edited `text`, and merges any changes that other users have published in the meantime. The edit
/// started from `scheduled_content` if that is set, and from `base_config` otherwise.
async fn publish(
    context: &mut Context,
    name: &ConfigName,
    options: ChangeOptions<'_>,
    base_config: &mut Option<Config>,
    scheduled_content: Option<&str>,
    text: &mut String,
) -> Result<EditPublishOutcome, Failure> {
    let mut was_merged = false;
    loop {
        let base = scheduled_content.unwrap_or(content_or_empty(base_config));
        if text == base {
            return Ok(EditPublishOutcome::Finished {
                message: format!("{} is unchanged", full_name(name)),
                result: ReleaseResult::default(),
            });
        }
        let attributes = base_config.as_ref().map(|config| config.attributes.clone());
        let previewed = NewConfig {
            content: text,
            attributes: &attributes.unwrap_or_default(),
            replaced: None,
            message: options.message,
            // A concurrent change is merged below.
            condition: Condition::Any,
        };
        let change = ConfigChange::publish(&name.place.group, &name.data_id, previewed);
        options.warn_before_change(context, name, change).await?;
        context.confirm_write(&format!("{}\n{}", full_name(name), unified_diff(base, text)))?;
        if let Some(at_ms) = options.release_options.at_ms
            && scheduled_content.is_some()
        {
            let earlier = super::proposals::scheduled_content(context, name, at_ms).await?;
            if earlier.is_none_or(|(_, content)| content != base) {
                return Err(Failure::Failed(
                    "the earlier scheduled proposal has changed during the edit".to_owned(),
                ));
            }
        }
        let rejection = match publish_if_unchanged(context, name, options, base_config.as_ref(), text).await {
            Ok(result) => {
                let mut message = options.outcome_message(name, ConfigOperation::Publish, &result);
                if was_merged {
                    message.push_str(", merged with a concurrent change");
                }
                return Ok(EditPublishOutcome::Finished { message, result });
            }
            Err(Failure::Client(ClientError::Conflict(reason))) => reason,
            Err(failure) => return Err(failure),
        };
        let current = context.client.get_config(config_key(name)).await?;
        if current == *base_config {
            return Err(ClientError::Conflict(rejection).into());
        }
        let merged = super::diff::merge(content_or_empty(base_config), text, content_or_empty(&current));
        *base_config = current;
        match merged {
            Ok(merged) => {
                *text = merged;
                was_merged = true;
            }
            Err(conflict_text) => return Ok(EditPublishOutcome::MergeConflict(conflict_text)),
        }
    }
}

/// Publishes `text` if the server still has the base version (`base_config`).
async fn publish_if_unchanged(
    context: &mut Context,
    name: &ConfigName,
    options: ChangeOptions<'_>,
    base_config: Option<&Config>,
    text: &str,
) -> Result<ReleaseResult, Failure> {
    let current = context.client.get_config(config_key(name)).await?;
    if base_config.map(|base_config| &base_config.md5) != current.as_ref().map(|current| &current.md5) {
        return Err(ClientError::Conflict("the config was modified concurrently".into()).into());
    }
    let mut attributes = current.map(|current| current.attributes).unwrap_or_default();
    if base_config.is_none()
        && let Some(inherited) = config_of_ancestor(&mut context.client, config_key(name)).await?
    {
        attributes.kind = inherited.kind;
    }
    if attributes.kind.is_empty() {
        infer_config_type_name(&name.data_id).clone_into(&mut attributes.kind);
    }
    let new_config = NewConfig {
        content: text,
        attributes: &attributes,
        replaced: None,
        message: options.message,
        condition: base_config.map_or(Condition::Absent, |base_config| Condition::Md5(&base_config.md5)),
    };
    options.publish(context, name, new_config).await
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
