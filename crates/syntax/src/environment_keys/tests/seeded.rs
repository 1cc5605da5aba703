//! Merges random contents. They are printed from trees, so that the expected result needs no parser.

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::*;

/// The number of seeds for each format.
fn seed_count() -> u64 {
    std::env::var("SEEDS").map_or(100, |seeds| seeds.parse().expect("a number"))
}

#[derive(Clone, Debug)]
enum Tree {
    Scalar(&'static str),
    List(Vec<Tree>),
    Map(Vec<(&'static str, Tree)>),
}

/// Values that a parser or a printer would normalize.
fn scalars(format: Format) -> Vec<&'static str> {
    let numbers = [
        "1745623987654321153",
        "1.0",
        "1.00",
        "1",
        "\"1\"",
        "1234e56",
        "-0",
        "\"\\u0041 ,:{\"",
    ];
    let yaml = [
        "0089",
        "0x1F",
        "yes",
        "'a''b'",
        "2020-01-01",
        "|\n a\n  b",
        ">-\n a\n b",
    ];
    match format {
        Format::Yaml => [&numbers[..], &yaml].concat(),
        Format::Properties => vec!["0089", "89", "a\\:b", "密"],
        _ => numbers.to_vec(),
    }
}

fn random_tree(random: &mut StdRng, format: Format, depth: usize) -> Tree {
    let mut names = ["10", "9", "a", "b"];
    names.shuffle(random);
    let names = &names[random.random_range(0..4)..];
    match random.random_range(0..if depth > 0 { 3 } else { 1 }) {
        0 => {
            let scalars = scalars(format);
            Tree::Scalar(scalars[random.random_range(0..scalars.len())])
        }
        1 => Tree::List(
            names
                .iter()
                .map(|_| random_tree(random, format, depth - 1))
                .collect(),
        ),
        _ => Tree::Map(
            names
                .iter()
                .map(|name| (*name, random_tree(random, format, depth - 1)))
                .collect(),
        ),
    }
}

/// A tree with the same maps, but other scalars and lists, and with an additional field in some maps.
fn varied(random: &mut StdRng, format: Format, tree: &Tree) -> Tree {
    let Tree::Map(fields) = tree else {
        let items = (0..random.random_range(0..4)).map(|_| random_tree(random, format, 1));
        let items = Vec::from_iter(items);
        return if items.is_empty() {
            random_tree(random, format, 0)
        } else {
            Tree::List(items)
        };
    };
    let mut fields = Vec::from_iter(
        fields
            .iter()
            .map(|(name, field)| (*name, varied(random, format, field))),
    );
    if random.random_bool(0.5) {
        fields.push(("own", random_tree(random, format, 1)));
    }
    fields.shuffle(random);
    Tree::Map(fields)
}

fn print(format: Format, tree: &Tree, key: &str) -> String {
    let children = match tree {
        Tree::Scalar(text) if format == Format::Properties => return format!("{key}={text}"),
        Tree::Scalar(text) => return (*text).to_owned(),
        Tree::List(items) => Vec::from_iter(items.iter().map(|item| (None, item))),
        Tree::Map(fields) => Vec::from_iter(fields.iter().map(|(name, field)| (Some(*name), field))),
    };
    let nested = |text: String| text.replace('\n', "\n  ");
    let lines = children.into_iter().enumerate().map(|(index, (name, child))| {
        let child_key = match name {
            None => format!("{key}[{index}]"),
            Some(name) if key.is_empty() => name.to_owned(),
            Some(name) => format!("{key}.{name}"),
        };
        let text = print(format, child, &child_key);
        match (format, name, child) {
            (Format::Json, Some(name), _) => format!("\"{name}\": {text}"),
            (Format::Toml, Some(name), _) => format!("{name} = {text}"),
            (Format::Yaml, Some(name), Tree::Scalar(_)) => format!("{name}: {text}"),
            (Format::Yaml, Some(name), _) => nested(format!("{name}:\n{text}")),
            (Format::Yaml, None, _) => nested(format!("- {text}")),
            _ => text,
        }
    });
    let lines = Vec::from_iter(lines);
    let (open, close) = if matches!(tree, Tree::List(_)) {
        ('[', ']')
    } else {
        ('{', '}')
    };
    match format {
        Format::Json => format!("{open}{}\n{close}", nested(format!("\n{}", lines.join(",\n")))),
        Format::Toml if !key.is_empty() => format!("{open}{}{close}", lines.join(", ")),
        _ => lines.join("\n"),
    }
}

/// The content of one namespace. `db` and the URIs of the routes are marked.
#[derive(Clone)]
struct Environment {
    db: Option<Tree>,
    routes: Vec<(&'static str, Tree)>,
    rest: Tree,
}

impl Environment {
    fn random(random: &mut StdRng, format: Format, ids: &[&'static str]) -> Environment {
        let mut routes = Vec::from_iter(ids.iter().map(|id| (*id, random_tree(random, format, 0))));
        routes.shuffle(random);
        Environment {
            db: random.random_bool(0.8).then(|| random_tree(random, format, 2)),
            routes,
            rest: random_tree(random, format, 2),
        }
    }

    fn print(&self, format: Format) -> String {
        let routes = self.routes.iter();
        let routes = routes.map(|(id, uri)| Tree::Map(vec![("id", Tree::Scalar(id)), ("uri", uri.clone())]));
        let mut fields = Vec::from_iter(self.db.clone().map(|db| ("db", db)));
        fields.push(("dbs", Tree::Scalar("1")));
        fields.push(("routes", Tree::List(routes.collect())));
        fields.push(("rest", self.rest.clone()));
        print(format, &Tree::Map(fields), "") + "\n"
    }
}

/// In properties, the marked lines are separate nodes, which keep their places in the source.
fn comparable(format: Format, content: &str) -> Vec<&str> {
    let mut lines = Vec::from_iter(content.split('\n'));
    if format == Format::Properties {
        lines.sort_by_key(|line| {
            Some(*line).filter(|line| line.starts_with("db") && !line.starts_with("dbs"))
        });
    }
    lines
}

const FORMATS: [Format; 4] = [Format::Yaml, Format::Json, Format::Toml, Format::Properties];
const MARKS: [&str; 2] = ["db", "routes[*].uri"];

#[test]
fn result_has_marked_values_of_target_and_all_else_of_source() {
    for (format, seed) in FORMATS
        .into_iter()
        .flat_map(|format| (0..seed_count()).map(move |seed| (format, seed)))
    {
        let random = &mut StdRng::seed_from_u64(seed);
        let first_id = random.random_range(0..3);
        let source = Environment::random(random, format, &["1", "2", "3"][first_id..]);
        let mut target = Environment::random(random, format, &["2", "3"]);
        if let Some(db) = &source.db {
            target.db = target.db.map(|_| varied(random, format, db));
        }

        let mut expected = source.clone();
        expected.db = target.db.clone().or(expected.db);
        for (id, uri) in &mut expected.routes {
            if let Some((_, target_uri)) = target.routes.iter().find(|(target_id, _)| target_id == id) {
                *uri = target_uri.clone();
            }
        }
        let has_new_keys = first_id == 0 || (source.db.is_some() && target.db.is_none());

        let source = source.print(format);
        let target = target.print(format);
        let context = format!("seed {seed}:\n{source}\n{target}");
        let unconfirmed = promote(Some(format), &source, &target, &MARKS);
        let hold_reason = has_new_keys.then_some(HoldReason::NoTargetValue);
        let hold_reason = hold_reason.or((first_id == 2).then_some(HoldReason::NoSourceItem));
        assert_eq!(unconfirmed.content.err(), hold_reason, "{context}");

        let result = confirm(Some(format), &source, Some(&target), &MARKS, &["*"]).content;
        let result = result.expect(&context);
        assert_eq!(
            comparable(format, &result),
            comparable(format, &expected.print(format)),
            "{context}"
        );
        let repeated = promote(Some(format), &source, &result, &MARKS);
        assert_eq!(repeated.content, Ok(result), "{context}");
    }
}

#[test]
fn unrelated_marked_trees_lose_no_value_of_target() {
    for (format, seed) in FORMATS
        .into_iter()
        .flat_map(|format| (0..seed_count()).map(move |seed| (format, seed)))
    {
        let random = &mut StdRng::seed_from_u64(seed);
        let source = Environment::random(random, format, &["2", "3"]).print(format);
        let target = Environment::random(random, format, &["2", "3"]).print(format);
        let context = format!("seed {seed}:\n{source}\n{target}");

        let held_keys = promote(Some(format), &source, &target, &MARKS).held_keys;
        let confirmations = Vec::from_iter(held_keys.iter().map(String::as_str));
        let merged = confirm(Some(format), &source, Some(&target), &MARKS, &confirmations);
        assert_eq!(merged.copied_keys, held_keys, "{context}");

        let db = Marks::new(["db"]);
        let db_values = |content: &str| {
            let values = Outline::parse(format, content)
                .expect(&context)
                .values
                .into_iter();
            let values = values.filter(|value| db.covers(&value.key.path));
            BTreeSet::from_iter(values.map(|value| (value.key.path.to_string(), value.text)))
        };
        let mut expected = db_values(&target);
        expected.extend(
            db_values(&source)
                .into_iter()
                .filter(|(key, _)| held_keys.contains(key)),
        );
        assert_eq!(db_values(&merged.content.expect(&context)), expected, "{context}");
    }
}
