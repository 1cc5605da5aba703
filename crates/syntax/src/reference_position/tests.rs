//! Tests of the places of references. `tests/suites/syntax` compares with the parsers of applications.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::Fidelity::{Changed, Exact, Invalid};
use super::Format::{Json, Properties, Toml, Xml, Yaml};
use super::*;

fn judge(format: Format, content: &str, value: &str) -> Vec<Fidelity> {
    let places = find_all(format, &content.replace("REF", "${rnacos.secret.a}"));
    places
        .iter()
        .map(|(_, place)| place.judge(format, value))
        .collect()
}

#[test]
fn raw_value_is_judged_by_its_place() {
    let cases = [
        (Yaml, "k: REF", "#Ab9x", Changed),
        (Yaml, "k: REF", "&Ab9x", Changed),
        (Yaml, "k: REF", "Ab #9x", Changed),
        (Yaml, "k: REF", "012345", Changed),
        (Yaml, "k: REF", "12345", Exact),
        (Yaml, "k: REF", "10.0.0.1", Exact),
        (Yaml, "k: REF", "@Ab9x", Invalid),
        (Yaml, "k: db://u:REF@host", "@Ab9x", Exact),
        (Yaml, "名: [a]\nk:\n- REF", "a,b", Exact),
        (Yaml, "名: 名\nk: {a: REF}", "a,b", Changed),
        (Yaml, "k: 'REF' # REF", "a\\b", Exact),
        (Yaml, "k: \"REF\"", "a\\nb", Changed),
        (Yaml, "k: |\n  REF\n", "#a", Exact),
        (Json, r#"{"\"": /* " */ "REF"}"#, "a\\nb", Changed),
        (Json, r#"{"k": "REF"}"#, "a\"b", Invalid),
        (Json, r#"{"k": REF}"#, "[1]", Exact),
        (Toml, "# it's\nk = 'REF'", "a\\nb", Exact),
        (Toml, "k = \"REF\"", "a\" #b", Changed),
        (Properties, "k=REF", "Ab\\q9", Changed),
        (Properties, "k=REF", "a#b=密", Exact),
        (Xml, "<a b='>'>\"REF</a>", "a\"b", Exact),
        (Xml, "<a b=\"REF\"/>", "a\nb", Changed),
        (Xml, "<a><![CDATA[REF]]></a>", "a&b", Exact),
        (Xml, "<a>REF</a>", "a&b", Invalid),
    ];
    for (format, content, value, expected) in cases {
        assert_eq!(
            judge(format, content, value),
            [expected],
            "{content} with {value}"
        );
    }
}

#[test]
fn content_cannot_confirm_a_guess() {
    for (format, content) in [
        (Xml, "<REF></guess>"),
        (Yaml, "REF: 1\nguess: 2"),
        (Toml, "REF = 1\nguess = 2"),
    ] {
        assert_eq!(judge(format, content, "guess"), judge(format, content, "other"));
    }
}

#[test]
fn escaped_values_are_exact() {
    let alphabet = Vec::from_iter((' '..='~').chain("\n\r\t密码😀\u{85}\u{2028}\u{7f}".chars()));
    for seed in 0..1_000 {
        let mut random = StdRng::seed_from_u64(seed);
        let value: String = (0..random.random_range(1..20))
            .map(|_| alphabet.choose(&mut random).unwrap())
            .collect();
        for (format, content) in [
            (Json, "[%]"),
            (Yaml, "k: %"),
            (Toml, "k = %"),
            (Properties, "k=%"),
            (Xml, "<a>%</a>"),
            (Xml, "<a b='%'/>"),
        ] {
            let content = content.replace('%', &safe_reference(format, "a"));
            assert_eq!(
                judge(format, &content, &value),
                [Exact],
                "seed {seed}: {content} with {value:?}"
            );
            let resolved = reference::replace(content.as_bytes(), |_| Some(value.as_bytes()));
            assert!(resolved.len() <= reference::resolved_len(content.as_bytes(), |_| value.len()));
            if format == Json {
                assert_eq!(
                    serde_json::from_slice::<[String; 1]>(&resolved).unwrap()[0],
                    value
                );
            }
        }
    }
}
