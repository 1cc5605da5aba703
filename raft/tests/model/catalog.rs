//! Numbers every distinct node state and message, and remembers the result of each event in each node state.
//!
//! Millions of cluster states are combinations of far fewer node states. So the real code runs once for each node state
//! and event, and a cluster state is only a few numbers.

use std::collections::{BTreeSet, HashMap};
use std::fmt::Debug;
use std::hash::{DefaultHasher, Hasher};
use std::num::NonZeroU16;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use foldhash::fast::FixedState;
use raft::{Boot, Index, Message, NodeId};

use super::event::Event;
use super::invariants::{EntryTree, Observation, Violation};
use super::milestones::Milestone;
use super::node::{Environment, Node, Output};
use crate::common::disk::Disk;

/// The number of a node state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct NodeStateId(u32);

/// The number of a message together with its recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct MessageId(NonZeroU16);

/// The result of an event.
#[derive(Debug)]
pub(crate) struct Transition {
    pub(crate) to: NodeStateId,
    pub(crate) sent: Vec<MessageId>,
    pub(crate) served_reads: Vec<(u8, Index)>,
}

pub(crate) struct Catalog {
    environment: Environment,
    /// The disk to which a rollback returns, for each node.
    old_disks: Vec<Disk>,
    nodes: Vec<(Node, Observation)>,
    node_ids: HashMap<u64, NodeStateId>,
    messages: Vec<(NodeId, Message)>,
    message_ids: HashMap<u64, MessageId>,
    /// `None` for an event that has no effect.
    transitions: HashMap<(NodeStateId, Event), Option<Rc<Transition>>, FixedState>,
    pub(crate) entries: EntryTree,
    /// The milestones of all transitions so far.
    pub(crate) milestones: BTreeSet<Milestone>,
}

impl Catalog {
    pub(crate) fn new(environment: Environment, old_disks: Vec<Disk>) -> Catalog {
        Catalog {
            environment,
            old_disks,
            nodes: Vec::new(),
            node_ids: HashMap::new(),
            messages: Vec::new(),
            message_ids: HashMap::new(),
            transitions: HashMap::default(),
            entries: EntryTree::default(),
            milestones: BTreeSet::new(),
        }
    }

    pub(crate) fn add_node(&mut self, node: Node) -> NodeStateId {
        *self.node_ids.entry(fingerprint(&node)).or_insert_with(|| {
            let id = NodeStateId(self.nodes.len().try_into().expect("fewer node states"));
            let observation = Observation::new(&node, &mut self.entries);
            self.nodes.push((node, observation));
            id
        })
    }

    fn add_message(&mut self, message: (NodeId, Message)) -> MessageId {
        *self.message_ids.entry(fingerprint(&message)).or_insert_with(|| {
            self.messages.push(message);
            let count = u16::try_from(self.messages.len()).expect("fewer messages");
            MessageId(count.try_into().expect("one was just added"))
        })
    }

    pub(crate) fn observation(&self, id: NodeStateId) -> &Observation {
        &self.nodes[id.0 as usize].1
    }

    pub(crate) fn observations(&self) -> impl ExactSizeIterator<Item = &Observation> {
        self.nodes.iter().map(|(_, observation)| observation)
    }

    /// The recipient and the message.
    pub(crate) fn message(&self, id: MessageId) -> &(NodeId, Message) {
        &self.messages[usize::from(id.0.get()) - 1]
    }

    /// The result of an event; `None` if it has no effect. A panic of the Raft core is a violation.
    pub(crate) fn transition(
        &mut self,
        from: NodeStateId,
        event: Event,
    ) -> Result<Option<Rc<Transition>>, Violation> {
        if let Some(known) = self.transitions.get(&(from, event)) {
            return Ok(known.clone());
        }
        let result = catch_unwind(AssertUnwindSafe(|| self.run(from, event)));
        let transition = result.map_err(|_| "the node panics; its message is printed above")?;
        let transition = transition.map(Rc::new);
        self.transitions.insert((from, event), transition.clone());
        Ok(transition)
    }

    fn run(&mut self, from: NodeStateId, event: Event) -> Option<Transition> {
        let mut node = self.nodes[from.0 as usize].0.clone();
        let old_disk = &self.old_disks[node.identity.id.0 as usize - 1];
        let Output { sent, served_reads } = match event {
            Event::Deliver(id) | Event::Duplicate(id) => {
                node.receive(self.message(id).1.clone(), self.environment)
            }
            _ => node.handle(event, old_disk, self.environment),
        };
        let has_restarted = node.identity.boot > Boot(1);
        let to = self.add_node(node);
        if to == from && sent.is_empty() && served_reads.is_empty() {
            return None;
        }

        let before = &self.nodes[from.0 as usize].1.status;
        let after = &self.nodes[to.0 as usize].1.status;
        let has_served_read = !served_reads.is_empty();
        self.milestones
            .extend(Milestone::reached(before, after, has_restarted, has_served_read));
        let sent = sent
            .into_iter()
            .map(|message| self.add_message(message))
            .collect();
        Some(Transition {
            to,
            sent,
            served_reads,
        })
    }
}

/// A 64-bit hash of all fields. With a million node states, the chance of any collision is below one in 30 million.
fn fingerprint(value: &impl Debug) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(format!("{value:?}").as_bytes());
    hasher.finish()
}
