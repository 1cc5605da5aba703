//! Header values that are computed once per write and sent with every read.

use std::cell::Cell;
use std::fmt;
use std::io::Write as _;
use std::time::{Duration, SystemTime};

/// The last second of the year 9999, as Unix time.
const UNIX_SECONDS_MAX: i64 = 253_402_300_799;

/// ASCII text of exactly `N` bytes, stored inline, so that a config needs no allocation for it.
#[derive(Clone, Copy, PartialEq, Eq)]
struct InlineAscii<const N: usize>([u8; N]);

impl<const N: usize> InlineAscii<N> {
    fn as_str(&self) -> &str {
        // Only ASCII is ever stored, so the fallback to an empty string is never used.
        debug_assert!(self.0.is_ascii());
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

/// The text form of an [`super::Md5`]: 32 lower-case hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Md5Hex(InlineAscii<32>);

impl Md5Hex {
    pub(super) fn new(digest: &[u8; 16]) -> Md5Hex {
        let mut text = [0; 32];
        const_hex::encode_to_slice(digest, &mut text).expect("two digits for each byte");
        Md5Hex(InlineAscii(text))
    }

    /// Returns the 32 hexadecimal digits as a string.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Returns the hexadecimal digits as bytes, for an HTTP header.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0.0
    }
}

impl fmt::Debug for Md5Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for Md5Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A time in the format of HTTP headers: `Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110 §5.6.7).
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct HttpDate(InlineAscii<29>);

impl HttpDate {
    const EPOCH: HttpDate = HttpDate(InlineAscii(*b"Thu, 01 Jan 1970 00:00:00 GMT"));

    /// Converts a Unix time in milliseconds, rounded down to seconds. Times outside the years 1970..=9999 are clamped
    /// to that range.
    pub fn from_ms(ms: i64) -> HttpDate {
        thread_local! {
            /// The latest result, with its Unix time in seconds. Consecutive writes mostly share it.
            static LATEST: Cell<(u64, HttpDate)> = const { Cell::new((0, HttpDate::EPOCH)) };
        }
        let seconds = (ms / 1_000).clamp(0, UNIX_SECONDS_MAX).unsigned_abs();
        if LATEST.get().0 != seconds {
            LATEST.set((seconds, HttpDate::format(seconds)));
        }
        LATEST.get().1
    }

    fn format(seconds: u64) -> HttpDate {
        let HttpDate(InlineAscii(mut text)) = HttpDate::EPOCH;
        let date = httpdate::HttpDate::from(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
        let written = write!(&mut text[..], "{date}");
        debug_assert!(written.is_ok(), "an HTTP date has a fixed length");
        HttpDate(InlineAscii(text))
    }

    /// The formatted date.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// The formatted date as bytes for a header.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0.0
    }
}

impl fmt::Debug for HttpDate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn http_date_formats_known_timestamps() {
        let cases = [
            (784_111_777_000, "Sun, 06 Nov 1994 08:49:37 GMT"),
            (0, "Thu, 01 Jan 1970 00:00:00 GMT"),
            (-1, "Thu, 01 Jan 1970 00:00:00 GMT"),
            (1_709_164_800_999, "Thu, 29 Feb 2024 00:00:00 GMT"),
            (951_827_696_000, "Tue, 29 Feb 2000 12:34:56 GMT"),
            (i64::MAX, "Fri, 31 Dec 9999 23:59:59 GMT"),
            (i64::MIN, "Thu, 01 Jan 1970 00:00:00 GMT"),
        ];
        for (ms, text) in cases {
            assert_eq!(HttpDate::from_ms(ms).as_str(), text, "{ms}");
        }
    }
}
