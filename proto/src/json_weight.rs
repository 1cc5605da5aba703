//! Estimates from a JSON text how much memory it needs when parsed. `{},` has 3 bytes, but becomes a struct or a map of
//! several hundred, so the size of a request does not limit that memory.

/// Maximum weight of the JSON in a request, which then needs at most about 80 MiB when parsed. A heavier request is
/// rejected unparsed. The heaviest valid request is an import batch with 20,000 short history entries.
pub const WEIGHT_MAX: usize = 500_000;

/// Memory that JSON needs when parsed, in bytes for each unit of its weight.
pub const PARSED_BYTES_PER_WEIGHT: usize = 160;

/// Weight of an object or an array. Any other value weighs 1.
pub const CONTAINER_WEIGHT: usize = 4;

/// A text up to this size, in bytes, cannot have more values than [`WEIGHT_MAX`] allows.
pub const LIGHT_BYTES_MAX: usize = WEIGHT_MAX / CONTAINER_WEIGHT;

/// If an object starts with this key, `serde_json::Value` parses the string that follows as JSON. That would hide values.
const RAW_VALUE_KEY: &str = "$serde_json::private::RawValue";

/// A request exceeds [`WEIGHT_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the request has more than {WEIGHT_MAX} values in its JSON and lists: split it into smaller requests"
)]
pub struct TooManyValues;

/// The weight of a JSON object or array; 0 for any other text. It stops counting above
/// [`WEIGHT_MAX`]. For invalid JSON, it includes all that a parser reads before the error.
#[must_use]
pub fn weigh(text: &[u8]) -> usize {
    let mut rest = text.trim_ascii_start();
    if !matches!(rest.first(), Some(b'{' | b'[')) {
        return 0;
    }

    let mut weight = 0;
    while weight <= WEIGHT_MAX
        && let Some((byte, tail)) = rest.split_first()
    {
        rest = tail;
        match byte {
            b'{' if starts_with_raw_value_key(rest) => return WEIGHT_MAX + 1,
            b'{' | b'[' => weight += CONTAINER_WEIGHT,
            b',' => weight += 1,
            b'"' => rest = skip_string(rest),
            _ => {}
        }
    }
    weight
}

/// Checks the total weight of a request.
///
/// # Errors
/// It exceeds [`WEIGHT_MAX`].
pub fn check(weight: usize) -> Result<(), TooManyValues> {
    if weight > WEIGHT_MAX {
        return Err(TooManyValues);
    }
    Ok(())
}

fn starts_with_raw_value_key(fields: &[u8]) -> bool {
    let fields = fields.trim_ascii_start();
    // Any character of the key may be escaped.
    if !matches!(fields, [b'"', b'$' | b'\\', ..]) {
        return false;
    }
    let key_length = fields.len() - skip_string(&fields[1..]).len();
    serde_json::from_slice::<String>(&fields[..key_length]).is_ok_and(|key| key == RAW_VALUE_KEY)
}

/// Returns what follows a string. `rest` starts after its opening quote.
fn skip_string(mut rest: &[u8]) -> &[u8] {
    while let Some(position) = memchr::memchr2(b'"', b'\\', rest) {
        if rest[position] == b'"' {
            return &rest[position + 1..];
        }
        rest = rest.get(position + 2..).unwrap_or_default();
    }
    &[]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_structure_has_weight() {
        for (text, weight) in [
            ("", 0),
            ("a,[b", 0),
            (r#""[,]""#, 0),
            (" \n[1,2,3]", 6),
            (r#"{"a,":"[{\",","b":[]}"#, 9),
            (r#"["\\",[]]"#, 9),
            (r#"["unfinished,\"#, 4),
        ] {
            assert_eq!(weigh(text.as_bytes()), weight, "{text}");
        }
    }

    #[test]
    fn values_cannot_hide_in_a_string() {
        for dollar in ["$", r"\u0024"] {
            let text = format!(r#"[{{ "{dollar}serde_json::private::RawValue":"[1,2]"}}]"#);
            assert_eq!(check(weigh(text.as_bytes())), Err(TooManyValues));
        }
        assert_eq!(weigh(br#"{"$ref":"[1,2]"}"#), CONTAINER_WEIGHT);
    }

    #[test]
    fn only_texts_above_the_light_size_can_be_rejected() {
        assert_eq!(check(weigh(&vec![b'['; LIGHT_BYTES_MAX])), Ok(()));
        assert_eq!(check(weigh(&vec![b'['; LIGHT_BYTES_MAX + 1])), Err(TooManyValues));
    }
}
