//! Keeps the credentials in a URL out of messages, logs and the config history.

/// Strips the credentials, query and fragment from a URL. The scheme may be missing.
///
/// Everything up to the last `@` is treated as credentials, because a password may contain an unescaped `/`.
pub fn without_credentials(url: &str) -> String {
    let is_scheme = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let (scheme, rest) = match url.split_once("://") {
        Some((scheme, _)) if is_scheme(scheme) => url.split_at(scheme.len() + "://".len()),
        _ => ("", url),
    };
    let place = rest.rsplit_once('@').map_or(rest, |(_, place)| place);
    let place = place.split(['?', '#']).next().unwrap_or_default();
    format!("{scheme}{place}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_redaction_keeps_only_scheme_host_and_path() {
        for (url, expected) in [
            ("http://host:8848/nacos", "http://host:8848/nacos"),
            ("host:8848", "host:8848"),
            ("https://ann:secret@host", "https://host"),
            ("ann:secret@host:8848", "host:8848"),
            ("ann:se://cret@host", "host"),
            ("mysql://ann:s@e/c#r?et@host/db", "mysql://host/db"),
            ("http://[::1]:8848/?accessToken=secret", "http://[::1]:8848/"),
        ] {
            assert_eq!(without_credentials(url), expected);
        }
    }
}
