//! Parses the front matter of `SKILL.md`: the block between the two `---` lines at the start.
//!
//! The block should be YAML, but coding agents and Nacos also accept lines such as `description: Use when: …`, so many
//! skills have them. If the block is not valid YAML, each entry is parsed separately, and an invalid entry is treated
//! as plain text.

use std::collections::BTreeMap;

use encoding_rs::UTF_8;
use saphyr_parser::{Event, Parser};

use super::InvalidSkill;
use crate::model::text::{decode_text, first_malformed_line};

/// The fields that the registry reads. A dot denotes a nested field.
const KNOWN_FIELDS: [&str; 4] = ["name", "description", "version", "metadata.version"];

/// A front matter field with a non-blank value.
#[derive(Debug)]
pub(super) struct Field {
    pub(super) text: String,
    /// Line number in the file, starting at 1.
    pub(super) line: usize,
}

/// The [`KNOWN_FIELDS`] that are present in the front matter.
pub(super) type Fields = BTreeMap<&'static str, Field>;

/// Reads the fields of a `SKILL.md`.
pub(super) fn read(main: &[u8]) -> Result<Fields, InvalidSkill> {
    // Agents receive the file unchanged, so UTF-16 is not converted.
    let (main, is_malformed) = UTF_8.decode_with_bom_removal(main);
    if is_malformed {
        return Err(InvalidSkill::Encoding(first_malformed_line(&main)));
    }
    let main = main.replace("\r\n", "\n").replace('\r', "\n");
    let (yaml, _) = split_front_matter(&main).ok_or(InvalidSkill::MissingFrontMatter)?;
    let mut fields = Fields::new();
    if !read_yaml(yaml, 2, "", &mut fields) {
        read_entries(yaml, 2, "", &mut fields)?;
    }
    Ok(fields)
}

/// Splits the file into the front matter and the remainder, which starts at the second `---` line.
fn split_front_matter(main: &str) -> Option<(&str, &str)> {
    let (first, rest) = main.split_once('\n')?;
    if first.trim_end() != "---" {
        return None;
    }
    let mut at = 0;
    for line in rest.split_inclusive('\n') {
        if line.trim_end() == "---" {
            return rest.split_at_checked(at);
        }
        at += line.len();
    }
    None
}

/// Whether two `SKILL.md` files differ at most in the `version:` line of the front matter. Nacos and rnacos 0.3 write
/// that line when they store a skill.
pub(super) fn differ_only_in_version(one: &[u8], other: &[u8]) -> bool {
    fn without_version(main: &str) -> Option<(Vec<&str>, &str)> {
        let (yaml, rest) = split_front_matter(main)?;
        let lines = yaml.lines().filter(|line| !line.starts_with("version:"));
        Some((lines.collect(), rest))
    }
    let (Ok(one), Ok(other)) = (decode_text(one), decode_text(other)) else {
        return false;
    };
    without_version(&one).is_some_and(|one| Some(one) == without_version(&other))
}

/// Adds the fields of the mapping that starts at `first_line`. Returns false, and adds nothing, if the text is not a
/// mapping.
fn read_yaml(yaml: &str, first_line: usize, prefix: &str, fields: &mut Fields) -> bool {
    // For each open collection: `None` for a list; for a mapping, the key whose value comes next.
    let mut open: Vec<Option<Option<String>>> = Vec::new();
    let mut found = Fields::new();
    for event in Parser::new_from_str(yaml) {
        let Ok((event, span)) = event else { return false };
        let text = match event {
            Event::MappingStart(..) => {
                open.push(Some(None));
                continue;
            }
            Event::SequenceStart(..) | Event::Scalar(..) if open.is_empty() => return false,
            Event::SequenceStart(..) => {
                open.push(None);
                continue;
            }
            Event::MappingEnd | Event::SequenceEnd => {
                open.pop();
                String::new()
            }
            Event::Alias(..) => String::new(),
            Event::Scalar(text, ..) => text.into_owned(),
            _ => continue,
        };
        let name = match open.as_slice() {
            [Some(Some(key))] => format!("{prefix}{key}"),
            [Some(Some(outer)), Some(Some(key))] if outer == "metadata" => format!("{prefix}{outer}.{key}"),
            _ => String::new(),
        };
        add_field(
            &mut found,
            &name,
            &text,
            first_line + span.start.line().saturating_sub(1),
        );
        if let Some(Some(key)) = open.last_mut() {
            *key = key.is_none().then_some(text);
        }
    }
    fields.append(&mut found);
    true
}

/// Parses each entry separately. An entry is a line and the more deeply indented lines that follow it.
fn read_entries(
    yaml: &str,
    first_line: usize,
    prefix: &str,
    fields: &mut Fields,
) -> Result<(), InvalidSkill> {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let is_filler = |line: &str| line.trim().is_empty() || line.trim_start().starts_with('#');
    let mut lines = yaml.split_inclusive('\n').zip(first_line..).peekable();
    while let Some((head, line)) = lines.find(|(text, _)| !is_filler(text)) {
        let belongs = |text: &str| {
            is_filler(text) || indent(text) > indent(head) || text.trim_start().starts_with("- ")
        };
        let rest = std::iter::from_fn(|| lines.next_if(|(text, _)| belongs(text)));
        let rest: String = rest.map(|(text, _)| text).collect();
        if read_yaml(&format!("{head}{rest}"), line, prefix, fields) {
            continue;
        }
        let entry = head.trim().split_once(':');
        let entry = entry.filter(|(key, _)| !key.trim().contains(char::is_whitespace));
        let (key, value) = entry.ok_or(InvalidSkill::Line(line))?;
        if key == "metadata" && prefix.is_empty() {
            read_entries(&rest, line + 1, "metadata.", fields)?;
            continue;
        }
        let parts = [value].into_iter().chain(rest.lines());
        let parts: Vec<_> = parts.filter(|part| !is_filler(part)).map(str::trim).collect();
        add_field(fields, &format!("{prefix}{}", key.trim()), &parts.join(" "), line);
    }
    Ok(())
}

fn add_field(fields: &mut Fields, name: &str, text: &str, line: usize) {
    let text = text.trim();
    if let Some(name) = KNOWN_FIELDS.into_iter().find(|wanted| *wanted == name)
        && !text.is_empty()
    {
        let text = text.to_owned();
        fields.insert(name, Field { text, line });
    }
}
