//! Mixes commits, pushes, pulls, hotfixes, rollbacks and promotions at random, and checks what applications read.
//!
//! A repository is pushed to the namespace `test`, each time from a fresh checkout. Promotions go from `dev` to `test`,
//! and from there to `prod`. After each step:
//!
//! - Each namespace has its own value of the environment-specific key.
//! - A push has published everything, unless that would have reverted a change that the repository has not seen. It has
//!   then published nothing.
//! - The configs that applications write are as those applications left them.
//!
//! `SEEDS` selects a seed or a range, and `PIPELINE_BINARY` another `rnacos`. The test uses only commands and routes
//! that version 0.8 has, so that version fails on an invariant.

mod site;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};

use self::site::{Environment, Files, Server, Site};

const STEPS_PER_SEED: usize = 50;
const DEFAULT_SEEDS: Range<u64> = 0..3;

const CONFIGS: [&str; 3] = ["shop/a.properties", "shop/b.properties", "dubbo/dubbo.properties"];
/// A config of the AI registry, followed by those of Dubbo.
const APPLICATION_CONFIGS: [&str; 4] = [
    "mcp-tools/7-1.0.0-mcp-tools.json",
    "mapping/com.example.Api",
    "dubbo/com.example.Api:::provider:shop",
    "0123456789abcdef0123456789abcdef/shop",
];

/// What the applications of one namespace read, by GROUP/DATA_ID.
type Served = BTreeMap<&'static str, String>;

struct Pipeline<'a> {
    site: Site<'a>,
    random: StdRng,
    /// Makes each new content unique.
    counter: u32,
    /// The files in the repository, including the hidden ones that have been committed.
    repository: Files,
    /// The configs of `test` after the previous step.
    served: Served,
    /// Every content that `test` has had.
    published: BTreeSet<String>,
    /// The configs of `test` whose latest change is no push, each with the number of that change.
    other_changes: BTreeMap<&'static str, u32>,
    /// The changes that the committed hidden files have seen.
    seen: BTreeMap<&'static str, u32>,
    /// What the applications have written.
    application_data: BTreeMap<Environment, Served>,
    last_release: Option<u64>,
}

#[test]
fn pipeline_keeps_its_invariants_for_random_seeds() {
    let number = |text: &str| text.parse::<u64>().expect("SEEDS is a number or a range");
    let seeds = std::env::var("SEEDS").map_or(DEFAULT_SEEDS, |text| match text.split_once("..") {
        Some((first, end)) => number(first)..number(end),
        None => number(&text)..number(&text) + 1,
    });
    let server = Server::start();
    for seed in seeds {
        let mut pipeline = Pipeline::new(Site::create(&server, seed), seed);
        for _ in 0..STEPS_PER_SEED {
            pipeline.step();
            pipeline.check_environments();
        }
    }
}

