//! Files of KEY=VALUE lines (`-e FILE`, `.env`).
//!
//! Blank lines and lines that begin with `#` are ignored, as is `export ` before a name. A value may be in double
//! quotes (with the escapes `\n`, `\t`, `\"`, `\\`) or in single quotes (literal). An unquoted value ends at ` #`.
//! There is no variable substitution: `$` is literal.
//!
//! Lines end with LF or CRLF. The encoding is UTF-8, or UTF-16 with a byte order mark; comments may be in any
//! encoding. Lines that are valid but probably unintended produce warnings.

use std::collections::BTreeMap;

use encoding_rs::UTF_8;

use super::definitions;

/// A line that cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct MalformedLine {
    /// Line number, starting at 1.
    pub line: usize,
    /// What is wrong and what is expected.
    pub problem: String,
}

/// The parsed content of an env file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EnvFile {
    /// The values by name.
    pub values: BTreeMap<String, String>,
    /// Warnings about probably unintended values. Each begins with its line number.
    pub warnings: Vec<String>,
}

/// Parses a file. If a name occurs twice, the last value wins. Every malformed line is reported, not only the first.
///
/// # Errors
/// Returns every line that is malformed.
pub fn parse(bytes: &[u8]) -> Result<EnvFile, Vec<MalformedLine>> {
    let mut file = EnvFile::default();
    let mut lines_of = BTreeMap::new();
    let mut errors = Vec::new();
    let (text, _, _) = UTF_8.decode(bytes);
    for (line, content) in (1..).zip(text.lines()) {
        let setting = match parse_line(content) {
            Ok(Some(setting)) => setting,
            Ok(None) => continue,
            Err(problem) => {
                errors.push(MalformedLine { line, problem });
                continue;
            }
        };
        let Assignment { name, value, .. } = &setting;
        if let Some(doubt) = setting.warning() {
            file.warnings.push(format!("line {line}: {doubt}"));
        }
        if let Some(before) = lines_of.insert(name.clone(), line) {
            let remark = format!("line {line}: {name} is also set on line {before}: the last value is used");
            file.warnings.push(remark);
        }
        file.values.insert(name.clone(), value.clone());
    }
    if errors.is_empty() { Ok(file) } else { Err(errors) }
}

/// Blanks the malformed lines that do not concern rnacos. `None` if there are none.
pub fn without_foreign_errors(bytes: &[u8]) -> Option<Vec<u8>> {
    let (text, _, _) = UTF_8.decode(bytes);
    let mentions_rnacos = |line: &str| line.replace('\0', "").to_uppercase().contains("RNACOS");
    let is_foreign = |line: &str| parse_line(line).is_err() && !mentions_rnacos(line);
    if !text.lines().any(is_foreign) {
        return None;
    }

    let lines = text.lines().map(|line| if is_foreign(line) { "" } else { line });
    Some(Vec::from_iter(lines).join("\n").into_bytes())
}

/// The error for text with NUL characters.
pub(super) const NUL_CHARACTERS_MESSAGE: &str =
    "found NUL characters, as in UTF-16 without a byte order mark: save the file as UTF-8";

/// A line that assigns a value.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Assignment {
    name: String,
    value: String,
    /// Whether the value is quoted in a way that makes a `$` clearly literal.
    plain: bool,
    /// Whether the line has the form `NAME=#text`, which shells and Docker read as a value.
    is_commented_out: bool,
}

impl Assignment {
    /// Returns a warning if the value is probably unintended. The warning omits the value, which may be a secret.
    fn warning(&self) -> Option<String> {
        let Assignment {
            name, value, plain, ..
        } = self;
        if !super::CLI_VARIABLES.contains(&name.as_str()) {
            definitions::find(name)?;
        }
        if self.is_commented_out {
            return Some(format!(
                "{name} is not set, because # starts a comment: put the value in quotes"
            ));
        }
        if value.starts_with(CURLY_QUOTES) || value.ends_with(CURLY_QUOTES) {
            return Some(format!(
                "the value of {name} has typographic quotes, which are treated as part of the value: use \" or ' to \
                 quote it"
            ));
        }
        (!plain && has_variable_reference(value)).then(|| {
            format!(
                "the value of {name} contains a variable, which is not expanded: replace it with its value (or use \
                 single quotes for a literal $)"
            )
        })
    }
}

/// Typographic quotes that word processors and chat programs substitute for `"` and `'`.
const CURLY_QUOTES: [char; 10] = ['“', '”', '„', '‟', '‘', '’', '‚', '‛', '«', '»'];

