//! Checks of CLI commands that compare before writing, and of commands that rescue data.
//!
//! Each comparing command resets an item to its value from before the condition. On a stale node this looks like a
//! no-op. If the command reports success, the ledger expects that value on all nodes at the end.

use std::fs;
use std::io::Write as _;

use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use loadtest::run::CONFIGS_PATH;

use super::condition::State;
use super::http::{CHANGED_CONFIG, NEW_CONTENT, OLD_CONTENT};
use super::ledger::{Item, to_write_outcome};
use super::session::Session;
use super::testbed::Testbed;
use super::trial::{Target, Trial};
use crate::api::GROUP;

/// The namespace from which configs are promoted.
const SOURCE_NAMESPACE: &str = "source";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CommandKind {
    Put,
    Push,
    Promote,
    Rollback,
    Import,
    Remove,
    TakeOut,
    PutBack,
}

/// A CLI command to test against one node.
#[derive(Clone, Copy, Debug)]
struct Case {
    verb: CommandKind,
    node: usize,
}

impl Case {
    fn all_for_node(node: usize) -> impl Iterator<Item = Case> {
        use CommandKind::{Import, Promote, Push, Put, PutBack, Remove, Rollback, TakeOut};
        [Put, Push, Promote, Rollback, Import, Remove, TakeOut, PutBack]
            .into_iter()
            .map(move |verb| Case { verb, node })
    }

    fn name(self) -> String {
        format!("{:?}-{}-item", self.verb, self.node).to_lowercase()
    }

    fn address(self) -> String {
        format!("198.51.100.{}", 100 + self.node * 10 + self.verb as usize)
    }

    /// Sets the item to its original value from before the condition, or to the changed value.
    async fn set(self, trial: &Trial, admin: &Session, is_original: bool) -> anyhow::Result<()> {
        let content = match self.verb {
            CommandKind::TakeOut => return self.enable(trial, admin, !is_original).await,
            CommandKind::PutBack => return self.enable(trial, admin, is_original).await,
            _ if !is_original => Some(NEW_CONTENT),
            verb => (verb != CommandKind::Remove).then_some(OLD_CONTENT),
        };
        trial.ledger.write(admin, &self.name(), content).await
    }

    async fn enable(self, trial: &Trial, admin: &Session, is_enabled: bool) -> anyhow::Result<()> {
        let address = self.address();
        let output = match is_enabled {
            true => admin.run(&["machine", "online", &address]).await?,
            false => admin.run(&["machine", "offline", &address, "--yes"]).await?,
        };
        trial.ledger.record(
            Item::Service(self.name()),
            is_enabled.then_some(&address),
            to_write_outcome(output.require_success()),
        )
    }

    /// Sets the item, and writes the input of the command to the directory of its node.
    async fn prepare(self, trial: &Trial, bed: &Testbed, admin: &Session) -> anyhow::Result<()> {
        let (name, input) = (self.name(), bed.spec(self.node).directory.join(self.name()));
        if matches!(self.verb, CommandKind::TakeOut | CommandKind::PutBack) {
            admin.register(&name, &self.address(), false).await?;
        }
        self.set(trial, admin, true).await?;
        match self.verb {
            CommandKind::Put => fs::write(input, OLD_CONTENT)?,
            CommandKind::Push => {
                fs::create_dir_all(input.join(GROUP))?;
                fs::write(input.join(GROUP).join(&name), OLD_CONTENT)?;
            }
            CommandKind::Promote => {
                let config = [
                    ("tenant", SOURCE_NAMESPACE),
                    ("group", GROUP),
                    ("dataId", &name),
                    ("content", OLD_CONTENT),
                ];
                admin.request_ok("POST", CONFIGS_PATH, &config).await?;
            }
            CommandKind::Rollback => {
                let history = admin.history(&name).await?;
                fs::write(
                    input,
                    history
                        .first()
                        .and_then(|row| row["id"].as_str())
                        .context("the history contains no version")?,
                )?;
            }
            CommandKind::Import => {
                let mut archive = zip::ZipWriter::new(fs::File::create(input)?);
                archive.start_file(
                    format!("{GROUP}/{name}"),
                    zip::write::SimpleFileOptions::default(),
                )?;
                archive.write_all(OLD_CONTENT.as_bytes())?;
                archive.finish()?;
            }
            CommandKind::Remove | CommandKind::TakeOut | CommandKind::PutBack => {}
        }
        Ok(())
    }

