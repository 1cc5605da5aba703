//! Merges random pairs with respelled, repeated, moved, renumbered and one-sided keys and items.
//! `tests/suites/syntax/marks` does the same with a server, and lets Spring Boot read the results.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::*;

const SEEDS: u64 = 35;
const MARKS: [&str; 3] = ["db", "routes[*].uri", "rules[*].count"];

type Fields = Vec<(&'static str, String)>;

/// The content of one namespace. Each marked value is the name of its environment and of its owner.
#[derive(Clone)]
struct Environment {
    name: &'static str,
    pool: Fields,
    db: Fields,
    /// Items with an `id` that is text.
    routes: Vec<Fields>,
    /// Items with an `id` that is a number.
    rules: Vec<Fields>,
}

/// The changes that must hold a config back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Hazard {
    Respelled,
    RepeatedInSource,
    RepeatedInTarget,
    Renumbered,
    SourceKey,
    SourceItem,
    TargetItem,
}

#[derive(Clone, Copy, Debug)]
enum Layout {
    Yaml { indent: &'static str },
    Json,
    TomlInline,
    TomlTables,
    Properties,
}

impl Environment {
    fn new(name: &'static str) -> Environment {
        let mut environment = Environment {
            name,
            pool: vec![("max-size", quoted(name))],
            db: Vec::new(),
            routes: Vec::new(),
            rules: Vec::new(),
        };
        environment.db = Vec::from(["jdbcUrl", "user", "schema"].map(|key| (key, environment.value(key))));
        environment.routes = Vec::from(["pay", "shop"].map(|id| environment.route(id)));
        for (id, owner) in [("1", "sms"), ("2", "order")] {
            let count = environment.value(owner);
            environment.rules.push(vec![
                ("id", id.to_owned()),
                ("owner", quoted(owner)),
                ("count", count),
            ]);
        }
        environment
    }

    fn value(&self, owner: &str) -> String {
        quoted(&format!("{} {owner}", self.name))
    }

    fn route(&self, id: &str) -> Fields {
        vec![("id", quoted(id)), ("owner", quoted(id)), ("uri", self.value(id))]
    }

    /// Changes that are no reason to hold a config back.
    fn edit(&mut self, random: &mut StdRng) {
        if random.random() {
            self.pool = vec![("maxSize", "1".to_owned()), ("new", "2".to_owned())];
        }
        if random.random() {
            self.db.retain(|(key, _)| *key != "schema");
        }
        if random.random() {
            self.routes[0].push(("order", "1".to_owned()));
            self.routes
                .push(vec![("id", quoted("static")), ("owner", quoted("static"))]);
        }
    }

    fn shuffle(&mut self, random: &mut StdRng) {
        self.db.shuffle(random);
        for list in [&mut self.routes, &mut self.rules] {
            list.shuffle(random);
            list.iter_mut().for_each(|item| item.shuffle(random));
        }
    }

    fn print(&self, layout: Layout) -> String {
        let join = |fields: &Fields, separator: &str, print: &dyn Fn(&str, &str) -> String| {
            Vec::from_iter(fields.iter().map(|(key, value)| print(key, value))).join(separator)
        };
        let inline = |fields: &Fields| match layout {
            Layout::Json => format!(
                "{{{}}}",
                join(fields, ", ", &|key, value| format!("\"{key}\": {value}"))
            ),
            _ => format!(
                "{{{}}}",
                join(fields, ", ", &|key, value| format!("{key} = {value}"))
            ),
        };
        let yaml = |fields, indent: &str| {
            join(fields, &format!("\n  {indent}"), &|key, value| {
                format!("{key}: {value}")
            })
        };
        let lines =
            |fields, prefix: &str| join(fields, "\n", &|key, value| format!("{prefix}{key} = {value}"));

        let mut parts = Vec::new();
        for (name, fields) in [("pool", &self.pool), ("db", &self.db)] {
            parts.push(match layout {
                Layout::Yaml { .. } => format!("{name}:\n  {}", yaml(fields, "")),
                Layout::Json => format!("\"{name}\": {}", inline(fields)),
                Layout::TomlInline => format!("{name} = {}", inline(fields)),
                Layout::TomlTables => format!("[{name}]\n{}", lines(fields, "")),
                Layout::Properties => lines(fields, &format!("{name}.")),
            });
        }
        for (name, list) in [("routes", &self.routes), ("rules", &self.rules)] {
            let items = list.iter().enumerate().map(|(index, item)| match layout {
                Layout::Yaml { indent } => format!("{indent}- {}", yaml(item, indent)),
                Layout::Json | Layout::TomlInline => inline(item),
                Layout::TomlTables => format!("[[{name}]]\n{}", lines(item, "")),
                Layout::Properties => lines(item, &format!("{name}[{index}].")),
            });
            let items = Vec::from_iter(items);
            parts.push(match layout {
                Layout::Yaml { .. } => format!("{name}:\n{}", items.join("\n")),
                Layout::Json => format!("\"{name}\": [\n{}]", items.join(",\n")),
                Layout::TomlInline => format!("{name} = [{}]", items.join(", ")),
                Layout::TomlTables | Layout::Properties => items.join("\n"),
            });
        }
        match layout {
            Layout::Json => format!("{{{}}}", parts.join(",\n")),
            _ => parts.join("\n") + "\n",
        }
    }
}

impl Hazard {
    const ALL: [Hazard; 7] = [
        Hazard::Respelled,
        Hazard::RepeatedInSource,
        Hazard::RepeatedInTarget,
        Hazard::Renumbered,
        Hazard::SourceKey,
        Hazard::SourceItem,
        Hazard::TargetItem,
    ];

