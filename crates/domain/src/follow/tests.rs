//! Whole moves with the decisions of this module, by seed: applications register on either side, move, change and end,
//! while the follower is sometimes cut off and its memory moves to another node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::instances::Step;
use super::*;
use crate::model::{Endpoint, Md5, NamespaceId};
use crate::naming::Instance;

/// Instances that are kept alive over HTTP are removed after this time without beats, ms.
const EXPIRES_MS: u64 = 30_000;

/// Who has made a record there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Client {
    Http,
    Grpc,
}

#[derive(Clone, Debug)]
struct Record {
    registered: Registered,
    made: Made,
    beaten_ms: u64,
}

/// The other registry. Nacos 2 has a record for each client, other servers have one for each address.
struct Server {
    has_clients: bool,
    records: BTreeMap<(Endpoint, Client), Record>,
}

impl Server {
    fn key(&self, endpoint: &Endpoint, client: Client) -> (Endpoint, Client) {
        let client = if self.has_clients { client } else { Client::Http };
        (endpoint.clone(), client)
    }

    fn register(&mut self, now_ms: u64, endpoint: &Endpoint, client: Client, made: Made, what: &Registered) {
        let record = Record {
            registered: what.clone(),
            made,
            beaten_ms: now_ms,
        };
        self.records.insert(self.key(endpoint, client), record);
    }

    fn list(&self) -> Vec<Listed> {
        let records = self.records.iter();
        let listed = records.map(|((endpoint, _), record)| Listed {
            endpoint: endpoint.clone(),
            registered: record.registered.clone(),
            made: record.made,
        });
        listed.collect()
    }
}

#[derive(Clone, Debug)]
struct Application {
    endpoint: Endpoint,
    client: Client,
    version: f64,
    is_here: bool,
    /// When it registered there, ms.
    there_ms: Option<u64>,
}

impl Application {
    fn registered(&self) -> Registered {
        let instance = Instance {
            weight: self.version,
            metadata: [("version", self.version.to_string())].into_iter().collect(),
            ..Instance::default()
        };
        Registered {
            instance: Arc::new(instance),
            healthy: true,
        }
    }
}

struct World {
    now_ms: u64,
    server: Server,
    applications: Vec<Application>,
    copies: BTreeMap<Endpoint, Registered>,
    made: BTreeMap<Endpoint, Copy>,
    removals: Removals<Endpoint>,
    /// Time of the last complete comparison, ms.
    compared_ms: Option<u64>,
}

impl World {
    fn new(has_clients: bool, random: &mut StdRng) -> World {
        let application = |number: u16| Application {
            endpoint: Endpoint::new("10.0.0.1", 8_000 + number, ""),
            client: if random.random_bool(0.5) {
                Client::Http
            } else {
                Client::Grpc
            },
            version: 1.0,
            is_here: false,
            there_ms: None,
        };
        World {
            now_ms: 1_000,
            server: Server {
                has_clients,
                records: BTreeMap::new(),
            },
            applications: (0..12).map(application).collect(),
            copies: BTreeMap::new(),
            made: BTreeMap::new(),
            removals: Removals::default(),
            compared_ms: None,
        }
    }

    fn ours(&self) -> BTreeMap<Endpoint, Registered> {
        let here = self.applications.iter().filter(|one| one.is_here);
        here.map(|one| (one.endpoint.clone(), one.registered())).collect()
    }

    /// A second passes for the other registry and its clients.
    fn tick(&mut self) {
        self.now_ms += 1_000;
        for one in self.applications.iter().filter(|one| one.there_ms.is_some()) {
            let key = self.server.key(&one.endpoint, one.client);
            let is_known = self.server.records.get(&key);
            if is_known.is_none() && one.client == Client::Grpc {
                panic!("an application connected by gRPC never registers again: {one:?}");
            }
            if self.now_ms.is_multiple_of(5_000) || one.client == Client::Grpc {
                let made = is_known.map_or(Made::ByApplication, |record| record.made);
                let what = is_known.map_or_else(|| one.registered(), |record| record.registered.clone());
                self.server
                    .register(self.now_ms, &one.endpoint, one.client, made, &what);
            }
        }
        let now_ms = self.now_ms;
        let lives = |record: &Record| now_ms < record.beaten_ms + EXPIRES_MS;
        self.server.records.retain(|_, record| lives(record));
    }

    fn beat(&mut self) {
        for endpoint in self.made.keys() {
            let key = self.server.key(endpoint, Client::Http);
            if let Some(record) = self.server.records.get_mut(&key) {
                record.beaten_ms = self.now_ms;
            }
        }
    }

