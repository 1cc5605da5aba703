//! A member whose wall clock is hours ahead of its saved clocks.

use super::*;
use domain::distro::REREGISTRATION_WAIT_MS;

const OFFSET_MS: u64 = 8 * 3_600_000;
const TOLERANCE_MS: u64 = 60_000;

/// Opens a member of three that has last saved its clocks at the returned time.
fn open_hours_later(dir: &std::path::Path) -> (Arc<Discovery>, u64) {
    let saved_ms = u64::try_from(crate::clock::wall_ms()).unwrap() - OFFSET_MS;
    let saved = Watermark {
        reserved: saved_ms,
        in_use: true,
        ahead_ms: 0,
    };
    WatermarkFile::in_directory(dir).store(saved).unwrap();
    (open_one_of_three(dir), saved_ms)
}

fn open_one_of_three(dir: &std::path::Path) -> Arc<Discovery> {
    let node = open_member(dir, 1, Box::new(|| Ok(Vec::new())));
    node.set_members((1..=3).collect());
    node
}

fn assert_clocks_read(node: &Discovery, expected_ms: u64) {
    let times = node.with_registry(|registry, now_ms| registry.logical_times(now_ms));
    assert!(times.lists.0.abs_diff(expected_ms) < TOLERANCE_MS, "{times:?}");
    assert!(times.records.0.abs_diff(expected_ms) < TOLERANCE_MS, "{times:?}");
}

async fn outlast_start(node: &Arc<Discovery>) {
    let running = tokio::spawn(Arc::clone(node).run());
    tokio::time::sleep(Duration::from_millis(REREGISTRATION_WAIT_MS + 1_000)).await;
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn time_of_the_majority_replaces_a_wrong_clock() {
    let dir = tempfile::tempdir().unwrap();
    let (first, saved_ms) = open_hours_later(dir.path());
    assert_clocks_read(&first, saved_ms);
    drop(first);

    let second = open_one_of_three(dir.path());
    assert_clocks_read(&second, saved_ms);
    let majority_ms = saved_ms + 3_600_000;
    second.confirm_wall_clock(majority_ms.try_into().unwrap());
    outlast_start(&second).await;
    assert_clocks_read(&second, majority_ms);
}

#[tokio::test(start_paused = true)]
async fn member_without_peers_trusts_its_clock_before_it_serves() {
    let dir = tempfile::tempdir().unwrap();
    let (node, saved_ms) = open_hours_later(dir.path());
    outlast_start(&node).await;
    assert_eq!(node.readiness(), Readiness::Ready);
    assert_clocks_read(&node, saved_ms + OFFSET_MS);
}