/// True if the value contains a variable reference in shell, Compose or Kubernetes syntax: `$NAME`, `${NAME}`,
/// `$(NAME)`.
pub(super) fn has_variable_reference(value: &str) -> bool {
    let mut variables = value.split('$').skip(1);
    variables.any(|rest| rest.starts_with(|c: char| c.is_ascii_alphabetic() || matches!(c, '_' | '{' | '(')))
}

fn parse_line(line: &str) -> Result<Option<Assignment>, String> {
    let line = line.trim();
    // IMPORTANT: these checks also apply to comments, which could otherwise hide the rest of the file.
    if line.contains('\0') {
        return Err(NUL_CHARACTERS_MESSAGE.to_owned());
    }
    if line.contains('\r') {
        return Err("found a CR without LF: save the file with LF or CRLF line endings".to_owned());
    }
    if line.is_empty() || line.starts_with('#') {
        return Ok(None);
    }

    let line = line.strip_prefix("export ").map_or(line, str::trim_start);
    let (name, value) = line
        .split_once('=')
        .ok_or_else(|| "expected KEY=VALUE".to_owned())?;
    let name = name.trim_end();
    let legal = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '.' || c == '-';
    if name.is_empty() || !name.chars().all(legal) {
        return Err(format!(
            "{name:?} is not a valid name: use only letters, digits and _"
        ));
    }
    let is_commented_out = value.starts_with('#');
    let value = value.trim_start();
    let plain = value.starts_with('\'') || value.contains("\\$");
    let value = parse_value(value)?;
    if value.contains(char::REPLACEMENT_CHARACTER) {
        return Err(format!(
            "the value of {name} is not valid UTF-8: save the file as UTF-8"
        ));
    }
    let name = name.to_owned();
    Ok(Some(Assignment {
        name,
        value,
        plain,
        is_commented_out,
    }))
}

fn parse_value(text: &str) -> Result<String, String> {
    if let Some(quoted) = parse_quoted(text) {
        let (value, rest) = quoted?;
        return expect_end_or_comment(rest).map(|()| value);
    }
    let end = text
        .match_indices('#')
        .find(|(at, _)| *at == 0 || text[..*at].ends_with([' ', '\t']))
        .map_or(text.len(), |(at, _)| at);
    Ok(text[..end].trim_end().to_owned())
}

/// Removes a pair of quotes around the entire value, parsing it as in a file; `None` if there is no such pair.
/// `docker run --env-file` and lists in Compose files pass the quotes through.
pub fn strip_quotes(text: &str) -> Option<String> {
    match parse_quoted(text)? {
        Ok((value, "")) => Some(value),
        Ok(_) => None,
        // A value that would be invalid in a file, such as `C:\data` in double quotes, is taken literally.
        Err(_) => {
            let inside = text.strip_prefix('"')?.strip_suffix('"')?;
            (!inside.contains('"')).then(|| inside.to_owned())
        }
    }
}

/// Parses the quoted value at the start of the input, and returns it with the input after the closing quote.
fn parse_quoted(text: &str) -> Option<Result<(String, &str), String>> {
    if let Some(quoted) = text.strip_prefix('"') {
        return Some(parse_double_quoted(quoted));
    }
    let closed = text.strip_prefix('\'')?.split_once('\'');
    Some(match closed {
        Some((value, rest)) => Ok((value.to_owned(), rest)),
        None => Err("the closing ' is missing".to_owned()),
    })
}

fn parse_double_quoted(text: &str) -> Result<(String, &str), String> {
    let mut value = String::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            '"' => return Ok((value, chars.as_str())),
            '\\' => match chars.next() {
                Some('n') => value.push('\n'),
                Some('r') => value.push('\r'),
                Some('t') => value.push('\t'),
                Some(c @ ('"' | '\\' | '$' | '\'')) => value.push(c),
                Some(other) => return Err(format!("unknown escape sequence \\{other} in double quotes")),
                None => break,
            },
            _ => value.push(c),
        }
    }
    Err("the closing \" is missing".to_owned())
}