    fn compare(&mut self, confirmed: u64) {
        let (theirs, ours) = (self.server.list(), self.ours());
        let steps = Service {
            theirs: &theirs,
            ours: &ours,
            copies: &self.copies,
            changed: &BTreeMap::new(),
            made: &self.made,
        }
        .steps(self.now_ms);
        let mut gone = Vec::new();
        for step in steps {
            match step {
                Step::DeleteThere(endpoint) => {
                    let key = self.server.key(&endpoint, Client::Http);
                    let deleted = self.server.records.remove(&key);
                    let made = deleted.map(|record| record.made);
                    assert_eq!(made, Some(Made::ByUs), "only copies are deleted");
                    self.made.remove(&endpoint);
                }
                Step::Forget(endpoint) => drop(self.made.remove(&endpoint)),
                Step::CopyThere(endpoint, what) => {
                    self.server
                        .register(self.now_ms, &endpoint, Client::Http, Made::ByUs, &what);
                    let copy = Copy {
                        wrote: Some(what),
                        wrote_ms: self.now_ms,
                        listed: None,
                    };
                    self.made.insert(endpoint, copy);
                }
                Step::Settled(endpoint, listed) => {
                    let copy = self.made.entry(endpoint.clone()).or_default();
                    copy.wrote = ours.get(&endpoint).cloned();
                    copy.listed = Some(listed);
                }
                Step::CopyHere(endpoint, what) => drop(self.copies.insert(endpoint, what)),
                Step::Replaced(endpoint) => drop(self.copies.remove(&endpoint)),
                Step::Gone(endpoint) => gone.push((endpoint, RemovalEffect::LeavesOthers)),
                Step::ChangeHere(..) | Step::ChangeThere(..) | Step::Arrived(_) => {
                    panic!("no operator changes anything: {step:?}")
                }
            }
        }
        let kept = self.copies.len() - gone.len();
        for endpoint in self
            .removals
            .judge(self.now_ms, gone, kept, Some(confirmed))
            .remove
        {
            self.copies.remove(&endpoint);
        }
        self.compared_ms = Some(self.now_ms);
    }

    /// Subscribers here see everything that lives, as soon as the follower has seen it once.
    fn check(&self) {
        let ours = self.ours();
        for one in &self.applications {
            let is_copied = self
                .compared_ms
                .zip(one.there_ms)
                .is_some_and(|(compared, there)| there <= compared);
            if one.is_here || is_copied {
                let seen = ours.get(&one.endpoint).or(self.copies.get(&one.endpoint));
                assert!(
                    seen.is_some(),
                    "at {} nobody here sees {one:?}; there: {:?}",
                    self.now_ms,
                    self.server.records
                );
            }
        }
    }

    /// One of the applications registers, moves, changes or ends.
    fn happen(&mut self, random: &mut StdRng) {
        let number = random.random_range(0..self.applications.len());
        let now_ms = self.now_ms;
        let what = random.random_range(0..6);
        let one = &mut self.applications[number];
        match what {
            0 | 1 if one.there_ms.is_none() => {
                one.there_ms = Some(now_ms);
                let (endpoint, client, registered) = (one.endpoint.clone(), one.client, one.registered());
                self.server
                    .register(now_ms, &endpoint, client, Made::ByApplication, &registered);
            }
            2 | 3 => one.is_here = true,
            4 => one.is_here = false,
            5 if one.there_ms.is_some() => {
                one.there_ms = None;
                let key = self.server.key(&one.endpoint, one.client);
                self.server.records.remove(&key);
            }
            _ => {}
        }
        let one = &mut self.applications[number];
        if !one.is_here && one.there_ms.is_none() {
            one.version += 1.0;
        }
    }
}

fn run(seed: u64) {
    let mut random = StdRng::seed_from_u64(seed);
    let mut world = World::new(seed.is_multiple_of(2), &mut random);
    let mut silent_until_ms = 0;
    for _ in 0..600 {
        world.tick();
        if random.random_bool(0.3) {
            world.happen(&mut random);
        }
        if random.random_bool(0.01) {
            silent_until_ms = world.now_ms + random.random_range(1_000..20_000);
        }
        if random.random_bool(0.02) {
            // Another node goes on. It knows which copies there are, and nothing else.
            world.made.values_mut().for_each(|copy| *copy = Copy::default());
            world.removals = Removals::default();
        }
        if world.now_ms >= silent_until_ms {
            world.beat();
            world.compare(0);
        }
        world.check();
    }
    // All applications end. If copies were copied back, they would keep each other alive.
    for one in &mut world.applications {
        one.is_here = false;
        if one.there_ms.take().is_some() {
            let key = world.server.key(&one.endpoint, one.client);
            world.server.records.remove(&key);
        }
    }
    for _ in 0..60 {
        world.tick();
        world.beat();
        world.compare(u64::MAX);
    }
    let there: BTreeSet<_> = world.server.records.keys().collect();
    assert!(
        there.is_empty() && world.copies.is_empty() && world.made.is_empty(),
        "left there: {there:?}, here: {:?}",
        world.copies
    );
}

