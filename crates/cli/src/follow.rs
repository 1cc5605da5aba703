//! `rnacos follow …`

mod preview;
mod resolve;

use http::Method;
use serde_json::{Value, json};

use crate::arguments::follow::{FollowCommand, RemoteRegistryArgs};
use crate::output::{sanitize_line, warn};
use crate::{CommandResult, Context, Failure, Output};
use domain::follow::normalize_registry_address;
use domain::model::without_credentials;
use engine::settings::Settings;
use engine::terminal::{print, print_error};

/// The API route for all `follow` subcommands.
const SYNC_API_PATH: &str = "/v3/console/rnacos/follow";
/// Before it ends the sync, the server reads every config from the remote registry.
const FINISH_TIMEOUT: std::time::Duration = std::time::Duration::from_mins(30);

pub(super) async fn run(command: &FollowCommand, settings: &Settings) -> CommandResult {
    match command {
        FollowCommand::Nacos {
            remote,
            configs,
            namespaces,
            take_over,
            decrypt,
            ignore_base,
            same_as,
            server,
        } => {
            let mut context = Context::open(server, settings)?;
            let same_as = without_credentials(same_as.as_deref().unwrap_or_default());
            let more = [
                ("sameAs", same_as.as_str()),
                ("configs", configs.as_str()),
                ("namespaces", namespaces),
                ("decrypt", if *decrypt { "true" } else { "false" }),
                ("ignoreBase", if *ignore_base { "true" } else { "false" }),
                ("takeOver", if *take_over { "true" } else { "false" }),
            ];
            start_sync(&mut context, remote, &more).await
        }
        FollowCommand::Rnacos {
            remote,
            namespaces,
            server,
        } => {
            let mut context = Context::open(server, settings)?;
            let more = [("namespaces", namespaces.as_str()), ("readOnly", "true")];
            start_sync(&mut context, remote, &more).await
        }
        FollowCommand::Status { dismiss, server } => {
            let mut context = Context::read_only(server, settings)?;
            show_status(&mut context, *dismiss).await
        }
        FollowCommand::Pause { server } => {
            let mut context = Context::open(server, settings)?;
            context.confirm_write("pause sync")?;
            send_sync_action(&mut context, "pause").await?;
            Ok(Output::success(
                context.json,
                "paused registry sync (takes effect within a second); data that is already synced is kept",
            ))
        }
        FollowCommand::Resume { remove, server } => {
            let mut context = Context::open(server, settings)?;
            context.confirm_write("resume sync between the registries")?;
            if *remove {
                send_sync_action(&mut context, "confirm").await?;
            }
            send_sync_action(&mut context, "resume").await?;
            Ok(Output::success(context.json, "sync resumed"))
        }
        FollowCommand::Resolve(arguments) => resolve::run(arguments, settings).await,
        FollowCommand::Finish { force, server } => {
            let mut context = Context::open(server, settings)?;
            context.confirm_write("finish the registry sync and remove the mirrored instances")?;
            finish_sync(&mut context, *force).await
        }
    }
}

/// Shows the sync status. With `dismiss`, first clears the list of conflicts.
async fn show_status(context: &mut Context, dismiss: bool) -> CommandResult {
    if dismiss {
        context.confirm_write("dismiss the conflicts")?;
        send_sync_action(context, "dismiss").await?;
    }
    let status = context
        .client
        .request_extension(Method::GET, SYNC_API_PATH, &[])
        .await?;
    if context.json {
        return Ok(Output::json(&status));
    }
    let is_nothing = status.is_null();
    Ok(Output::text(status_text(&status)).with_failure_exit_code(is_nothing))
}

