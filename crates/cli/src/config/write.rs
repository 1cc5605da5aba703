//! Commands that change one config: `put`, `propose` and `rm`.

use std::path::Path;

use super::syntax::warn_about_syntax_error;
use super::text_file::read_config;
use super::{config_key, delivery, full_name, get_existing_config, unified_diff};
use crate::arguments::config::{ConfigName, PutCommand};
use crate::output::warn;
use crate::release_report::{
    self, local_dry_run_result, proposal_message_suffix, unsupported_release_mode_error,
};
use crate::{CommandResult, Context, Failure, Output, inheritance};
use client::{
    Attributes, ClientError, Condition, Config, ConfigChange, NewConfig, Reason, ReleaseOptions,
    ReleaseResult,
};
use domain::api::links::InheritedConfig;
use domain::archive::infer_config_type_name;
use domain::secret::reference;
use engine::terminal::{escape_lines, print_error};

/// Maximum number of publish attempts when the same config is modified concurrently.
const PUBLISH_ATTEMPTS_MAX: usize = 20;

/// The message and the release mode (such as dry run or proposal) of a change.
#[derive(Clone, Copy)]
pub(super) struct ChangeOptions<'a> {
    pub(super) message: &'a str,
    pub(super) release_options: &'a ReleaseOptions,
}

/// The operation that a command performs on a config.
#[derive(Clone, Copy)]
pub(super) enum ConfigOperation {
    Publish,
    Delete,
}

impl<'a> ChangeOptions<'a> {
    pub(super) fn new(message: &'a str, release_options: &'a ReleaseOptions) -> ChangeOptions<'a> {
        ChangeOptions {
            message,
            release_options,
        }
    }

    /// Publishes a config. If no release mode is requested, uses the plain API that every server supports.
    pub(super) async fn publish(
        self,
        context: &mut Context,
        name: &ConfigName,
        new: NewConfig<'_>,
    ) -> Result<ReleaseResult, Failure> {
        if *self.release_options == ReleaseOptions::default() {
            context.client.publish(config_key(name), new).await?;
            return Ok(ReleaseResult::default());
        }
        let change = ConfigChange::publish(&name.place.group, &name.data_id, new);
        self.send_as_release(context, name, change)
            .await?
            .ok_or_else(unsupported_release_mode_error)
    }

    /// Sends the change through the release API. If the server does not have that API, returns `None`, or
    /// [`local_dry_run_result`] for a dry run.
    async fn send_as_release(
        self,
        context: &mut Context,
        name: &ConfigName,
        change: ConfigChange<'_>,
    ) -> Result<Option<ReleaseResult>, Failure> {
        let namespace = &name.place.namespace;
        let changes = [change];
        let released = context
            .client
            .publish_release(namespace, &changes, self.message, self.release_options)
            .await?;
        match released {
            None if self.release_options.is_dry_run => local_dry_run_result(self.release_options).map(Some),
            released => Ok(released),
        }
    }

    /// In a namespace with a parent or a child, prints the server's warnings before the change is made. They name the
    /// namespaces that receive it.
    pub(super) async fn warn_before_change(
        self,
        context: &mut Context,
        name: &ConfigName,
        change: ConfigChange<'_>,
    ) -> Result<(), Failure> {
        let namespace = &name.place.namespace;
        if self.release_options.is_dry_run || !inheritance::is_linked(&mut context.client, namespace).await? {
            return Ok(());
        }
        let dry_run = self.release_options.dry_run();
        let checked = context
            .client
            .publish_release(namespace, &[change], self.message, &dry_run)
            .await?;
        checked
            .iter()
            .flat_map(|released| &released.warnings)
            .for_each(warn);
        Ok(())
    }

    /// Returns the result line for the user, such as `published NAME` or `would delete NAME`.
    pub(super) fn outcome_message(
        self,
        name: &ConfigName,
        verb: ConfigOperation,
        released: &ReleaseResult,
    ) -> String {
        let verb = match (
            self.release_options.is_dry_run,
            self.release_options.becomes_proposal(),
            verb,
        ) {
            (true, true, _) => "would propose",
            (true, false, ConfigOperation::Publish) => "would publish",
            (true, false, ConfigOperation::Delete) => "would delete",
            (false, true, _) => "proposed",
            (false, false, ConfigOperation::Publish) => "published",
            (false, false, ConfigOperation::Delete) => "deleted",
        };
        format!(
            "{verb} {}{}",
            full_name(name),
            proposal_message_suffix(released, self.release_options)
        )
    }

    /// Asks for confirmation before a change if the profile sets `RNACOS_PROTECTED`.
    pub(super) fn confirm_if_protected(self, context: &Context, description: &str) -> Result<(), Failure> {
        match (
            self.release_options.is_dry_run,
            self.release_options.becomes_proposal(),
        ) {
            (true, _) => Ok(()),
            (false, true) => {
                let schedule_suffix =
                    proposal_message_suffix(&ReleaseResult::default(), self.release_options);
                context.confirm_write(&format!(
                    "propose{schedule_suffix}: {}",
                    escape_lines(description)
                ))
            }
            (false, false) => context.confirm_write(description),
        }
    }
}