    async fn run(self, trial: &Trial, admin: &Session) -> anyhow::Result<()> {
        let name = self.name();
        let output = match self.verb {
            CommandKind::TakeOut | CommandKind::PutBack => return self.set(trial, admin, true).await,
            CommandKind::Put => admin.run(&["config", "put", "-g", GROUP, &name, &name]).await,
            CommandKind::Push => admin.run(&["config", "push", &name, "--yes"]).await,
            CommandKind::Promote => {
                admin
                    .run(&["config", "promote", SOURCE_NAMESPACE, "public", &name, "--yes"])
                    .await
            }
            CommandKind::Rollback => {
                let version = fs::read_to_string(admin.spec.directory.join(&name))?;
                admin
                    .run(&["config", "rollback", "-g", GROUP, &name, &version])
                    .await
            }
            CommandKind::Import => {
                admin
                    .run(&["import", "zip", &name, "--policy", "overwrite"])
                    .await
            }
            CommandKind::Remove => admin.run(&["config", "rm", "-g", GROUP, &name]).await,
        };
        let content = (self.verb != CommandKind::Remove).then_some(OLD_CONTENT);
        trial.ledger.record(
            Item::Config(name),
            content,
            to_write_outcome(output?.require_success()),
        )
    }
}

pub(super) async fn prepare(trial: &Trial, bed: &Testbed, admin: &Session) -> anyhow::Result<()> {
    admin
        .run(&["namespace", "add", SOURCE_NAMESPACE])
        .await?
        .require_success()?;
    try_join_all(
        bed.nodes()
            .flat_map(Case::all_for_node)
            .map(|case| case.prepare(trial, bed, admin)),
    )
    .await
    .map(drop)
}

pub(super) async fn write_missed_changes(trial: &Trial, bed: &Testbed, admin: &Session) {
    let change = |case: Case| {
        trial.attempt(
            "change on the majority",
            trial.condition.accepts_writes_between_phases(),
            move || case.set(trial, admin, false),
        )
    };
    join_all(bed.nodes().flat_map(Case::all_for_node).map(change)).await;
}

pub(super) async fn check_commands(trial: &Trial, bed: &Testbed, target: &Target) {
    let run = |case: Case| {
        trial.attempt("command", target.is_writable, move || {
            case.run(trial, &target.admin)
        })
    };
    tokio::join!(
        join_all(Case::all_for_node(target.node).map(run)),
        check_rescue_commands(trial, bed, target)
    );
}

/// `config pull` and `backup` work without a leader. They warn if the data may be stale.
async fn check_rescue_commands(trial: &Trial, bed: &Testbed, target: &Target) {
    let (admin, is_required) = (&target.admin, target.state != State::Starting);
    let judge = |content: String, output: String| {
        let (content, values) = (Some(content), trial.ledger.values(&Item::config(CHANGED_CONFIG)));
        let has_warned = output.contains("stale") || output.contains("newer data");
        anyhow::ensure!(
            values.is_current(&content) || (has_warned && values.is_current_or_stale(&content)),
            "node {} returned {content:?}, and the output was: {output}",
            target.node + 1
        );
        Ok(())
    };
    let pull = async || {
        let output = admin
            .run(&["config", "pull", "pulled"])
            .await?
            .require_success()?;
        let file = bed
            .spec(target.node)
            .directory
            .join("pulled")
            .join(GROUP)
            .join(CHANGED_CONFIG);
        Ok((fs::read_to_string(file)?, output))
    };
    let backup = async || {
        let output = admin.run(&["backup", "manual"]).await?.require_success()?;
        let content = admin
            .run(&["backup", "cat", "manual", "-g", GROUP, CHANGED_CONFIG])
            .await?
            .require_success()?;
        Ok((content.trim().to_owned(), output))
    };
    let (pulled, saved) = tokio::join!(
        trial.attempt("config pull", is_required, pull),
        trial.attempt("backup", is_required, backup)
    );
    for (what, result) in [("config pull", pulled), ("backup", saved)] {
        if let Some((content, output)) = result {
            trial.check(what, judge(content, output));
        }
    }
}
