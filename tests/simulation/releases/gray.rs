//! Two pipelines and a colleague with hotfixes use the command line on one config.
//!
//! Each change adds a unique line, so a lost change is a missing line. No warning excuses one.
//!
//! | | Invariant |
//! |---|---|
//! | G1 | No gray step takes a stable change away from a client, or drops a change of the gray version |
//! | G2 | Only the content that a promotion was requested for becomes stable |
//! | G3 | Counts and exit codes describe what applications read |
//! | G4 | A percentage does not reach far more clients than it names |
//! | G5 | A rollback right after a gray step does not change the stable version |

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use domain::model::{Md5, format_date_time};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::task::LocalSet;

use super::cluster::{self, ADMIN, Cluster, blocking_proposal, key, node};
use super::fleet::{CONFIG, Fleet, stable_content};
use super::model::User;
use super::proposals::run_scheduler;
use super::{Checked, check};
use crate::harness::{Verdict, pick, run_seeds, use_network};

const OPERATIONS: usize = 40;
const PIPELINE: User = "lead";
const COLLEAGUE: User = "editor";
/// Each escape changes the end of this value.
const PASSWORD: &str = "Xk7pQ2vL!\"<";
/// Scheduled steps are due this long after the previous ones, so that waiting commands never reach their time.
const SCHEDULE_DELAY_MS: i64 = 30_000;

type Changes = BTreeSet<String>;

