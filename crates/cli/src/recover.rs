//! `rnacos recover …`: inspects or repairs the data folder of a stopped node. Repairs can lose data, so the operator
//! must confirm them.

use std::path::Path;

use crate::arguments::cluster::RecoverCommand;
use crate::confirm::{Confirmer, confirm};
use crate::{CommandResult, Failure, Output};
use engine::terminal::{complain, print};

/// Prints what the folder contains and what is wrong with it. For a repair, it then asks for confirmation and carries
/// it out.
pub(crate) fn run(command: RecoverCommand, dir: &Path) -> CommandResult {
    let failed = |error: storage::OpenError| Failure::NotDone(error.to_string());
    let inspection = storage::recover::inspect(dir).map_err(failed)?;
    let (loss, yes) = match &command {
        RecoverCommand::Inspect => return Ok(Output::text(format!("{inspection}\n"))),
        RecoverCommand::AcceptLoss { .. } if storage::recover::is_whole(dir).map_err(failed)? => {
            return Ok(Output::text(format!(
                "{inspection}\nnothing is missing: there is no loss to accept. Start the node as it is\n"
            )));
        }
        RecoverCommand::AcceptLoss { yes } => (ACCEPT_LOSS, *yes),
        RecoverCommand::ForceSingle { yes } => (FORCE_SINGLE, *yes),
        RecoverCommand::PutBack { yes, .. } => (PUT_BACK, *yes),
    };
    print(format!("{inspection}\n\n")).map_err(|error| Failure::NotDone(error.to_string()))?;
    if yes {
        complain(loss);
    } else {
        confirm(loss, Confirmer::Anyone)?;
    }
    let recovery = match command {
        RecoverCommand::ForceSingle { .. } => {
            storage::recover::force_single(dir, new_cluster_id()).map(|it| it.to_string())
        }
        RecoverCommand::PutBack { names, .. } => {
            storage::recover::put_back(dir, &names).map(|it| it.to_string())
        }
        _ => storage::recover::accept_loss(dir, domain::state::DISPENSABLE).map(|it| it.to_string()),
    };
    let recovery = recovery.map_err(failed)?;
    Ok(Output::text(format!("{recovery}\ndone: start the node again\n")))
}

const ACCEPT_LOSS: &str = "The node will go on with what is readable. Writes that it had acknowledged and that no other member has \
are lost for good. If its state cannot be opened at all, it begins empty; the files are kept in aside/.";

const PUT_BACK: &str = "The node will go on with the log and the state from aside/. Those that it has now are moved there, with \
all writes that only they hold.";

const FORCE_SINGLE: &str = "This node will become the only member of a cluster of its own, with the data it has. Writes that only the \
other members have are lost for good; those members must be wiped before they join again.";

fn new_cluster_id() -> storage::ClusterId {
    use rand::RngExt as _;
    storage::ClusterId(rand::rng().random_range(1..=u128::MAX))
}
