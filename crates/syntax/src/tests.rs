//! Tests of errors and their positions, and of non-standard input that applications accept. `tests/suites/syntax`
//! compares the check with their parsers on random input.

use super::*;

/// Line, column and reason of the first error.
fn first_syntax_error(format: Format, text: &str) -> (usize, usize, String) {
    let SyntaxError {
        line, column, reason, ..
    } = check(format, text).expect_err(text);
    (line, column, reason)
}

#[test]
fn error_reports_line_and_column() {
    for (format, text, line, column, why) in [
        (Format::Json, "{\n  \"é\": 1,\n  \"b\" 2\n}", 3, 7, "expected `:`"),
        (
            Format::Yaml,
            "a: 1\nb: c: 2\n",
            2,
            5,
            "a second `:` is not allowed here",
        ),
        (Format::Json, "/* é\n é */ {\"a\" 1}", 2, 12, "expected `:`"),
        (Format::Json, "[1] /*/", 1, 5, "trailing characters"),
        (Format::Json, "[1/**/2]", 1, 7, "expected `,` or `]`"),
        (
            Format::Yaml,
            "a:\n  b: 1\n  \tc: 2\n",
            3,
            3,
            "a tab is not allowed here",
        ),
        (Format::Yaml, "a:\n\tb: 1\n", 2, 1, "a tab is not allowed here"),
        (Format::Yaml, "a: 1\nb: 2\na: 3\n", 3, 1, "duplicate key a"),
        (
            Format::Yaml,
            "a: [1, 2\nb: 3\n",
            2,
            2,
            "expected `,` or `]`, found",
        ),
        (Format::Yaml, "a: \"b\n", 1, 4, "missing closing quote"),
        (Format::Toml, "a = 1\nb = x\n", 2, 5, ""),
        (Format::Xml, "<a>\n <b></a>", 2, 5, "expected 'b' tag, not 'a'"),
        (
            Format::Properties,
            "a=1\nb=é\\u00x1\n",
            2,
            4,
            "\\u must be followed",
        ),
    ] {
        let (at_line, at_column, reason) = first_syntax_error(format, text);
        assert_eq!((at_line, at_column), (line, column), "{text}: {reason}");
        assert!(reason.contains(why), "{text}: {reason}");
    }
    let whole = check(Format::Yaml, "a: b: c").expect_err("an error").to_string();
    assert!(whole.starts_with("no valid YAML, line 1, column 5: "), "{whole}");
}

#[test]
fn content_readable_by_applications_is_accepted() {
    for (format, text) in [
        (Format::Json, "{\"a\": 1, \"a\": 2, \"b\": 1e999}"),
        (
            Format::Json,
            "// \"\r{\"a\": /* é */ \"\\\"/*\", \"b\": \"http://c\\\\\"} // d",
        ),
        (
            Format::Yaml,
            "a:\t5\nb: \"c\"\t# d\ne: [1,\t2,\n\t3]\nf:\t\n  g: h\n   \ti\n",
        ),
        (
            Format::Yaml,
            "%YAML\t1.1\n---\t\na: !!str\tb\nc: &d\t|\t# e\n  f\ng: \"\\/\\\t\"\n",
        ),
        (Format::Yaml, "a: 1\n---\na: 2\n...\n"),
        (Format::Yaml, "a: [1,\n2\n]\n"),
        (Format::Yaml, "1: a\n\"1\": b\nyes: c\n'yes': d\n"),
        (Format::Yaml, "a: &x {b: 1}\nc:\n  <<: *x\n  <<: *x\n"),
        (Format::Yaml, "key:\n- a\n- b: c\n  d: |\n    text\n     more\n"),
        (Format::Toml, "a = 1\n[b]\nc = \"\"\"\nd\"\"\"\n"),
        // TOML numbers and dates may be out of range, and dotted keys may extend any table.
        (
            Format::Toml,
            "a = 99999999999999999999\nb = -1.5e993\nc = 2000-02-30\n",
        ),
        (Format::Toml, "[a.b]\n[a]\nb.c = 1\n[a.b.d]\n"),
        (
            Format::Toml,
            "[[a]]\n[a.b]\n[[a]]\n[a.b]\n\"c d\" = { e.f = 07:32:00 }\n",
        ),
        (
            Format::Xml,
            "<!DOCTYPE a PUBLIC \"b\" \"http://c/d.dtd\"><a b:c=\"1\">&e;</a>",
        ),
        (Format::Xml, "<?xml\r\n version='1.0' encoding='GBK'?>\r\n<a/>"),
        (Format::Xml, "<?xml version='1.0' encoding='U?>'?><a/>"),
        (
            Format::Xml,
            "<!DOCTYPE a [<!-- > -->\n<!ENTITY % b SYSTEM 'b.ent'> %b;\n<!ATTLIST a b CDATA \"]>\">]><a/>",
        ),
        (Format::Properties, "a=\\u00\\\n  41\n#\\u0\nb"),
    ] {
        assert_eq!(check(format, text), Ok(()), "{text}");
        assert_eq!(
            check(format, &format!("\u{feff}{text}")),
            Ok(()),
            "with a mark: {text}"
        );
    }
}

