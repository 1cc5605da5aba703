//! Checks that the manual lists exactly the differences from Nacos that the replay of recorded sequences accepts.

use std::collections::BTreeSet;

use regex::Regex;

use super::pages::read;

fn ids_in(file: &str, pattern: &str) -> BTreeSet<String> {
    let pattern = Regex::new(pattern).expect("a regular expression");
    pattern
        .captures_iter(&read(file))
        .map(|found| found[1].to_owned())
        .collect()
}

#[test]
fn manual_lists_each_excused_difference() {
    let excused = ids_in(
        "tests/suites/sequences/excuses.py",
        r#"(?m)^    [A-Z_]+ = "(.+)"$"#,
    );
    let documented = ids_in(
        "docs/reference/differences-from-nacos.md",
        r"(?m)\| `([a-z-]+)` \|$",
    );
    assert!(!excused.is_empty());
    assert_eq!(documented, excused);
}
