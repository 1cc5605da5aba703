//! `syntax::environment_keys`: merging the contents of two namespaces.
//!
//! The input is a format, the marks, the source and the target, separated by `~~`.
//!
//! * A config is held back exactly if there are keys to confirm, and confirming those keys releases it.
//! * Without a confirmation, a marked key has only values that the target has.
//! * Every unmarked value is that of the source, except for an empty list whose items are marked.

use std::collections::HashSet;

use syntax::Format;
use syntax::environment_keys::{Content, Marks, merge};
use syntax::outline::Outline;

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

    let merged = merge(content(source), Some(content(target)), &marks, &[]);
    assert_eq!(merged.content.is_err(), !merged.held_keys.is_empty());
    assert!(merged.copied_keys.is_empty());
    let Ok(result) = merged.content else {
        let confirmed = Marks::new(merged.held_keys);
        let merged = merge(content(source), Some(content(target)), &marks, &[&confirmed]);
        assert!(merged.content.is_ok(), "{merged:?}");
        return;
    };

    let (Some(source), Some(target)) = (Outline::parse(format, source), Outline::parse(format, target))
    else {
        return;
    };
    let result = Outline::parse(format, &result).expect("the result can be parsed");
    let source_texts = source.texts_by_key();
    let result_texts = result.texts_by_key();
    let marked_in_target = target.values.iter().filter(|value| marks.covers(&value.key.path));
    let marked_in_target = HashSet::<_>::from_iter(marked_in_target.map(|value| &value.text));
    for value in &result.values {
        if marks.covers(&value.key.path) {
            assert!(marked_in_target.contains(&value.text), "{value:?}");
        } else if value.text != "[]" {
            assert_eq!(source_texts.get(&value.key), Some(&&*value.text));
        }
    }
    for value in source
        .values
        .iter()
        .filter(|value| !marks.covers(&value.key.path) && value.text != "[]")
    {
        assert_eq!(result_texts.get(&value.key), Some(&&*value.text));
    }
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
