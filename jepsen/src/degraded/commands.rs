//! Checks of CLI commands that compare before writing, and of commands that rescue data.
//!
//! Each comparing command resets an item to its value from before the condition. On a stale node this looks like a
//! no-op. If the command reports success, the ledger expects that value on all nodes at the end.

use std::fs;
use std::io::Write as _;

use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use loadtest::run::CONFIGS;

use super::condition::State;
use super::http::{CHANGED, NEW, OLD};
use super::ledger::{Item, outcome_of};
use super::session::Session;
use super::testbed::Testbed;
use super::trial::{Target, Trial};
use crate::api::GROUP;

/// The namespace from which configs are promoted.
const SOURCE: &str = "source";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verb {
    Put,
    Push,
    Promote,
    Rollback,
    Import,
    Remove,
    TakeOut,
    PutBack,
}

/// One command for one node.
#[derive(Clone, Copy, Debug)]
struct Case {
    verb: Verb,
    node: usize,
}

impl Case {
    fn of(node: usize) -> impl Iterator<Item = Case> {
        use Verb::{Import, Promote, Push, Put, PutBack, Remove, Rollback, TakeOut};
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
            Verb::TakeOut => return self.enable(trial, admin, !is_original).await,
            Verb::PutBack => return self.enable(trial, admin, is_original).await,
            _ if !is_original => Some(NEW),
            verb => (verb != Verb::Remove).then_some(OLD),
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
            outcome_of(output.success()),
        )
    }

    /// Sets the item, and writes the input of the command to the directory of its node.
    async fn prepare(self, trial: &Trial, bed: &Testbed, admin: &Session) -> anyhow::Result<()> {
        let (name, input) = (self.name(), bed.spec(self.node).directory.join(self.name()));
        if matches!(self.verb, Verb::TakeOut | Verb::PutBack) {
            admin.register(&name, &self.address(), false).await?;
        }
        self.set(trial, admin, true).await?;
        match self.verb {
            Verb::Put => fs::write(input, OLD)?,
            Verb::Push => {
                fs::create_dir_all(input.join(GROUP))?;
                fs::write(input.join(GROUP).join(&name), OLD)?;
            }
            Verb::Promote => {
                let config = [
                    ("tenant", SOURCE),
                    ("group", GROUP),
                    ("dataId", &name),
                    ("content", OLD),
                ];
                admin.expect("POST", CONFIGS, &config).await?;
            }
            Verb::Rollback => {
                let history = admin.history(&name).await?;
                fs::write(
                    input,
                    history
                        .first()
                        .and_then(|row| row["id"].as_str())
                        .context("the history contains no version")?,
                )?;
            }
            Verb::Import => {
                let mut archive = zip::ZipWriter::new(fs::File::create(input)?);
                archive.start_file(
                    format!("{GROUP}/{name}"),
                    zip::write::SimpleFileOptions::default(),
                )?;
                archive.write_all(OLD.as_bytes())?;
                archive.finish()?;
            }
            Verb::Remove | Verb::TakeOut | Verb::PutBack => {}
        }
        Ok(())
    }

    async fn run(self, trial: &Trial, admin: &Session) -> anyhow::Result<()> {
        let name = self.name();
        let output = match self.verb {
            Verb::TakeOut | Verb::PutBack => return self.set(trial, admin, true).await,
            Verb::Put => admin.run(&["config", "put", "-g", GROUP, &name, &name]).await,
            Verb::Push => admin.run(&["config", "push", &name, "--yes"]).await,
            Verb::Promote => {
                admin
                    .run(&["config", "promote", SOURCE, "public", &name, "--yes"])
                    .await
            }
            Verb::Rollback => {
                let version = fs::read_to_string(admin.spec.directory.join(&name))?;
                admin
                    .run(&["config", "rollback", "-g", GROUP, &name, &version])
                    .await
            }
            Verb::Import => {
                admin
                    .run(&["import", "zip", &name, "--policy", "overwrite"])
                    .await
            }
            Verb::Remove => admin.run(&["config", "rm", "-g", GROUP, &name]).await,
        };
        let content = (self.verb != Verb::Remove).then_some(OLD);
        trial
            .ledger
            .record(Item::Config(name), content, outcome_of(output?.success()))
    }
}

pub(super) async fn prepare(trial: &Trial, bed: &Testbed, admin: &Session) -> anyhow::Result<()> {
    admin.run(&["namespace", "add", SOURCE]).await?.success()?;
    try_join_all(
        bed.nodes()
            .flat_map(Case::of)
            .map(|case| case.prepare(trial, bed, admin)),
    )
    .await
    .map(drop)
}

pub(super) async fn diverge(trial: &Trial, bed: &Testbed, admin: &Session) {
    let change = |case: Case| {
        trial.attempt("change on the majority", trial.condition.diverges(), move || {
            case.set(trial, admin, false)
        })
    };
    join_all(bed.nodes().flat_map(Case::of).map(change)).await;
}

pub(super) async fn operate(trial: &Trial, bed: &Testbed, target: &Target) {
    let run = |case: Case| {
        trial.attempt("command", target.is_writable, move || {
            case.run(trial, &target.admin)
        })
    };
    tokio::join!(
        join_all(Case::of(target.node).map(run)),
        rescue(trial, bed, target)
    );
}

/// `config pull` and `backup` work without a leader. They warn if the data may be stale.
async fn rescue(trial: &Trial, bed: &Testbed, target: &Target) {
    let (admin, is_required) = (&target.admin, target.state != State::Starting);
    let judge = |content: String, output: String| {
        let (content, values) = (Some(content), trial.ledger.values(&Item::config(CHANGED)));
        let has_warned = output.contains("stale") || output.contains("newer data");
        anyhow::ensure!(
            values.is_current(&content) || (has_warned && values.is_current_or_stale(&content)),
            "node {} returned {content:?}, and the output was: {output}",
            target.node + 1
        );
        Ok(())
    };
    let pull = async || {
        let output = admin.run(&["config", "pull", "pulled"]).await?.success()?;
        let file = bed
            .spec(target.node)
            .directory
            .join("pulled")
            .join(GROUP)
            .join(CHANGED);
        Ok((fs::read_to_string(file)?, output))
    };
    let backup = async || {
        let output = admin.run(&["backup", "manual"]).await?.success()?;
        let content = admin
            .run(&["backup", "cat", "manual", "-g", GROUP, CHANGED])
            .await?
            .success()?;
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
