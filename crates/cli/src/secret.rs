//! `rnacos secret …`

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::path::Path;

use serde_json::json;

use crate::arguments::secret::{SecretChange, SecretCommand};
use crate::config::text_file::read_text;
use crate::output::{format_count, result_json, warn};
use crate::release_report::proposal_message_suffix;
use crate::{CommandResult, Context, Failure, Output};
use domain::api::releases::SecretRelease;
use domain::secret::listing::ListedSecret;
use engine::clock;
use engine::secret_keys::generate_key;
use engine::terminal::print_error;
use settings::Settings;

pub(super) async fn run(command: &SecretCommand, settings: &Settings) -> CommandResult {
    let open = async |it: &SecretChange| {
        Context::open(&it.server, settings)?
            .check_namespaces(&[&it.namespace])
            .await
    };
    match command {
        SecretCommand::NewKey { json: true } => Ok(Output::json(&json!({"key": generate_key()}))),
        SecretCommand::NewKey { json: false } => Ok(Output::text(generate_key() + "\n")),
        SecretCommand::Set(change) => set(open(change).await?, change).await,
        SecretCommand::Ls { namespace, server } => {
            list(
                Context::read_only(server, settings)?
                    .check_namespaces(&[namespace])
                    .await?,
                namespace,
            )
            .await
        }
        SecretCommand::Rm(change) => remove(open(change).await?, change).await,
    }
}

async fn set(mut context: Context, change: &SecretChange) -> CommandResult {
    let options = change.release.release_mode();
    let name = format!("{}/{}", change.namespace, change.name);
    let value = read_value(&name)?;
    if !options.is_dry_run {
        context.confirm_write(&format!("set secret {name}"))?;
    }
    let id = (change.namespace.as_str(), change.name.as_str());
    let SecretRelease {
        version,
        configs,
        released,
    } = context
        .client
        .set_secret(id, &value, &change.message, &options)
        .await?;
    let count = format_count(configs, "config");
    let suffix = proposal_message_suffix(&released, &options);
    let effect = match (configs, options.is_dry_run, options.becomes_proposal()) {
        (0, ..) => format!("; refer to it as ${{rnacos.secret.{}}}", change.name),
        (_, true, false) => format!(" and release it to {count}"),
        (_, true, true) => format!(" and propose it for {count}{suffix}"),
        (_, false, false) => format!(" and released it to {count}"),
        (_, false, true) => format!(" and proposed it for {count}{suffix}"),
    };
    let message = match version {
        Some(version) => format!("created version {version} of secret {name}{effect}"),
        None => format!("would create a version of secret {name}{effect}"),
    };
    released.warnings.iter().for_each(warn);
    if context.json {
        let mut result = result_json(&message);
        let fields = [
            ("version", version),
            ("release", released.release),
            ("proposal", released.proposal),
        ];
        for (field, number) in fields.into_iter().filter(|(_, number)| number.is_some()) {
            result[field] = json!(number);
        }
        (result["configs"], result["dryRun"]) = (configs.into(), options.is_dry_run.into());
        return Ok(Output::result(result));
    }
    if let Some(id) = released.release {
        print_error(format!("to revert, run `rnacos config undo --release {id}`"));
    }
    Ok(Output::success(false, message))
}

/// Prompts for a value without echo, or reads it from standard input.
fn read_value(name: &str) -> Result<String, Failure> {
    if !io::stdin().is_terminal() {
        let text = read_text(Path::new("-"))?.text;
        let line = text.strip_suffix("\r\n").or(text.strip_suffix('\n'));
        return Ok(line.unwrap_or(&text).to_owned());
    }
    let prompt = |text: String| {
        rpassword::prompt_password(text)
            .map_err(|error| Failure::Failed(format!("failed to read the value: {error}")))
    };
    // Prompt twice: the input is not echoed, so a mistyped value would reach all applications unnoticed.
    let value = prompt(format!("Value of secret {name}: "))?;
    let repeated = prompt("Repeat the value: ".to_owned());
    let has_more = engine::platform::discard_pending_input()
        .map_err(|error| Failure::Failed(format!("failed to read the value: {error}")))?;
    if value == repeated? && !has_more {
        Ok(value)
    } else {
        Err(Failure::Failed(
            "nothing was changed: the values differ; for a value with several lines, add `< FILE`".to_owned(),
        ))
    }
}

async fn remove(mut context: Context, change: &SecretChange) -> CommandResult {
    let options = change.release.release_mode();
    let name = format!("{}/{}", change.namespace, change.name);
    if !options.is_dry_run {
        context.confirm_write(&format!("delete secret {name}"))?;
    }
    context
        .client
        .delete_secret((&change.namespace, &change.name), &change.message, &options)
        .await?;
    let verb = if options.is_dry_run {
        "would delete"
    } else {
        "deleted"
    };
    Ok(Output::success(context.json, format!("{verb} secret {name}")))
}

async fn list(mut context: Context, namespace: &str) -> CommandResult {
    let list = context.client.list_secrets(namespace).await?;
    list.warnings.iter().for_each(warn);
    let rows: Vec<_> = list.secrets.iter().map(table_row).collect();
    let head = ["NAME", "VERSION", "AGE", "AUTHOR", "KEYS", "CONFIGS"];
    Ok(Output::table(context.json, &list.secrets, head, &rows))
}

/// Empty cells are printed as `-`, so that scripts can split rows on whitespace.
fn table_row(secret: &ListedSecret) -> [String; 6] {
    let version = |number| secret.versions.iter().find(|version| version.version == number);
    let released = version(secret.version);
    let needed = secret
        .configs
        .iter()
        .filter_map(|config| version(config.version))
        .chain(secret.pinned_versions.iter().filter_map(|it| version(*it)))
        .chain(released);
    let keys: BTreeSet<_> = needed.map(|version| version.key.as_str()).collect();
    let configs = secret.configs.iter().map(|config| {
        let gray = (!config.gray_name.is_empty()).then(|| format!("({})", config.gray_name));
        let other_version = (config.version != secret.version).then(|| format!("@{}", config.version));
        format!(
            "{}/{}{}{}",
            config.group_name,
            config.data_id,
            gray.unwrap_or_default(),
            other_version.unwrap_or_default()
        )
    });
    let hidden = (secret.hidden_configs > 0).then(|| format!("+{}", secret.hidden_configs));
    let cells = [
        secret.name.clone(),
        secret.version.to_string(),
        released
            .map(|version| format_age(clock::wall_ms() - version.created_ms))
            .unwrap_or_default(),
        released
            .map(|version| version.user.replace(char::is_whitespace, "-"))
            .unwrap_or_default(),
        Vec::from_iter(keys).join(","),
        configs.chain(hidden).collect::<Vec<_>>().join(","),
    ];
    cells.map(|cell| if cell.is_empty() { "-".to_owned() } else { cell })
}

fn format_age(ms: i64) -> String {
    match ms.max(0) / 1_000 {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ ..7_200 => format!("{}m", seconds / 60),
        seconds @ ..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}