async fn start_sync(
    context: &mut Context,
    remote: &RemoteRegistryArgs,
    more: &[(&str, &str)],
) -> CommandResult {
    let registry =
        normalize_registry_address(&remote.registry).map_err(|error| Failure::Failed(error.to_string()))?;
    if remote.registry.contains('@') && remote.remote_user.is_empty() {
        print_error("credentials in the URL are ignored; use --remote-user and RNACOS_REMOTE_PASSWORD");
    }
    let login = [
        ("url", registry.as_str()),
        ("remoteUser", &remote.remote_user),
        ("remotePassword", &remote.remote_password),
    ];
    let params = [&login[..], more].concat();
    let plan = match context
        .client
        .request_extension(Method::POST, &format!("{SYNC_API_PATH}/plan"), &params)
        .await
    {
        Err(error) if error.is_unsupported() && !remote.dry_run => {
            print_error(
                "warning: the server is older than 0.5 and cannot preview its writes to the remote registry",
            );
            Value::Null
        }
        plan => plan?,
    };
    plan["warnings"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .for_each(warn);
    let listed = preview::format_sync_plan(&plan, &registry, more.contains(&("readOnly", "true")));
    let document = |sentence: &str| {
        Output::result(json!({"done": null, "message": sentence, "dryRun": remote.dry_run, "plan": plan}))
    };
    if remote.dry_run {
        return Ok(match context.json {
            true => document("nothing was written"),
            false => Output::text(listed + "Nothing was written.\n"),
        });
    }
    // The plan is printed before the first write, so that the user has it even if the command fails.
    match context.json {
        true => print_error(listed.trim_end()),
        false => drop(print(&listed).map_err(|error| Failure::Failed(error.to_string()))?),
    }
    context.confirm_write(&format!("start sync with {registry}"))?;
    context
        .client
        .request_extension(Method::POST, SYNC_API_PATH, &params)
        .await?;
    let sentence = format!("started sync with {registry}; check the progress with `rnacos follow status`");
    Ok(match context.json {
        true => document(&sentence),
        false => Output::success(false, sentence),
    })
}

/// Ends the sync, or lists the clients that still use the remote registry.
async fn finish_sync(context: &mut Context, force: bool) -> CommandResult {
    context.client.set_response_timeout(FINISH_TIMEOUT);
    let force = if force { "true" } else { "false" };
    let done = context
        .client
        .request_extension(Method::DELETE, SYNC_API_PATH, &[("force", force)])
        .await?;
    let remaining = done.get("remaining").and_then(Value::as_array);
    let remaining = remaining.map(Vec::as_slice).unwrap_or_default();
    if remaining.is_empty() {
        // The status, which has listed them so far, ends with the sync.
        for item in done["conflicts"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
        {
            print_error(format!(
                "conflict (changed on both sides): {}",
                sanitize_line(item)
            ));
        }
        return Ok(Output::success(
            context.json,
            "finishing sync: the instances mirrored between the registries are being removed",
        ));
    }
    print_error("sync is still active; migrate or fix the listed items, or use --force to finish anyway");
    let rows: Vec<_> = remaining
        .iter()
        .map(|user| ["service", "kind", "who"].map(|name| field_to_string(user, name)))
        .collect();
    let head = match remaining
        .iter()
        .all(|user| field_to_string(user, "kind") == "difference")
    {
        true => ["NOT EQUAL", "AS", "REASON"],
        false => ["STILL USED THERE", "AS", "BY"],
    };
    Ok(Output::table(context.json, &remaining, head, &rows).with_failure_exit_code(true))
}

async fn send_sync_action(context: &mut Context, action: &str) -> Result<(), crate::Failure> {
    context
        .client
        .request_extension(Method::PUT, SYNC_API_PATH, &[("action", action)])
        .await?;
    Ok(())
}

fn field_to_string(value: &Value, name: &str) -> String {
    match value.get(name) {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => sanitize_line(text),
        Some(other) => other.to_string(),
    }
}

/// Formats the status as lines of name and value.
fn status_text(status: &Value) -> String {
    if status.is_null() {
        return "not syncing with any remote registry\n".to_owned();
    }
    let number = |path: &str| status.pointer(path).and_then(Value::as_u64).unwrap_or_default();
    let compared = match status.get("lagMs").and_then(Value::as_u64) {
        Some(lag_ms) => format!("{} s ago", lag_ms / 1_000),
        None => "never".to_owned(),
    };
    let mut lines = vec![
        ("registry", field_to_string(status, "url")),
        ("state", field_to_string(status, "phase")),
        ("last comparison", compared),
        ("configs in sync", number("/configs").to_string()),
    ];
    if status.get("isReadOnly").and_then(Value::as_bool) == Some(true) {
        let namespaces = status.get("namespaces").and_then(Value::as_array);
        let namespaces = namespaces.into_iter().flatten().filter_map(Value::as_str);
        let namespaces: Vec<_> = namespaces.map(sanitize_line).collect();
        lines.push(("read-only replicated namespaces", namespaces.join(", ")));
        lines.push((
            "instances mirrored from the remote registry",
            number("/copiesHere").to_string(),
        ));
        lines.extend(sync_problems(status));
        lines.extend(item_problem_lines(status));
        return render_key_value_lines(&lines);
    }
    lines.extend([
        (
            "instances registered locally",
            format!(
                "{} ({} copied to remote)",
                number("/registeredHere"),
                number("/copiesThere")
            ),
        ),
        (
            "instances registered remotely",
            format!(
                "{} ({} copied to local)",
                number("/registeredThere"),
                number("/copiesHere")
            ),
        ),
    ]);
    lines.extend(sync_problems(status));
    lines.extend(item_problem_lines(status));
    render_key_value_lines(&lines)
}

fn render_key_value_lines(lines: &[(&str, String)]) -> String {
    let lines = lines.iter().map(|(name, value)| format!("{name}: {value}\n"));
    lines.collect()
}

/// Returns the problems in the status that need attention.
fn sync_problems(status: &Value) -> Vec<(&'static str, String)> {
    let number = |path: &str| status.pointer(path).and_then(Value::as_u64).unwrap_or_default();
    let mut lines = Vec::new();
    let waiting = number("/configRemovals/waiting") + number("/instanceRemovals/waiting");
    let unconfirmed = number("/configRemovals/unconfirmed") + number("/instanceRemovals/unconfirmed");
    if waiting > 0 {
        lines.push(("deletions pending until the next sync", waiting.to_string()));
    }
    if unconfirmed > 0 {
        let what = format!("{unconfirmed}; confirm with `rnacos follow resume --remove`");
        lines.push(("deletions awaiting confirmation", what));
    }
    let error = field_to_string(status, "error");
    if !error.is_empty() {
        let is_passing = status.get("needsOperator").and_then(Value::as_bool) != Some(true);
        let what = if is_passing {
            "retrying automatically"
        } else {
            "operator action required"
        };
        lines.push(("problem", format!("{error}; {what}")));
    }
    if number("/standstillMs") > 0 {
        lines.push((
            "sync stalled",
            format!("for {} s", number("/standstillMs") / 1_000),
        ));
    }
    if status.get("isRestored").and_then(Value::as_bool) == Some(true) {
        let reason = "the remote cluster has a new cluster ID, probably because it was restored from a backup. This \
             cluster may have the only copy of newer data; save it with `rnacos export` before `rnacos follow resume` \
             overwrites it with the remote data";
        lines.push(("paused because", reason.to_owned()));
    }
    let other = field_to_string(status, "displacedBy");
    if !other.is_empty() {
        lines.push((
            "paused because",
            format!("cluster {other} has taken over the sync with the remote registry"),
        ));
    }
    if status.get("isStale").and_then(Value::as_bool) == Some(true) {
        let what = "the remote registry is not responding, so the data synced from it may be outdated";
        lines.push(("stale", what.to_owned()));
    }
    lines
}

/// Returns the individual services, configs and other items that need attention.
fn item_problem_lines(status: &Value) -> Vec<(&'static str, String)> {
    let mut lines = Vec::new();
    let list = |name: &str| {
        status
            .get(name)
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default()
    };
    let differences = list("differences");
    for difference in &differences {
        lines.push(("differs", sanitize_line(difference.as_str().unwrap_or_default())));
    }
    let more = status["differenceCount"]
        .as_u64()
        .unwrap_or_default()
        .saturating_sub(differences.len() as u64);
    if more > 0 {
        lines.push(("differs", format!("{more} more")));
    }
    for item in list("undecided") {
        let item = sanitize_line(item.as_str().unwrap_or_default());
        lines.push((
            "undecided",
            format!("{item}; choose a side with `rnacos follow resolve`"),
        ));
    }
    for failure in list("failures") {
        lines.push((
            "failed to copy",
            sanitize_line(failure.as_str().unwrap_or_default()),
        ));
    }
    for left in list("leftOut") {
        lines.push((
            "excluded from sync",
            sanitize_line(left.as_str().unwrap_or_default()),
        ));
    }
    // Without a last-synced state, it is only known that the two registries differed when the sync started.
    let conflict = match status["hasBase"] == false {
        true => "conflict (different before the sync started, or changed on both sides)",
        false => "conflict (changed on both sides)",
    };
    for instance in list("instanceConflicts") {
        lines.push((
            conflict,
            format!(
                "instance {}",
                sanitize_line(instance.as_str().unwrap_or_default())
            ),
        ));
    }
    for lost in list("lost") {
        let parts = ["namespaceId", "groupName", "dataId"].map(|name| field_to_string(&lost, name));
        lines.push((conflict, parts.join("/")));
    }
    lines
}
