//! YAML, as SnakeYAML 2 reads it, which Spring uses. Tabs between tokens are allowed too, as in libyaml and Go's yaml.v3.
//!
//! Parsers that follow YAML 1.2 refuse some texts that applications have read for years, such as a `]` at the beginning of a
//! line, and read others that break applications. So this one has the grammar of YAML 1.1 in the form that PyYAML has given
//! it and SnakeYAML and libyaml share: [`scanner`] finds tokens, [`parser`] checks their order. Values are never built.
//!
//! Both work without recursion, and the time for a text grows with its length only.

mod parser;
mod scanner;

use super::Fault;

/// Position of a character.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Place {
    /// From 0.
    line: usize,
    /// From 0.
    column: usize,
}

impl Place {
    fn fault(self, why: impl Into<String>) -> Fault {
        Fault {
            line: self.line + 1,
            column: self.column + 1,
            why: why.into(),
        }
    }
}

pub(super) fn check(text: &str) -> Result<(), Fault> {
    if let Some((at, found)) = text.char_indices().find(|(_, found)| !is_printable(*found)) {
        let code = u32::from(found);
        return Err(Fault::at(
            text,
            at,
            format!("the character U+{code:04X} is not allowed"),
        ));
    }
    let chars: Vec<char> = text.chars().collect();
    parser::check(&chars)
}

fn is_printable(found: char) -> bool {
    matches!(found, '\t' | '\n' | '\r' | ' '..='~' | '\u{85}' | '\u{a0}'..='\u{fffd}' | '\u{10000}'..)
}
