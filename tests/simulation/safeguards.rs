//! Simulates the incidents of a migration, in a random order, and checks S6 to S9.
//!
//! The remote registry is a second rnacos, so that it can send notifications, be restored, and be replicated.
//! `migration` covers the behavior of Nacos, concurrent commands and network faults.

mod incidents;
mod sites;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::LocalSet;

use self::incidents::Run;
use crate::harness::{Verdict, run_listed_seeds};

const INCIDENTS_PER_SEED: usize = 4;
/// Together, these have each incident on both sides, with and without notifications, and with each of its choices.
const DEFAULT_SEEDS: [u64; 6] = [5, 7, 11, 29, 90, 96];

#[test]
fn sync_stops_when_it_knows_too_little() {
    sites::install_network();
    run_listed_seeds(&DEFAULT_SEEDS, &incidents::ALL, |seed| async move {
        LocalSet::new().run_until(simulate(seed)).await
    });
}

async fn simulate(seed: u64) -> Verdict {
    let mut random = StdRng::seed_from_u64(seed);
    sites::start(random.random()).await;
    let mut run = Run::new(random);
    let result = async {
        run.begin().await?;
        for _ in 0..INCIDENTS_PER_SEED {
            run.any_incident().await?;
        }
        run.finish().await
    };
    run.verdict.violation = result.await.err();
    sites::stop();
    run.verdict
}
