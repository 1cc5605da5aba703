//! To an SDK, a child namespace looks exactly like a plain namespace that holds the effective data. Three nodes get random
//! writes, gray steps, rotations, registrations and changes of links, and they restart and lag.
//!
//! | Invariant | Statement |
//! |---|---|
//! | P1 | A read returns the effective version, with the response that its source would give |
//! | P2 | A listener gets each change of the effective version, and never a version that was not effective |
//! | P3 | A reader without the grants for a secret gets no value, and cannot confirm a guess |
//! | P4 | A node that knows that it is behind serves no inherited config from its own state |
//! | P5 | A query returns the list of the nearest namespace with an instance, also on a starting node |
//! | P6 | A subscriber that drops lists with old timestamps follows each change, and gets no list of another namespace |
//! | P7 | Service names are the sorted union, paged and counted as one list |
//! | P8 | Exactly the links that would create a cycle or a chain of four namespaces are rejected |
//!
//! | Module | Purpose |
//! |---|---|
//! | `model` | the stored data, and the effective data of each namespace |
//! | `cluster` | the nodes, their log and their network |
//! | `client` | the requests of SDKs, over gRPC and HTTP |
//! | `application` | what an SDK caches (P2, P6) |
//! | `operations` | the writes (P8) |
//! | `reads` | checks of single responses (P1, P3, P5, P7) |
//! | `faults` | restarts and lag (P4, P5) |

mod application;
mod client;
mod cluster;
mod faults;
mod model;
mod operations;
mod reads;

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::LocalSet;
use tokio::time::{Instant, sleep};

use self::application::Application;
use self::client::{Client, Profile, Protocol};
use self::cluster::{Cluster, NODES};
use self::model::{Audience, CHILD, Model, Namespace, PARENT, User};
use crate::harness::{Verdict, run_seeds};

/// Each round has up to three operations in the same millisecond, or a fault.
const ROUNDS: usize = 16;
/// Time within which applications must get a change. SDKs would repair a missed notification only after minutes.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(3);
const DELIVERY_CHECK_INTERVAL: Duration = Duration::from_millis(60);

const JAVA: Protocol = Protocol::Grpc("Nacos-Java-Client:v2.5.1");
const GO: Protocol = Protocol::Grpc("Nacos-Go-Client:v2.3.5");

const fn profile(protocol: Protocol, namespace: Namespace, user: User, audience: Audience) -> Profile {
    Profile {
        protocol,
        namespace,
        user,
        audience,
        clusters: "",
    }
}

const APPLICATIONS: [Profile; 6] = [
    profile(JAVA, CHILD, User::Developer, Audience::Everybody),
    profile(GO, CHILD, User::Service, Audience::Beta),
    Profile {
        clusters: "east",
        ..profile(GO, CHILD, User::Service, Audience::Tagged)
    },
    profile(Protocol::Http, CHILD, User::Service, Audience::Everybody),
    profile(GO, PARENT, User::Service, Audience::Everybody),
    profile(JAVA, "common", User::Service, Audience::Beta),
];

/// The error describes a violated invariant.
type Checked<T = ()> = Result<T, String>;

struct Run {
    cluster: Cluster,
    model: Model,
    /// The states before each operation that some applications may not have seen yet.
    recent: Vec<Model>,
    applications: Vec<Application>,
    /// Each registers the instances of one host.
    providers: Vec<Client>,
    uses_links: bool,
    random: StdRng,
}

#[test]
fn child_looks_like_a_plain_namespace_with_the_effective_data() {
    let required = [
        "inherited reads",
        "inherited gray versions",
        "inherited secrets",
        "guesses",
        "inherited lists",
        "releases to all clients",
        "rotations",
        "links",
        "rejected links",
        "ended links",
        "relayed reads",
        "rejected stale reads",
        "rejected lists of a starting node",
    ];
    run_seeds(8, &required, |seed| simulate(seed, true));
}

/// With this seed, a node stops just after a provider has left it, and the provider then deregisters.
#[test]
fn moved_provider_leaves_although_its_old_node_has_stopped() {
    let verdict = crate::harness::in_virtual_time(simulate(134, true));
    assert_eq!(verdict.violation, None);
}

/// The control: the checks demand nothing of a child that a plain namespace does not do.
#[test]
fn plain_namespaces_pass_the_same_checks() {
    run_seeds(5, &[], |seed| simulate(seed, false));
}

/// Optimized builds contain no injected bugs.
#[cfg(debug_assertions)]
mod injected_bugs {
    use domain::injected_bugs::{SIMULATED_BUG, ServerBug};

