//! Cases of merging the contents of two namespaces.

mod confirmations;
mod hazards;
mod seeded;

use super::*;

const YAML: Option<Format> = Some(Format::Yaml);
const JSON: Option<Format> = Some(Format::Json);
const TOML: Option<Format> = Some(Format::Toml);
const PROPERTIES: Option<Format> = Some(Format::Properties);

fn content(format: Option<Format>, text: &str) -> Content<'_> {
    Content {
        format,
        text,
        is_encrypted: false,
    }
}

fn copying<'a>(copied: &'a [&'a Marks]) -> Confirmed<'a> {
    Confirmed { copied, kept: &[] }
}

fn confirm(
    format: Option<Format>,
    source: &str,
    target: Option<&str>,
    marks: &[&str],
    keys: &[&str],
) -> Merged {
    merge(
        content(format, source),
        target.map(|target| content(format, target)),
        &Marks::new(marks.iter().copied()),
        copying(&[&Marks::new(keys.iter().copied())]),
    )
}

fn promote(format: Option<Format>, source: &str, target: &str, marks: &[&str]) -> Merged {
    confirm(format, source, Some(target), marks, &[])
}

#[test]
fn marked_key_keeps_value_of_target() {
    // The source, the target and the result.
    #[rustfmt::skip]
    let cases = [
        (YAML, "db: {url: test}\npool: 32\n", "# ours\ndb:\n  url: prod # ours\npool: 10\n", "# ours\ndb:\n  url: prod # ours\npool: 32\n"),
        (YAML, "# new\ndb:\n  url: test\nnew: 1\n", "db:\n  url: \"prod\"\nold: 1\n", "# new\ndb:\n  url: \"prod\"\nnew: 1\n"),
        (YAML, "new: 1 # one\n", "db:\n  url: prod\n", "new: 1 # one\ndb:\n  url: prod\n"),
        (YAML, "db.url: test\nnew: 1\n", "db:\n  url: prod\n", "db.url: prod\nnew: 1\n"),
        (YAML, "a: 2\nb: 1\n---\ndb.url: test\n", "a: 1\n---\ndb.url: prod\n", "a: 2\nb: 1\n---\ndb.url: prod\n"),
        (YAML, "\u{feff}db:\r\n  url: test\r\n新: 1\r\n", "db:\n    url: |\n        00123\n", "\u{feff}db:\r\n  url: |\r\n      00123\r\n新: 1\r\n"),
        (YAML, "db:\n  url: test\nnew: [1,\n]\n", "db:\n  url:\n", "db:\n  url:\nnew: [1,\n]\n"),
        (JSON, r#"{"db":{"url":"test"},"n":9007199254740993}"#, r#"{"db":{"url":"prod"},"n":9007199254740992}"#, r#"{"db":{"url":"prod"},"n":9007199254740993}"#),
        (JSON, "{\n  \"new\": 1\n}\n", r#"{"db":{"url":"prod"}}"#, "{\n  \"new\": 1,\n  \"db\": {\"url\":\"prod\"}\n}\n"),
        (JSON, "{\"db\": {\n  // 主库\n  \"url\": \"test\"}, \"a\": 1}", "{\"db\": {/* x */ \"url\": \"prod\"}}", "{\"db\": {\n  // 主库\n  \"url\": \"prod\"}, \"a\": 1}"),
        (TOML, "new = 1\n[db]\nurl = \"test\" # where\n", "[db]\nurl = 'prod'\n", "new = 1\n[db]\nurl = 'prod' # where\n"),
        (TOML, "[web]\nport = 1\n", "[db]\nurl = 'prod'\nold = 1\n", "[web]\nport = 1\n\n[db]\nurl = 'prod'\n"),
        (TOML, "[web]\nport = 1\n", "db.url = 'prod'\n", "db.url = 'prod'\n[web]\nport = 1\n"),
        (TOML, "db = { url = 'test', new = 1 }\n", "[db]\nurl = 'prod'\n", "db = { url = 'prod', new = 1 }\n"),
        (PROPERTIES, "a = 1\\\n  2\nnew=2\ndb.url=test", "# x\r\na : 0\r\nold=1\r\ndb.url=prod\r\n", "a = 1\\\n  2\nnew=2\ndb.url=prod"),
        (PROPERTIES, "\u{feff}db.url=test\nnew=1\n", "\u{feff}db.url=prod\n", "\u{feff}db.url=prod\nnew=1\n"),
        (PROPERTIES, "a=1\na=2\ndb.url=test\n", "a=0\na=2\ndb.url=prod\n", "a=1\na=2\ndb.url=prod\n"),
        (YAML, "DB:\n  Url: test\nnew: 1\n", "DB:\n  Url: prod\n", "DB:\n  Url: prod\nnew: 1\n"),
        (YAML, "db.url: t\nr:\n- !NEW\n  a: 1\n", "db.url: p\nr:\n- !OLD\n  a: 1\n", "db.url: p\nr:\n- !NEW\n  a: 1\n"),
        (YAML, "db.url: t\nr: !NEW [1]\n", "db.url: p\nr: [1]\n", "db.url: p\nr: !NEW [1]\n"),
        (YAML, "db.url: !TEST {a: 1}\nnew: 1\n", "db.url: !PROD {a: 1}\n", "db.url: !PROD {a: 1}\nnew: 1\n"),
        (YAML, "db.url: t\nhost: b\n", "db.url: ${host}${HOME}\nhost: a\n", "db.url: ${host}${HOME}\nhost: b\n"),
    ];
    for (format, source, target, expected) in cases {
        let merged = promote(format, source, target, &["db.url"]);
        assert_eq!(merged.content.as_deref(), Ok(expected), "{source}");
        assert_eq!(merged.kept_keys.len(), 1, "{source}");
        assert_eq!(merged.matched_marks, ["db.url"]);
        // A confirmation never overrides a value that can be kept.
        assert_eq!(confirm(format, source, Some(target), &["db.url"], &["*"]), merged);
    }
}

#[test]
fn marked_list_is_kept_whatever_its_length() {
    let positions = ["hosts[0]", "hosts[1]", "hosts[2]"];
    #[rustfmt::skip]
    let cases = [
        (YAML, "hosts:\n  - t\nnew: 1\n", "hosts: [a, b, c]\n", "hosts: [a, b, c]\nnew: 1\n"),
        (YAML, "hosts:\n  - a\n  - b\n  - c\nnew: 1\n", "hosts: [p]\n", "hosts: [p]\nnew: 1\n"),
        (YAML, "hosts: []\nnew: 1\n", "hosts: [p]\n", "hosts: [p]\nnew: 1\n"),
        (YAML, "hosts: [t]\nnew: 1\n", "hosts: []\n", "hosts: []\nnew: 1\n"),
        (PROPERTIES, "hosts[0]=a\nhosts[1]=b\nnew=1\n", "hosts[0]=p\n", "hosts[0]=p\nnew=1\n"),
        (TOML, "new = 1\n[[hosts]]\nip = 1\n[[hosts]]\nip = 2\n", "[[hosts]]\nip = 3\n", "new = 1\n[[hosts]]\nip = 3\n"),
    ];
    for (format, source, target, expected) in cases {
        for marks in [&positions[..], &["hosts"], &["hosts[*]"]] {
            assert_eq!(
                promote(format, source, target, marks).content.as_deref(),
                Ok(expected)
            );
        }
    }
}

#[test]
fn mark_for_list_items_does_not_cover_fields_beside_them() {
    let merged = promote(PROPERTIES, "h[0]=t\nh.port=2\n", "h[0]=p\nh.port=1\n", &["h[*]"]);
    assert_eq!(merged.content.as_deref(), Ok("h[0]=p\nh.port=2\n"));
}

#[test]
fn content_without_marked_keys_is_promoted_unchanged() {
    for (format, source, target) in [(YAML, "# db url\na: 2", "# y\na: 1"), (None, "new", "old")] {
        let merged = promote(format, source, target, &["db.url"]);
        assert_eq!(merged.content.as_deref(), Ok(source));
        assert!(merged.kept_keys.is_empty() && merged.matched_marks.is_empty());
    }
}

#[test]
fn key_without_value_in_target_needs_confirmation() {
    // The source, the target, the mark, the held key, and the result after its confirmation.
    #[rustfmt::skip]
    let cases = [
        (YAML, "db.url: test", None, "db.url", "db.url", "db.url: test"),
        (YAML, "db:\n  url: test\nnew: 1\n", Some("old: 1\n"), "db.url", "db.url", "db:\n  url: test\nnew: 1\n"),
        (YAML, "sms:\n  on: true\n  host: test\n", Some("a: 1\n"), "*.host", "sms.host", "sms:\n  on: true\n  host: test\n"),
        (YAML, "db:\n  url: test\n  pool: 1\n", Some("db:\n  user: p\n  url: prod\n"), "db", "db.pool", "db:\n  user: p\n  url: prod\n  pool: 1\n"),
        (YAML, "db:\n  url: test\nb: t\n", Some("db:\nb: p\n"), "*b", "db.url", "db:\n  url: test\nb: p\n"),
        (YAML, "url: t\n---\nspring.profiles: eu\nurl: t\n", Some("url: p\n"), "url", "url (2)", "url: p\n---\nspring.profiles: eu\nurl: t\n"),
        (PROPERTIES, "db=t\ndb.url=test\n", Some("db=p\n"), "db", "db.url", "db=p\ndb.url=test\n"),
    ];
    for (format, source, target, mark, key, expected) in cases {
        for unrelated in [&[][..], &["other"]] {
            let held = confirm(format, source, target, &[mark], unrelated);
            assert_eq!(held.content, Err(HoldReason::NoTargetValue), "{source}");
            assert_eq!(held.held_keys, [key]);
        }
        for confirmation in [key, mark, "*"] {
            let merged = confirm(format, source, target, &[mark], &[confirmation]);
            assert_eq!(merged.content.as_deref(), Ok(expected));
            assert_eq!(merged.copied_keys, [key]);
        }
    }
}

#[test]
fn config_is_held_if_value_cannot_be_kept() {
    #[rustfmt::skip]
    let cases = [
        (YAML, "db: [", "db.url: prod", HoldReason::Unparsable),
        (Some(Format::Xml), "<db><url>test</url></db>", "<db><url>prod</url></db>", HoldReason::Unparsable),
        (None, "db.url=test", "db.url=prod", HoldReason::Unparsable),
        (PROPERTIES, "x=2\rdb.url=test\r", "x=1\rdb.url=prod\r", HoldReason::Unparsable),
        (JSON, r#"{"db":{"url":"test"},"db.url":1}"#, r#"{"db":{"url":"prod"},"db.url":1}"#, HoldReason::Ambiguous),
        (PROPERTIES, "db.url=dev\nnew=1\ndb.url=test\n", "db.url=old\ndb.url=prod\n", HoldReason::Ambiguous),
        (None, "DB_URL=test", "DB_URL=prod", HoldReason::Unparsable),
        (YAML, "db: off", "db:\n  url: prod", HoldReason::Ambiguous),
        // The anchors would change other keys.
        (YAML, "db:\n  url: &u test\nother: *u\n", "db:\n  url: &u prod\nother: *u\n", HoldReason::Ambiguous),
        (YAML, "base: &b {url: test}\ndb: {<<: *b}\n", "base: &b {url: prod}\ndb: {<<: *b}\n", HoldReason::Ambiguous),
        // The blocks would lose or gain their last line break.
        (YAML, "x: 2\ndb.url: t", "db.url: |\n  prod\ny: 1\n", HoldReason::Ambiguous),
        (YAML, "db.url: |\n  test\nx: 2\n", "y: 1\ndb.url: |\n  prod", HoldReason::Ambiguous),
    ];
    for (format, source, target, reason) in cases {
        let held = promote(format, source, target, &["db.url", "mq.host"]);
        assert_eq!(held.content, Err(reason), "{source}");
        assert_eq!(held.held_keys, ["db.url"]);
        let merged = confirm(format, source, Some(target), &["db.url"], &["db.url"]);
        assert_eq!(merged.content.as_deref(), Ok(source));
        assert_eq!(merged.copied_keys, ["db.url"]);
    }
}

#[test]
fn whole_content_is_copied_only_if_all_its_marks_are_confirmed() {
    let held = confirm(YAML, "a: [\nb: 1", Some("a: 1\nb: 2"), &["a", "b"], &["a"]);
    assert_eq!(held.content, Err(HoldReason::Unparsable));
    assert_eq!(held.held_keys, ["b"]);
}

#[test]
fn content_in_which_parser_could_miss_marked_key_is_held() {
    let cases = [
        (JSON, r#"{"db": {url:"ENV"}}"#),
        (YAML, "{\"db\": {\n  // primary\n  \"url\": \"ENV\"}}"),
        (YAML, r#"{"db": {/* primary */ "url": "ENV"}}"#),
        (YAML, "db.url=ENV\n"),
        (PROPERTIES, "db:\n  url: ENV\n"),
        (PROPERTIES, "[db]\nurl = 'ENV'\n"),
    ];
    for (format, template) in cases {
        let source = template.replace("ENV", "test");
        for target in [Some(template.replace("ENV", "prod")), None] {
            let held = confirm(format, &source, target.as_deref(), &["db.url"], &[]);
            assert_eq!(held.content, Err(HoldReason::Unparsable), "{template}");
        }
    }
}

#[test]
fn encrypted_content_may_have_any_marked_key() {
    let encrypted = |text| Content {
        is_encrypted: true,
        ..content(YAML, text)
    };
    let marks = Marks::new(["db.url"]);
    for target in [Some(encrypted("cHJvZA==")), None] {
        let held = merge(encrypted("dGVzdA=="), target, &marks, Confirmed::default());
        assert_eq!(held.content, Err(HoldReason::Encrypted));
        assert!(
            merge(encrypted("dGVzdA=="), target, &marks, copying(&[&marks]))
                .content
                .is_ok()
        );
        assert!(
            merge(
                encrypted("dGVzdA=="),
                target,
                &Marks::default(),
                Confirmed::default()
            )
            .content
            .is_ok()
        );
    }
}

#[test]
fn value_is_not_copied_between_formats() {
    let marks = Marks::new(["db.url"]);
    let source = content(YAML, "db.url: test\n");
    let merged = |target| merge(source, Some(target), &marks, Confirmed::default()).content;
    assert_eq!(
        merged(content(PROPERTIES, "db.url=prod\n")),
        Err(HoldReason::Unparsable)
    );
    assert_eq!(
        merged(content(None, "db.url: prod\n")).as_deref(),
        Ok("db.url: prod\n")
    );
}

#[test]
fn list_items_are_matched_by_identity() {
    let routes = |environment: &str, ids: &[&str]| {
        let items = ids.iter().map(|id| {
            let environment = if *id == "new" { "test" } else { environment };
            format!("  - id: {id}\n    uri: {id}-{environment}\n")
        });
        format!("routes:\n{}", String::from_iter(items))
    };
    let source = routes("test", &["new", "pay", "order"]);
    let target = routes("prod", &["order", "pay"]);
    let marks = ["routes[*].uri"];
    assert_eq!(
        promote(YAML, &source, &target, &marks).held_keys,
        ["routes[0].uri"]
    );
    let merged = confirm(YAML, &source, Some(&target), &marks, &["routes[0].uri"]);
    assert_eq!(merged.content, Ok(routes("prod", &["new", "pay", "order"])));

    let moved_position = promote(YAML, &source, &target, &["routes[0].uri", "routes[1].uri"]);
    assert_eq!(moved_position.content, Err(HoldReason::Ambiguous));
    let renamed = promote(YAML, &routes("test", &["order", "renamed"]), &target, &marks);
    assert_eq!(renamed.content, Err(HoldReason::Ambiguous));
}

#[test]
fn documents_are_matched_by_profile() {
    let documents = |environment: &str, profiles: [&str; 2]| {
        let document = |profile| {
            format!("spring.config.activate.on-profile: {profile}\ndb.url: {profile}-{environment}\n")
        };
        profiles.map(document).join("---\n")
    };
    let target = documents("prod", ["a", "b"]);
    let merged = |profiles| promote(YAML, &documents("test", profiles), &target, &["db.url"]).content;
    assert_eq!(merged(["b", "a"]), Ok(documents("prod", ["b", "a"])));
    assert_eq!(merged(["c", "a"]), Err(HoldReason::Ambiguous));
}

#[test]
fn block_scalars_and_escaped_keys_keep_their_meaning() {
    #[rustfmt::skip]
    let cases = [
        (YAML, "k: t\nx: |\n  a\n", "k: p\nx: |\n  a", "k", "k: p\nx: |\n  a\n"),
        (YAML, "k: t\nx: 2\n", "k: |+\n  p\n\ny: 1\n", "k", "k: |+\n  p\n\nx: 2\n"),
        (PROPERTIES, "a\\:b=test\nx=2", "a\\:b=prod", "a:b", "a\\:b=prod\nx=2"),
        (PROPERTIES, "中=test\nx=2", "\\u4e2d=prod", "中", "中=prod\nx=2"),
        (PROPERTIES, "\\u4e2d=test\nx=2", "\\u4e2d=prod", "\\u4e2d", "\\u4e2d=prod\nx=2"),
    ];
    for (format, source, target, mark, expected) in cases {
        assert_eq!(
            promote(format, source, target, &[mark]).content.as_deref(),
            Ok(expected)
        );
    }
}

#[test]
fn difference_is_intended_if_namespaces_without_mark_agree() {
    let unmarked = Marks::default();
    let marks = Marks::new(["a", "b", "c"]);
    let contents = [
        (content(YAML, "a: 1\nb: 1\nc: 1\nd: 1"), &unmarked),
        (content(YAML, "a: 1\nb: 2\nc: 1\nd: 1"), &unmarked),
        (content(YAML, "a: 3\nb: 3\nc: 1\nd: 3"), &marks),
    ];
    assert_eq!(intended_differences(&contents), ["a"]);
}

#[test]
fn spellings_of_key_are_compared_with_each_other() {
    let marks = Marks::new(["jdbc-url", "user-name"]);
    let contents = [
        (content(YAML, "jdbcUrl: 1\nuserName: 1"), &marks),
        (content(YAML, "jdbc-url: 1\nuserName: 2"), &marks),
    ];
    assert_eq!(intended_differences(&contents), ["userName"]);
}

#[test]
fn cause_names_key_or_side_at_fault() {
    #[rustfmt::skip]
    let cases = [
        (YAML, "url: t", "a: 1", ""),
        (YAML, "a: 1", "r: [{id: a, url: p}]", ""),
        (YAML, "url: t", "r: [{id: a, url: p}]", "only the target has the list item of r[0].url"),
        (YAML, "URL: t", "url: p", "the target spells URL as url"),
        (YAML, "R: [{id: a, url: t}]", "r: [{id: a, url: p}]", "the target spells R[0].url as r[0].url"),
        (PROPERTIES, "url=t", "url=p\nURL=p", "the target has url more than once"),
        (YAML, "url: t", "url: ${db-host:x}\ndbHost: p", "url refers to dbHost, which only the target defines"),
        (YAML, "a: 1\n---\nb: 1", "a: 1\n---\nc: 1\nurl: p", "the document of url (2) cannot be paired, because several have the same profile"),
        (YAML, "url: |\n  t\nx: 2\n", "url: |\n  p", "the YAML block of url would change, because a content ends without a line break"),
        (YAML, "url: &u t\nb: *u", "url: &u p\nb: *u", "b would change, because a YAML anchor shares values between keys"),
        (YAML, "url: t", "a: 1\nurl: 'p", "the target contains no valid YAML, line 2, column 6: missing closing quote"),
        (PROPERTIES, "{\"url\": 1}", "url=p", "the source has the type properties, but contains YAML"),
        (None, "url=t", "url=p", "the source does not have the type YAML, JSON, TOML or properties"),
    ];
    for (format, source, target, cause) in cases {
        let held = promote(format, source, target, &["url", "r[*].url"]);
        assert!(held.content.is_err(), "{source}");
        assert_eq!(held.cause, cause);
    }
}

#[test]
fn number_is_no_identity() {
    let marks = ["*.count"];
    for id in ["N", "\"N\"", "!!str N", "0xN", "N.0"] {
        let rules = |first: &str, second: &str| {
            let rule = |number, rest| format!("- id: {}\n{rest}", id.replace('N', number));
            rule("1", first) + &rule("2", second)
        };
        let sms = "  on: sms\n  count: 10\n";
        let order = "  on: order\n  count: 5000\n";
        let held = promote(YAML, &rules(sms, order), &rules(order, sms), &marks);
        assert_eq!(held.content, Err(HoldReason::Ambiguous), "{id}");
    }

    // Another field can still name the items, and so can text beside numbers.
    let source = "[{id: 1, name: a, count: 0}, {id: 2, name: 404, count: 0}]";
    let target = "[{id: 2, name: 404, count: 2}, {id: 7, name: a, count: 1}]";
    assert_eq!(
        promote(YAML, source, target, &marks).content.as_deref(),
        Ok("[{id: 1, name: a, count: 1}, {id: 2, name: 404, count: 2}]")
    );
}

#[test]
fn mark_matches_other_notations_of_spring() {
    let cases = [
        ("shards[0].url", "shards:\n  0:\n    url: ENV\n"),
        ("urls[a.b]", "urls:\n  \"[a.b]\": ENV\n"),
        ("db.jdbc-url", "db:\n  jdbcUrl: ENV\n"),
    ];
    for (mark, template) in cases {
        let source = template.replace("ENV", "test") + "new: 1\n";
        let merged = promote(YAML, &source, &template.replace("ENV", "prod"), &[mark]);
        assert_eq!(merged.content, Ok(source.replace("test", "prod")));
    }
}

/// The merger pairs these keys by their text, and only the independent check sees the difference.
#[test]
fn result_that_applications_read_differently_is_held() {
    const EU: &str = "spring.profiles: eu\nr.url: eu\n";
    #[rustfmt::skip]
    let cases = [
        (JSON, r#"{"r": {"url": "t"}, "r": {"a": 1}}"#, r#"{"r": {"url": "p"}}"#),
        (PROPERTIES, "r.0.id=b\nr.0.url=t\nr.1.id=a\nr.1.url=t", "r.0.id=a\nr.0.url=a\nr.1.id=b\nr.1.url=b"),
        (YAML, &format!("{EU}---\nr.url: t\n"), &format!("r.url: p\n---\n{EU}")),
    ];
    for (format, source, target) in cases {
        let held = promote(format, source, target, &["*.url"]);
        assert_eq!(held.content, Err(HoldReason::Ambiguous), "{source}");
        assert!(
            held.cause.starts_with("applications would read"),
            "{}",
            held.cause
        );
    }
}

#[test]
fn search_suggests_full_keys_for_unmatched_marks() {
    let mut search = MarkSearch::new(Marks::new(["password", "datasource", "uri", "pool-size", "typo"]));
    search.visit(content(
        YAML,
        "spring.datasource: {password: x}\nr: [{uri: a}, {uri: b}]",
    ));
    search.visit(content(
        PROPERTIES,
        "poolSize=1\nredis.password=x\nold-password=x",
    ));
    search.visit(content(None, "typo=1"));
    assert!(!search.is_complete());
    let unmatched = search.into_unmatched();
    let lines = Vec::from_iter(
        unmatched
            .iter()
            .map(|(mark, keys)| format!("{mark}: {}", keys.join(" "))),
    );
    let expected = [
        "datasource: spring.datasource",
        "password: redis.password spring.datasource.password",
        "typo: ",
        "uri: r[*].uri",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn large_content_is_merged() {
    // Quadratic work would exceed the time limit of a test.
    let routes = |ids: &mut dyn Iterator<Item = usize>, fields: &str| {
        let items = Vec::from_iter(ids.map(|id| format!(r#"{{"id":{id},{fields}}}"#)));
        format!("[{}]", items.join(","))
    };
    let source = routes(&mut (0..10_000), r#""uri":"t""#);
    let target = routes(&mut (0..10_000).rev(), r#""uri":"p", "key":1"#);
    let merged = promote(JSON, &source, &target, &["[*].uri", "[*].key"]);
    assert!(merged.content == Ok(routes(&mut (0..10_000), r#""uri":"p", "key":1"#)));
}
