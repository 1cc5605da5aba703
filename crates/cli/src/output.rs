//! Output of commands: messages, tables and JSON.

use std::fmt::Display;

use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value;
use unicode_width::UnicodeWidthStr as _;

use crate::exit::Exit;
use crate::{CommandResult, Failure};
use engine::terminal::{is_unprintable, print_error};

/// Output of a successful command.
#[derive(Debug, Default)]
pub(crate) struct Output {
    pub(crate) text: Vec<u8>,
    /// JSON results that follow the text. Their field `done` is derived from `exit`.
    pub(crate) results: Vec<Value>,
    /// [`Exit::Failed`] if nothing failed but the result is negative, for example because `config diff` found
    /// differences.
    pub(crate) exit: Exit,
    /// ID of the release that the command created.
    pub(crate) release: Option<u64>,
    /// A line for standard error that explains an empty result.
    pub(crate) note: Option<String>,
}

/// Warnings already printed by this process.
static PRINTED_WARNINGS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Prints a warning on standard error, unless it was printed before. The warning is also included in the JSON
/// result of a write.
pub(crate) fn warn(warning: impl Display) {
    let warning = warning.to_string();
    let warning = sanitize_line(warning.strip_prefix("warning: ").unwrap_or(&warning));
    let mut printed = PRINTED_WARNINGS.lock();
    if !printed.contains(&warning) {
        print_error(format_args!("warning: {warning}"));
        printed.push(warning);
    }
}

/// The JSON result of a command that prints no data.
pub(crate) fn result_json(message: &str) -> Value {
    let mut result = serde_json::json!({"done": null, "message": message});
    let warnings = PRINTED_WARNINGS.lock();
    if !warnings.is_empty() {
        result["warnings"] = warnings.clone().into();
    }
    result
}

impl Output {
    /// Appends the output of a later step, which determines the exit code.
    pub(crate) fn followed_by(mut self, next: Output) -> Output {
        self.text.extend_from_slice(&next.text);
        self.results.extend(next.results);
        self.exit = next.exit;
        self
    }

    /// Adds `published` to the JSON result: whether the content is in effect. Unlike `done`, a later step such as
    /// `--wait` does not change it.
    pub(crate) fn with_published(mut self, is_published: bool) -> Output {
        for result in &mut self.results {
            result["published"] = is_published.into();
        }
        self
    }

    pub(crate) fn text(text: impl Into<Vec<u8>>) -> Output {
        Output {
            text: text.into(),
            ..Output::default()
        }
    }

    /// A success message, as plain text or JSON.
    pub(crate) fn success(json: bool, sentence: impl Into<String>) -> Output {
        let sentence = sentence.into();
        if json {
            return Output::result(result_json(&sentence));
        }
        Output::text(sentence + "\n")
    }

    /// The output for a [`result_json`].
    pub(crate) fn result(result: Value) -> Output {
        Output {
            results: vec![result],
            ..Output::default()
        }
    }

    /// Takes everything that is printed to standard output.
    pub(crate) fn take_text(&mut self) -> Vec<u8> {
        for mut result in self.results.drain(..) {
            result["done"] = (self.exit == Exit::Success).into();
            self.text.extend(Output::json(&result).text);
        }
        std::mem::take(&mut self.text)
    }

    pub(crate) fn json(value: &impl Serialize) -> Output {
        // Serialization cannot fail, because all map keys are strings.
        let mut text = serde_json::to_vec_pretty(value).unwrap_or_default();
        text.push(b'\n');
        Output::text(text)
    }

    /// Sets the exit code to 1 for a negative result, such as differences found by `config diff`.
    pub(crate) fn with_failure_exit_code(self, is_no: bool) -> Output {
        let exit = if is_no { Exit::Failed } else { self.exit };
        Output { exit, ..self }
    }

    /// Reports a failure after the output, which shows what the command would have done.
    pub(crate) fn with_failure(mut self, failure: &Failure) -> Output {
        for result in &mut self.results {
            let shown = result["message"].as_str().unwrap_or_default();
            result["message"] = format!("{shown}\n{failure}").into();
        }
        self.with_stderr_message(Some(format!("rnacos: {failure}")))
            .with_failure_exit_code(true)
    }

    /// A table with a header, or `value` as JSON.
    pub(crate) fn table<const N: usize>(
        json: bool,
        value: &impl Serialize,
        head: [&str; N],
        rows: &[[impl AsRef<str>; N]],
    ) -> Output {
        let output = if json {
            Output::json(value)
        } else {
            Output::text(format_table(head, rows, |row| row.each_ref().map(AsRef::as_ref)))
        };
        output.with_stderr_message(rows.is_empty().then(|| "no entries found".to_owned()))
    }

