//! Checks CLI commands that skip unchanged writes, and commands that save data (`config pull`, `backup`).
//!
//! Each write command resets a config or instance to its value from before the fault. On a stale node this looks like a
//! no-op. If the command reports success, all nodes must have that value at the end.

use std::fs;
use std::io::Write as _;

use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use harness::load::CONFIGS_PATH;

use super::condition::ReplicaState;
use super::http::{CHANGED_CONFIG, NEW_CONTENT, OLD_CONTENT};
use super::runner::{ConditionTest, NodeUnderTest};
use super::testbed::Testbed;
use super::write_tracker::{TrackedItem, to_write_outcome};
use crate::api::GROUP;
use crate::session::Session;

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
struct CliTestCase {
    command: CommandKind,
    node: usize,
}

impl CliTestCase {
    fn all_for_node(node: usize) -> impl Iterator<Item = CliTestCase> {
        use CommandKind::{Import, Promote, Push, Put, PutBack, Remove, Rollback, TakeOut};
        [Put, Push, Promote, Rollback, Import, Remove, TakeOut, PutBack]
            .into_iter()
            .map(move |command| CliTestCase { command, node })
    }

    fn name(self) -> String {
        format!("{:?}-{}-item", self.command, self.node).to_lowercase()
    }

    fn address(self) -> String {
        format!("198.51.100.{}", 100 + self.node * 10 + self.command as usize)
    }

    /// Sets the config or instance to its original value from before the fault, or to its changed value.
    async fn write_test_value(
        self,
        trial: &ConditionTest,
        admin: &Session,
        is_original: bool,
    ) -> anyhow::Result<()> {
        let content = match self.command {
            CommandKind::TakeOut => return self.set_instance_enabled(trial, admin, !is_original).await,
            CommandKind::PutBack => return self.set_instance_enabled(trial, admin, is_original).await,
            _ if !is_original => Some(NEW_CONTENT),
            verb => (verb != CommandKind::Remove).then_some(OLD_CONTENT),
        };
        trial.ledger.write(admin, &self.name(), content).await
    }

    async fn set_instance_enabled(
        self,
        trial: &ConditionTest,
        admin: &Session,
        is_enabled: bool,
    ) -> anyhow::Result<()> {
        let address = self.address();
        let output = match is_enabled {
            true => admin.run_cli(&["machine", "online", &address]).await?,
            false => admin.run_cli(&["machine", "offline", &address, "--yes"]).await?,
        };
        trial.ledger.record(
            TrackedItem::Service(self.name()),
            is_enabled.then_some(&address),
            to_write_outcome(output.require_success()),
        )
    }

    /// Initializes the config or instance, and writes the CLI command's input to the node's directory.
    async fn prepare(self, trial: &ConditionTest, bed: &Testbed, admin: &Session) -> anyhow::Result<()> {
        let (name, input) = (self.name(), bed.node_spec(self.node).directory.join(self.name()));
        if matches!(self.command, CommandKind::TakeOut | CommandKind::PutBack) {
            admin.register(&name, &self.address(), false).await?;
        }
        self.write_test_value(trial, admin, true).await?;
        match self.command {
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
                let history = admin.config_history(&name).await?;
                fs::write(
                    input,
                    history
                        .first()
                        .and_then(|row| row["id"].as_str())
                        .context("the config history contains no version")?,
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

    async fn run(self, trial: &ConditionTest, admin: &Session) -> anyhow::Result<()> {
        let name = self.name();
        let output = match self.command {
            CommandKind::TakeOut | CommandKind::PutBack => {
                return self.write_test_value(trial, admin, true).await;
            }
            CommandKind::Put => admin.run_cli(&["config", "put", "-g", GROUP, &name, &name]).await,
            CommandKind::Push => {
                admin
                    .run_cli(&["config", "push", &name, "--yes", "--force"])
                    .await
            }
            CommandKind::Promote => {
                admin
                    .run_cli(&["config", "promote", SOURCE_NAMESPACE, "public", &name, "--yes"])
                    .await
            }
            CommandKind::Rollback => {
                let version = fs::read_to_string(admin.spec.directory.join(&name))?;
                admin
                    .run_cli(&["config", "rollback", "-g", GROUP, &name, &version])
                    .await
            }
            CommandKind::Import => {
                admin
                    .run_cli(&["import", "zip", &name, "--policy", "overwrite"])
                    .await
            }
            CommandKind::Remove => admin.run_cli(&["config", "rm", "-g", GROUP, &name]).await,
        };
        let content = (self.command != CommandKind::Remove).then_some(OLD_CONTENT);
        trial.ledger.record(
            TrackedItem::Config(name),
            content,
            to_write_outcome(output?.require_success()),
        )
    }
}

pub(super) async fn prepare(trial: &ConditionTest, bed: &Testbed, admin: &Session) -> anyhow::Result<()> {
    admin
        .run_cli(&["namespace", "add", SOURCE_NAMESPACE])
        .await?
        .require_success()?;
    try_join_all(
        bed.nodes()
            .flat_map(CliTestCase::all_for_node)
            .map(|case| case.prepare(trial, bed, admin)),
    )
    .await
    .map(drop)
}

pub(super) async fn write_during_fault(trial: &ConditionTest, bed: &Testbed, admin: &Session) {
    let change = |case: CliTestCase| {
        trial.try_operation(
            "write through the healthy majority of nodes",
            trial.condition.accepts_writes_between_phases(),
            move || case.write_test_value(trial, admin, false),
        )
    };
    join_all(bed.nodes().flat_map(CliTestCase::all_for_node).map(change)).await;
}

pub(super) async fn check_commands(trial: &ConditionTest, bed: &Testbed, target: &NodeUnderTest) {
    let run = |case: CliTestCase| {
        trial.try_operation("command", target.is_writable, move || {
            case.run(trial, &target.admin)
        })
    };
    tokio::join!(
        join_all(CliTestCase::all_for_node(target.node).map(run)),
        check_pull_and_backup(trial, bed, target)
    );
}

/// `config pull` and `backup` work without a leader. They warn if the data may be stale.
async fn check_pull_and_backup(trial: &ConditionTest, bed: &Testbed, target: &NodeUnderTest) {
    let (admin, is_required) = (&target.admin, target.state != ReplicaState::Starting);
    let judge = |content: String, output: String| {
        let (content, values) = (
            Some(content),
            trial.ledger.possible_values(&TrackedItem::config(CHANGED_CONFIG)),
        );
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
            .run_cli(&["config", "pull", "pulled"])
            .await?
            .require_success()?;
        let file = bed
            .node_spec(target.node)
            .directory
            .join("pulled")
            .join(GROUP)
            .join(CHANGED_CONFIG);
        Ok((fs::read_to_string(file)?, output))
    };
    let backup = async || {
        let output = admin
            .run_cli(&["backup", "manual", "--allow-stale"])
            .await?
            .require_success()?;
        let content = admin
            .run_cli(&["backup", "cat", "manual", "-g", GROUP, CHANGED_CONFIG])
            .await?
            .require_success()?;
        Ok((content.trim().to_owned(), output))
    };
    let (pulled, saved) = tokio::join!(
        trial.try_operation("config pull", is_required, pull),
        trial.try_operation("backup", is_required, backup)
    );
    for (what, result) in [("config pull", pulled), ("backup", saved)] {
        if let Some((content, output)) = result {
            trial.record_check(what, judge(content, output));
        }
    }
}
