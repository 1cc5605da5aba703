//! A model-based test of releases: three users publish, rotate, propose, schedule and undo on three configs.
//!
//! | Module | Purpose |
//! |---|---|
//! | `cluster` | the node, its API, and what applications read |
//! | `model` | what each operation may change (R1 to R4, R7) |
//! | `changes` | the operations that create a release, and their results (R5, R6) |
//! | `proposals` | approving, publishing and passing time |
//! | `gray` | a second workload: gray releases from two pipelines, checked by what each client reads (G1 to G5) |
//! | `fleet` | the listeners of that workload |
//! | `examples` | sequences that the model does not generate |

mod changes;
mod cluster;
mod examples;
mod fleet;
mod gray;
mod model;
mod proposals;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;
use tokio::task::LocalSet;

use self::cluster::{ADMIN, Cluster, node};
use self::model::{CONFIGS, Model, NAMESPACES, SECRET, USERS, User};
use crate::harness::{Verdict, in_virtual_time, pick, run_seeds, use_network};

const OPERATIONS: usize = 100;

/// The error describes a violated invariant.
type Checked<T = ()> = Result<T, String>;

fn check(holds: bool, violation: &str) -> Checked {
    if holds { Ok(()) } else { Err(violation.to_owned()) }
}

struct Run {
    cluster: Cluster,
    model: Model,
    random: StdRng,
    done: Vec<changes::Released>,
    open: Vec<proposals::Open>,
}

#[test]
fn schedule_names_what_it_replaces_behind_an_outdated_one() {
    assert_seeds_pass(&[1_798_841_736, 1_798_857_910]);
}

#[test]
fn earlier_stop_of_a_gray_release_does_not_block_a_rollback() {
    assert_seeds_pass(&[1_799_070_270, 1_799_070_433, 1_799_071_841]);
}

#[test]
fn rollback_reverts_a_promotion_in_two_requests() {
    assert_seeds_pass(&[1_799_070_794, 1_799_070_844, 1_799_071_669]);
}

#[test]
fn undo_is_not_scheduled_behind_a_gray_step() {
    assert_seeds_pass(&[1_799_071_270, 1_799_071_714]);
}

fn assert_seeds_pass(seeds: &[u64]) {
    use_network(cluster::send);
    for seed in seeds {
        let verdict = in_virtual_time(LocalSet::new().run_until(simulate(*seed)));
        assert_eq!(verdict.violation, None, "seed {seed}");
    }
}

#[test]
fn release_changes_only_what_it_names() {
    use_network(cluster::send);
    let required = [
        "rotations",
        "delayed rotations",
        "delayed changes",
        "undone rotations",
        "undone changes",
        "expansions",
        "approvals",
        "restores",
        "commands",
        "cancelled schedules",
        "expired histories",
    ];
    run_seeds(11, &required, |seed| async move {
        LocalSet::new().run_until(simulate(seed)).await
    });
}

async fn simulate(seed: u64) -> Verdict {
    let mut run = Run {
        cluster: Cluster::start().await,
        model: Model::default(),
        random: StdRng::seed_from_u64(seed),
        done: Vec::new(),
        open: Vec::new(),
    };
    for (user, names) in USERS
        .into_iter()
        .zip([&["a", "b", SECRET][..], &["a", "b"], &[SECRET]])
    {
        for name in names {
            run.toggle_permission(user, name).await;
        }
    }
    let violation = run.run().await.err();
    Verdict {
        violation,
        ..run.cluster.stop()
    }
}

impl Run {
    async fn run(&mut self) -> Checked {
        for _ in 0..OPERATIONS {
            let user = pick(&mut self.random, &[USERS[0], USERS[0], USERS[1], USERS[2]]);
            let name = pick(&mut self.random, &["a", "b", SECRET]);
            match self.random.random_range(0..200) {
                0..70 => self.edit(user).await?,
                70..100 => self.rotate(user).await?,
                100..122 => self.undo(user).await?,
                122..132 => self.run_command(user).await?,
                132..166 => self.act_on_proposal(user).await?,
                166..180 => self.pass_time().await?,
                180..182 => self.expire_history(),
                182..186 => self.delete_secret(user).await?,
                186..193 => self.change_rule().await,
                193..196 => self.toggle_permission(user, name).await,
                196..199 => self.cluster.restart(),
                _ => self.cluster.restore().await,
            }
            tokio::time::sleep(std::time::Duration::from_millis(1)).await;
            self.model.compare(&self.cluster.read_all().await)?;
            // A rotation can also lose approvals through users and rules, which only the periodic check notices.
            let outdated =
                node(|it| it.state.outdated_schedules(engine::clock::wall_ms())).expect("proposals");
            check(
                outdated.iter().all(|proposal| proposal.rotation.is_some()),
                "C3: an outdated proposal has kept its schedule",
            )?;
        }
        Ok(())
    }

    /// Removes all history rows, as after a quiet month.
    fn expire_history(&mut self) {
        self.cluster.verdict.trace.push("the history expires".to_owned());
        let trim = domain::state::Command::TrimHistory {
            before_ms: engine::clock::wall_ms() + 2 * 86_400_000,
            rows_max: 10_000,
            retained: None,
        };
        let _outcome = node(|it| it.log.execute(&trim)).expect("applied");
        self.model.previous.clear();
        self.model.latest_changes.clear();
        self.done.clear();
        self.cluster.verdict.count("expired histories");
    }

    async fn toggle_permission(&mut self, user: User, name: &'static str) {
        let grants =
            !self.model.permissions.remove(&(user, name)) && self.model.permissions.insert((user, name));
        let (kind, action) = if name == SECRET {
            ("secret", "w")
        } else {
            ("config", "rw")
        };
        let method = if grants { "POST" } else { "DELETE" };
        let line =
            format!("{method} /v1/auth/permissions?role={user}&resource=*:*:{kind}/{name}&action={action}");
        self.cluster.call(ADMIN, &line, None).await.expect("a permission");
    }

    async fn change_rule(&mut self) {
        self.model.protected = pick(
            &mut self.random,
            &[None, None, Some(CONFIGS[0]), Some(CONFIGS[1])],
        );
        let rules = self
            .model
            .protected
            .map(|(_, name)| json!({"groupName": "", "dataId": name, "approvals": 1, "approverRole": "*"}));
        let rules = String::from_iter(form_urlencoded::byte_serialize(
            json!(rules.as_slice()).to_string().as_bytes(),
        ));
        let line =
            format!("PUT /v3/console/rnacos/approvals?namespaceId=prod&emergencyReason=test&rules={rules}");
        self.cluster.call(ADMIN, &line, None).await.expect("a rule");
    }

    async fn delete_secret(&mut self, user: User) -> Checked {
        let namespace = pick(&mut self.random, &NAMESPACES);
        let line = format!("DELETE /v3/console/rnacos/secrets?namespaceId={namespace}&name={SECRET}");
        if self.cluster.call(user, &line, None).await.is_ok() {
            check(
                self.model.may(user, SECRET),
                "R4: deleted a secret without permission",
            )?;
            self.model.secrets.remove(namespace);
        }
        Ok(())
    }
}