/// Content to publish, with its attributes.
#[derive(Default)]
pub(super) struct NewContent<'a> {
    pub(super) content: &'a str,
    /// Unset attributes keep their current values.
    pub(super) attributes: Attributes,
    /// Whether unset attributes are removed instead of keeping their current values.
    pub(super) replaces_all_attributes: bool,
    /// The MD5 that the config must currently have, from `--if-md5`.
    pub(super) if_md5: Option<&'a str>,
}

pub(super) async fn put_file(mut context: Context, command: &PutCommand) -> CommandResult {
    let name = &command.name;
    let file = read_config(&command.file)?;
    let release_options = command.route.release_mode();
    let options = ChangeOptions::new(command.message.as_deref().unwrap_or_default(), &release_options);
    let known_types = domain::model::ConfigType::ALL.map(domain::model::ConfigType::as_str);
    if let Some(unknown) = command
        .kind
        .as_deref()
        .filter(|name| !name.is_empty() && !known_types.contains(name))
    {
        warn(format_args!(
            "unknown type {unknown} is stored as text; known types: {}",
            known_types.join(", ")
        ));
    }
    let new = NewContent {
        content: &file.text,
        attributes: Attributes {
            kind: command.kind.clone().unwrap_or_default(),
            ..Attributes::default()
        },
        replaces_all_attributes: false,
        if_md5: command.if_md5.as_deref(),
    };
    let Some(seconds) = command.wait else {
        return put(&mut context, name, &new, options).await;
    };
    let listeners_before = context.client.list_config_listeners(config_key(name)).await?;
    let output = put(&mut context, name, &new, options).await?;
    let delivery = delivery::Delivery::of_stable_version(&file.text, listeners_before);
    Ok(output.followed_by(delivery::wait(context, config_key(name), &delivery, seconds).await))
}

pub(super) async fn propose_file(
    mut context: Context,
    name: &ConfigName,
    file: &Path,
    options: ChangeOptions<'_>,
) -> CommandResult {
    let new = NewContent {
        content: &read_config(file)?.text,
        ..NewContent::default()
    };
    put(&mut context, name, &new, options).await
}

pub(super) async fn remove(
    mut context: Context,
    name: &ConfigName,
    options: ChangeOptions<'_>,
    yes: bool,
) -> CommandResult {
    let existing = get_existing_config(&mut context, name).await?;
    let change = ConfigChange::delete(&name.place.group, &name.data_id, &existing.md5);
    options.warn_before_change(&mut context, name, change).await?;
    match inheritance::config_of_ancestor(&mut context.client, config_key(name)).await? {
        Some(inherited) => {
            let description = describe_end_of_override(name, &existing, &inherited);
            if options.release_options.is_immediate() {
                context.confirm_on_terminal(&description, yes)?;
            } else {
                print_error(description.trim_end());
                options.confirm_if_protected(&context, &format!("delete {}", full_name(name)))?;
            }
        }
        None => options.confirm_if_protected(&context, &format!("delete {}", full_name(name)))?,
    }
    let has_default_options = *options.release_options == ReleaseOptions::default();
    let released = if has_default_options && options.message.is_empty() {
        None
    } else {
        options.send_as_release(&mut context, name, change).await?
    };
    let released = match released {
        Some(released) => released,
        None if has_default_options => context
            .client
            .delete_config(config_key(name))
            .await
            .map(|()| ReleaseResult::default())?,
        None => return Err(unsupported_release_mode_error()),
    };
    Ok(release_report::release_output(
        &context,
        options.outcome_message(name, ConfigOperation::Delete, &released),
        &released,
    ))
}

