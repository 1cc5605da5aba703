//! The address of a server.

use percent_encoding::percent_decode_str;

use super::{HttpError, Result};

/// Address of a server, from an `http` or `https` URL.
#[derive(Clone, PartialEq, Eq)]
pub struct Url {
    /// Whether it is reached over TLS.
    pub is_tls: bool,
    /// Name or address; IPv6 addresses without brackets.
    pub host: String,
    /// Port.
    pub port: u16,
    /// Beginning of all paths of the server, without a slash at the end.
    pub prefix: String,
    /// Name and password before an `@`.
    pub login: Option<ProxyLogin>,
}

/// Name and password in a URL, as they are written there. Only proxies are sent them.
#[derive(Clone, PartialEq, Eq)]
pub struct ProxyLogin {
    pub(super) name: String,
    pub(super) password: String,
}

impl std::fmt::Debug for Url {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let scheme = if self.is_tls { "https" } else { "http" };
        match self.prefix.rsplit_once('@') {
            // A password with a slash in it has ended up in the host and the path.
            Some((_, public)) => write!(f, "{scheme}://{public}"),
            None => write!(f, "{scheme}://{}{}", self.authority(), self.prefix),
        }
    }
}

impl Url {
    /// Parses a URL. A text without a scheme means `http`. The default port is 80, or 443 with TLS.
    ///
    /// # Errors
    /// The text is not an HTTP URL.
    pub fn parse(text: &str) -> Result<Url> {
        Url::parse_with_port(text, 80)
    }

    /// As [`Url::parse`], with another default port for `http`.
    pub(crate) fn parse_with_port(text: &str, http_port: u16) -> Result<Url> {
        // A password must not get into messages.
        let wrong = || HttpError::NotUrl(domain::model::without_login(text));
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let is_tls = scheme.eq_ignore_ascii_case("https");
        // The parser would drop some of these characters silently.
        let has_blanks = rest.contains(|sign: char| sign.is_ascii_whitespace() || sign.is_control());
        if has_blanks || !(is_tls || scheme.eq_ignore_ascii_case("http")) {
            return Err(wrong());
        }
        let (rest, zone) = split_zone(rest);
        // For `http` the parser follows browsers: it forgets port 80, and refuses hosts such as `nacos.1`. For a scheme
        // that it does not know it does neither. Each `%` is escaped, so that decoding gives the parts as written.
        let url = url::Url::parse(&format!("server://{}", rest.replace('%', "%25"))).map_err(|_| wrong())?;
        let as_written = |part| percent_decode_str(part).decode_utf8_lossy().into_owned();
        let host = url
            .host_str()
            .filter(|host| !host.is_empty() && !host.contains('%'));
        let has_login = !url.username().is_empty() || url.password().is_some();
        Ok(Url {
            is_tls,
            host: host.ok_or_else(wrong)?.trim_matches(['[', ']']).to_owned() + zone,
            port: url.port().unwrap_or(if is_tls { 443 } else { http_port }),
            prefix: as_written(url.path().trim_end_matches('/')),
            login: has_login.then(|| ProxyLogin {
                name: as_written(url.username()),
                password: as_written(url.password().unwrap_or_default()),
            }),
        })
    }

    /// Host and port, as in the header `Host`.
    pub fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}

/// Takes the zone out of an address such as `[fe80::1%eth0]:8848`. The parser does not know zones.
fn split_zone(text: &str) -> (String, &str) {
    let server = text.split(['/', '?', '#']).next().unwrap_or_default();
    let host = server.rfind('@').map_or(0, |at| at + 1);
    match (server[host..].find('%'), server[host..].find(']')) {
        (Some(start), Some(end)) if start < end => {
            let (start, end) = (host + start, host + end);
            ([&text[..start], &text[end..]].concat(), &text[start..end])
        }
        _ => (text.to_owned(), ""),
    }
}