    /// Appends a column to a table in text form.
    pub(crate) fn with_column(self, head: &str, cells: impl Iterator<Item = String>) -> Output {
        let table = String::from_utf8_lossy(&self.text);
        let mut lines = table.lines();
        let old_head = lines.next().unwrap_or_default();
        let rows = Vec::from_iter(lines.zip(cells));
        let text = format_table([old_head, head], &rows, |(line, cell)| [*line, cell.as_str()]);
        Output {
            text: text.into(),
            ..self
        }
    }

    /// Sets the explanatory message that is printed to standard error.
    pub(crate) fn with_stderr_message(self, note: Option<String>) -> Output {
        Output { note, ..self }
    }

    /// The result of removing an object that does not exist: success with a warning, or an error if `must_exist` is
    /// set.
    pub(crate) fn already_removed_result(json: bool, must_exist: bool, reason: String) -> CommandResult {
        if must_exist {
            return Err(Failure::Failed(reason));
        }
        warn(reason);
        Ok(Output::success(json, "nothing to remove"))
    }
}

/// Formats a count with its noun: "1 config", "2 configs".
pub(crate) fn format_count(count: impl ToString, noun: &str) -> String {
    let count = count.to_string();
    let ending = if count == "1" { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

/// Converts a response of the server to its type.
pub(crate) fn parse_response<'a, T: serde::Deserialize<'a>>(response: &'a Value) -> Result<T, Failure> {
    T::deserialize(response)
        .map_err(|error| Failure::Failed(format!("failed to parse the response: {error}")))
}

/// Returns the text of a table cell, or `-` if it is empty, so that scripts can split rows on whitespace.
pub(crate) fn text_or_dash(text: &str) -> String {
    if text.is_empty() { "-" } else { text }.to_owned()
}

/// Returns a string field of a response to a Nacos route; empty if it is missing.
pub(crate) fn field_or_empty(value: &Value, name: &str) -> String {
    let text = value.get(name).and_then(Value::as_str);
    text.unwrap_or_default().to_owned()
}

/// A table with a header and a row for each item.
pub(crate) fn format_table<T, const N: usize>(
    head: [&str; N],
    items: &[T],
    cells: impl Fn(&T) -> [&str; N],
) -> String {
    let mut widths = head.map(display_width);
    let mut last_column_bytes = 0;
    for item in items {
        let row = cells(item);
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = display_width(cell).max(*width);
        }
        last_column_bytes += row.last().map_or(0, |cell| cell.len());
    }
    // The last column is not padded. Each row needs space for a newline and, temporarily, for a two-space
    // column separator.
    let padded = widths.iter().rev().skip(1).map(|width| width + 2).sum::<usize>();
    let mut text = String::with_capacity((padded + 3) * (items.len() + 1) + last_column_bytes);
    push_row(&mut text, head, widths);
    for item in items {
        push_row(&mut text, cells(item), widths);
    }
    text
}

/// Appends a row of a table.
fn push_row<const N: usize>(text: &mut String, row: [&str; N], widths: [usize; N]) {
    for (cell, width) in row.into_iter().zip(widths) {
        push_sanitized_line(text, cell);
        let padding = width.saturating_sub(display_width(cell)) + 2;
        text.extend(std::iter::repeat_n(' ', padding));
    }
    text.truncate(text.trim_end_matches(' ').len());
    text.push('\n');
}

/// Returns the display width of a cell in terminal columns. A Chinese character takes two.
fn display_width(cell: &str) -> usize {
    // Fast path: computing the Unicode width is much slower, and long tables have hundreds of thousands of cells.
    if cell.is_ascii() {
        return cell.len();
    }
    sanitize_line(cell).width()
}

/// Sanitizes a string from the server for a terminal: unprintable characters are replaced, so it cannot move the cursor,
/// reorder text or start a new line.
pub(crate) fn sanitize_line(text: &str) -> String {
    let mut line = String::new();
    push_sanitized_line(&mut line, text);
    line
}

fn push_sanitized_line(line: &mut String, text: &str) {
    // `fold` has no early exit, unlike `all`, so the compiler can vectorize this check.
    let is_plain = text
        .bytes()
        .fold(true, |is_plain, byte| is_plain & (b' '..=b'~').contains(&byte));
    if is_plain {
        line.push_str(text);
        return;
    }
    for part in text.split_inclusive(is_unprintable) {
        let plain = part.trim_end_matches(is_unprintable);
        line.push_str(plain);
        if plain.len() < part.len() {
            line.push(' ');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_align_with_wide_characters() {
        let rows = [
            ["订单服务", "1"],
            ["ｶﾅ", "2"],
            ["cafe\u{301}", "3"],
            ["名\r\n字", "4"],
            ["orders", "5"],
        ];
        let expected = [
            "NAME      N",
            "订单服务  1",
            "ｶﾅ        2",
            "cafe\u{301}      3",
            "名  字    4",
            "orders    5\n",
        ];
        assert_eq!(
            format_table(["NAME", "N"], &rows, |row| *row),
            expected.join("\n")
        );
    }
}
