//! `rnacos recover …`: inspects or repairs the data directory of a stopped node. Repairs can lose data, so the operator
//! must confirm them.

use std::path::Path;

use raft::Index;
use serde_json::json;
use storage::{DataDir, InitStage, OpenError, Options, recover};

use crate::arguments::cluster::RecoverCommand;
use crate::confirm::{ConfirmationSource, confirm};
use crate::{CommandResult, Failure, Output};
use domain::state::{STATE_REPAIR_LAYOUT, State};
use engine::terminal::{print, print_error};

/// Prints the contents and problems of the data directory. For a repair, then asks for confirmation and performs it. A
/// repair succeeds only if the node can start afterwards and has data.
pub(crate) fn run(command: RecoverCommand, dir: &Path, json: bool) -> CommandResult {
    // With JSON, standard output has only the result.
    let show = |text: &str| {
        if json {
            print_error(text.trim_end());
            Ok(())
        } else {
            print(text)
                .map(drop)
                .map_err(|error| Failure::Failed(error.to_string()))
        }
    };
    let inspection = match recover::inspect(dir) {
        Err(empty @ OpenError::Empty { .. }) if command == RecoverCommand::Inspect => {
            return Ok(if json {
                Output::json(&json!({"isEmpty": true, "report": empty.to_string()}))
            } else {
                Output::text(format!("{empty}\n"))
            });
        }
        inspection => inspection.map_err(open_error_to_failure)?,
    };
    let (loss, yes) = match &command {
        RecoverCommand::Inspect if json => return Ok(inspection_json(&inspection)),
        RecoverCommand::Inspect => return Ok(Output::text(format!("{inspection}\n"))),
        RecoverCommand::AcceptLoss { yes } => (ACCEPT_LOSS_WARNING, *yes),
        RecoverCommand::ForceSingle { yes, .. } => (FORCE_SINGLE_WARNING, *yes),
        RecoverCommand::Unquarantine { yes, .. } => (RESTORE_QUARANTINED_WARNING, *yes),
    };
    show(&format!("{inspection}\n"))?;
    if !matches!(command, RecoverCommand::Unquarantine { .. }) && matches!(verify_startup(dir), Ok(Index(0)))
    {
        return Err(Failure::Failed(format!(
            "nothing was changed: {EMPTY_NODE_WARNING}"
        )));
    }
    if matches!(command, RecoverCommand::AcceptLoss { .. })
        && recover::is_data_intact(dir, STATE_REPAIR_LAYOUT).map_err(open_error_to_failure)?
    {
        return Ok(Output::success(
            json,
            "no data is missing, so accept-loss is not needed; start the node normally",
        ));
    }
    let creates_cluster = matches!(command, RecoverCommand::ForceSingle { .. });
    show("\n")?;
    if yes {
        print_error(loss);
    } else {
        confirm(loss, ConfirmationSource::TerminalOrScript)?;
    }
    show(&format!(
        "{}\n",
        repair(command, dir).map_err(open_error_to_failure)?
    ))?;
    match verify_startup(dir) {
        Ok(Index(0)) => Err(Failure::Failed(format!(
            "no data could be recovered: {EMPTY_NODE_WARNING}"
        ))),
        Ok(_) => {
            if creates_cluster {
                print_error(
                    "a live migration or a replica of this cluster pauses: check `rnacos follow status` after the start",
                );
            }
            Ok(Output::success(json, "recovery complete; restart the node"))
        }
        Err(error) => Err(Failure::Failed(format!(
            "the changes above were applied, but the node still cannot start ({error}); run `rnacos recover \
             inspect`, then `rnacos recover accept-loss`, or restore a backup"
        ))),
    }
}

/// Performs the repair and returns its report.
fn repair(command: RecoverCommand, dir: &Path) -> Result<String, OpenError> {
    match command {
        RecoverCommand::ForceSingle { with_log, .. } => {
            let mut report = String::new();
            if let Some(log) = with_log {
                let last = recover::append_log(dir, &log, STATE_REPAIR_LAYOUT)?.index;
                report = format!(
                    "appended the entries of the Raft log in {}; this node's last log index is now {last}\n",
                    log.display()
                );
            }
            Ok(format!(
                "{report}{}",
                recover::force_single_node(dir, new_cluster_id(), STATE_REPAIR_LAYOUT)?
            ))
        }
        RecoverCommand::Unquarantine { names, .. } => {
            Ok(recover::unquarantine(dir, &names, STATE_REPAIR_LAYOUT)?.to_string())
        }
        RecoverCommand::AcceptLoss { .. } | RecoverCommand::Inspect => {
            Ok(recover::accept_data_loss(dir, STATE_REPAIR_LAYOUT)?.to_string())
        }
    }
}

/// Opens the data directory and loads the state, as at startup. Returns the last log index, which is 0 for an empty
/// node.
fn verify_startup(dir: &Path) -> Result<Index, Box<dyn std::error::Error>> {
    let directory = DataDir::open(dir)?;
    if directory.stage()? != InitStage::Formed {
        return Ok(Index(0));
    }
    let opened = directory.start(Options {
        layout: STATE_REPAIR_LAYOUT,
        ..Options::default()
    })?;
    State::open(opened.tables.clone())?;
    Ok(opened.recovered.last.index)
}

fn inspection_json(inspection: &recover::Inspection) -> Output {
    let members = inspection
        .members
        .iter()
        .map(|it| json!({"id": it.id.0, "address": it.address}));
    Output::json(&json!({
        "isEmpty": false,
        "isStateReadable": !inspection.is_state_unreadable,
        "damage": inspection.damage,
        "verifiedFiles": inspection.verified,
        "quarantined": inspection.quarantined_names,
        "members": Vec::from_iter(members),
        "report": inspection.to_string(),
    }))
}

fn open_error_to_failure(error: OpenError) -> Failure {
    Failure::Failed(error.to_string())
}

const EMPTY_NODE_WARNING: &str = "this node is EMPTY: it has no configs, users or permissions. Any files that it had are in aside/ in \
     the data directory. Recover a node that has data instead, or restore a backup \
     (docs/operations/runbooks/members-corrupt.md)";

const ACCEPT_LOSS_WARNING: &str = "The node will continue with the data that is still readable. Acknowledged writes that no other member has will \
     be permanently lost. If the node's state cannot be opened, no data can be recovered; the files are quarantined \
     in aside/.";

const RESTORE_QUARANTINED_WARNING: &str = "The node will continue with the quarantined log and state from aside/. Its current log and state will be moved \
     to aside/, including any writes that exist only in them.";

const FORCE_SINGLE_WARNING: &str = "This node will become the only member of a new cluster, with its current data. Writes that exist only on the \
     other members will be permanently lost; those members must be wiped before they rejoin.";

fn new_cluster_id() -> storage::ClusterId {
    use rand::RngExt as _;
    storage::ClusterId(rand::rng().random_range(1..=u128::MAX))
}