    /// Returns the owners whose marked values it concerns.
    fn apply(self, source: &mut Environment, target: &mut Environment) -> &'static [&'static str] {
        match self {
            Hazard::Respelled => source.db[0].0 = "jdbc-url",
            Hazard::RepeatedInSource => source.db.push(("USER", source.value("user"))),
            Hazard::RepeatedInTarget => target.db.push(("User", target.value("user"))),
            Hazard::Renumbered => {
                source.rules[0][0].1 = "2".to_owned();
                source.rules[1][0].1 = "1".to_owned();
            }
            Hazard::SourceKey => source.db.push(("debug", source.value("debug"))),
            Hazard::SourceItem => source.routes.push(source.route("mock")),
            Hazard::TargetItem => target.routes.push(target.route("admin")),
        }
        match self {
            Hazard::Respelled => &["jdbcurl"],
            Hazard::RepeatedInSource | Hazard::RepeatedInTarget => &["user"],
            Hazard::Renumbered => &["sms", "order"],
            Hazard::SourceKey => &["debug"],
            Hazard::SourceItem => &["mock"],
            Hazard::TargetItem => &["admin"],
        }
    }
}

fn quoted(text: &str) -> String {
    format!("\"{text}\"")
}

/// The marked values by their owner: the field `owner` of their item, or the name of their field in `db`.
fn marked_values(format: Format, content: &str) -> BTreeMap<String, Vec<String>> {
    let values = Outline::parse(format, content).expect(content).values;
    let mut marked: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for value in &values {
        let owner = match value.key.path.split_once('.').expect("a field") {
            ("db", field) => field.to_lowercase().replace('-', ""),
            (item, "uri" | "count") => {
                let owner = values
                    .iter()
                    .find(|owner| *owner.key.path == format!("{item}.owner"));
                owner.expect(content).unquoted().to_owned()
            }
            _ => continue,
        };
        marked.entry(owner).or_default().push(value.text.to_string());
    }
    marked
}

fn check_pair(format: Format, layouts: &[Layout], seed: u64) {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut source = Environment::new("test");
    let mut target = Environment::new("prod");
    source.edit(random);
    let hazards = Vec::from_iter(Hazard::ALL.into_iter().filter(|_| random.random_bool(0.15)));
    let concerned = Vec::from_iter(
        hazards
            .iter()
            .flat_map(|hazard| hazard.apply(&mut source, &mut target)),
    );
    let new_pool = source.pool[0].1.clone();

    let layout = layouts[random.random_range(0..layouts.len())];
    let [source, target] = [source, target].map(|mut environment| {
        environment.shuffle(random);
        let is_yaml = format == Format::Yaml;
        environment.print(if is_yaml {
            layouts[random.random_range(0..2)]
        } else {
            layout
        })
    });
    let context = format!("seed {seed}, {hazards:?}:\n{source}\n{target}");
    let promote = |copied: &[String], kept: &[String]| {
        let confirmed = Confirmed {
            copied: &[&Marks::new(copied)],
            kept: &[&Marks::new(kept)],
        };
        let target = Some(content(Some(format), &target));
        merge(
            content(Some(format), &source),
            target,
            &Marks::new(MARKS),
            confirmed,
        )
    };
    let values_of = |merged: Merged| {
        let content = merged
            .content
            .unwrap_or_else(|_| panic!("{}\n{context}", merged.cause));
        let pool = Outline::parse(format, &content).expect(&content).values.remove(0);
        assert_eq!(*pool.text, *new_pool, "{context}");
        marked_values(format, &content)
    };
    let in_target = marked_values(format, &target);

    let unconfirmed = promote(&[], &[]);
    if hazards.is_empty() {
        assert_eq!(values_of(unconfirmed), in_target, "{context}");
        return;
    }
    assert!(unconfirmed.content.is_err(), "{context}");
    let held_keys = unconfirmed.held_keys;

    let mut expected = in_target.clone();
    expected.retain(|owner, _| !concerned.contains(&&&**owner));
    let in_source = marked_values(format, &source).into_iter();
    expected.extend(in_source.filter(|(owner, _)| concerned.contains(&&&**owner)));
    assert_eq!(values_of(promote(&held_keys, &[])), expected, "{context}");

    let kept = promote(&[], &held_keys);
    if concerned.contains(&&"user") {
        assert_eq!(kept.content, Err(HoldReason::Ambiguous), "{context}");
    } else {
        assert_eq!(values_of(kept), in_target, "{context}");
    }
}

#[test]
fn marked_values_are_kept_and_only_hazards_need_confirmation() {
    let formats: [(Format, &[Layout]); 4] = [
        (
            Format::Yaml,
            &[Layout::Yaml { indent: "" }, Layout::Yaml { indent: "  " }],
        ),
        (Format::Json, &[Layout::Json]),
        (Format::Toml, &[Layout::TomlInline, Layout::TomlTables]),
        (Format::Properties, &[Layout::Properties]),
    ];
    for (number, (format, layouts)) in (0..).zip(formats) {
        for seed in number * SEEDS..(number + 1) * SEEDS {
            check_pair(format, layouts, seed);
        }
    }
}
