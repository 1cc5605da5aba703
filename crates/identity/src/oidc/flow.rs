//! State of the authorization code flow, from the redirect to the provider until the callback.
//!
//! The browser keeps a cookie with a random number, the start time of the login, and the page to return to. The values
//! that the provider sees and returns (`state`, `nonce`, and the PKCE verifier) are derived from the cookie with a key
//! that all nodes know. So any node can complete a login that another node started, and the server stores no state.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

/// Time that a user has to log in at the provider, in seconds.
pub const LOGIN_COOKIE_TTL_S: u64 = 600;

/// Tolerated clock skew between two machines, in seconds.
pub(super) const CLOCK_SKEW_S: u64 = 60;

/// Maximum length of the console path to return to after login, in bytes.
const RETURN_PATH_BYTES_MAX: usize = 1_000;

/// The key from which `state`, `nonce` and the PKCE verifier are derived.
pub type FlowKey = [u8; 32];

/// Derives the cluster-wide key for OIDC login cookies from the token signing secret. The derived key cannot sign
/// tokens.
pub fn derive_flow_key(secret: &str) -> FlowKey {
    let mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("HMAC accepts keys of any length");
    mac.chain_update("key of logins at the identity provider")
        .finalize()
        .into_bytes()
        .into()
}

/// A login in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LoginFlow {
    /// The cookie value: the random number and start time, followed by the return page, both in base64.
    cookie: String,
    page: String,
}

impl LoginFlow {
    /// Starts a login, after which the browser returns to this page of the console.
    pub(super) fn begin(page: &str, now_s: u64) -> LoginFlow {
        let page = if is_console_path(page) { page } else { "/" };
        let number = [&rand::random::<[u8; 16]>()[..], &now_s.to_be_bytes()].concat();
        LoginFlow {
            cookie: format!(
                "{}.{}",
                URL_SAFE_NO_PAD.encode(number),
                URL_SAFE_NO_PAD.encode(page)
            ),
            page: page.to_owned(),
        }
    }

    /// Parses the cookie of a returning browser. `None` if it is malformed or has expired.
    pub(super) fn from_cookie(cookie: &str, now_s: u64) -> Option<LoginFlow> {
        let (number, page) = cookie.split_once('.')?;
        let number = URL_SAFE_NO_PAD.decode(number).ok()?;
        let time = number.get(16..)?.try_into().ok()?;
        let page = String::from_utf8(URL_SAFE_NO_PAD.decode(page).ok()?).ok()?;
        let began_s = u64::from_be_bytes(time);
        let is_current = began_s <= now_s + CLOCK_SKEW_S
            && now_s < began_s.saturating_add(LOGIN_COOKIE_TTL_S + CLOCK_SKEW_S);
        (is_current && is_console_path(&page)).then(|| LoginFlow {
            cookie: cookie.to_owned(),
            page,
        })
    }

    /// The cookie value.
    pub(super) fn cookie(&self) -> &str {
        &self.cookie
    }

    /// The console page to return to: the URL fragment after the `#`.
    pub(super) fn return_path(&self) -> &str {
        &self.page
    }

    /// The OAuth `state` value, which proves that the returning browser is the one that started the login.
    pub(super) fn state(&self, key: &FlowKey) -> String {
        self.derive_value(key, "state")
    }

    /// The OIDC `nonce`, which proves that a token was issued for this login.
    pub(super) fn nonce(&self, key: &FlowKey) -> String {
        self.derive_value(key, "nonce")
    }

    /// The PKCE code verifier (RFC 7636), without which the authorization code cannot be redeemed.
    pub(super) fn pkce_verifier(&self, key: &FlowKey) -> String {
        self.derive_value(key, "verifier")
    }

    /// The PKCE code challenge, which is sent to the provider in place of the verifier.
    pub(super) fn pkce_challenge(&self, key: &FlowKey) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(self.pkce_verifier(key)))
    }

    fn derive_value(&self, key: &FlowKey, what: &str) -> String {
        let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC accepts keys of any length");
        let mac = mac
            .chain_update(what)
            .chain_update([0])
            .chain_update(&self.cookie);
        URL_SAFE_NO_PAD.encode(mac.finalize().into_bytes())
    }
}

