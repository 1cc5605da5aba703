//! Releases, deploys, rolls back and promotes AI registry entries in random order. After each step, it checks what
//! the subscribers in production receive:
//!
//! | Invariant | Statement |
//! |---|---|
//! | A1 | A promotion never changes an entry that applications register in the target, unless its pattern names it |
//! | A2 | A promotion does not deliver withdrawn or replaced content again, and creates no second entry with a name |
//! | A3 | The plan names each entry that changes, and each one that stays different |
//! | A6 | A promotion delivers an address of test only if its pattern is `mcp/NAME` or `agent/NAME`, and shows it |
//! | A7 | No promotion, with any pattern, delivers a version that production has rolled back or taken offline |
//! | Labels | After a promotion of the prompt, its label does not fall back to a version that never had the label |

mod registry;
mod scenarios;
mod subscriber;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use domain::ai::version::compare;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use self::registry::{Entry, Outcome, PROD, Registry, Served, TEST};
use self::subscriber::{Sdk, Subscriber};
use crate::harness::{Verdict, pick, run_seeds};

const STEPS: usize = 40;
/// How often SDKs poll. One step happens between two polls.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

#[test]
fn promotion_leaves_production_alone() {
    let required = [
        "promotions beside running applications",
        "promoted changes",
        "withdrawals",
        "confirmed addresses",
        "promoted labels",
        "predicted conflicts",
    ];
    run_seeds(8, &required, simulate);
}

struct Run {
    registry: Registry,
    random: StdRng,
    verdict: Verdict,
    subscribers: [Subscriber; 2],
    /// The entries whose applications run in production.
    deployed: BTreeSet<Entry>,
    /// The minor number of the newest version of each entry in test.
    newest_in_test: BTreeMap<Entry, u32>,
    /// Everything that production has ever served as the latest version.
    ever_served: BTreeSet<(Entry, String)>,
    /// The versions that production has rolled back or taken offline.
    withdrawn: BTreeSet<(Entry, String)>,
    /// The texts that have had the label in test.
    ever_labelled: BTreeSet<String>,
    /// Makes each address and each text unique.
    next_port: u16,
}

async fn simulate(seed: u64) -> Verdict {
    let mut run = Run::start(seed).await;
    for _ in 0..STEPS {
        tokio::time::sleep(POLL_INTERVAL).await;
        let result = match run.step().await {
            Ok(()) => run.poll().await,
            violation => violation,
        };
        if let Err(violation) = result {
            run.verdict.violation = Some(violation);
            break;
        }
    }
    run.verdict
}

impl Run {
    async fn start(seed: u64) -> Run {
        Run {
            registry: Registry::start().await,
            random: StdRng::seed_from_u64(seed),
            verdict: Verdict::default(),
            subscribers: [Subscriber::new(Sdk::Java), Subscriber::new(Sdk::Python)],
            deployed: BTreeSet::new(),
            newest_in_test: BTreeMap::new(),
            ever_served: BTreeSet::new(),
            withdrawn: BTreeSet::new(),
            ever_labelled: BTreeSet::new(),
            next_port: 7000,
        }
    }

    async fn step(&mut self) -> Result<(), String> {
        let entry = pick(&mut self.random, &Entry::ALL);
        match self.random.random_range(0..25) {
            0..7 => {
                let minor = self.newest_in_test.entry(entry).or_default();
                *minor += 1;
                let version = format!("1.{minor}.0");
                self.release(TEST, entry, &version).await;
            }
            7..11 => self.release_in_production(entry).await,
            11..14 => self.withdraw(entry).await,
            14 => return self.promote(entry.name()).await,
            15..18 => return self.promote(&entry.qualified_name()).await,
            18..20 => self.label_prompt().await,
            _ => return self.promote("").await,
        }
        Ok(())
    }

