//! The escapes of a reference, as in `${rnacos.secret.NAME|json}`.

/// How a value is written into content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Escape {
    /// As it is.
    None,
    /// For the inside of a double-quoted JSON, YAML or TOML string.
    Json,
    /// For a key or value in Java properties. The result is ASCII, so it does not depend on the reader's encoding.
    Properties,
    /// For XML text or an attribute value.
    Xml,
}

impl Escape {
    /// All escapes.
    pub const ALL: [Escape; 4] = [Escape::None, Escape::Json, Escape::Properties, Escape::Xml];

    /// The suffix after the name in a reference.
    pub fn suffix(self) -> &'static str {
        ["}", "|json}", "|properties}", "|xml}"][self as usize]
    }

    /// Maximum size of an escaped value of `len` bytes.
    pub(super) fn len_max(self, len: usize) -> usize {
        if self == Escape::None { len } else { 6 * len }
    }

    /// Appends an escaped value, without leaving a copy of it on the heap.
    pub fn append(self, value: &[u8], out: &mut Vec<u8>) {
        use Escape::{Json, Properties, Xml};
        if self == Escape::None {
            return out.extend_from_slice(value);
        }
        let hex = |unit: u16| [12, 8, 4, 0].map(|shift| b"0123456789abcdef"[usize::from(unit >> shift & 15)]);
        for char in String::from_utf8_lossy(value).chars() {
            // YAML reads some of these as line breaks, and rejects the others.
            let is_special = char.is_control() || "\u{2028}\u{2029}\u{feff}\u{fffe}\u{ffff}".contains(char);
            match (self, char) {
                (Xml, '&') => out.extend(b"&amp;"),
                (Xml, '<') => out.extend(b"&lt;"),
                (Xml, '>') => out.extend(b"&gt;"),
                (Xml, '"') => out.extend(b"&quot;"),
                (Xml, '\'') => out.extend(b"&apos;"),
                (Xml, _) if is_special => out.extend(
                    b"&#"
                        .iter()
                        .chain(itoa::Buffer::new().format(u32::from(char)).as_bytes())
                        .chain(b";"),
                ),
                (_, '\n') => out.extend(b"\\n"),
                (_, '\r') => out.extend(b"\\r"),
                (_, '\t') => out.extend(b"\\t"),
                (Json, '"' | '\\') | (Properties, '\\' | ' ' | '=' | ':' | '#' | '!') => {
                    out.extend([b'\\', char as u8])
                }
                _ if is_special || (self == Properties && !char.is_ascii()) => {
                    for unit in char.encode_utf16(&mut [0; 2]) {
                        out.extend(b"\\u".iter().chain(&hex(*unit)));
                    }
                }
                _ => out.extend(char.encode_utf8(&mut [0; 4]).as_bytes()),
            }
        }
    }
}
