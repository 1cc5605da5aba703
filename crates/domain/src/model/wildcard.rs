//! Patterns in which `*` matches any number of characters, as used by searches and permissions.

/// Returns whether `pattern` matches all of `text`.
pub fn matches(pattern: &str, text: &str) -> bool {
    matches_bytes(pattern.as_bytes(), text.as_bytes())
}

/// Like [`matches()`], for UTF-8 bytes.
///
/// Splits the pattern at its `*`. The first piece must be at the start of the text and the last one at the end. Those
/// in between are searched for in order, each at its earliest position. Later positions need not be tried: if they lead
/// to a match, so do the earliest ones.
pub fn matches_bytes(pattern: &[u8], text: &[u8]) -> bool {
    let mut pieces = pattern.split(|&byte| byte == b'*');
    let Some(first) = pieces.next() else {
        return text.is_empty();
    };
    let Some(mut rest) = text.strip_prefix(first) else {
        return false;
    };
    let Some(last) = pieces.next_back() else {
        return rest.is_empty();
    };
    for piece in pieces {
        let Some(at) = memchr::memmem::find(rest, piece) else {
            return false;
        };
        rest = &rest[at + piece.len()..];
    }
    rest.ends_with(last)
}

/// Returns whether some text matches both patterns.
///
/// If both have a `*`, a text can contain all their middle pieces, so only their beginnings and ends must agree.
pub fn overlaps(one: &str, other: &str) -> bool {
    let (Some((one_start, _)), Some((other_start, _))) = (one.split_once('*'), other.split_once('*')) else {
        return matches(one, other) || matches(other, one);
    };
    let one_end = one.rsplit('*').next().unwrap_or_default();
    let other_end = other.rsplit('*').next().unwrap_or_default();
    let starts_agree = one_start.starts_with(other_start) || other_start.starts_with(one_start);
    let ends_agree = one_end.ends_with(other_end) || other_end.ends_with(one_end);
    starts_agree && ends_agree
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares with a direct implementation of the definition, for all short patterns and texts over a small alphabet.
    #[test]
    fn matcher_agrees_with_naive_implementation() {
        fn naive_matches(pattern: &[u8], text: &[u8]) -> bool {
            match pattern.split_first() {
                None => text.is_empty(),
                Some((b'*', rest)) => (0..=text.len()).any(|skip| naive_matches(rest, &text[skip..])),
                Some((byte, rest)) => text.first() == Some(byte) && naive_matches(rest, &text[1..]),
            }
        }
        fn all_strings(alphabet: &[u8], length_max: usize) -> Vec<Vec<u8>> {
            let mut all = vec![vec![]];
            let mut last = all.clone();
            for _ in 0..length_max {
                last = last
                    .iter()
                    .flat_map(|word: &Vec<u8>| alphabet.iter().map(|&c| [&word[..], &[c]].concat()))
                    .collect();
                all.extend(last.clone());
            }
            all
        }
        for pattern in all_strings(b"ab*", 5) {
            for text in all_strings(b"ab", 6) {
                assert_eq!(
                    matches_bytes(&pattern, &text),
                    naive_matches(&pattern, &text),
                    "{pattern:?} {text:?}"
                );
            }
        }
    }

    /// All strings of up to `length` of these characters.
    fn all_strings(characters: &str, length: usize) -> Vec<String> {
        let mut all = vec![String::new()];
        let mut longest = all.clone();
        for _ in 0..length {
            let extend =
                |text: &String| Vec::from_iter(characters.chars().map(|next| format!("{text}{next}")));
            longest = longest.iter().flat_map(extend).collect();
            all.extend(longest.iter().cloned());
        }
        all
    }

    #[test]
    fn patterns_overlap_exactly_if_a_text_matches_both() {
        let patterns = all_strings("ab*", 3);
        let texts = all_strings("ab", 6);
        for one in &patterns {
            for other in &patterns {
                let expected = texts
                    .iter()
                    .any(|text| matches(one, text) && matches(other, text));
                assert_eq!(overlaps(one, other), expected, "{one} {other}");
            }
        }
    }
}
