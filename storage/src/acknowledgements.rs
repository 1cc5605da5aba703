//! Coalesces acknowledgements when one sync makes several appends from a leader durable.

use raft::{AppendReply, Body, Index, Message, NodeId};

/// Returns the messages in order, merging consecutive AppendEntries acknowledgements to the same leader in the same
/// term. Only the later one is kept, because its higher index implies the lower one.
pub(crate) fn coalesce_acknowledgements(
    messages: impl Iterator<Item = (NodeId, Message)>,
) -> Vec<(NodeId, Message)> {
    let mut kept: Vec<(NodeId, Message)> = Vec::new();
    for (to, message) in messages {
        let covered = kept.last_mut().filter(|(before_to, before)| {
            *before_to == to && before.sender == message.sender && before.term == message.term
        });
        match covered.map(|(_, before)| (accepted_index(before), before)) {
            Some((Some(before_matched), before)) if let Some(matched) = accepted_index(&message) => {
                if matched > before_matched {
                    *before = message;
                }
            }
            _ => kept.push((to, message)),
        }
    }
    kept
}

fn accepted_index(message: &Message) -> Option<Index> {
    match message.body {
        Body::AppendReply(AppendReply::Accepted { matched }) => Some(matched),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use raft::{Boot, EntryId, Incarnation, Sender, Term};

    use super::*;

    fn reply(term: u64, reply: AppendReply) -> Message {
        Message {
            sender: Sender {
                id: NodeId(2),
                incarnation: Incarnation(1),
                boot: Boot(1),
                suspicion: None,
                space: raft::DiskSpaceLevel::default(),
            },
            term: Term(term),
            body: Body::AppendReply(reply),
        }
    }

    fn accepted_reply(term: u64, index: u64) -> Message {
        reply(
            term,
            AppendReply::Accepted {
                matched: Index(index),
            },
        )
    }

    #[test]
    fn highest_acknowledgement_per_term_is_kept() {
        let rejected = reply(
            1,
            AppendReply::Rejected {
                previous_index: Index(9),
                hint: EntryId::default(),
            },
        );
        let sent = [
            (NodeId(1), accepted_reply(1, 5)),
            (NodeId(1), accepted_reply(1, 7)),
            (NodeId(1), accepted_reply(1, 6)),
            (NodeId(1), rejected.clone()),
            (NodeId(1), accepted_reply(1, 8)),
            (NodeId(1), accepted_reply(2, 8)),
            (NodeId(3), accepted_reply(2, 9)),
        ];
        let left = [
            (NodeId(1), accepted_reply(1, 7)),
            (NodeId(1), rejected),
            (NodeId(1), accepted_reply(1, 8)),
            (NodeId(1), accepted_reply(2, 8)),
            (NodeId(3), accepted_reply(2, 9)),
        ];
        assert_eq!(coalesce_acknowledgements(sent.into_iter()), left);
    }
}
