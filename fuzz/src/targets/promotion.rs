//! `syntax::environment_keys`: merging the contents of two namespaces.
//!
//! The input is a format, the marks, the source and the target, separated by `~~`.
//!
//! * A config is held back exactly if there are keys to confirm, and confirming those keys releases it.
//! * Unless a key is confirmed as copied, the marked values are exactly those of the target.
//! * Without a confirmation, every unmarked value is that of the source, except for tags and empty lists. They belong
//!   to the target if all items of their list are marked.

use syntax::Format;
use syntax::environment_keys::{Confirmed, Content, Marks, merge};
use syntax::outline::{Outline, Value};

/// Checks the result of merging two contents.
pub fn check(data: &[u8]) {
    let input = String::from_utf8_lossy(data);
    let [format, marks, source, target] = Vec::from_iter(input.splitn(4, "~~"))[..] else {
        return;
    };
    let format = match format {
        "json" => Format::Json,
        "toml" => Format::Toml,
        "properties" => Format::Properties,
        _ => Format::Yaml,
    };
    let marks = Marks::new(marks.split(',').filter(|mark| !mark.is_empty()));
    let content = |text| Content {
        format: Some(format),
        text,
        is_encrypted: false,
    };

    let promote = |copied: &Marks, kept: &Marks| {
        let confirmed = Confirmed {
            copied: &[copied],
            kept: &[kept],
        };
        merge(content(source), Some(content(target)), &marks, confirmed)
    };
    let none = Marks::default();

    let mut merged = promote(&none, &none);
    assert_eq!(merged.content.is_err(), !merged.held_keys.is_empty());
    assert!(merged.copied_keys.is_empty());
    let is_held = merged.content.is_err();
    if is_held {
        let held_keys = Marks::new(merged.held_keys);
        let copied = promote(&held_keys, &none);
        assert!(copied.content.is_ok(), "{copied:?}");
        merged = promote(&none, &held_keys);
    }

    let (Ok(result), Ok(source), Ok(target)) = (
        &merged.content,
        Outline::parse(format, source),
        Outline::parse(format, target),
    ) else {
        return;
    };
    let result = Outline::parse(format, result).expect("the result can be parsed");
    assert_eq!(marked_texts(&result, &marks), marked_texts(&target, &marks));
    if !is_held {
        assert_eq!(unmarked_values(&result, &marks), unmarked_values(&source, &marks));
    }
}

fn marked_texts<'a>(outline: &'a Outline<'_>, marks: &Marks) -> Vec<&'a str> {
    let marked = outline
        .values
        .iter()
        .filter(|value| marks.covers(&value.key.path));
    let mut texts = Vec::from_iter(marked.map(|value| &*value.text));
    texts.sort_unstable();
    texts
}

fn unmarked_values<'a>(outline: &'a Outline<'_>, marks: &Marks) -> Vec<&'a Value> {
    let may_describe_list = |value: &Value| value.is_tag || &*value.text == "[]";
    let values = outline.values.iter();
    values
        .filter(|value| !marks.covers(&value.key.path) && !may_describe_list(value))
        .collect()
}

/// Seed inputs: each format, with lists, documents, anchors and comments.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let seeds = [
        (
            "seed-yaml",
            "yaml~~db,r[*].u~~db:\n  a: 1 # x\nr:\n- id: 1\n  u: t\n- {id: 2, u: t}\nn: |+\n  é\n\n~~\
             r:\n  - id: 2\n    u: >-\n      p\n  - id: 1\n    u: 'p'\ndb: {a: 2, b: [3]}\n",
        ),
        (
            "seed-documents",
            "yaml~~*.u~~a: &a {x: 1}\nb: {<<: *a, u: t}\n---\nspring.profiles: e\nc.u: !!str t\n~~\
             spring.profiles: e\r\nc:\r\n  u: p\r\n---\r\nb.u: p\r\n",
        ),
        (
            "seed-json",
            r#"json~~d,[*].u~~[{"id": 1, /* é */ "u": "t"}, {"id": 2}]~~[{"id":2,"u":{"a":1}},{"id":1,"u":null}]"#,
        ),
        (
            "seed-toml",
            "toml~~d,s[*].u~~n = 1\n[[s]]\nid = 1\nu = \"t\"\n~~[d]\na = { b = [1] }\n[[s]]\nid = 1\nu = '''\np'''\n",
        ),
        (
            "seed-properties",
            "properties~~d,h[*]~~d.a=1\\\n  2\nh[0]=a\nh[1]=b\n#---\nn 1~~h[0]:p\n\\u0064.a=3\nd.b\n#---\nn 2",
        ),
    ];
    seeds.map(|(name, text)| (name.to_owned(), text.into())).into()
}