impl<'a> Pipeline<'a> {
    fn new(site: Site<'a>, seed: u64) -> Pipeline<'a> {
        let mut pipeline = Pipeline {
            site,
            random: StdRng::seed_from_u64(seed),
            counter: 0,
            repository: Files::new(),
            served: Served::new(),
            published: BTreeSet::new(),
            other_changes: BTreeMap::new(),
            seen: BTreeMap::new(),
            application_data: BTreeMap::new(),
            last_release: None,
        };
        for name in CONFIGS {
            let content = pipeline.new_content(Environment::Test);
            pipeline.repository.insert(name.to_owned(), content);
        }
        // The last config stays new to `prod`.
        for name in &CONFIGS[..2] {
            let content = pipeline.new_content(Environment::Prod);
            pipeline
                .site
                .publish_in_console(Environment::Prod, name, &content);
        }
        pipeline.push(false, false);
        pipeline
    }

    fn step(&mut self) {
        let name = *CONFIGS.choose(&mut self.random).expect("a config");
        match self.random.random_range(0..20) {
            0..5 => self.commit(name),
            5..11 => {
                let prune = self.random.random_bool(0.4);
                let force = self.random.random_bool(0.1);
                self.push(prune, force);
            }
            11..13 => self.pull(),
            13..15 => self.hotfix(name),
            15..17 => self.roll_back(name),
            17..19 => self.promote(name),
            _ => self.write_as_application(),
        }

        // A push has already updated `served`, so each difference is another kind of change.
        let served = self.site.read_all(Environment::Test, &CONFIGS);
        for name in CONFIGS {
            if served.get(name) != self.served.get(name) {
                self.counter += 1;
                self.other_changes.insert(name, self.counter);
            }
        }
        self.published.extend(served.values().cloned());
        self.served = served;
    }

    fn new_content(&mut self, environment: Environment) -> String {
        self.counter += 1;
        format!("db.host={}\nvalue={}\n", environment.name(), self.counter)
    }

    fn commit(&mut self, name: &'static str) {
        let file_count = CONFIGS
            .iter()
            .filter(|name| self.repository.contains_key(**name))
            .count();
        let content = match self.random.random_range(0..8) {
            0 if file_count > 1 => None,
            1 => self.published.iter().choose(&mut self.random).cloned(),
            2 | 3 if self.served.contains_key(name) => self.served.get(name).cloned(),
            _ => Some(self.new_content(Environment::Test)),
        };
        self.site.log(format!("commit {name}: {content:?}"));
        match content {
            Some(content) => self.repository.insert(name.to_owned(), content),
            None => self.repository.remove(name),
        };
    }

    fn push(&mut self, prune: bool, force: bool) {
        let mut wanted = if prune { Served::new() } else { self.served.clone() };
        let files = CONFIGS.map(|name| Some((name, self.repository.get(name)?.clone())));
        wanted.extend(files.into_iter().flatten());
        let reverts_unseen_change = self.other_changes.iter().any(|(name, change)| {
            wanted.get(name) != self.served.get(name) && self.seen.get(name) != Some(change)
        });

        let flags =
            [(prune, " --prune"), (force, " --force")].map(|(is_set, flag)| if is_set { flag } else { "" });
        let (result, _) = self
            .site
            .run_in_checkout(&self.repository, "push", &flags.concat());
        let served = self.site.read_all(Environment::Test, &CONFIGS);
        if reverts_unseen_change && !force {
            let invariant = "a push reverts no change that the repository has not seen";
            self.site.check(invariant, &served, &self.served);
            self.site.check("a conflict is reported", &result.code, &1);
            return;
        }

        self.site
            .check("a push without a conflict publishes its files", &served, &wanted);
        self.site
            .check("a push without a conflict succeeds", &result.code, &0);
        self.other_changes
            .retain(|name, _| !prune && !self.repository.contains_key(*name));
        self.last_release = result.release.or(self.last_release);
        self.served = served;
    }

    fn pull(&mut self) {
        let (_, mut files) = self.site.run_in_checkout(&self.repository, "pull", "");
        for name in CONFIGS {
            match self.repository.get(name) {
                Some(file) if !self.published.contains(file) => {
                    self.site
                        .check("a pull keeps a local change", &files.get(name), &Some(file));
                }
                Some(_) => {}
                None => self.site.check(
                    "a pull adds the missing files",
                    &files.get(name),
                    &self.served.get(name),
                ),
            }
        }

        let is_hidden = |path: &String| path.starts_with('.');
        if self.random.random_bool(0.5) {
            self.site.log("commit the pull".to_owned());
            let pulled = self.other_changes.iter();
            let pulled = pulled.filter(|(name, _)| files.get(**name) == self.served.get(*name));
            self.seen.extend(pulled);
        } else {
            self.site
                .log("commit the pull without its hidden files".to_owned());
            files.retain(|path, _| !is_hidden(path));
            files.extend(
                self.repository
                    .clone()
                    .into_iter()
                    .filter(|(path, _)| is_hidden(path)),
            );
        }
        self.repository = files;
    }

    fn hotfix(&mut self, name: &'static str) {
        let content = match self.random.random_range(0..5) {
            0 => return self.site.delete_in_console(Environment::Test, name),
            1 if self.served.contains_key(name) => self.served[name].clone(),
            _ => self.new_content(Environment::Test),
        };
        self.site.publish_in_console(Environment::Test, name, &content);
    }

    /// Either command may find nothing to revert.
    fn roll_back(&mut self, name: &'static str) {
        let (group, data_id) = name.split_once('/').expect("a full name");
        let test = self.site.namespace(Environment::Test);
        match self.last_release.take_if(|_| self.random.random_bool(0.5)) {
            Some(release) => self.site.run(&format!("config undo --release {release} --yes")),
            None => self
                .site
                .run(&format!("config rollback {data_id} -g {group} -n {test}")),
        };
    }

    fn promote(&mut self, name: &'static str) {
        let (source, target) = if self.random.random_bool(0.5) {
            let content = self.new_content(Environment::Dev);
            self.site.publish_in_console(Environment::Dev, name, &content);
            (Environment::Dev, Environment::Test)
        } else {
            (Environment::Test, Environment::Prod)
        };
        let mut expected = self.site.read_all(target, &CONFIGS);
        for (name, content) in self.site.read_all(source, &CONFIGS) {
            // A new config has no value of its own for the key, and is held back.
            if let Some(existing) = expected.get_mut(name) {
                *existing = content.replace(source.name(), target.name());
            }
        }

        let [from, to] = [source, target].map(|environment| self.site.namespace(environment));
        self.site.run(&format!("config promote {from} {to} --yes"));
        let invariant = "a promotion copies everything except the environment-specific key";
        self.site
            .check(invariant, &self.site.read_all(target, &CONFIGS), &expected);
    }

    fn write_as_application(&mut self) {
        let environment = *Environment::ALL.choose(&mut self.random).expect("an environment");
        let names = application_configs(environment);
        let name = *names.choose(&mut self.random).expect("a config");
        self.counter += 1;
        let content = format!("application-{}", self.counter);
        self.site.publish_as_application(environment, name, &content);
        self.application_data
            .entry(environment)
            .or_default()
            .insert(name, content);

        // A repository may have such files from an earlier version.
        if self.random.random_bool(0.5) {
            self.site.log(format!("commit an outdated {name}"));
            self.repository.insert(name.to_owned(), "outdated".to_owned());
        }
    }

    fn check_environments(&self) {
        for environment in Environment::ALL {
            let own_value = format!("db.host={}", environment.name());
            for content in self.site.read_all(environment, &CONFIGS).values() {
                let invariant = "each namespace has its own value of the environment-specific key";
                self.site
                    .check(invariant, &content.lines().next(), &Some(own_value.as_str()));
            }

            let written = self
                .application_data
                .get(&environment)
                .cloned()
                .unwrap_or_default();
            let served = self.site.read_all(environment, application_configs(environment));
            self.site
                .check("only applications change their own configs", &served, &written);
        }
    }
}

/// Only `test` has a config of the AI registry. A promotion copies AI entries by its own rules, which
/// `tests/simulation/promotion.rs` checks.
fn application_configs(environment: Environment) -> &'static [&'static str] {
    match environment {
        Environment::Test => &APPLICATION_CONFIGS,
        Environment::Dev | Environment::Prod => &APPLICATION_CONFIGS[1..],
    }
}