    async fn release(&mut self, namespace: &str, entry: Entry, version: &str) {
        self.next_port += 1;
        let port = self.next_port;
        self.verdict
            .trace
            .push(format!("{namespace}: release {entry:?} {version} at {port}"));
        if self.registry.release(namespace, entry, version, port).await == Outcome::Conflict {
            self.verdict.count("predicted conflicts");
        }
    }

    /// Moves the label to the latest version of the prompt in test.
    async fn label_prompt(&mut self) {
        let Some(latest) = self.registry.served(TEST, Entry::Prompt).await else {
            return;
        };
        self.verdict.trace.push(format!("test: label {}", latest.version));
        self.registry.set_label(TEST, &latest.version).await;
        self.ever_labelled.insert(latest.content);
    }

    /// Deploys a version of test, or releases a hotfix with a new or an existing number.
    async fn release_in_production(&mut self, entry: Entry) {
        let newest = self.newest_in_test.get(&entry).copied().unwrap_or(1);
        let minor = self.random.random_range(newest.saturating_sub(1).max(1)..=newest);
        let patch = pick(&mut self.random, &[0, 0, 1]);
        let version = format!("1.{minor}.{patch}");
        self.release(PROD, entry, &version).await;
        if entry.is_application() {
            self.deployed.insert(entry);
        }
    }

    /// Rolls the latest version back, or takes it offline.
    async fn withdraw(&mut self, entry: Entry) {
        let mut versions = self.registry.online_versions(PROD, entry).await;
        let Some(latest) = self.registry.served(PROD, entry).await else {
            return;
        };
        let rolled_back = self.registry.stored_versions(PROD, entry).await.rolled_back;
        versions.retain(|version| !rolled_back.contains(version));
        versions.retain(|version| !self.withdrawn.contains(&(entry, version.clone())));
        versions.retain(|version| compare(version, &latest.version).is_lt());
        let Some(earlier) = versions.last() else {
            return;
        };
        if entry == Entry::Agent || self.random.random() {
            self.verdict
                .trace
                .push(format!("prod: roll {entry:?} back to {earlier}"));
            self.registry.set_latest(entry, earlier).await;
        } else {
            self.verdict
                .trace
                .push(format!("prod: take {entry:?} {} offline", latest.version));
            self.registry.take_offline(entry, &latest.version).await;
        }
        self.withdrawn.insert((entry, latest.version));
        self.verdict.count("withdrawals");
    }

    async fn promote(&mut self, pattern: &str) -> Result<(), String> {
        let mut before = BTreeMap::new();
        for entry in Entry::ALL {
            before.insert(entry, self.registry.served(PROD, entry).await);
        }
        let cards = self.registry.stored_versions(PROD, Entry::Agent).await.online;
        let plan = self.registry.promote(pattern).await;
        self.verdict.trace.push(format!("promote {pattern}\n{plan}"));

        let has_new_card = self.registry.stored_versions(PROD, Entry::Agent).await.online != cards;
        if has_new_card && pattern != Entry::Agent.qualified_name() {
            return Err("A6: an agent card is copied without confirmation".to_owned());
        }
        let names = self.registry.mcp_server_names(PROD).await;
        if BTreeSet::from_iter(&names).len() < names.len() {
            return Err(format!(
                "A2: production has two MCP servers with one name: {names:?}"
            ));
        }
        for (entry, before) in before {
            let after = self.registry.served(PROD, entry).await;
            let is_selected = pattern == entry.name() || pattern == entry.qualified_name();
            if !is_selected || entry == Entry::Prompt {
                self.check_protection(entry, before.as_ref(), after.as_ref())?;
            }
            if let Some(delivered) = after.as_ref().filter(|_| before != after) {
                self.check_delivery(entry, delivered, pattern, &plan).await?;
            }
            if pattern.is_empty() || is_selected {
                self.check_plan(entry, &plan, before != after, after.as_ref())
                    .await?;
            }
        }
        Ok(())
    }

