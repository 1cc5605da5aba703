//! Results that a faulty merger could produce, and correct ones in other notations.

use super::*;
use crate::Format::{Json, Properties, Toml, Yaml};

fn verdict(format: Format, target: &str, result: &str, confirmed: &[(usize, &str)]) -> Result<(), Rejection> {
    let version = |text| Version {
        format,
        text,
        confirmed: confirmed.to_vec(),
    };
    let marks = Marks::new(["db.jdbc-url", "pool", "r[*].uri"]);
    compare(Some(&version(target)), &version(result), &marks)
}

#[test]
fn changed_marked_value_is_rejected() {
    const EU: &str = "spring.profiles: eu\npool: 2\n";
    #[rustfmt::skip]
    let cases = [
        (Yaml, "pool: 010", "pool: '010'", "pool"),
        (Yaml, "pool: 1", "a: 1", "pool"),
        (Yaml, "a: 1", "pool: {size: 1}", "pool.size"),
        (Yaml, "pool: !A {size: 1}", "pool: !B {size: 1}", "pool"),
        (Yaml, "pool: [a, b]", "pool: [b, a]", "pool[0]"),
        (Yaml, "db: {jdbcUrl: p}", "db: {jdbc-url: t, jdbcUrl: p}", "db.jdbcUrl"),
        (Yaml, "a: &a {jdbcUrl: p}\ndb: {<<: *a}", "a: &a {jdbcUrl: t}\ndb: {<<: *a}", "db.jdbcUrl"),
        (Yaml, "r: [{id: a, uri: 1}, {id: b, uri: 2}]", "r: [{id: b, uri: 1}, {id: a, uri: 2}]", "r[0].uri"),
        (Yaml, "r: [{id: a, uri: 1}, {id: b, uri: 2}]", "r: [{id: a, uri: 1}]", "r[1].uri"),
        (Yaml, &format!("pool: 1\n---\n{EU}"), &format!("{EU}---\npool: 1\n"), "pool"),
        (Json, r#"{"r": [{"id": 1, "on": "a", "uri": 1}]}"#, r#"{"r": [{"id": 1, "on": "b", "uri": 1}]}"#, "r[0].uri"),
        (Json, r#"{"db": {"jdbcUrl": 1}}"#, r#"{"db": {"jdbcUrl": 1}, "db": {}}"#, "db.jdbcUrl"),
        (Toml, "[[r]]\nid = 'a'\nuri = 1\n[[r]]\nid = 'b'\n", "[[r]]\nid = 'a'\n[[r]]\nid = 'b'\nuri = 1\n", "r[0].uri"),
        (Properties, "[a]\npool=1\n[b]\npool=2", "[a]\npool=2\n[b]\npool=2", "pool"),
        (Properties, "r.0.id=a\nr.0.uri=1\nr.1.id=b\nr.1.uri=2", "r.0.id=b\nr.0.uri=1\nr.1.id=a\nr.1.uri=2", "r.0.uri"),
    ];
    for (format, target, result, key) in cases {
        let expected = Err(Rejection::Changed(key.to_owned()));
        assert_eq!(verdict(format, target, result, &[]), expected, "{result}");
    }
}

#[test]
fn same_values_in_other_notation_are_accepted() {
    #[rustfmt::skip]
    let cases = [
        (Yaml, "db: {jdbcUrl: 'p'}\na: 1", "a: 2\ndb.jdbc_url: \"\\x70\""),
        (Yaml, "r: [{id: a, uri: 1}, {id: b, uri: 2}]", "r: [{id: c}, {id: 'b', uri: 2, on: x}, {id: a, uri: 1}]"),
        // YAML 1.2 rejects the indentation and the tab.
        (Yaml, "a:\n  b: [1,\n2\n]\npool: \"x\ny\"", "pool:\t\"x y\"\na:\t1"),
        (Json, r#"{"pool": [1, {"a": null}]}"#, r#"{/* c */ "pool": [1, {"a": null}], "b": 1}"#),
        (Toml, "r = [{id = 'a', uri = [1]}]\ndb.jdbcUrl = 'p'", "[db]\njdbcUrl = \"p\"\n[[r]]\nid = 'a'\nuri = [1]"),
        (Properties, "# C:\\users\npool = a\\\n  b\\uD83D\\uDE00", "\\u0070ool:ab😀"),
    ];
    for (format, target, result) in cases {
        assert_eq!(verdict(format, target, result, &[]), Ok(()), "{result}");
    }
}

#[test]
fn confirmation_excuses_only_its_key() {
    let confirmed = [(0, "pool.a")];
    assert_eq!(
        verdict(Yaml, "pool: {b: 1}", "pool: {a: 2, b: 1}", &confirmed),
        Ok(())
    );
    assert_eq!(
        verdict(Yaml, "pool: {b: 1}", "pool: {a: 2, b: 2}", &confirmed),
        Err(Rejection::Changed("pool.b".to_owned()))
    );
}