fn expect_end_or_comment(rest: &str) -> Result<(), String> {
    let rest = rest.trim_start();
    if rest.is_empty() || rest.starts_with('#') {
        Ok(())
    } else {
        Err(format!("unexpected {rest:?} after the closing quote"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_single_line(line: &str) -> Result<String, String> {
        parse_line(line).map(|setting| setting.expect("a setting").value)
    }

    #[test]
    fn all_value_forms_are_parsed() {
        assert_eq!(parse_single_line("A=1").unwrap(), "1");
        assert_eq!(parse_single_line("export A = 1 ").unwrap(), "1");
        assert_eq!(parse_single_line("A=").unwrap(), "");
        assert_eq!(parse_single_line("A=a#b").unwrap(), "a#b");
        assert_eq!(parse_single_line("A=a # b").unwrap(), "a");
        assert_eq!(parse_single_line("A=# b").unwrap(), "");
        assert_eq!(parse_single_line("A=\"a # b\" # c").unwrap(), "a # b");
        assert_eq!(parse_single_line(r#"A="x\"y\\z\n""#).unwrap(), "x\"y\\z\n");
        assert_eq!(parse_single_line(r"A='x\n$Y'").unwrap(), r"x\n$Y");
        assert_eq!(parse_single_line("A=b=c").unwrap(), "b=c");
        assert_eq!(parse_single_line("A=路径").unwrap(), "路径");
    }

    #[test]
    fn surrounding_quotes_are_stripped() {
        for (given, value) in [
            (r#""/data""#, "/data"),
            ("'/data'", "/data"),
            (r#""a\"b""#, r#"a"b"#),
            (r#""C:\data""#, r"C:\data"),
            ("''", ""),
        ] {
            assert_eq!(strip_quotes(given).as_deref(), Some(value), "{given}");
        }
        for given in [
            "/data",
            "\"",
            "'",
            "",
            "\"a",
            "a\"",
            "\"a'",
            "\"a\" \"b\"",
            "'a' # 'b'",
            "'a'b'",
        ] {
            assert_eq!(strip_quotes(given), None, "{given}");
        }
    }

    /// Parses the same env file in the encodings and line endings of different editors.
    #[test]
    fn encodings_and_line_endings_are_parsed_or_named() {
        let text = "# 端口\nA=1\n\n  # d\nB=\"名\"\n";
        let expected = parse(text.as_bytes()).unwrap();
        assert_eq!(expected.values.get("B").map(String::as_str), Some("名"));
        assert_eq!((expected.values.len(), expected.warnings.len()), (2, 0));
        let marked = format!("\u{feff}{text}");
        let units = |text: &str| text.encode_utf16().collect::<Vec<_>>();
        let little = |text: &str| units(text).iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big = |text: &str| units(text).iter().flat_map(|unit| unit.to_be_bytes()).collect();
        for saved in [
            marked.clone().into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
            little(&marked),
            big(&marked),
        ] {
            assert_eq!(parse(&saved), Ok(expected.clone()), "{saved:?}");
        }

        for (saved, cause) in [
            (text.replace('\n', "\r").into_bytes(), "CR without LF"),
            (little(text), "UTF-16 without a byte order mark"),
            (big(text), "UTF-16 without a byte order mark"),
        ] {
            let errors = parse(&saved).unwrap_err();
            assert!(errors[0].problem.contains(cause), "{errors:?}");
        }
    }

    #[test]
    fn comments_may_be_in_any_encoding_and_values_may_not() {
        let file = parse(b"# \xb6\xcb\xbf\xda\nA=1 # \xb6\xcb\n").unwrap();
        assert_eq!(file.values.get("A").map(String::as_str), Some("1"));
        let errors = parse(b"# c\nA=\xc2\xb7\xbe\xb6\n").unwrap_err();
        assert_eq!(
            errors[0].to_string(),
            "line 2: the value of A is not valid UTF-8: save the file as UTF-8"
        );
    }

    #[test]
    fn every_malformed_line_is_reported() {
        let errors = parse(b"A=1\nnonsense\n=1\nB=\"open\nC='x' y\nD=\"\\q\"\n").unwrap_err();
        assert_eq!(
            errors.iter().map(|error| error.line).collect::<Vec<_>>(),
            [2, 3, 4, 5, 6]
        );
    }

    #[test]
    fn suspicious_values_produce_warnings() {
        let remarks = |text: &str| parse(text.as_bytes()).expect("a file").warnings;
        for doubtful in [
            "RNACOS_DATA_DIR=$HOME/db",
            "RNACOS_DATA_DIR=\"${HOSTNAME}\"",
            "RNACOS_DATA_DIR=$(POD_NAME)",
            "RNACOS_DATA_DIR=“/data”",
            "RNACOS_DATA_DIR=a\nRNACOS_DATA_DIR=a",
        ] {
            let remarks = remarks(doubtful);
            assert_eq!(remarks.len(), 1, "{doubtful}: {remarks:?}");
            assert!(remarks[0].contains("RNACOS_DATA_DIR"), "{remarks:?}");
        }
        for clear in [
            "RNACOS_DATA_DIR='$HOME'",
            "RNACOS_DATA_DIR=\"\\$HOME\"",
            "RNACOS_DATA_DIR=/a$/b",
            "OTHER=$HOME",
            "RNACOS_DATA_DIR=it's",
        ] {
            assert!(remarks(clear).is_empty(), "{clear}: {:?}", remarks(clear));
        }
    }
}