#[test]
fn duplicate_toml_keys_are_rejected() {
    for text in [
        "a = 1\na = 2\n",
        "[a]\n[b]\n[a]\n",
        "[a]\nb.c = 1\n[a.b]\n",
        "a = {b = 1}\na.c = 2\n",
        "a = {b = 1, b = 2}\n",
        "a = []\n[[a]]\n",
        "[[a]]\n[a]\n",
        "a.b = 1\na.b.c = 2\n",
    ] {
        first_syntax_error(Format::Toml, text);
    }
    let (line, column, reason) = first_syntax_error(Format::Toml, "a = 1\n[b]\n c = 2000-1-1\n");
    assert_eq!((line, column), (3, 6), "{reason}");
}

#[test]
fn long_toml_keys_do_not_collide() {
    let long = "a.".repeat(1_100);
    let text = format!("b = 1\n{long}b = 1\n{long}c = 1\n[{long}d]\nb = 1\n[{long}e]\nb = 1\n");
    assert_eq!(check(Format::Toml, &text), Ok(()));
    let (line, _, reason) = first_syntax_error(Format::Toml, &format!("{text}b = 2\n"));
    assert_eq!(line, 8, "{reason}");
}

#[test]
fn toml_numbers_require_valid_digits() {
    for number in ["80x", "8_080io", "0x1g", "0b12", "1.5.2", "1e", "+"] {
        first_syntax_error(Format::Toml, &format!("a = {number}\n"));
    }
    for number in [
        "+80",
        "-8_080",
        "0xDEAD_beef",
        "0o17",
        "0b11",
        "1.5e3",
        "-inf",
        "nan",
    ] {
        assert_eq!(
            check(Format::Toml, &format!("a = {number}\n")),
            Ok(()),
            "{number}"
        );
    }
}

#[test]
fn deep_nesting_does_not_overflow_stack() {
    let many = 200_000;
    for (format, text) in [
        (Format::Json, "[".repeat(many)),
        (Format::Yaml, "[".repeat(many)),
        (Format::Yaml, "- ".repeat(many)),
        (Format::Yaml, "{a: ".repeat(many)),
        (Format::Toml, format!("a = {}", "[".repeat(many))),
        (Format::Toml, "a.".repeat(many)),
        (Format::Xml, "<a>".repeat(many)),
    ] {
        first_syntax_error(format, &text);
    }
}

#[test]
fn format_follows_type_or_extension() {
    for (kind, data_id, format) in [
        (ConfigType::Yaml, "a.json", Some(Format::Yaml)),
        (ConfigType::Text, "a.json", Some(Format::Json)),
        (ConfigType::Unset, "a.YML", Some(Format::Yaml)),
        (ConfigType::Text, "a", None),
        (ConfigType::Html, "a.json", None),
    ] {
        assert_eq!(Format::for_config(kind, data_id), format, "{data_id}");
    }
}

#[test]
fn message_can_be_truncated_before_content_excerpt() {
    let error = super::check(super::Format::Yaml, "sk-live: 1\nsk-live: 2\n").expect_err("a double key");
    let message = format!("no valid reason: none; {error}");
    assert!(message.contains("sk-live"), "{message}");
    assert_eq!(
        super::without_content_excerpt(&message),
        "no valid reason: none; no valid YAML, line 2, column 1"
    );
    assert_eq!(
        super::without_content_excerpt("fix: more connections"),
        "fix: more connections"
    );
}