/// Shows what applications get after an override is deleted.
fn describe_end_of_override(name: &ConfigName, own: &Config, inherited: &InheritedConfig) -> String {
    let effect = match &inherited.content {
        None => ", which uses secrets; its content is shown only to users who may read it there".to_owned(),
        Some(content) if *content == own.content => ", which has the same content".to_owned(),
        Some(content) => format!(":\n{}", escape_lines(&unified_diff(&own.content, content))),
    };
    format!(
        "delete {}; applications then get the config of namespace {}{effect}",
        full_name(name),
        inherited.source
    )
}

/// Publishes the content, unless it is already current. Retries on a concurrent publish, because the request must
/// include the other attributes of the newest version.
pub(super) async fn put(
    context: &mut Context,
    name: &ConfigName,
    new: &NewContent<'_>,
    options: ChangeOptions<'_>,
) -> CommandResult {
    let mut existing = context.client.get_config(config_key(name)).await?;
    for _ in 0..PUBLISH_ATTEMPTS_MAX {
        match try_put(context, name, new, existing.as_ref(), options).await {
            Err(Failure::Client(ClientError::Conflict(reason)))
                if new.if_md5.is_none() && !context.is_protected =>
            {
                let before =
                    std::mem::replace(&mut existing, context.client.get_config(config_key(name)).await?);
                // Proposals can also fail with other conflicts, which a retry does not resolve.
                if options.release_options.becomes_proposal() && before == existing {
                    return Err(ClientError::Conflict(reason).into());
                }
            }
            result => return Ok(result?.with_published(options.release_options.is_immediate())),
        }
    }
    Err(ClientError::Conflict(
        format!(
            "failed to publish {}: too many concurrent modifications",
            full_name(name)
        )
        .into(),
    )
    .into())
}

/// Publishes the content on the condition that the config is still `existing`.
pub(super) async fn try_put(
    context: &mut Context,
    name: &ConfigName,
    new: &NewContent<'_>,
    existing: Option<&Config>,
    options: ChangeOptions<'_>,
) -> CommandResult {
    let empty_config = Config::default();
    let current = existing.unwrap_or(&empty_config);
    let mut attributes = new
        .attributes
        .clone()
        .with_fallback(if new.replaces_all_attributes {
            &empty_config.attributes
        } else {
            &current.attributes
        });
    // A proposal is created even for unchanged content, because the config may change before the proposal is published.
    if existing.is_some()
        && current.content == new.content
        && !options.release_options.becomes_proposal()
        && let Some(hint) = unchanged_hint(context, name, &attributes, current).await
    {
        return Ok(Output::success(
            context.json,
            format!("{} is unchanged{hint}", full_name(name)),
        ));
    }
    check_md5(name, new, existing, options.release_options.becomes_proposal())?;
    if existing.is_none() {
        crate::typo_hints::warn_if_config_group_mistyped(&mut context.client, config_key(name)).await;
    }
    if attributes.kind.is_empty()
        && let Some(inherited) =
            inheritance::config_of_ancestor(&mut context.client, config_key(name)).await?
    {
        attributes.kind = inherited.kind;
    }
    if attributes.kind.is_empty() {
        infer_config_type_name(&name.data_id).clone_into(&mut attributes.kind);
    }
    let attribute_note = match &*attributes.differing_attribute_names(&current.attributes) {
        changed if existing.is_none() || changed.is_empty() => String::new(),
        changed => format!(" (also changes: {})", changed.join(", ")),
    };
    let is_dry_run = options.release_options.is_dry_run;
    let diff = if is_dry_run || context.is_protected {
        let diff = escape_lines(&unified_diff(&current.content, new.content));
        format!("{attribute_note}\n{diff}")
    } else {
        String::new()
    };
    if reference::is_in(new.content.as_bytes()) && !reference::is_in(current.content.as_bytes()) {
        context.client.require_secret_support().await?;
    }
    let config = NewConfig {
        content: new.content,
        attributes: &attributes,
        replaced: Some(&current.attributes),
        message: options.message,
        condition: match (new.if_md5, existing) {
            (Some(md5), Some(existing)) if existing.is_version(md5) => Condition::Md5(&existing.md5),
            (Some(md5), _) => Condition::Md5(md5),
            (None, Some(existing)) => Condition::Md5(&existing.md5),
            (None, None) => Condition::Absent,
        },
    };
    if is_dry_run {
        return dry_run(context, name, config, options, diff.trim_end()).await;
    }
    let change = ConfigChange::publish(&name.place.group, &name.data_id, config);
    options.warn_before_change(context, name, change).await?;
    options.confirm_if_protected(context, &format!("{}{diff}", full_name(name)))?;
    let released = options.publish(context, name, config).await?;
    let message = options.outcome_message(name, ConfigOperation::Publish, &released);
    Ok(release_report::release_output(context, message, &released))
}