    fn check_protection(
        &mut self,
        entry: Entry,
        before: Option<&Served>,
        after: Option<&Served>,
    ) -> Result<(), String> {
        if self.deployed.contains(&entry) {
            self.verdict.count("promotions beside running applications");
            if before != after {
                return Err(format!("A1: {entry:?} has changed from {before:?} to {after:?}"));
            }
        }
        if let Some(after) = after.filter(|after| Some(*after) != before) {
            self.verdict.count("promoted changes");
            if self.ever_served.contains(&(entry, after.content.clone())) {
                return Err(format!("A2: {entry:?} is delivered again as {after:?}"));
            }
        }
        Ok(())
    }

    /// Checks the version that clients get because of a promotion.
    async fn check_delivery(
        &mut self,
        entry: Entry,
        delivered: &Served,
        pattern: &str,
        plan: &str,
    ) -> Result<(), String> {
        if self.withdrawn.contains(&(entry, delivered.version.clone())) {
            return Err(format!(
                "A7: the withdrawn {entry:?} is delivered as {delivered:?}"
            ));
        }

        match entry {
            Entry::RegisteredServer | Entry::Agent => {}
            Entry::FixedServer if pattern != entry.qualified_name() => {
                return Err(format!(
                    "A6: {entry:?} is delivered as {delivered:?} without confirmation"
                ));
            }
            Entry::FixedServer => {
                let response = self.registry.query(PROD, entry).await.unwrap_or_default();
                let address = format!("10.0.0.1:{}", response["directEndpoint"]["port"]);
                if !plan.contains(&address) {
                    return Err(format!("A6: the plan does not show {address}"));
                }
                self.verdict.count("confirmed addresses");
            }
            Entry::Prompt if self.ever_labelled.is_empty() => {}
            Entry::Prompt => {
                let labelled = self.registry.labelled_prompt(PROD).await;
                if let Some(wrong) = labelled.filter(|served| !self.ever_labelled.contains(&served.content)) {
                    return Err(format!("labels: the label selects {wrong:?}"));
                }
                self.verdict.count("promoted labels");
            }
        }
        Ok(())
    }

    async fn check_plan(
        &self,
        entry: Entry,
        plan: &str,
        has_changed: bool,
        after: Option<&Served>,
    ) -> Result<(), String> {
        let names = |texts: [&str; 2]| {
            let is_config = |line: &str| line.split(' ').nth(1).is_some_and(|name| name.contains('/'));
            let mut lines = plan.lines().filter(|line| !is_config(line));
            lines.any(|line| texts.iter().all(|text| line.contains(text)))
        };
        // A promoted version of an application is marked as the latest, but is served only once it runs.
        let marked = self.registry.stored_versions(PROD, entry).await.latest;
        let version = marked
            .as_deref()
            .or(after.map(|served| served.version.as_str()))
            .unwrap_or_default();
        if has_changed && !names([entry.name(), version]) {
            return Err(format!(
                "A3: the plan does not name version {version} of {entry:?}"
            ));
        }
        let Some(source) = self.registry.served(TEST, entry).await else {
            return Ok(());
        };
        let is_promoted = after.is_some_and(|after| match entry {
            Entry::Prompt | Entry::FixedServer => after.content == source.content,
            Entry::RegisteredServer | Entry::Agent => version == source.version,
        });
        if !is_promoted && !names([entry.name(), "not copied"]) {
            return Err(format!("A3: the plan does not say that it holds back {entry:?}"));
        }
        Ok(())
    }

    /// Checks that the subscribers of each MCP server have what a query returns.
    async fn poll(&mut self) -> Result<(), String> {
        for entry in Entry::ALL {
            let Some(response) = self.registry.query(PROD, entry).await else {
                continue;
            };
            let served = Served::parse(entry, &response);
            self.ever_served.insert((entry, served.content.clone()));
            if !entry.is_mcp_server() {
                continue;
            }
            for subscriber in &mut self.subscribers {
                let received = subscriber.poll(entry, &response);
                if *received != served {
                    return Err(format!(
                        "a subscriber of {entry:?} keeps {received:?} instead of {served:?}"
                    ));
                }
            }
        }
        Ok(())
    }
}
