//! `rnacos completions`, `man` and `version`: output generated from the command-line definition.

use crate::arguments::{build_cli, build_visible_cli};
use crate::{CommandResult, Failure, Output};

/// The completion script for a shell.
pub(crate) fn completions(shell: clap_complete::Shell) -> Output {
    let mut text = Vec::new();
    clap_complete::generate(shell, &mut build_visible_cli(), "rnacos", &mut text);
    Output::text(text)
}

/// The manual page.
pub(crate) fn man_page() -> CommandResult {
    let mut text = Vec::new();
    clap_mangen::Man::new(build_cli())
        .render(&mut text)
        .map_err(|error| Failure::Failed(error.to_string()))?;
    Ok(Output::text(text))
}

/// The version of this program, as `--version` prints it.
pub(crate) fn version(json: bool) -> Output {
    let program = build_cli();
    if json {
        Output::json(&serde_json::json!({"version": program.get_version()}))
    } else {
        Output::text(program.render_version())
    }
}