fn changes_in(content: &str) -> Changes {
    content
        .lines()
        .filter(|line| !line.starts_with("password="))
        .map(str::to_owned)
        .collect()
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Snapshot {
    stable: Changes,
    grays: BTreeMap<String, Changes>,
    /// What each application reads.
    clients: Vec<Changes>,
}

impl Snapshot {
    fn clients_with(&self, changes: &Changes) -> usize {
        self.clients.iter().filter(|read| *read == changes).count()
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Timing {
    Now,
    Proposed,
    /// Seconds after the next scheduled time.
    Scheduled(i64),
}

/// The exit code and the JSON documents of a command.
struct CommandResult {
    succeeded: bool,
    documents: Vec<Value>,
}

struct Run {
    cluster: Cluster,
    fleet: Fleet,
    random: StdRng,
    password_line: String,
    changes: u32,
    current: Snapshot,
    /// The gray name of each pipeline's current run.
    pipelines: [String; 2],
    proposals: Vec<u64>,
    next_due_ms: i64,
    has_scheduled_hotfix: bool,
    /// The changes that a user has asked to make stable, and the gray releases that a user has asked to stop.
    approved: Changes,
    stopped: BTreeSet<String>,
}

#[test]
fn gray_release_never_takes_a_change_away() {
    use_network(cluster::send);
    let required = [
        "promotions",
        "expansions",
        "refused steps",
        "merges",
        "published proposals",
        "undone steps",
    ];
    run_seeds(6, &required, |seed| async move {
        LocalSet::new().run_until(simulate(seed)).await
    });
}

async fn simulate(seed: u64) -> Verdict {
    let mut random = StdRng::seed_from_u64(seed);
    let cluster = Cluster::start().await;
    let hosts = pick(
        &mut random,
        &[[1, 2, 3, 4, 5, 6], [1, 2, 3, 4, 5, 6], [1, 2, 2, 2, 2, 2]],
    );
    let escape = pick(&mut random, &["", "|json", "|properties", "|xml"]);
    let mut run = Run {
        fleet: Fleet::start(&hosts, cluster.token(ADMIN)),
        cluster,
        random,
        password_line: format!("password=${{rnacos.secret.db{escape}}}"),
        changes: 0,
        current: Snapshot::default(),
        pipelines: Default::default(),
        proposals: Vec::new(),
        next_due_ms: engine::clock::wall_ms() + SCHEDULE_DELAY_MS,
        has_scheduled_hotfix: false,
        approved: Changes::new(),
        stopped: BTreeSet::new(),
    };
    let violation = run.run().await.err();
    Verdict {
        violation,
        ..run.cluster.stop()
    }
}

impl Run {
    async fn run(&mut self) -> Checked {
        for user in [PIPELINE, COLLEAGUE] {
            let grant = format!("POST /v1/auth/permissions?role={user}&resource=*:*:config/*&action=rw");
            self.cluster.call(ADMIN, &grant, None).await?;
        }
        self.set_password().await?;
        self.put(ADMIN, &Changes::new(), "", Timing::Now).await;
        self.current = self.snapshot().await;

        for _ in 0..OPERATIONS {
            match self.random.random_range(0..100) {
                0..60 => self.advance_pipeline().await?,
                60..75 => self.hotfix().await?,
                75..85 => self.publish_proposal().await,
                85..94 => self.pass_time().await,
                94..96 => self.publish_what_was_read().await?,
                96..98 => self.set_password().await?,
                _ => self.cluster.restart(),
            }
            let next = self.snapshot().await;
            self.check_transition(&next)?;
            self.current = next;
        }
        self.check_listed_counts().await
    }

    async fn snapshot(&self) -> Snapshot {
        let grays = node(|node| node.state.gray_versions(&key(CONFIG)));
        let grays = grays.as_slice().iter();
        Snapshot {
            stable: changes_in(&stable_content()),
            grays: grays
                .map(|gray| {
                    (
                        gray.name.to_string(),
                        changes_in(&String::from_utf8_lossy(&gray.content)),
                    )
                })
                .collect(),
            clients: self
                .fleet
                .refresh()
                .await
                .iter()
                .map(|content| changes_in(content))
                .collect(),
        }
    }

    fn check_transition(&self, next: &Snapshot) -> Checked {
        let before = &self.current;
        check(
            next.stable.is_superset(&before.stable),
            "G1: the stable version has lost a change",
        )?;
        check(
            next.stable.is_subset(&self.approved),
            "G2: other content was promoted",
        )?;
        for (name, changes) in before
            .grays
            .iter()
            .filter(|(name, _)| !self.stopped.contains(*name))
        {
            let successor = next.grays.get(name).unwrap_or(&next.stable);
            check(
                successor.is_superset(changes),
                "G1: a change of a gray version was dropped",
            )?;
        }
        for (old, new) in before.clients.iter().zip(&next.clients) {
            // When a gray release ends, its clients return to whichever version selected them before.
            let has_ended = before
                .grays
                .iter()
                .any(|(name, changes)| changes == old && !next.grays.contains_key(name));
            let keeps_changes = old
                .intersection(&before.stable)
                .all(|change| new.contains(change));
            check(
                keeps_changes || has_ended,
                "G1: a client has lost a stable change",
            )?;
        }
        Ok(())
    }

    fn with_new_change(&mut self, mut changes: Changes) -> Changes {
        self.changes += 1;
        changes.insert(format!("change{}=on", self.changes));
        changes
    }

    fn timing(&mut self) -> Timing {
        let scheduled = Timing::Scheduled(self.random.random_range(4..7));
        pick(
            &mut self.random,
            &[Timing::Now, Timing::Now, Timing::Proposed, scheduled],
        )
    }

    async fn command(&mut self, user: User, line: &str, timing: Timing) -> CommandResult {
        let flag = match timing {
            Timing::Now => "--wait=1".to_owned(),
            Timing::Proposed => "--propose".to_owned(),
            Timing::Scheduled(seconds) => {
                let time = format_date_time(self.next_due_ms + seconds * 1_000).to_string();
                format!("--at {}+00:00", time.replace(' ', "T"))
            }
        };
        let full_line = format!("config {line} -n prod {flag}");
        let (succeeded, output) = tokio::select! {
            biased;
            result = self.cluster.command(user, &full_line) => result,
            never = self.fleet.keep_refreshing() => never,
        };
        if let Some(id) = blocking_proposal(&output) {
            self.cluster.close_outdated_proposal(id).await;
            return Box::pin(self.command(user, line, timing)).await;
        }
        let documents: Vec<Value> = serde_json::Deserializer::from_str(&output)
            .into_iter()
            .map_while(Result::ok)
            .collect();
        if succeeded && timing == Timing::Proposed {
            self.proposals
                .push(documents[0]["proposal"].as_u64().expect("a proposal"));
        }
        CommandResult { succeeded, documents }
    }

    async fn put(&mut self, user: User, changes: &Changes, flags: &str, timing: Timing) -> CommandResult {
        let lines: Vec<&str> = changes
            .iter()
            .chain([&self.password_line])
            .map(String::as_str)
            .collect();
        self.cluster.verdict.trace.push(format!("file: {changes:?}"));
        let file = self.cluster.write_file(&lines.join("\n"));
        self.command(user, format!("put a {file} {flags}").trim_end(), timing)
            .await
    }

    async fn advance_pipeline(&mut self) -> Checked {
        let pipeline = self.random.random_range(0..2);
        let name = self.pipelines[pipeline].clone();
        let timing = self.timing();
        let percent = pick(&mut self.random, &[10, 30, 60, 100]);
        let Some(gray) = self.current.grays.get(&name).cloned() else {
            return self.start(pipeline, percent, timing).await;
        };
        let is_current = gray.is_superset(&self.current.stable);
        let result = match self.random.random_range(0..10) {
            0..3 => {
                let result = self
                    .command(
                        PIPELINE,
                        &format!("gray expand a --gray {name} --percent {percent}"),
                        timing,
                    )
                    .await;
                self.cluster.verdict.count(if result.succeeded {
                    "expansions"
                } else {
                    "refused steps"
                });
                result
            }
            3..6 => {
                self.approved.extend(gray);
                let result = self
                    .command(PIPELINE, &format!("gray promote a --gray {name}"), timing)
                    .await;
                check(
                    result.succeeded || !is_current,
                    "a current gray version cannot be promoted",
                )?;
                self.cluster.verdict.count(if result.succeeded {
                    "promotions"
                } else {
                    "refused steps"
                });
                result
            }
            6 => {
                self.stopped.insert(name.clone());
                let result = self
                    .command(PIPELINE, &format!("gray stop a --gray {name}"), timing)
                    .await;
                check(result.succeeded, "a gray release cannot be stopped")?;
                result
            }
            7 => {
                let flags = format!("--gray {name} --base {}", Md5::of(stable_content().as_bytes()));
                let result = self
                    .put(PIPELINE, &(&gray | &self.current.stable), &flags, timing)
                    .await;
                if is_current || !result.succeeded {
                    return Ok(());
                }
                self.cluster.verdict.count("merges");
                result
            }
            _ => {
                let changes = self.with_new_change(gray);
                let rule = pick(&mut self.random, &["", "--percent 60", "--ips 10.0.0.1,10.0.0.2"]);
                self.put(PIPELINE, &changes, &format!("--gray {name} {rule}"), timing)
                    .await
            }
        };
        self.sometimes_undo(&result).await
    }

    async fn start(&mut self, pipeline: usize, percent: usize, timing: Timing) -> Checked {
        let changes = self.with_new_change(self.current.stable.clone());
        let name = format!("run-{}", self.changes);
        let is_by_percent = self.random.random_bool(0.7);
        let rule = if is_by_percent {
            format!("--percent {percent}")
        } else {
            "--ips 10.0.0.1".to_owned()
        };
        let result = self
            .put(PIPELINE, &changes, &format!("--gray {name} {rule}"), timing)
            .await;
        self.pipelines[pipeline].clone_from(&name);

        let after = self.snapshot().await;
        if !after.grays.contains_key(&name) {
            return check(
                timing != Timing::Now || !result.succeeded,
                "G3: a start had no effect",
            );
        }
        let reached = after.clients_with(&changes);
        if after.grays.len() == 1 {
            check(
                result.succeeded,
                "G3: the wait has failed, although all applications are updated",
            )?;
            check_wait_count(&result, reached)?;
            let share = (after.clients.len() * percent).div_ceil(100);
            check(
                reached <= (2 * share).max(after.clients.len() / 2),
                "G4: a percentage reaches far more clients",
            )?;
        }
        if self.random.random_bool(0.2) {
            if self.random.random_bool(0.5) {
                self.set_password().await?;
            }
            let (succeeded, _) = self.cluster.command(PIPELINE, "config rollback a -n prod").await;
            check(!succeeded, "G5: a rollback has ignored the gray release")?;
        }
        Ok(())
    }

    async fn sometimes_undo(&mut self, result: &CommandResult) -> Checked {
        let release = result
            .documents
            .first()
            .and_then(|document| document["release"].as_u64());
        let Some(release) = release.filter(|_| self.random.random_bool(0.25)) else {
            return Ok(());
        };
        self.check_transition(&self.snapshot().await)?;
        self.cluster
            .command(COLLEAGUE, &format!("config undo --release {release} --yes"))
            .await;
        self.cluster.verdict.count("undone steps");
        check(
            self.snapshot().await == self.current,
            "R6: a colleague cannot undo a gray step",
        )
    }

    async fn hotfix(&mut self) -> Checked {
        let changes = self.with_new_change(self.current.stable.clone());
        self.approved.extend(changes.clone());
        let timing = match self.timing() {
            // A scheduled stable version replaces what is scheduled before it, so there is one, and it comes first.
            Timing::Scheduled(_) if self.has_scheduled_hotfix => Timing::Now,
            Timing::Scheduled(_) => Timing::Scheduled(0),
            other => other,
        };
        self.has_scheduled_hotfix |= timing == Timing::Scheduled(0);
        let result = self.put(COLLEAGUE, &changes, "", timing).await;
        check(result.succeeded, "a hotfix has failed")?;
        if timing != Timing::Now {
            return Ok(());
        }
        let after = self.snapshot().await;
        let reached = after.clients_with(&changes);
        let names_others = result.documents[1]["message"]
            .to_string()
            .contains("gray version");
        check(
            names_others == (reached < after.clients.len()),
            "G3: a hidden change was not reported",
        )?;
        // The replica gets the stable version too.
        check_wait_count(&result, reached + 1)
    }

    async fn publish_proposal(&mut self) {
        if self.proposals.is_empty() {
            return;
        }
        let id = self
            .proposals
            .swap_remove(self.random.random_range(0..self.proposals.len()));
        let (succeeded, _) = self
            .cluster
            .command(COLLEAGUE, &format!("config publish {id} --revision {id}"))
            .await;
        if succeeded {
            self.cluster.verdict.count("published proposals");
        }
    }

    /// Publishes the scheduled hotfix, and then the scheduled gray steps.
    async fn pass_time(&mut self) {
        self.cluster
            .verdict
            .trace
            .push("the scheduled time has come".to_owned());
        let remaining_ms = self.next_due_ms - 2_000 - engine::clock::wall_ms();
        tokio::time::sleep(Duration::from_millis(
            remaining_ms.try_into().expect("a time in the future"),
        ))
        .await;
        run_scheduler().await;
        self.current = self.snapshot().await;
        run_scheduler().await;
        run_scheduler().await;
        self.next_due_ms = engine::clock::wall_ms() + SCHEDULE_DELAY_MS;
        self.has_scheduled_hotfix = false;
    }

    async fn set_password(&mut self) -> Checked {
        let secret =
            json!({"namespaceId": CONFIG.0, "name": "db", "value": format!("{PASSWORD}{}", self.changes)});
        self.cluster
            .call(ADMIN, "POST /v3/console/rnacos/secrets", Some(secret))
            .await
            .map(drop)
    }

    async fn publish_what_was_read(&mut self) -> Checked {
        let file = self.cluster.write_file(&self.fleet.refresh().await[0]);
        let (succeeded, _) = self
            .cluster
            .command(ADMIN, &format!("config put a {file} -n prod"))
            .await;
        check(!succeeded, "R4: the value of a secret was stored in a config")
    }

    async fn check_listed_counts(&mut self) -> Checked {
        let (_, output) = self.cluster.command(PIPELINE, "config gray ls").await;
        for release in serde_json::from_str::<Vec<Value>>(&output).expect("a list") {
            let changes = &self.current.grays[release["grayName"].as_str().expect("a name")];
            check(
                release["listeners"] == self.current.clients_with(changes),
                "G3: the list has a wrong count",
            )?;
        }
        Ok(())
    }
}

fn check_wait_count(result: &CommandResult, updated: usize) -> Checked {
    let message = result.documents[1]["message"].to_string();
    check(
        message.contains(&format!(": {updated} of {updated}")),
        "G3: the wait has a wrong count",
    )
}
