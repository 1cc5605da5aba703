//! `rnacos completions`, `man` and `version`: output generated from the command-line definition.

use crate::arguments::{grammar, shown_grammar};
use crate::{CommandResult, Failure, Output};

/// The completion script for a shell.
pub(crate) fn completions(shell: clap_complete::Shell) -> Output {
    let mut text = Vec::new();
    clap_complete::generate(shell, &mut shown_grammar(), "rnacos", &mut text);
    Output::text(text)
}

/// The manual page.
pub(crate) fn man_page() -> CommandResult {
    let mut text = Vec::new();
    clap_mangen::Man::new(grammar())
        .render(&mut text)
        .map_err(|error| Failure::NotDone(error.to_string()))?;
    Ok(Output::text(text))
}

/// The version of this program, as `--version` prints it.
pub(crate) fn version(json: bool) -> Output {
    let program = grammar();
    match json {
        true => Output::json(&serde_json::json!({"version": program.get_version()})),
        false => Output::text(program.render_version()),
    }
}
