//! Election Safety (Raft paper, figure 3; §5.2): at most one leader per term.

use raft::Term;

use super::{CheckResult, IntegerMap, MemberUid, Violation};

#[derive(Debug, Default)]
pub(crate) struct ElectionSafety {
    leaders: IntegerMap<u64, MemberUid>,
}

impl ElectionSafety {
    /// Records that a node is the leader of a term, or sends messages as its leader.
    pub(crate) fn record_leader(&mut self, uid: MemberUid, term: Term) -> CheckResult {
        let leader = *self.leaders.entry(term.0).or_insert(uid);
        if leader != uid {
            let text = format!(
                "term {term} has two leaders: member #{} and member #{}",
                leader.0, uid.0
            );
            return Err(Violation::new("election_safety", text));
        }
        Ok(())
    }
}
