//! What scripts rely on, beyond the routes, flags and JSON types that `tests/program/contract.rs` compares: the
//! enumerated values in the output of commands.

use support::generated::read;

#[test]
fn enumerated_values_keep_their_spelling() {
    for row in read("tests/project/promises/values.txt")
        .lines()
        .filter(|it| !it.starts_with('#'))
    {
        let [place, file, values] = Vec::from_iter(row.split(" | "))[..] else {
            panic!("invalid row: {row}")
        };
        let source = read(file);
        let code = source.split("#[cfg(test)]\nmod").next().unwrap_or_default();
        for value in serde_json::from_str::<Vec<String>>(&format!("[{values}]")).expect("strings") {
            let is_gray = |line: &str| line.trim().trim_end_matches(',').eq_ignore_ascii_case(&value);
            let is_defined = code.contains(&format!("{value:?}"))
                || (code.contains("rename_all") && code.lines().any(is_gray));
            assert!(
                is_defined,
                "{place}: scripts compare with {value:?}, which {file} no longer has"
            );
        }
    }
}
