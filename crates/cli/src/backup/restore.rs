//! `rnacos restore`.

use super::restore_configs::restore_configs;
use super::{STALE_BACKUP_WARNING, backup_summary, config_secrets_hint, read_with_progress};
use crate::arguments::backup::RestoreCommand;
use crate::output::{format_count, warn};
use crate::{CommandResult, Failure, Output};
use domain::model::format_date_time;
use domain::state::backup::Activity;
use engine::backup::Backup;
use engine::terminal::print_error;
use settings::{Exposure, Settings};

pub(crate) async fn restore(command: &RestoreCommand, settings: &Settings) -> CommandResult {
    let backup = Backup::open(&command.file)?;
    if !backup.manifest.is_current {
        print_error(STALE_BACKUP_WARNING);
    }
    if let Some(namespace) = &command.configs_of {
        return restore_configs(command, &backup, namespace, settings).await;
    }
    if command.approval.release_mode(false).needs_login() {
        return Err(Failure::Failed(
            "nothing was changed: --propose, --at and --emergency require --configs-of".to_owned(),
        ));
    }
    let dir = &settings.storage.dir;
    let counts = read_with_progress(&backup, Backup::verify)?;
    if counts.configs == 0 {
        print_error("warning: this backup has no configs; check that it is from before the data was lost");
    }
    let exposure = Exposure::of(settings, !counts.is_authentication_switched_on);
    if !counts.is_authentication_switched_on
        && let Some(refusal) = settings.missing_choice_refusal()
    {
        return Err(Failure::Failed(format!("nothing was changed: {refusal}")));
    }
    if exposure != Exposure::Local
        && !counts.is_authentication_switched_on
        && !settings.access.requires_logins()
    {
        warn(
            "applications will need no login, because this backup does not turn the authentication switch on; to \
             require one, start the node with RNACOS_ENABLE_OPEN_API_AUTH=true",
        );
    }
    if command.dry_run {
        backup.check_restore_directory(dir)?;
        return Ok(backup_summary(command.server.json, &backup.manifest, &counts));
    }
    let cluster = &settings.cluster;
    let id = read_with_progress(&backup, |backup| {
        backup.restore(
            dir,
            cluster.node_id,
            &cluster.node_address,
            exposure == Exposure::Local,
        )
    })?;
    let mut report = format!(
        "restored the backup of {} UTC to {} ({} and all other data) as node {} of new cluster {id}. Start the node \
         with the same settings; other nodes must join with empty data directories",
        format_date_time(backup.manifest.made_ms),
        dir.display(),
        format_count(counts.configs, "config"),
        cluster.node_id
    );
    let manifest = &backup.manifest;
    if counts.users > 0 || manifest.with_users && manifest.with_secrets.is_none() {
        let has_own_secret = settings.access.token_keys.is_some();
        report.push_str(credentials_hint(manifest.with_secrets, has_own_secret));
    }
    report.push_str(&config_secrets_hint(&counts.config_secrets));
    if counts.has_ai_entries {
        report.push_str(
            "\nRestart the applications that have released a version of an MCP server or agent since the backup. \
             Until then, clients cannot reach that version",
        );
    }
    if exposure == Exposure::Local {
        report.push_str(
            "\nThe node serves only this machine, unless it is started with RNACOS_ENABLE_OPEN_API_AUTH",
        );
    } else if exposure == Exposure::BySwitch {
        report.push_str(
            "\nThe node serves other machines and requires logins, because the authentication switch is on in this backup",
        );
    }
    for (activity, count) in &counts.activities {
        report.push('\n');
        report.push_str(&turned_off_hint(*activity, *count));
    }
    Ok(Output::success(command.server.json, report))
}

fn turned_off_hint(activity: Activity, count: u64) -> String {
    match activity {
        Activity::Webhook => format!(
            "Disabled {}: see `rnacos webhook ls`",
            format_count(count, "webhook")
        ),
        Activity::Schedule => format!(
            "Cleared the time of {}: see `rnacos config proposals`",
            format_count(count, "scheduled release")
        ),
        Activity::Sync => "Paused the sync: see `rnacos follow status`".to_owned(),
    }
}

/// Returns a hint about what users and applications must do after a restore.
fn credentials_hint(with_secrets: Option<bool>, has_own_secret: bool) -> &'static str {
    match (with_secrets, has_own_secret) {
        (Some(true) | None, true) => "",
        (Some(true), false) => {
            ".\nIf the cluster has been restored or recovered since this backup, applications have tokens that it \
             cannot verify, and must be restarted. To avoid that next time, create a new backup after the start"
        }
        (None, false) => {
            ".\nThe backup does not contain the token signing key. Restart running applications that use \
             authentication so that they log in again. This is not necessary if the original cluster had \
             RNACOS_TOKEN_SECRET_KEY set and all nodes use the same value"
        }
        (Some(false), _) => {
            ".\nThe backup was created without secrets, so no user can log in. Start the node, then reset each \
             user's password on its host: rnacos user reset-password NAME"
        }
    }
}
