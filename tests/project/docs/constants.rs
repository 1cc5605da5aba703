//! Substitutes the values of constants into a template.
//!
//! Most limits are private to their module, and the manual is no reason to make them public, so they are read from the
//! source code. `{FILE NAME}` stands for the constant `NAME` in `FILE.rs`, or for the first value of the field `name`
//! in that file.

use regex::{Captures, Regex};

use super::pages::read;

/// Replaces each `{FILE NAME}` by the value with its unit.
pub(super) fn fill_template(template: &str) -> String {
    let place = Regex::new(r"\{(\S+) (\w+)\}").expect("a pattern");
    let value = |found: &Captures<'_>| {
        let (_, [file, name]) = found.extract();
        find_constant_value(&read(format!("{file}.rs")), name)
            .unwrap_or_else(|| panic!("{file}.rs has no constant {name} that is a number, size or time"))
    };
    place.replace_all(template, value).into_owned()
}

fn find_constant_value(source: &str, name: &str) -> Option<String> {
    let definition = format!(r"const {name}: \w+ = ([^;]+);|(?m)^ +{name}: (.+),$");
    let definition = Regex::new(&definition).expect("a pattern");
    let (_, [expression]) = definition.captures(source)?.extract();
    if let Some(time) = expression.strip_prefix("Duration::from_") {
        let (unit, count) = time.strip_suffix(')')?.split_once('(')?;
        let units = [("millis", 1), ("secs", 1_000), ("mins", 60_000)];
        let (_, unit_ms) = units.into_iter().find(|(name, _)| *name == unit)?;
        return Some(format_duration(evaluate_expression(count)? * unit_ms));
    }
    let value = evaluate_expression(expression)?;
    Some(if name.contains("_MS") {
        format_duration(value)
    } else if name.to_uppercase().contains("BYTES") || expression.contains("<<") {
        format_with_unit(
            value,
            &[("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("bytes", 1)],
        )
    } else {
        format_with_digit_grouping(value)
    })
}

/// Evaluates products and shifts. Returns `None` for any other expression, so that no value is guessed.
fn evaluate_expression(expression: &str) -> Option<u64> {
    if let Some((value, bits)) = expression.split_once(" << ") {
        return Some(evaluate_expression(value)? << evaluate_expression(bits)?);
    }
    let factor = |factor: &str| match factor {
        "KIB" => Some(1 << 10),
        "MIB" => Some(1 << 20),
        "DAY_MS" => Some(86_400_000),
        digits => digits.replace('_', "").parse::<u64>().ok(),
    };
    expression.split(" * ").map(factor).product()
}

fn format_duration(time_ms: u64) -> String {
    format_with_unit(
        time_ms,
        &[("days", 86_400_000), ("min", 60_000), ("s", 1_000), ("ms", 1)],
    )
}

/// Uses the largest unit in which the value is a whole number.
fn format_with_unit(value: u64, units: &[(&str, u64)]) -> String {
    let (name, size) = units
        .iter()
        .find(|(_, size)| value.is_multiple_of(*size))
        .expect("a unit of 1");
    format!("{} {name}", format_with_digit_grouping(value / size))
}

fn format_with_digit_grouping(value: u64) -> String {
    match value {
        0..1_000 => value.to_string(),
        _ => format!(
            "{},{:03}",
            format_with_digit_grouping(value / 1_000),
            value % 1_000
        ),
    }
}

#[test]
fn values_are_formatted_with_units() {
    let source = "const A_MAX: usize = 1_000_000;\nconst B_BYTES: usize = 10_485_760;\nconst C: usize = 64 << 10;\n\
                  const D: Duration = Duration::from_millis(2_500);\nconst E_MS: i64 = 30 * DAY_MS;\n\
                  const F: usize = A_MAX / 2;\n    pub queue_bytes: usize,\n    queue_bytes: 12 * MIB,\n";
    for (name, value) in [
        ("A_MAX", Some("1,000,000")),
        ("B_BYTES", Some("10 MiB")),
        ("C", Some("64 KiB")),
        ("D", Some("2,500 ms")),
        ("E_MS", Some("30 days")),
        ("queue_bytes", Some("12 MiB")),
        ("F", None),
        ("MAX", None),
    ] {
        assert_eq!(find_constant_value(source, name).as_deref(), value, "{name}");
    }
}
