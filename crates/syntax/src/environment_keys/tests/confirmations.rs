//! Keys that are confirmed as copied or as kept.

use super::*;

const MARKS: [&str; 4] = ["host", "redis", "r[*].uri", "r[*].user"];

fn answer(format: Option<Format>, source: &str, target: &str, copied: &[&str], kept: &[&str]) -> Merged {
    let confirmed = Confirmed {
        copied: &[&Marks::new(copied.iter().copied())],
        kept: &[&Marks::new(kept.iter().copied())],
    };
    let target = Some(content(format, target));
    merge(content(format, source), target, &Marks::new(MARKS), confirmed)
}

#[test]
fn held_key_follows_source_or_stays_as_confirmed() {
    use HoldReason::{Ambiguous, MissingPlaceholder, NoSourceItem, NoTargetValue};

    // The source, the target, the held key and the reason; the results if it is copied, and if it is kept.
    #[rustfmt::skip]
    let cases = [
        (YAML, "host: t\nredis:\n  ip: t\nn: 2\n", "host: p\nredis:\n  nodes: [a]\n", "redis.ip", NoTargetValue,
            "host: p\nredis:\n  ip: t\n  nodes: [a]\nn: 2\n", Some("host: p\nn: 2\nredis:\n  nodes: [a]\n")),
        (JSON, r#"{"n": 2, "redis": {"db": 0, "ip": "t"}}"#, r#"{"redis": {"db": 1}}"#, "redis.ip", NoTargetValue,
            r#"{"n": 2, "redis": {"db": 1, "ip": "t"}}"#, Some(r#"{"n": 2, "redis": {"db": 1}}"#)),
        (YAML, "r:\n- uri: t\n  id: a\n", "r:\n- id: a\n  n: 1\n", "r[0].uri", NoTargetValue,
            "r:\n- uri: t\n  id: a\n", Some("r:\n- id: a\n")),
        (PROPERTIES, "r[0].id=new\nr[0].uri=t\nr[1].id=a\nr[1].uri=t\nn=2\n", "r[0].id=a\nr[0].uri=p\n", "r[0].uri", NoTargetValue,
            "r[0].id=new\nr[0].uri=t\nr[1].id=a\nr[1].uri=p\nn=2\n", Some("r[0].id=a\nr[0].uri=p\nn=2\n")),
        (YAML, "r:\n- id: a\n  uri: t\nn: 2\n", "r:\n  - id: own\n    uri: o\n  - id: a\n    uri: p\n", "r[0].uri", NoSourceItem,
            "r:\n- id: a\n  uri: p\nn: 2\n", Some("r:\n- id: own\n  uri: o\n- id: a\n  uri: p\nn: 2\n")),
        (YAML, "n: 2\n", "r:\n- id: old\n- id: own\n  uri: o\n", "r[1].uri", NoSourceItem,
            "n: 2\n", Some("n: 2\nr:\n  - id: own\n    uri: o\n")),
        (JSON, r#"{"r": [], "n": 2}"#, r#"{"r": [{"id": "own", "uri": "o"}]}"#, "r[0].uri", NoSourceItem,
            r#"{"r": [], "n": 2}"#, Some(r#"{"r": [{"id": "own", "uri": "o"}], "n": 2}"#)),
        (TOML, "n = 2\n[[r]]\nid = 'a'\n", "[[r]]\nid = 'own'\nuri = 'o'\n[[r]]\nid = 'a'\n", "r[0].uri", NoSourceItem,
            "n = 2\n[[r]]\nid = 'a'\n", Some("n = 2\n[[r]]\nid = 'own'\nuri = 'o'\n[[r]]\nid = 'a'\n")),
        (YAML, "redis:\n  db: 0\n  host-name: t\n", "redis:\n  db: 1\n  hostName: p\n", "redis.host-name", Ambiguous,
            "redis:\n  db: 1\n  host-name: t\n", Some("redis:\n  db: 1\n  hostName: p\n")),
        (PROPERTIES, "redis.my-ips[0]=t\nhost=t\n", "redis.myIps[0]=a\nredis.myIps[1]=b\nhost=p\n", "redis.my-ips[0]", Ambiguous,
            "redis.my-ips[0]=t\nhost=p\n", Some("redis.myIps[0]=a\nredis.myIps[1]=b\nhost=p\n")),
        (PROPERTIES, "[a]\nhost=1\n[b]\nhost=2\nredis=t\n", "[a]\nhost=3\n[b]\nhost=4\nredis=p\n", "host", Ambiguous,
            "[a]\nhost=1\n[b]\nhost=2\nredis=p\n", None),
        (YAML, "host: t\nredis: t\n", "host: ${ip}\nip: p\nredis: p\n", "host", MissingPlaceholder,
            "host: t\nredis: p\n", None),
        (YAML, "redis: t\n---\nb: 1\n", "redis: p\n---\nc: 1\nhost: p\n", "host (2)", Ambiguous,
            "redis: p\n---\nb: 1\n", None),
    ];
    for (format, source, target, key, reason, copied, kept) in cases {
        let held = answer(format, source, target, &[], &[]);
        assert_eq!(held.content, Err(reason), "{source}");
        assert_eq!(held.held_keys, [key], "{source}");

        let merged = answer(format, source, target, &[key], &[]);
        assert_eq!(merged.content.as_deref(), Ok(copied), "{merged:?}");
        assert_eq!(merged.copied_keys, [key]);

        let merged = answer(format, source, target, &[], &[key]);
        assert_eq!(merged.content.as_deref(), kept.ok_or(&reason), "{merged:?}");
        let listed = if kept.is_some() {
            &merged.kept_keys
        } else {
            &merged.held_keys
        };
        assert!(listed.contains(&key.to_owned()), "{merged:?}");
        assert_eq!(answer(format, source, target, &["*"], &[key]), merged);
    }
}

#[test]
fn items_of_both_sides_at_one_index_are_confirmed_separately() {
    let source = "r: [{id: new, uri: t}]";
    let target = "r: [{id: own, uri: p}]";
    let held = answer(YAML, source, target, &[], &[]);
    assert_eq!(held.held_keys, ["r[0].uri", "r[0].uri (target)"]);
    let held = answer(YAML, source, target, &["r[0].uri"], &[]);
    assert_eq!(held.held_keys, ["r[0].uri (target)"]);

    let merged = answer(YAML, source, target, &["r[0].uri"], &["r[0].uri (target)"]);
    assert_eq!(
        merged.content.as_deref(),
        Ok("r: [{id: new, uri: t}, {id: own, uri: p}]")
    );
    let merged = answer(YAML, source, target, &["r[*].uri"], &[]);
    assert_eq!(merged.content.as_deref(), Ok(source));
}

#[test]
fn item_of_target_is_removed_only_if_all_its_keys_are_confirmed() {
    let target = "r: [{id: own, uri: p, user: p}]";
    assert_eq!(
        answer(YAML, "r: []", target, &["r[0].uri"], &[]).held_keys,
        ["r[0].user"]
    );

    let merged = answer(YAML, "r: []", target, &["r[0].uri"], &["r[0].user"]);
    assert_eq!(
        merged.content.as_deref(),
        Ok("r:\n  - {id: own, uri: p, user: p}")
    );
    assert_eq!(merged.kept_keys, ["r[0].uri", "r[0].user"]);
}

#[test]
fn removed_key_can_be_the_placeholder_of_another() {
    let target = "redis.a: ${redis.b}\nredis.b: ${ip}\nip: p\n";
    let held = answer(YAML, "n: 1\n", target, &[], &[]);
    assert_eq!(held.content, Err(HoldReason::MissingPlaceholder));
    assert_eq!(held.held_keys, ["redis.a", "redis.b"]);
}

#[test]
fn entire_content_is_not_copied_over_kept_key() {
    let source = "redis: [";
    let target = "redis: {ip: p}";
    assert_eq!(
        answer(YAML, source, target, &["redis"], &["host"])
            .content
            .as_deref(),
        Ok(source)
    );
    assert_eq!(
        answer(YAML, source, target, &["redis"], &["redis.ip"]).held_keys,
        ["redis"]
    );
}

#[test]
fn new_config_is_created_without_kept_key() {
    let marks = Marks::new(["host"]);
    let confirmed = Confirmed {
        copied: &[],
        kept: &[&marks],
    };
    let create = |source| merge(content(YAML, source), None, &marks, confirmed).content;
    assert_eq!(create("host: t\nn: 1\n").as_deref(), Ok("n: 1\n"));
    assert_eq!(create("host: t\n"), Err(HoldReason::Ambiguous));
}
