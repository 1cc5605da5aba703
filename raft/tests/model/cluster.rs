//! The state of a cluster, and the states that can follow it.

use std::collections::VecDeque;

use raft::{Body, Boot, Config, Message, NodeId};

use super::bounds::Bounds;
use super::catalog::{Catalog, MessageId, NodeStateId, Transition};
use super::event::{Budget, Event};
use super::invariants::{History, Step, Violation};
use super::network::InFlight;
use super::node::{Environment, Node};
use crate::common::disk::Disk;
use crate::common::members::{member, voters};

/// The largest number of nodes that a profile may have.
const NODES_MAX: usize = 5;

/// Everything that determines what can happen next, and whether it violates a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ClusterState {
    nodes: [NodeStateId; NODES_MAX],
    in_flight: InFlight,
    budget: Budget,
    history: History,
}

impl ClusterState {
    pub(crate) fn node(&self, id: NodeId) -> NodeStateId {
        self.nodes[id.0 as usize - 1]
    }
}

/// An event, and the node to which it happens.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Action {
    pub(crate) node: NodeId,
    pub(crate) event: Event,
}

/// The cluster of one search.
pub(crate) struct Cluster {
    bounds: Bounds,
    pub(crate) catalog: Catalog,
}

impl Cluster {
    /// Returns the cluster and its first state, in which node 1 leads and no message is in flight.
    pub(crate) fn start(bounds: Bounds, config: Config) -> (Cluster, ClusterState) {
        let nodes = elect_first_leader(&bounds, config);
        let environment = Environment {
            config,
            has_async_disks: bounds.has_async_disks,
        };
        let old_disks = nodes.iter().map(|node| node.disk.clone()).collect();
        let mut catalog = Catalog::new(environment, old_disks);

        let mut ids = [NodeStateId::default(); NODES_MAX];
        for (position, node) in nodes.into_iter().enumerate() {
            ids[position] = catalog.add_node(node);
        }
        let leader = catalog.observation(ids[0]);
        assert!(leader.is_leader(), "node 1 was not elected");
        let first = ClusterState {
            nodes: ids,
            in_flight: InFlight::default(),
            budget: bounds.budget,
            history: History::new(leader),
        };
        (Cluster { bounds, catalog }, first)
    }

    /// Everything that the bounds allow to happen next.
    pub(crate) fn actions(&self, state: &ClusterState) -> Vec<Action> {
        let mut actions = Vec::with_capacity(32);
        let mut allow = |node, event| {
            if state.budget.after(event).is_some() {
                actions.push(Action { node, event });
            }
        };
        for message in state.in_flight.messages() {
            let recipient = self.catalog.message(message).0;
            allow(recipient, Event::Deliver(message));
            allow(recipient, Event::Duplicate(message));
        }
        for node in self.bounds.node_ids() {
            if self.bounds.has_async_disks {
                allow(node, Event::CompleteDiskTask);
            }
            allow(node, Event::Timeout);
            allow(node, Event::Read(self.bounds.budget.reads - state.budget.reads));
            allow(node, Event::Restart);
            allow(node, Event::Rollback);
            allow(node, Event::Compact);
            if !self.catalog.observation(state.node(node)).is_leader() {
                continue;
            }
            allow(node, Event::Heartbeat);
            allow(node, Event::Write);
            for member in self.bounds.node_ids() {
                allow(node, Event::Remove(member));
                allow(node, Event::Transfer(member));
            }
        }
        actions
    }

    /// Adds the states to which an action can lead to `successors`. They differ in the messages that are lost.
    pub(crate) fn add_successors(
        &mut self,
        state: &ClusterState,
        action: Action,
        successors: &mut Vec<ClusterState>,
    ) -> Result<(), Violation> {
        let before = state.node(action.node);
        let Some(transition) = self.catalog.transition(before, action.event)? else {
            return Ok(());
        };
        let mut next = *state;
        next.nodes[action.node.0 as usize - 1] = transition.to;
        next.budget = state.budget.after(action.event).expect("the action is allowed");
        next.history = self.check_properties(before, action.event, &transition, &next)?;

        let earlier = state.in_flight.messages();
        let earlier: Vec<MessageId> = earlier.filter(|id| action.event != Event::Deliver(*id)).collect();
        let survivor_count = if action.event.is_continuation() {
            earlier.len()
        } else {
            self.bounds.late
        };
        for survivors in InFlight::choices(earlier, survivor_count) {
            let messages = survivors.messages().chain(transition.sent.iter().copied());
            for in_flight in InFlight::choices(messages.collect(), self.bounds.in_flight) {
                next.in_flight = in_flight;
                successors.push(next);
            }
        }
        Ok(())
    }

    /// Returns the history after an event that has led to the nodes of `next`.
    fn check_properties(
        &self,
        before: NodeStateId,
        event: Event,
        transition: &Transition,
        next: &ClusterState,
    ) -> Result<History, Violation> {
        let mut history = next.history;
        if let Event::Read(number) = event {
            history.begin_read(number);
        }
        let step = Step {
            before: self.catalog.observation(before),
            after: self.catalog.observation(transition.to),
            node: &|id| self.catalog.observation(next.node(id)),
            node_count: self.bounds.voters + self.bounds.learners,
            is_crash: event.is_crash(),
            served_reads: &transition.served_reads,
        };
        history.record(&step, &self.catalog.entries)?;
        Ok(history)
    }
}

/// Starts the nodes, and lets node 1 win an election and commit its no-op.
fn elect_first_leader(bounds: &Bounds, config: Config) -> Vec<Node> {
    let voter_ids: Vec<u64> = (1..=bounds.voters).collect();
    let mut disk = Disk {
        base_configuration: voters(&voter_ids),
        ..Disk::default()
    };
    for id in bounds.node_ids() {
        disk.base_configuration.members.insert(id, member(id.0));
    }
    let environment = Environment {
        config,
        has_async_disks: false,
    };
    let start = |id| Node::start(id, Boot(1), disk.clone(), environment);
    let mut nodes: Vec<Node> = bounds.node_ids().map(start).collect();

    // Every voter starts a pre-vote, so that all know each other's boot number. Only node 1 gets replies.
    let mut network: VecDeque<(NodeId, Message)> = VecDeque::new();
    for node in &mut nodes {
        network.extend(node.handle(Event::Timeout, &disk, environment).sent);
    }
    while let Some((to, message)) = network.pop_front() {
        let is_lost = match message.body {
            Body::PreVoteReply(_) => to != NodeId(1),
            Body::Append(_) => to.0 > bounds.voters - bounds.lagging_voters,
            _ => false,
        };
        if !is_lost {
            network.extend(nodes[to.0 as usize - 1].receive(message, environment).sent);
        }
    }
    nodes
}
