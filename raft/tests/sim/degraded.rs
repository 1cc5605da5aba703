//! Liveness under lasting faults. A quorum must commit a new write without the help of an operator.

use super::invariants::CheckResult;
use super::world::World;

impl World {
    /// Cuts off as many nodes as the cluster must tolerate, in the state that the faults have left behind.
    pub(crate) fn require_write_without_minority(&mut self) -> CheckResult {
        let count = self.nodes.len();
        let first = self.rng.next_below(count as u64) as usize;
        let mut unreachable = Vec::new();
        for candidate in (first..count).chain(0..first) {
            if self.has_intact_quorum(|at| at != candidate && !unreachable.contains(&at)) {
                unreachable.push(candidate);
                self.cut_all_links(candidate);
            }
        }
        if unreachable.is_empty() {
            return Ok(());
        }

        self.counters.writes_without_minority += 1;
        self.require_new_write("a write while a minority is unreachable")?;
        self.net.heal_links();
        Ok(())
    }

    /// Restarts the leader of a settled cluster while each sync takes two to six election timeouts.
    pub(crate) fn require_election_on_slow_disks(&mut self) -> CheckResult {
        let leader = self.leader().expect("a settled cluster has a leader");
        let healthy = self.plan.clone();
        let timeout_us = u64::from(self.plan.config.election_ticks) * self.plan.tick_us[leader];
        self.plan.sync_min_us = timeout_us * self.rng.range(2, 5);
        self.plan.sync_max_us = self.plan.sync_min_us + timeout_us;
        self.plan.client_every_us = self.plan.sync_max_us;
        self.quiet = false;

        self.counters.elections_on_slow_disks += 1;
        self.stop(leader, false)?;
        self.require_new_write("a write on slow disks")?;
        self.plan = healthy;
        self.quiet = true;
        Ok(())
    }

    /// Runs until a write that a client issues from now on has taken effect.
    fn require_new_write(&mut self, what: &str) -> CheckResult {
        let first_stamp = self.stamps;
        let has_new_write = |world: &mut World| {
            let mut stamps = first_stamp..world.stamps;
            Ok(stamps.any(|stamp| world.oracle.exactly_once.took_effect(stamp)))
        };
        self.run_unattended_until(has_new_write, what)
    }
}