/// Shows the diff and the syntax errors of a publish, also if it would need an approval.
async fn dry_run(
    context: &mut Context,
    name: &ConfigName,
    config: NewConfig<'_>,
    options: ChangeOptions<'_>,
    diff: &str,
) -> CommandResult {
    let check_syntax = || {
        warn_about_syntax_error(
            &name.place.group,
            &name.data_id,
            config.content,
            config.attributes,
        )
    };
    let change = ConfigChange::publish(&name.place.group, &name.data_id, config);
    let checked = context
        .client
        .publish_release(
            &name.place.namespace,
            &[change],
            options.message,
            options.release_options,
        )
        .await;
    let released = match checked {
        Ok(Some(released)) => released,
        Ok(None) => {
            check_syntax();
            local_dry_run_result(options.release_options)?
        }
        Err(error) if error.reason() == Some(Reason::ApprovalRequired) => {
            check_syntax();
            let shown = format!("{}{diff}", full_name(name));
            let released = ReleaseResult {
                is_dry_run: true,
                ..ReleaseResult::default()
            };
            return Ok(release_report::release_output(context, shown, &released).with_failure(&error.into()));
        }
        Err(error) => return Err(error.into()),
    };
    let message = options.outcome_message(name, ConfigOperation::Publish, &released) + diff;
    Ok(release_report::release_output(context, message, &released))
}

/// Checks whether republishing the current content is a no-op. If so, returns a suffix for the result message; `None`
/// means that the publish is needed.
async fn unchanged_hint(
    context: &mut Context,
    name: &ConfigName,
    new_attributes: &Attributes,
    current: &Config,
) -> Option<&'static str> {
    let pins = &current.attributes.secret_versions;
    let mut with_current_pins = new_attributes.clone();
    with_current_pins.secret_versions.clone_from(pins);
    if with_current_pins != current.attributes {
        return None;
    }
    if pins.is_empty() && reference::is_in(current.content.as_bytes()) {
        // A reference that was published before its secret was created stays unresolved until the config is published
        // again.
        let list = context.client.list_secrets(&name.place.namespace).await;
        let may_resolve = matches!(list, Err(ClientError::NotAllowed(_)))
            || list.is_ok_and(|list| !list.secrets.is_empty());
        return (!may_resolve).then_some("");
    }
    Some(if new_attributes.secret_versions == *pins {
        ""
    } else {
        ": a rollback keeps the current values of secrets; to revert those, use `rnacos config undo`"
    })
}

/// Checks `--if-md5` on the client, because the server skips the check for a missing config and for a
/// proposal.
fn check_md5(
    name: &ConfigName,
    new: &NewContent<'_>,
    existing: Option<&Config>,
    is_proposal: bool,
) -> Result<(), ClientError> {
    match (new.if_md5, existing) {
        (Some(_), None) => Err(ClientError::Conflict(
            format!("{} does not exist", full_name(name)).into(),
        )),
        (Some(md5), Some(existing))
            if (is_proposal || md5.trim().is_empty()) && !existing.has_md5(&md5.to_ascii_lowercase()) =>
        {
            Err(ClientError::Conflict(
                format!(
                    "MD5 mismatch for {}: found {}, expected {md5}",
                    full_name(name),
                    existing.md5
                )
                .into(),
            ))
        }
        _ => Ok(()),
    }
}
