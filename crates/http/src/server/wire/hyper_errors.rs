//! Adds explanations to hyper's own errors, which consist of a status without a body and are sent before any handler is
//! called.

/// Replaces an error written by hyper with one that has an explanation. Must only be called for bytes that hyper writes
/// before it has parsed a head.
pub(super) fn add_error_explanation(written: &[u8]) -> Option<Vec<u8>> {
    let status = written.strip_prefix(b"HTTP/1.1 4")?;
    let head = std::str::from_utf8(written).ok()?;
    // Only replace hyper's own errors: they have no body and no `x-content-type-options` header, which this server
    // always sets.
    if head.contains("x-content-type-options") || !head.ends_with("\r\n\r\n") {
        return None;
    }
    let sentence = match status.get(..2)? {
        b"14" => "the URL is longer than 64 KiB: send the parameters as a form body",
        b"31" => "the request has more than 100 headers, or they are larger than 16 KiB",
        _ => {
            "malformed HTTP request: percent-encode special characters in the URL as %XX (a quote is %22, a space is \
             %20)"
        }
    };
    let line = head.lines().next()?;
    let response = format!(
        "{line}\r\ncontent-type: text/plain;charset=UTF-8\r\nx-content-type-options: nosniff\r\ncontent-length: {}\r\n\
         connection: close\r\n\r\n{sentence}",
        sentence.len()
    );
    Some(response.into_bytes())
}
