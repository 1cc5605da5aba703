//! Nacos writes YAML 1.1, and the parser reads YAML 1.2. This module replaces the characters that the two treat
//! differently, and restores them in the parsed values.

/// Characters that end a line only in YAML 1.1.
const YAML_1_1_LINE_BREAKS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];
/// The byte order mark. Only YAML 1.1 allows it in a value without quotes.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// The characters that were replaced to convert YAML 1.1 to 1.2. The default value is for a file that is
/// parsed unchanged.
#[derive(Debug, Default)]
pub(super) struct ReplacedCharacters {
    /// The original line break character of each line.
    breaks: Vec<char>,
    /// The placeholder for [`BYTE_ORDER_MARK`]: a character that does not occur in the file.
    bom_placeholder: Option<char>,
}

/// Converts the text to YAML 1.2; `None` if it contains no characters that the two versions treat
/// differently.
pub(super) fn to_yaml_1_2(text: &str) -> Option<(String, ReplacedCharacters)> {
    if !text.contains(YAML_1_1_LINE_BREAKS) && !text.contains(BYTE_ORDER_MARK) {
        return None;
    }
    let text = text.replace("\r\n", "\n");
    let is_break = |character: &char| *character == '\n' || YAML_1_1_LINE_BREAKS.contains(character);
    let original = ReplacedCharacters {
        breaks: text.chars().filter(is_break).collect(),
        // Unicode reserves these noncharacters for internal use by programs.
        bom_placeholder: ('\u{fdd0}'..='\u{fdef}').find(|character| !text.contains(*character)),
    };
    let modern = |character| match character {
        BYTE_ORDER_MARK => original.bom_placeholder.unwrap_or(BYTE_ORDER_MARK),
        _ if YAML_1_1_LINE_BREAKS.contains(&character) => '\n',
        _ => character,
    };
    Some((text.chars().map(modern).collect(), original))
}

impl ReplacedCharacters {
    /// Restores the original characters in a parsed value. If the value is a literal block scalar, `block_after` is the
    /// 1-based number of the line before it.
    pub(super) fn restore_value(&self, value: &str, block_after: Option<usize>) -> String {
        let breaks = block_after.and_then(|line| self.breaks.get(line..));
        let mut breaks = breaks.unwrap_or_default().iter().copied();
        let restored = |character| match character {
            '\n' => breaks.next().unwrap_or('\n'),
            _ if Some(character) == self.bom_placeholder => BYTE_ORDER_MARK,
            _ => character,
        };
        value.chars().map(restored).collect()
    }
}
