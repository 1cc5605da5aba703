//! Simulates `import`, `export` and `follow` against Nacos while users change both sides and requests fail.
//!
//! | Module | Purpose |
//! |---|---|
//! | `items` | the few items and values of a run, and access to them in rnacos |
//! | `nacos` | the HTTP API of Nacos 2 |
//! | `network` | delays and faults of requests and log entries |
//! | `operator` | runs the commands, and checks their results (S4, S5) |
//! | `checker` | checks each write of a command (S1 to S3) |
//! | `later_syncs` | starts syncs after a finish, a restore or the migration of another registry (M1, M2, S7) |
//! | `world` | the state of a run |

mod checker;
mod items;
mod later_syncs;
mod nacos;
mod network;
mod operator;
mod world;

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::{JoinHandle, LocalSet, spawn_local};
use tokio::time::sleep;

use self::items::{CHANGING, Key, pick};
use self::world::{Address, World, world};
use crate::harness::{Verdict, data_directory, in_virtual_time, run_seeds, settings, start_node};
use rnacos_sync::WithMigration as _;

const STEPS: usize = 80;

#[test]
fn item_synced_through_an_alias_stays_undecided() {
    assert_seeds_pass(&[1_799_839_303, 1_801_839_817]);
}

#[test]
fn remote_edit_after_an_overridden_registration_is_kept() {
    assert_seeds_pass(&[1_800_070_353, 1_800_070_660]);
}

#[test]
fn deregistration_right_after_a_copied_override_is_kept() {
    assert_seeds_pass(&[1_800_070_285]);
}

#[test]
fn local_edit_during_the_copy_of_a_registration_is_compared_by_value() {
    assert_seeds_pass(&[1_800_101_904, 1_800_301_523]);
}

#[test]
fn copied_override_settles_the_pending_registration() {
    assert_seeds_pass(&[1_800_301_509, 1_800_301_993]);
}

#[test]
fn read_back_does_not_revert_a_concurrent_import() {
    assert_seeds_pass(&[1_800_400_716]);
}

#[test]
fn undoing_a_read_back_keeps_a_remote_change() {
    assert_seeds_pass(&[1_812_000_048, 1_813_000_919, 1_818_000_049, 1_819_000_623]);
}

#[test]
fn copied_edit_replaces_the_metadata_of_an_override() {
    assert_seeds_pass(&[1_800_301_802]);
}

#[test]
fn adopted_override_after_an_export_without_a_base_is_no_conflict() {
    assert_seeds_pass(&[1_800_400_371]);
}

#[test]
fn override_that_hides_a_copied_registration_is_a_remote_change() {
    assert_seeds_pass(&[1_803_104_298]);
}

#[test]
fn start_waits_for_a_finish_that_a_new_leader_continues() {
    assert_seeds_pass(&[1_800_121_484]);
}

#[test]
fn choice_covers_a_registration_during_the_command() {
    assert_seeds_pass(&[1_800_123_076]);
}

#[test]
fn write_of_a_running_export_without_a_base_can_conflict() {
    assert_seeds_pass(&[1_801_123_408]);
}

#[test]
fn copy_of_an_instance_that_both_sides_have_deregistered_is_deleted() {
    assert_seeds_pass(&[1_800_126_658]);
}

#[test]
fn write_of_the_sync_is_no_read_of_a_concurrent_export() {
    assert_seeds_pass(&[1_801_126_110]);
}

#[test]
fn edit_without_a_change_does_not_protect_a_registration() {
    assert_seeds_pass(&[1_801_137_507, 1_802_137_869]);
}

fn assert_seeds_pass(seeds: &[u64]) {
    crate::harness::use_network(network::send);
    for seed in seeds {
        let verdict = in_virtual_time(LocalSet::new().run_until(simulate(*seed)));
        assert_eq!(verdict.violation, None, "seed {seed}");
    }
}

#[test]
fn migration_keeps_what_users_did() {
    crate::harness::use_network(network::send);
    let required = [
        "writes to Nacos",
        "writes to rnacos",
        "deletions",
        "conflicts",
        "finished syncs",
    ];
    run_seeds(6, &required, |seed| async move {
        LocalSet::new().run_until(simulate(seed)).await
    });
}

/// An instance moves to rnacos at each moment of an import, also between its read from Nacos and its write.
#[test]
fn instance_that_moves_during_an_import_is_kept() {
    crate::harness::use_network(network::send);
    let mut has_hit_window = false;
    for delay_ms in (0..80).step_by(4) {
        let verdict = in_virtual_time(LocalSet::new().run_until(move_instance_during_import(delay_ms)));
        let trace = verdict.trace.join("\n");
        assert_eq!(verdict.violation, None, "{trace}");
        let (_, after_move) = trace
            .rsplit_once("user: rnacos Instance(2)")
            .expect("a registration");
        has_hit_window |= after_move.contains("writes to rnacos: Instance(2) = Some");
    }
    assert!(has_hit_window, "no import has merged the instance that moved");
}

