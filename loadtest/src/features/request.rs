//! Turns the words of a step into an HTTP request.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::Context as _;
use harness::http::append_form_field;

const BOUNDARY: &str = "loadtest-boundary";

/// `parameters` are `NAME=VALUE`, `NAME=@FILE`, `@FILE` for a JSON body, or `NAME:VALUE` for a header.
pub(super) fn encode(
    address: SocketAddr,
    method: &str,
    path: &str,
    parameters: &[String],
    directory: &Path,
) -> anyhow::Result<Vec<u8>> {
    let read = |name: &str| std::fs::read(directory.join(name)).with_context(|| name.to_owned());
    let mut form = Vec::new();
    let mut headers = String::new();
    let mut body = None;
    for parameter in parameters {
        if let Some(file) = parameter.strip_prefix('@') {
            body = Some(("application/json".to_owned(), read(file)?));
        } else if let Some(file) = parameter.strip_prefix("file=@") {
            body = Some(multipart_body(file, &read(file)?));
        } else if let Some((name, value)) = parameter.split_once('=') {
            match value.strip_prefix('@') {
                Some(file) => append_form_field(&mut form, name, &read(file)?),
                None => append_form_field(&mut form, name, value.as_bytes()),
            }
        } else {
            headers.push_str(&format!("{parameter}\r\n"));
        }
    }
    if body.is_none() && matches!(method, "POST" | "PUT") {
        let content_type = "application/x-www-form-urlencoded".to_owned();
        body = Some((content_type, std::mem::take(&mut form)));
    }

    let prefix = if path.starts_with("/rnacos/") {
        ""
    } else {
        "/nacos"
    };
    let mut target = format!("{prefix}{path}");
    if !form.is_empty() {
        target.push('?');
        target.push_str(std::str::from_utf8(&form)?);
    }
    if let Some((content_type, bytes)) = &body {
        headers.push_str(&format!("Content-Type: {content_type}\r\n"));
        headers.push_str(&format!("Content-Length: {}\r\n", bytes.len()));
    }
    let mut request = format!("{method} {target} HTTP/1.1\r\nHost: {address}\r\n{headers}\r\n").into_bytes();
    request.extend(body.into_iter().flat_map(|(_, bytes)| bytes));
    Ok(request)
}

/// Returns the content type and the body of an upload.
fn multipart_body(file: &str, content: &[u8]) -> (String, Vec<u8>) {
    let head =
        format!("--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"{file}\"\r\n\r\n");
    let tail = format!("\r\n--{BOUNDARY}--\r\n");
    let content_type = format!("multipart/form-data; boundary={BOUNDARY}");
    (content_type, [head.as_bytes(), content, tail.as_bytes()].concat())
}
