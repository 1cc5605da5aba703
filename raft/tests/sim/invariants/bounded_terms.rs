//! A node increments its term only if a majority would vote for it, or the leader requested it (Raft thesis §9.6). So a
//! node that cannot send or cannot receive messages cannot inflate terms and depose a leader.

use raft::{Configuration, Term};

use super::no_vote_after_data_loss::VoteGrants;
use super::{CheckResult, MemberRegistry, MemberUid, Violation};

/// Checks that a pre-vote or a leadership transfer justifies a campaign in `term`. `asked` is the term in which a
/// leader's `TimeoutNow` told the node to campaign.
pub(crate) fn check_campaign(
    roll: &MemberRegistry,
    configuration: &Configuration,
    uid: MemberUid,
    term: Term,
    pre_grants: VoteGrants,
    asked: Option<Term>,
) -> CheckResult {
    if asked == Some(term) || roll.is_quorum(configuration, pre_grants.voters_in_term(term) | uid.bit()) {
        return Ok(());
    }
    let text = format!(
        "member #{} campaigns in term {term} with the pre-votes {:#b}",
        uid.0,
        pre_grants.voters_in_term(term)
    );
    Err(Violation::new("bounded_terms", text))
}