async fn move_instance_during_import(delay_ms: u64) -> Verdict {
    let instance = Key::Instance(2);
    let mut random = StdRng::seed_from_u64(delay_ms);
    let (_directory, _leader) = start_world(delay_ms, &mut random).await;
    let mut edit_in_nacos_until = |exists: bool| {
        while world(|w| w.exists_in_nacos(instance)) != exists {
            world(|w| w.edit_remotely(Address::Nacos, instance, &mut random));
        }
    };
    edit_in_nacos_until(true);
    sleep(Duration::from_secs(1)).await;

    let import = spawn_local(operator::import_with_overwrite());
    sleep(Duration::from_millis(delay_ms)).await;
    edit_in_nacos_until(false);
    world(|w| w.edit_locally(instance, &mut random));
    join(import).await;
    operator::converge(&mut random).await;
    World::finish()
}

/// The sync starts again at about the moment when its finish deletes the marker.
#[test]
fn sync_that_starts_during_a_finish_keeps_its_marker() {
    crate::harness::use_network(network::send);
    // The leader notices the finish within 250 ms.
    for delay_ms in (200..260).step_by(4) {
        let verdict = in_virtual_time(LocalSet::new().run_until(start_during_finish(delay_ms)));
        assert_eq!(verdict.violation, None, "{}", verdict.trace.join("\n"));
    }
}

async fn start_during_finish(delay_ms: u64) -> Verdict {
    let mut random = StdRng::seed_from_u64(delay_ms);
    let (_directory, _leader) = start_world(delay_ms, &mut random).await;
    operator::finish_and_start_again(Duration::from_millis(delay_ms)).await;
    operator::converge(&mut random).await;
    World::finish()
}

/// Returns the data directory, and the task of the leader.
async fn start_world(seed: u64, random: &mut StdRng) -> (tempfile::TempDir, JoinHandle<()>) {
    let directory = data_directory();
    let open = [
        ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
        ("RNACOS_ENABLE_ADMIN_AUTH", "false"),
    ];
    let settings = settings(directory.path(), &open);
    let (node, requests) = start_node(settings.clone()).await;
    World::create(seed, node, settings, random);
    spawn_local(network::serve_log(requests));
    let leader = start_leader();
    sleep(Duration::from_secs(5)).await;
    (directory, leader)
}

async fn simulate(seed: u64) -> Verdict {
    let mut random = StdRng::seed_from_u64(seed);
    let (_directory, mut leader) = start_world(seed, &mut random).await;
    operator::begin(&mut random).await;
    world(|w| w.network.start_faults(&mut random));
    let mut command = spawn_local(async {});
    // Most changes of a run hit one item, so that they collide.
    let favourite = pick(&mut random, &CHANGING);
    for _ in 0..STEPS {
        let key = if random.random_bool(0.5) {
            favourite
        } else {
            pick(&mut random, &CHANGING)
        };
        let mut own = StdRng::seed_from_u64(random.random());
        match random.random_range(0..100) {
            0..30 => world(|w| w.edit_locally(key, &mut own)),
            30..58 => world(|w| w.edit_remotely(Address::Nacos, key, &mut own)),
            58..62 => world(|w| w.edit_remotely(w.other, key, &mut own)),
            62..93 if command.is_finished() => {
                join(std::mem::replace(
                    &mut command,
                    spawn_local(operator::run_any(own)),
                ))
                .await;
            }
            93..95 => world(World::cancel_command),
            95 => {
                world(|w| w.note("the leader is killed"));
                leader.abort();
                join(std::mem::replace(&mut leader, start_leader())).await;
            }
            96..98 => world(|w| w.start_outage(&mut own)),
            _ => {}
        }
        sleep(Duration::from_millis(pick(
            &mut random,
            &[0, 3, 20, 70, 200, 500, 900, 2_000],
        )))
        .await;
    }
    world(|w| w.network.heal());
    join(command).await;
    operator::converge(&mut random).await;
    World::finish()
}

fn start_leader() -> JoinHandle<()> {
    let services = world(|w| Arc::clone(&w.node.services.migration().sync_dependencies));
    tokio::spawn(rnacos_sync::follow::loops::leader::run(services))
}

async fn join(task: JoinHandle<()>) {
    assert!(
        !task.await.is_err_and(|error| error.is_panic()),
        "a task panicked"
    );
}
