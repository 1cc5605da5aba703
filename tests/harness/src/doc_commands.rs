//! Extracts the commands from the documentation, for tests that parse them.

use std::path::Path;

/// Documentation pages that contain `loadtest` and `jepsen` commands.
const DOC_PAGES_WITH_COMMANDS: [&str; 4] = [
    "docs/internals/testing.md",
    "docs/internals/fault-injection.md",
    "docs/internals/load-testing.md",
    "docs/reference/benchmarks.md",
];

/// Returns the arguments of each documented command of a program, from code blocks and inline code. `unnamed` are the
/// subcommands that a table shows without the program's name.
///
/// # Panics
/// Panics if a page cannot be read, or if there are no commands. Only tests call this.
pub fn documented_commands(program: &str, unnamed: &[&str]) -> Vec<Vec<String>> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut found = Vec::new();
    for page in DOC_PAGES_WITH_COMMANDS {
        let text = std::fs::read_to_string(root.join(page)).unwrap_or_else(|error| panic!("{page}: {error}"));
        // After splitting at backticks, every second part is inline code or a code block.
        let lines = text.split('`').skip(1).step_by(2).flat_map(str::lines);
        for line in lines {
            let command = line.split(" #").next().unwrap_or_default();
            let words: Vec<&str> = command.split_whitespace().collect();
            let arguments = match words.as_slice() {
                [first, rest @ ..] if first.rsplit('/').next() == Some(program) => rest,
                [first, _, ..] if unnamed.contains(first) => &words,
                _ => continue,
            };
            // Skip commands without arguments: they are only mentions in prose.
            if arguments.len() < 2 {
                continue;
            }
            let arguments = arguments.iter().map(|word| if *word == "N" { "1" } else { word });
            found.push(arguments.map(str::to_owned).collect());
        }
    }
    assert!(found.len() > 5, "commands of {program}: {found:?}");
    found
}
