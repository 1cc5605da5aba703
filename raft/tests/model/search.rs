//! The breadth-first search. It visits states in the order of their distance from the first one, so the trace of a
//! violation is a shortest one.

use std::collections::BTreeSet;
use std::fmt;

use foldhash::fast::FixedState;
use indexmap::IndexSet;
use raft::{Config, Index, Term};

use super::bounds::Bounds;
use super::cluster::{Action, Cluster, ClusterState};
use super::event::Event;
use super::invariants::Violation;
use super::milestones::Milestone;
use crate::common::describe::{describe_configuration, describe_message};

/// What a complete search has visited.
#[derive(Debug)]
pub(crate) struct Coverage {
    states: usize,
    node_states: usize,
    /// The largest number of events that is needed to reach a state.
    depth: usize,
    highest_term: Term,
    longest_log: Index,
    pub(crate) milestones: BTreeSet<Milestone>,
}

#[derive(Debug)]
pub(crate) enum Failure {
    /// An execution violates a property. The trace has one line for each of its events.
    Violated {
        violation: Violation,
        trace: Vec<String>,
    },
    /// There are more states than the bounds allow.
    Unfinished { states: usize, depth: usize },
}

/// Visits every state within the bounds.
pub(crate) fn search(bounds: &Bounds, config: Config) -> Result<Coverage, Failure> {
    let (cluster, first) = Cluster::start(*bounds, config);
    let mut search = Search {
        cluster,
        states: IndexSet::from_iter([first]),
        parents: vec![0],
    };
    let mut position = 0;
    while position < search.states.len() {
        if search.states.len() > bounds.states_max {
            let states = search.states.len();
            let depth = search.path_to(position).len() - 1;
            return Err(Failure::Unfinished { states, depth });
        }
        search.expand(position)?;
        position += 1;
    }
    Ok(search.coverage())
}

struct Search {
    cluster: Cluster,
    /// The states in the order of their discovery, which also makes this the queue.
    states: IndexSet<ClusterState, FixedState>,
    /// For each state, the position of the state from which it was first reached.
    parents: Vec<u32>,
}

impl Search {
    fn expand(&mut self, position: usize) -> Result<(), Failure> {
        let state = self.states[position];
        let mut successors = Vec::with_capacity(64);
        for action in self.cluster.actions(&state) {
            if let Err(violation) = self.cluster.add_successors(&state, action, &mut successors) {
                let trace = self.trace(position, action);
                return Err(Failure::Violated { violation, trace });
            }
        }
        for successor in successors {
            if self.states.insert(successor) {
                self.parents.push(position as u32);
            }
        }
        Ok(())
    }

    /// The states from the first one to the one at `position`.
    fn path_to(&self, position: usize) -> Vec<ClusterState> {
        let parent = |child: &usize| (*child > 0).then(|| self.parents[*child] as usize);
        let positions = std::iter::successors(Some(position), parent);
        let mut path: Vec<ClusterState> = positions.map(|position| self.states[position]).collect();
        path.reverse();
        path
    }

    /// Describes the events that lead to the state at `position`, and then the one that violates a property.
    fn trace(&mut self, position: usize, last: Action) -> Vec<String> {
        let mut lines = Vec::new();
        for pair in self.path_to(position).windows(2) {
            let action = self.action_between(&pair[0], &pair[1]);
            let event = self.describe_action(action);
            lines.push(format!("{event:<72} => {}", self.describe_node(&pair[1], action)));
        }
        lines.push(self.describe_action(last));
        lines
    }

    /// Finds an action again. Storing it with each state would need more memory.
    fn action_between(&mut self, from: &ClusterState, to: &ClusterState) -> Action {
        let actions = self.cluster.actions(from);
        let found = actions.into_iter().find(|action| {
            let mut successors = Vec::new();
            let result = self.cluster.add_successors(from, *action, &mut successors);
            result.is_ok() && successors.contains(to)
        });
        found.expect("a state is a successor of its parent")
    }

    fn describe_action(&self, Action { node, event }: Action) -> String {
        let (Event::Deliver(id) | Event::Duplicate(id)) = event else {
            return format!("node {node}: {event:?}");
        };
        let message = &self.cluster.catalog.message(id).1;
        let copy = if event == Event::Duplicate(id) {
            " (a copy)"
        } else {
            ""
        };
        format!(
            "node {node} <- {}: {}{copy}",
            message.sender.id,
            describe_message(message)
        )
    }

    fn describe_node(&self, state: &ClusterState, action: Action) -> String {
        let status = &self.cluster.catalog.observation(state.node(action.node)).status;
        let suspect = if status.suspicion.is_some() {
            ", suspect"
        } else {
            ""
        };
        format!(
            "{:?} t{}, last {} committed {}, {}{suspect}",
            status.role,
            status.term,
            status.last,
            status.committed,
            describe_configuration(&status.configuration)
        )
    }

    fn coverage(self) -> Coverage {
        let catalog = &self.cluster.catalog;
        let statuses = || catalog.observations().map(|observation| &observation.status);
        Coverage {
            states: self.states.len(),
            node_states: statuses().len(),
            depth: self.path_to(self.states.len() - 1).len() - 1,
            highest_term: statuses().map(|status| status.term).max().unwrap_or_default(),
            longest_log: statuses().map(|status| status.last).max().unwrap_or_default(),
            milestones: catalog.milestones.clone(),
        }
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} states, {} node states, depth {}, {} terms, {} entries",
            self.states, self.node_states, self.depth, self.highest_term, self.longest_log
        )
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Unfinished { states, depth } => {
                write!(
                    formatter,
                    "the search is unfinished after {states} states, at depth {depth}"
                )
            }
            Failure::Violated { violation, trace } => {
                writeln!(formatter, "{violation}, after these {} events:", trace.len())?;
                let mut lines = (1..).zip(trace);
                lines.try_for_each(|(number, line)| writeln!(formatter, "{number:>4}. {line}"))
            }
        }
    }
}