/// True for a path within the console. It is used as a URL fragment, so it cannot redirect elsewhere.
fn is_console_path(text: &str) -> bool {
    let is_plain = |sign: u8| sign.is_ascii_graphic() && !matches!(sign, b'"' | b'<' | b'>' | b'\\' | b'#');
    text.starts_with('/') && text.len() <= RETURN_PATH_BYTES_MAX && text.bytes().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE_FLOW_KEY: FlowKey = [7; 32];
    const NOW_S: u64 = 1_800_000_000;

    #[test]
    fn another_node_can_complete_login() {
        let flow = LoginFlow::begin("/configs?name=a%20b", NOW_S);
        let back = LoginFlow::from_cookie(flow.cookie(), NOW_S + 300).unwrap();
        assert_eq!(
            (back.state(&SAMPLE_FLOW_KEY), back.nonce(&SAMPLE_FLOW_KEY)),
            (flow.state(&SAMPLE_FLOW_KEY), flow.nonce(&SAMPLE_FLOW_KEY))
        );
        assert_eq!(back.return_path(), "/configs?name=a%20b");
        assert_eq!(flow.pkce_verifier(&SAMPLE_FLOW_KEY).len(), 43);
        let all = [
            flow.state(&SAMPLE_FLOW_KEY),
            flow.nonce(&SAMPLE_FLOW_KEY),
            flow.pkce_verifier(&SAMPLE_FLOW_KEY),
            flow.pkce_challenge(&SAMPLE_FLOW_KEY),
        ];
        let different: std::collections::HashSet<_> = all.iter().collect();
        assert_eq!(different.len(), 4);
        assert_ne!(flow.state(&[8; 32]), flow.state(&SAMPLE_FLOW_KEY));
        assert_ne!(
            LoginFlow::begin("/", NOW_S).state(&SAMPLE_FLOW_KEY),
            LoginFlow::begin("/", NOW_S).state(&SAMPLE_FLOW_KEY)
        );
    }

    #[test]
    fn flow_tolerates_clock_skew_and_expires() {
        let cookie = LoginFlow::begin("/", NOW_S).cookie().to_owned();
        for (now_s, counts) in [
            (NOW_S - 30, true),
            (NOW_S + LOGIN_COOKIE_TTL_S + 30, true),
            (NOW_S - 61, false),
            (NOW_S + LOGIN_COOKIE_TTL_S + CLOCK_SKEW_S, false),
        ] {
            assert_eq!(
                LoginFlow::from_cookie(&cookie, now_s).is_some(),
                counts,
                "{now_s}"
            );
        }
    }

    #[test]
    fn return_path_stays_within_console() {
        for foreign in [
            "https://evil.example",
            "//evil.example",
            "",
            "configs",
            "/a\r\nSet-Cookie: x",
            "/a#b",
            "/<b>",
        ] {
            let page = LoginFlow::begin(foreign, NOW_S).return_path().to_owned();
            // Two slashes in a URL fragment do not cause a redirect.
            assert!(page == "/" || page == "//evil.example", "{foreign}: {page}");
        }
        assert_eq!(
            LoginFlow::begin(&format!("/{}", "x".repeat(1_000)), NOW_S).return_path(),
            "/"
        );
    }

    #[test]
    fn tampered_cookie_is_rejected() {
        let flow = LoginFlow::begin("/a", NOW_S);
        let (number, _) = flow.cookie().split_once('.').unwrap();
        let other_page = format!("{number}.{}", URL_SAFE_NO_PAD.encode("/b"));
        let changed = LoginFlow::from_cookie(&other_page, NOW_S).unwrap();
        assert_ne!(changed.state(&SAMPLE_FLOW_KEY), flow.state(&SAMPLE_FLOW_KEY));
        for broken in ["", ".", "a.b", number, "AAAA.Lw"] {
            assert_eq!(LoginFlow::from_cookie(broken, NOW_S), None, "{broken}");
        }
    }
}