    use crate::harness::in_virtual_time;

    const SEEDS_MAX: u64 = 60;

    fn assert_detected(bug: ServerBug, invariant: &str) {
        SIMULATED_BUG.set(Some(bug));
        let violation =
            (0..SEEDS_MAX).find_map(|seed| in_virtual_time(super::simulate(seed, true)).violation);
        SIMULATED_BUG.set(None);

        let violation = violation.expect("a seed detects the bug");
        assert!(violation.starts_with(invariant), "{violation}");
    }

    #[test]
    fn stale_node_that_inherits_is_detected() {
        assert_detected(ServerBug::StaleNodeInherits, "P4");
    }

    #[test]
    fn missing_notification_of_a_child_is_detected() {
        assert_detected(ServerBug::ChildListenersNotNotified, "P2");
    }

    #[test]
    fn permission_check_on_the_requested_key_is_detected() {
        assert_detected(ServerBug::ListenChecksRequestedKey, "P3");
    }

    #[test]
    fn old_timestamp_after_a_change_of_source_is_detected() {
        assert_detected(ServerBug::SourceChangeKeepsTimestamp, "P6");
    }

    #[test]
    fn fallback_before_the_child_is_loaded_is_detected() {
        assert_detected(ServerBug::UnloadedServiceInherits, "P5");
    }
}

async fn simulate(seed: u64, uses_links: bool) -> Verdict {
    let work = async {
        let mut run = Run {
            cluster: Cluster::start().await,
            model: Model::default(),
            recent: Vec::new(),
            applications: Vec::new(),
            providers: Vec::new(),
            uses_links,
            random: StdRng::seed_from_u64(seed),
        };
        let violation = run.run().await.err();
        Verdict {
            violation,
            ..run.cluster.stop()
        }
    };
    LocalSet::new().run_until(Box::pin(work)).await
}

impl Run {
    async fn run(&mut self) -> Checked {
        self.create_initial_data().await?;
        for profile in APPLICATIONS {
            let node = self.random.random_range(0..NODES);
            let application = Application::start(&self.cluster, profile, node).await?;
            self.applications.push(application);
        }
        self.settle().await?;

        for _ in 0..ROUNDS {
            match self.random.random_range(0..32) {
                0..3 => self.restart().await?,
                3 => self.restart_isolated().await?,
                4 => self.lag_until_detected().await?,
                5..7 => self.lag_briefly().await?,
                _ => self.run_operations().await?,
            }
            self.settle().await?;
            self.check_config_read().await?;
        }
        Ok(())
    }

    /// Waits until all applications have the effective data, and a query returns it.
    async fn settle(&mut self) -> Checked {
        let deadline = Instant::now() + DELIVERY_TIMEOUT;
        let query = self.choose_query();
        loop {
            sleep(DELIVERY_CHECK_INTERVAL).await;
            self.handle_pushes().await?;
            match self.check_delivered(&query).await {
                Ok(()) => break,
                Err(violation) if Instant::now() >= deadline => return Err(violation),
                Err(_) => {}
            }
        }
        self.recent.clear();
        Ok(())
    }

    async fn handle_pushes(&mut self) -> Checked {
        self.reconnect_clients().await?;
        let states = Vec::from_iter(self.recent.iter().chain([&self.model]));
        for application in &mut self.applications {
            if self.cluster.is_running(application.client.node) {
                application.handle_pushes(&states).await?;
            }
        }
        Ok(())
    }

    async fn check_delivered(&mut self, query: &reads::Query) -> Checked {
        for application in &self.applications {
            if self.cluster.is_running(application.client.node) {
                application.check_cache(&self.model)?;
            }
        }
        self.check_query(query).await
    }

    /// Moves the gRPC clients that have lost their connection, or were asked to move.
    async fn reconnect_clients(&mut self) -> Checked {
        for number in 0..self.providers.len() {
            if self.providers[number].must_reconnect() {
                self.reconnect_provider(number).await?;
            }
        }
        for number in 0..self.applications.len() {
            if self.applications[number].client.must_reconnect() {
                let node = self.healthy_node();
                self.move_application(number, node).await?;
            }
        }
        Ok(())
    }

    async fn move_application(&mut self, number: usize, node: usize) -> Checked {
        let application = &mut self.applications[number];
        self.cluster
            .trace(format!("{:?} moves to node {node}", application.client.profile));
        application.reconnect(&self.cluster, node).await
    }

    fn healthy_node(&mut self) -> usize {
        crate::harness::pick(&mut self.random, &self.cluster.healthy_nodes())
    }
}
