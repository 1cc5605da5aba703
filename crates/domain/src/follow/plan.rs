//! What a comparison of one service is given, and what it decides.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::link::changes;
use super::{Agreed, Note, Registered, RemovalEffect, Side};
use crate::model::{Endpoint, Md5};
use crate::naming::{Instance, OverridePatch, Sides};

/// Who has registered an instance there, by its mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Made {
    /// It has no mark.
    ByApplication,
    /// It has the mark of this cluster. An edit in the console of Nacos also gives that to the next instance at its address.
    ByUs,
    /// The follower of another cluster.
    ByAnother,
}

/// An ephemeral instance as the other registry lists it.
#[derive(Clone, Debug, PartialEq)]
pub struct Listed {
    /// IP address, port and cluster of the instance.
    pub endpoint: Endpoint,
    /// Settings of the instance, without the mark of a copy.
    pub registered: Registered,
    /// Who has registered it.
    pub made: Made,
}

/// A service as the other registry lists it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct There {
    /// Its ephemeral instances. Nacos 2 lists an address twice if the application is connected by gRPC and its copy is
    /// kept alive over HTTP.
    pub ephemeral: Vec<Listed>,
    /// Its persistent instances.
    pub persistent: BTreeMap<Endpoint, Registered>,
    /// Number of the unbroken contact during which this was read, if there was one. Within one contact, the other registry
    /// has not restarted.
    pub contact: Option<u64>,
}

impl There {
    /// Whether it has no instances.
    pub fn is_empty(&self) -> bool {
        self.ephemeral.is_empty() && self.persistent.is_empty()
    }
}

/// What holds for all services.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    /// Nothing is written there.
    pub is_read_only: bool,
    /// The side that wins if both have a persistent instance at the beginning.
    pub decides: Side,
    /// The other registry keeps what operators edit apart from what is registered, as Nacos 2 and 3 do.
    pub keeps_edits: bool,
    /// This cluster does not check persistent instances, and takes their health from there.
    pub copies_health: bool,
}

/// Both sides of a service at one time.
#[derive(Clone, Copy, Debug)]
pub struct Comparison<'a> {
    /// Time of a steady clock, ms.
    pub now_ms: u64,
    /// The other registry.
    pub there: &'a There,
    /// This cluster.
    pub here: &'a Sides,
    /// What holds for all services.
    pub rules: Rules,
}

/// What is written there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The copy of an instance that is registered here.
    Copy,
    /// An instance that its application has registered there.
    Application,
    /// A persistent instance.
    Persistent,
}

/// How it is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// As an application registers.
    Register,
    /// As an operator edits. This replaces the edit before it.
    Edit,
    /// Takes the mark of a copy and the times of beats out of an operator's edit, and leaves the rest of it.
    Unmark,
    /// As an application deregisters.
    Deregister,
}

/// A request to the other registry.
#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    /// How it is written.
    pub verb: Verb,
    /// What is written.
    pub target: Target,
    /// Where the instance is.
    pub endpoint: Endpoint,
    /// Settings of the instance, without the mark of a copy.
    pub registered: Registered,
}

/// What to do for a service, in the order of the fields. After a failure, the next comparisons plan the rest again.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// What to remember or forget of instances, in the replicated state.
    pub notes: Vec<(Target, Endpoint, Option<Note>)>,
    /// Persistent instances to register here.
    pub stored: Vec<(Endpoint, Registered)>,
    /// Changes to make here as an operator.
    pub patches: Vec<(Endpoint, OverridePatch)>,
    /// Copies here to register, or to remove at once.
    pub copies: Vec<(Endpoint, Option<Registered>)>,
    /// Copies here to remove within the limits for removals.
    pub gone: Vec<(Endpoint, RemovalEffect)>,
    /// Persistent instances to remove from this side within those limits.
    pub removed: Vec<(Side, Endpoint, RemovalEffect)>,
    /// Requests to the other registry.
    pub writes: Vec<Write>,
    /// Copies there to forget after these requests.
    pub ended: Vec<Endpoint>,
    /// Persistent instances that both sides have changed.
    pub conflicts: Vec<Endpoint>,
    /// What cannot be copied, and why.
    pub refusal: Option<&'static str>,
    /// Number of instances that applications have registered there.
    pub applications: usize,
}

impl Plan {
    /// Whether there is nothing to do.
    pub fn is_idle(&self) -> bool {
        let (refusal, applications) = (self.refusal, self.applications);
        *self
            == Plan {
                refusal,
                applications,
                ..Plan::default()
            }
    }

    pub(super) fn write(&mut self, verb: Verb, target: Target, endpoint: &Endpoint, what: &Registered) {
        self.writes.push(Write {
            verb,
            target,
            endpoint: endpoint.clone(),
            registered: what.clone(),
        });
    }

    /// Edits something that was just registered. Where edits are kept apart, this one has no metadata: they would hide
    /// those of later registrations.
    pub(super) fn edit(&mut self, rules: Rules, target: Target, endpoint: &Endpoint, what: &Registered) {
        let mut what = what.clone();
        if rules.keeps_edits {
            Arc::make_mut(&mut what.instance).metadata = Default::default();
        }
        self.write(Verb::Edit, target, endpoint, &what);
    }

    /// Changes an instance here that readers would see as `shown`.
    pub(super) fn patch(&mut self, endpoint: &Endpoint, shown: &Instance, wanted: &Instance) {
        if shown != wanted {
            let patches = changes(shown, wanted).into_iter();
            self.patches
                .extend(patches.map(|patch| (endpoint.clone(), patch)));
        }
    }
}

/// Stands for weight, `enabled` and metadata. Notes contain it, so all versions must compute the same.
pub fn instance_md5<'a>(
    weight: f64,
    enabled: bool,
    metadata: impl Iterator<Item = (&'a str, &'a str)>,
) -> Md5 {
    let mut metadata: Vec<(&str, &str)> = metadata.collect();
    metadata.sort_unstable();
    Md5::of(format!("{weight} {enabled} {metadata:?}").as_bytes())
}

pub(super) fn md5(instance: &Instance) -> Md5 {
    instance_md5(instance.weight, instance.enabled, instance.metadata.iter())
}

/// The note for an instance that is like this on both sides.
pub(super) fn agreed(instance: &Instance) -> Note {
    Note::followed(Agreed::on(md5(instance)), None)
}

/// The base for a merge when only a note is left of it, because another node has followed before. The side that has changed
/// since wins. If both have, ours does, except that what is offline on either side stays so.
pub(super) fn base_of(note: Note, here: &Arc<Instance>, there: &Arc<Instance>) -> Arc<Instance> {
    match note {
        Note::Agreed { agreed, .. } if agreed.theirs == md5(there) => Arc::clone(there),
        Note::Agreed { agreed, .. } if agreed.ours == md5(here) => Arc::clone(here),
        _ => Arc::new(Instance {
            enabled: true,
            ..(**there).clone()
        }),
    }
}
