//! The config version that a client currently has.

use crate::model::Md5;

/// The config version that a client reports as its current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientConfigVersion {
    /// The client has no content for the config.
    Absent,
    /// Content with this MD5.
    Md5(Md5),
    /// A string that is not an MD5, so it differs from every config.
    Other,
}

impl ClientConfigVersion {
    /// Parses the string sent by a client.
    pub fn parse(text: &str) -> ClientConfigVersion {
        if text.trim().is_empty() {
            return ClientConfigVersion::Absent;
        }
        Md5::from_hex(text.trim()).map_or(ClientConfigVersion::Other, ClientConfigVersion::Md5)
    }

    /// The MD5 as a string; empty if the client has no content or sent an invalid MD5.
    pub fn md5_string(self) -> String {
        match self {
            ClientConfigVersion::Md5(md5) => md5.to_string(),
            ClientConfigVersion::Absent | ClientConfigVersion::Other => String::new(),
        }
    }

    /// Returns whether the client has the current version; `current` is `None` if the config does not exist.
    pub fn is_up_to_date(self, current: Option<Md5>) -> bool {
        match self {
            ClientConfigVersion::Absent => current.is_none(),
            ClientConfigVersion::Md5(md5) => current == Some(md5),
            ClientConfigVersion::Other => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_version_is_compared_with_current_version() {
        let md5 = Md5::of(b"1");
        let seen = ClientConfigVersion::parse(&md5.to_string().to_uppercase());
        assert!(seen.is_up_to_date(Some(md5)));
        assert!(!seen.is_up_to_date(Some(Md5::of(b"2"))));
        assert!(!seen.is_up_to_date(None));
        assert!(ClientConfigVersion::parse("").is_up_to_date(None));
        assert!(!ClientConfigVersion::parse(" ").is_up_to_date(Some(md5)));
        assert!(!ClientConfigVersion::parse("nonsense").is_up_to_date(None));
        assert!(!ClientConfigVersion::parse("nonsense").is_up_to_date(Some(md5)));
    }
}
