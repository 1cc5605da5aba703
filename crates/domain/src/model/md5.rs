//! The checksum by which clients detect changes of a config.

use std::fmt;

use bytes::Bytes;
use md5::Digest;

use super::Md5Hex;

/// MD5 of the UTF-8 bytes of a config's content. SDKs compare it to detect changes; it provides no security.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Md5(pub [u8; 16]);

impl Md5 {
    /// The MD5 of `content`.
    pub fn of(content: &[u8]) -> Md5 {
        Md5(md5::Md5::digest(content).into())
    }

    /// Parses 32 hexadecimal digits in upper or lower case; `None` for any other string.
    pub fn from_hex(text: &str) -> Option<Md5> {
        // The decoder would accept a `0x` prefix.
        if text.len() != 32 {
            return None;
        }
        const_hex::decode_to_array(text).ok().map(Md5)
    }

    /// Reads the 16 bytes returned by [`Md5::as_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> Option<Md5> {
        bytes.try_into().ok().map(Md5)
    }

    /// Returns the raw 16-byte digest.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the raw digest for a protobuf field. The encoder clones it, which needs no further allocation.
    pub fn to_bytes(self) -> Bytes {
        Bytes::from_owner(self.0)
    }

    /// Returns the digest in hexadecimal.
    pub fn hex(&self) -> Md5Hex {
        Md5Hex::new(&self.0)
    }
}

impl fmt::Debug for Md5 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Md5 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.hex().as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hex_round_trips() {
        let md5 = Md5::of(b"k=v");
        assert_eq!(md5.to_string(), "5a8a83c40ada249c61f6b20210c9448c");
        assert_eq!(Md5::from_hex("5A8A83C40ADA249C61F6B20210C9448C"), Some(md5));
        for bad in [
            "",
            "5a",
            "0x5a8a83c40ada249c61f6b20210c9448c",
            "0x8a83c40ada249c61f6b20210c9448c",
            "5a8a83c40ada249c61f6b20210c9448g",
            "5a8a83c40ada249c61f6b20210c9448cc",
        ] {
            assert_eq!(Md5::from_hex(bad), None, "{bad}");
        }
    }
}
