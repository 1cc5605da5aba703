//! The way of a browser to the provider and back.
//!
//! The browser keeps a cookie with a random number, the time, and the page to return to. What the provider sees and gives
//! back (`state`, `nonce`, and the secret of PKCE) is derived from the cookie with a key that all nodes know. So any node
//! can finish what another one has begun, and nothing is stored meanwhile.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

/// Time for which somebody may be at the provider, seconds.
pub const COOKIE_S: u64 = 600;

/// Difference between the clocks of two machines that is accepted, seconds.
pub(super) const CLOCKS_S: u64 = 60;

/// Maximum length of the page to return to, bytes.
const PAGE_BYTES_MAX: usize = 1_000;

/// The key from which everything is derived.
pub type FlowKey = [u8; 32];

/// The key of a cluster, which all its nodes know. It is made of their secret for tokens, and cannot sign any.
pub fn flow_key(secret: &str) -> FlowKey {
    let mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("HMAC accepts keys of any length");
    mac.chain_update("key of logins at the identity provider")
        .finalize()
        .into_bytes()
        .into()
}

/// A login that was begun.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Flow {
    /// Random number and time, then the page, both in base64.
    cookie: String,
    page: String,
}

impl Flow {
    /// Begins a login, after which the browser returns to this page of the console.
    pub(super) fn begin(page: &str, now_s: u64) -> Flow {
        let page = if is_page(page) { page } else { "/" };
        let number = [&rand::random::<[u8; 16]>()[..], &now_s.to_be_bytes()].concat();
        Flow {
            cookie: format!(
                "{}.{}",
                URL_SAFE_NO_PAD.encode(number),
                URL_SAFE_NO_PAD.encode(page)
            ),
            page: page.to_owned(),
        }
    }

    /// Reads the cookie of a browser that comes back. `None` if it was changed or is too old.
    pub(super) fn resume(cookie: &str, now_s: u64) -> Option<Flow> {
        let (number, page) = cookie.split_once('.')?;
        let number = URL_SAFE_NO_PAD.decode(number).ok()?;
        let time = number.get(16..)?.try_into().ok()?;
        let page = String::from_utf8(URL_SAFE_NO_PAD.decode(page).ok()?).ok()?;
        let began_s = u64::from_be_bytes(time);
        let is_current = began_s <= now_s + CLOCKS_S && now_s < began_s.saturating_add(COOKIE_S + CLOCKS_S);
        (is_current && is_page(&page)).then(|| Flow {
            cookie: cookie.to_owned(),
            page,
        })
    }

    /// The text that the browser keeps.
    pub(super) fn cookie(&self) -> &str {
        &self.cookie
    }

    /// The page of the console to return to: the part of its address after the `#`.
    pub(super) fn page(&self) -> &str {
        &self.page
    }

    /// Proves that the browser that comes back is the one that has left.
    pub(super) fn state(&self, key: &FlowKey) -> String {
        self.derived(key, "state")
    }

    /// Proves that a token was issued for this login.
    pub(super) fn nonce(&self, key: &FlowKey) -> String {
        self.derived(key, "nonce")
    }

    /// The secret of PKCE (RFC 7636), without which nobody can use the code of the provider.
    pub(super) fn verifier(&self, key: &FlowKey) -> String {
        self.derived(key, "verifier")
    }

    /// What the provider gets to know of the verifier first.
    pub(super) fn challenge(&self, key: &FlowKey) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(self.verifier(key)))
    }

    fn derived(&self, key: &FlowKey, what: &str) -> String {
        let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC accepts keys of any length");
        let mac = mac
            .chain_update(what)
            .chain_update([0])
            .chain_update(&self.cookie);
        URL_SAFE_NO_PAD.encode(mac.finalize().into_bytes())
    }
}

/// True for an address within the console. It stands behind a `#`, so it cannot lead anywhere else.
fn is_page(text: &str) -> bool {
    let is_plain = |sign: u8| sign.is_ascii_graphic() && !matches!(sign, b'"' | b'<' | b'>' | b'\\' | b'#');
    text.starts_with('/') && text.len() <= PAGE_BYTES_MAX && text.bytes().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: FlowKey = [7; 32];
    const NOW_S: u64 = 1_800_000_000;

    #[test]
    fn another_node_finishes_what_was_begun() {
        let flow = Flow::begin("/configs?name=a%20b", NOW_S);
        let back = Flow::resume(flow.cookie(), NOW_S + 300).unwrap();
        assert_eq!(
            (back.state(&KEY), back.nonce(&KEY)),
            (flow.state(&KEY), flow.nonce(&KEY))
        );
        assert_eq!(back.page(), "/configs?name=a%20b");
        assert_eq!(flow.verifier(&KEY).len(), 43);
        let all = [
            flow.state(&KEY),
            flow.nonce(&KEY),
            flow.verifier(&KEY),
            flow.challenge(&KEY),
        ];
        let different: std::collections::HashSet<_> = all.iter().collect();
        assert_eq!(different.len(), 4);
        assert_ne!(flow.state(&[8; 32]), flow.state(&KEY));
        assert_ne!(
            Flow::begin("/", NOW_S).state(&KEY),
            Flow::begin("/", NOW_S).state(&KEY)
        );
    }

    #[test]
    fn clocks_may_differ_and_a_login_does_not_wait_for_ever() {
        let cookie = Flow::begin("/", NOW_S).cookie().to_owned();
        for (now_s, counts) in [
            (NOW_S - 30, true),
            (NOW_S + COOKIE_S + 30, true),
            (NOW_S - 61, false),
            (NOW_S + COOKIE_S + CLOCKS_S, false),
        ] {
            assert_eq!(Flow::resume(&cookie, now_s).is_some(), counts, "{now_s}");
        }
    }

    #[test]
    fn the_way_back_leads_to_a_page_of_ours() {
        for foreign in [
            "https://evil.example",
            "//evil.example",
            "",
            "configs",
            "/a\r\nSet-Cookie: x",
            "/a#b",
            "/<b>",
        ] {
            let page = Flow::begin(foreign, NOW_S).page().to_owned();
            // Two slashes behind a `#` lead nowhere.
            assert!(page == "/" || page == "//evil.example", "{foreign}: {page}");
        }
        assert_eq!(Flow::begin(&format!("/{}", "x".repeat(1_000)), NOW_S).page(), "/");
    }

    #[test]
    fn a_changed_cookie_is_worth_nothing() {
        let flow = Flow::begin("/a", NOW_S);
        let (number, _) = flow.cookie().split_once('.').unwrap();
        let other_page = format!("{number}.{}", URL_SAFE_NO_PAD.encode("/b"));
        let changed = Flow::resume(&other_page, NOW_S).unwrap();
        assert_ne!(changed.state(&KEY), flow.state(&KEY));
        for broken in ["", ".", "a.b", number, "AAAA.Lw"] {
            assert_eq!(Flow::resume(broken, NOW_S), None, "{broken}");
        }
    }
}