#[test]
fn nobody_misses_a_living_instance_and_no_copy_outlives_its_application() {
    for seed in 0..60 {
        let done = std::panic::catch_unwind(|| run(seed));
        assert!(done.is_ok(), "seed {seed}");
    }
}

fn weighing(weight: f64) -> Registered {
    let instance = Instance {
        weight,
        ..Instance::default()
    };
    Registered {
        instance: Arc::new(instance),
        healthy: true,
    }
}

#[test]
fn changes_by_operators_go_to_the_side_of_the_application() {
    let endpoint = Endpoint::new("10.0.0.1", 80, "");
    let one = |what: Registered| BTreeMap::from([(endpoint.clone(), what)]);
    let none = BTreeMap::new();
    let listed = |what, made| {
        [Listed {
            endpoint: endpoint.clone(),
            registered: what,
            made,
        }]
    };
    let made = BTreeMap::from([(
        endpoint.clone(),
        Copy {
            wrote: Some(weighing(1.0)),
            wrote_ms: 0,
            listed: Some(weighing(1.0)),
        },
    )]);
    let service = Service {
        theirs: &listed(weighing(5.0), Made::ByUs),
        ours: &one(weighing(1.0)),
        copies: &none,
        changed: &none,
        made: &made,
    };
    let change = Step::ChangeHere(endpoint.clone(), weighing(1.0), weighing(5.0));
    assert_eq!(service.steps(1), [change]);
    let patches = changes(&weighing(1.0), &weighing(5.0));
    assert_eq!(
        patches.iter().map(|patch| patch.weight).collect::<Vec<_>>(),
        [Some(5.0)]
    );
    // The other way round, until the other registry lists the change.
    let changed = one(weighing(7.0));
    let copies = one(weighing(1.0));
    let mut service = Service {
        theirs: &listed(weighing(1.0), Made::ByApplication),
        ours: &none,
        copies: &copies,
        changed: &changed,
        made: &BTreeMap::new(),
    };
    let change = Step::ChangeThere(endpoint.clone(), weighing(7.0));
    assert_eq!(service.steps(1), [change]);
    let arrived = listed(weighing(7.0), Made::ByApplication);
    service.theirs = &arrived;
    assert_eq!(
        service.steps(1),
        [
            Step::CopyHere(endpoint.clone(), weighing(7.0)),
            Step::Arrived(endpoint.clone())
        ]
    );
}

#[test]
fn a_lost_content_stays_known_when_the_config_changes() {
    let md5 = |byte| Md5([byte; 16]);
    let note = |both, lost| Note::Agreed {
        agreed: Agreed {
            theirs: md5(both),
            ours: md5(both),
        },
        lost,
    };
    let lost = Some(note(1, Some(md5(7))));
    assert_eq!(note(2, None).after(lost), note(2, Some(md5(7))));
    assert_eq!(note(2, Some(md5(8))).after(lost), note(2, Some(md5(8))));
    assert_eq!(note(2, None).after(Some(note(1, None))), note(2, None));
    assert_eq!(note(2, None).after(None), note(2, None));
}

#[test]
fn a_task_can_change_but_not_its_registry() {
    let task = |url: &str, decides| Task {
        url: url.into(),
        decides,
        ..Task::default()
    };
    let before = task("http://10.0.0.1:8848", Side::Theirs);
    assert_eq!(
        before.replaced_by(&task("http://10.0.0.1:8848", Side::Ours)),
        Ok(())
    );
    let other = task("http://10.0.0.2:8848", Side::Theirs);
    assert_eq!(before.replaced_by(&other), Err(FollowRefusal::Busy));
}

#[test]
fn a_task_covers_all_namespaces_or_those_that_it_names() {
    let (dev, shop) = (NamespaceId::new("dev"), NamespaceId::new("shop"));
    let mut task = Task::default();
    assert!(task.covers(&dev) && task.covers(&NamespaceId::default()));
    task.namespaces.push(shop.clone());
    assert!(task.covers(&shop) && !task.covers(&dev) && !task.covers(&NamespaceId::default()));
}

#[test]
fn copies_of_other_followers_are_left_alone() {
    let none = BTreeMap::new();
    let listed = [Listed {
        endpoint: Endpoint::new("10.0.0.1", 80, ""),
        registered: weighing(1.0),
        made: Made::ByAnother,
    }];
    let service = Service {
        theirs: &listed,
        ours: &none,
        copies: &none,
        changed: &none,
        made: &BTreeMap::new(),
    };
    assert_eq!(service.steps(1), []);
}
