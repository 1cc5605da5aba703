//! Checks that each route and command is either measured or listed as trivial.

use std::collections::BTreeSet;

use super::STEPS;
use super::step::{Step, expand_alternatives, significant_lines};

const TRIVIAL: &str = include_str!("../../features/trivial.txt");
// Tests keep both pages up to date with the code.
const ROUTES_PAGE: &str = include_str!("../../../docs/reference/routes.md");
const COMMANDS_PAGE: &str = include_str!("../../../docs/reference/commands.md");

/// All routes as `METHOD PATH`, and all commands as `rnacos COMMAND`.
fn routes_and_commands() -> Vec<String> {
    let routes = table_rows(ROUTES_PAGE, "routes").map(|cells| cells[..2].join(" "));
    let commands = table_rows(COMMANDS_PAGE, "commands").map(|cells| cells[0].to_owned());
    routes.chain(commands).collect()
}

fn table_rows<'a>(page: &'a str, marker: &str) -> impl Iterator<Item = Vec<&'a str>> {
    let (_, table) = page
        .split_once(&format!("<!-- {marker}:begin -->\n"))
        .expect("marker");
    let rows = table.lines().take_while(|line| line.starts_with('|')).skip(2);
    rows.map(|row| {
        row.split('|')
            .skip(1)
            .map(|cell| cell.trim_matches([' ', '`']))
            .collect()
    })
}

/// True if the action runs this route or command.
fn runs(action: &str, name: &str) -> bool {
    let action = action.trim_start_matches("other ").trim_start_matches("! ");
    if name.starts_with("rnacos ") {
        return format!("{action} ").starts_with(&format!("{name} "));
    }
    let request = action.split(' ').take(2).collect::<Vec<_>>().join(" ");
    let mut segments = request.split('/');
    let has_all_segments = name.split('/').all(|wanted| {
        segments
            .next()
            .is_some_and(|segment| wanted == segment || wanted.starts_with('{'))
    });
    has_all_segments && segments.next().is_none()
}

#[test]
fn each_route_and_command_is_measured_or_trivial() {
    let steps = Step::parse_all(STEPS).expect("valid steps");
    let is_measured = |name: &str| {
        steps
            .iter()
            .any(|step| step.is_measured() && runs(&step.action, name))
    };
    let unmeasured: BTreeSet<String> = routes_and_commands()
        .into_iter()
        .filter(|name| !is_measured(name))
        .collect();
    let trivial: BTreeSet<String> = significant_lines(TRIVIAL).flat_map(expand_alternatives).collect();

    let missing: Vec<_> = unmeasured.difference(&trivial).collect();
    assert!(
        missing.is_empty(),
        "add these to steps.txt or trivial.txt in loadtest/features: {missing:#?}"
    );
    let outdated: Vec<_> = trivial.difference(&unmeasured).collect();
    assert!(
        outdated.is_empty(),
        "remove these from loadtest/features/trivial.txt: {outdated:#?}"
    );
}
