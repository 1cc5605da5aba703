//! Serves the files of the web console, which are built in `console/`. They are stored in compressed form.

use std::io::Read as _;
use std::sync::OnceLock;

use bytes::Bytes;
use flate2::read::GzDecoder;
use http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, ETAG, HeaderValue,
    IF_NONE_MATCH, LOCATION, REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use http::{HeaderMap, StatusCode};

use crate::extension_routes::extension_routes;
use crate::handler_output::HandlerOutput;
use crate::openapi::Response;
use crate::reply::{self, Reply};
use crate::routes::{Call, Route, route_table};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/"                    Classic Open Nothing Plain serve_index [BeforeLogin, ConsolePort];
    Get "/index.html"          Classic Open Nothing Plain serve_index [BeforeLogin, ConsolePort];
    Get "/assets/{key}"        Classic Open Nothing Plain serve_asset [BeforeLogin, ConsolePort];
};

extension_routes! {
    /// Returns the web console page, at the r-nacos-compatible path.
    Get "/rnacos" Classic Open Nothing Plain [BeforeLogin, ConsolePort]
        getConsolePage: serve_index() => Response::Media("text/html");

    /// Returns a static asset of the web console, at the r-nacos-compatible path.
    Get "/rnacos/assets/{key}" Classic Open Nothing Plain [BeforeLogin, ConsolePort]
        getConsoleAsset: serve_asset() => Response::Media("*/*");
}

/// Content security policy: the page may only run its own scripts and contact its own server, and other sites cannot
/// embed it in a frame.
const CONTENT_SECURITY_POLICY_VALUE: &str =
    "default-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; frame-ancestors 'none'";

/// The files that are embedded in the binary. They are passed in, so that changing one does not recompile this crate.
#[derive(Debug)]
pub struct Assets {
    /// Path and gzipped content of each console file: `index.html`, or a name under `assets/` that contains the hash.
    pub console: &'static [(&'static str, &'static [u8])],
    /// A hash of all console files.
    pub console_hash: &'static str,
    /// The OpenAPI document.
    pub openapi: &'static str,
}

static ASSETS: OnceLock<Assets> = OnceLock::new();

impl Assets {
    /// Makes these the files that all HTTP ports of the process serve.
    pub fn install(self) {
        ASSETS.get_or_init(|| self);
    }

    pub(crate) fn installed() -> Result<&'static Assets> {
        ASSETS
            .get()
            .ok_or_else(|| Error::Internal("the embedded files are not installed".to_owned()))
    }
}

fn serve_index(call: Call<'_>) -> Result<HandlerOutput> {
    // Redirect `/nacos` to `/nacos/`: the page uses relative asset paths, which would otherwise lose the prefix that a
    // proxy forwards.
    let (parent, name) = call.request.uri.path().rsplit_once('/').unwrap_or_default();
    // The page takes a final `rnacos/` for the console path of r-nacos, so such a context path needs it twice.
    let name = if name.is_empty() && parent.ends_with("/rnacos") {
        "rnacos"
    } else {
        name
    };
    if call.route.path == "/" && !name.is_empty() {
        let query = call.request.uri.query().map(|query| format!("?{query}"));
        let target = HeaderValue::try_from(format!("{name}/{}", query.unwrap_or_default()));
        let mut reply = reply::reply(StatusCode::FOUND, None, "");
        reply
            .headers_mut()
            .insert(LOCATION, target.unwrap_or(HeaderValue::from_static("nacos/")));
        return Ok(HandlerOutput::Ready(reply));
    }
    serve_file("index.html", &call.request.headers, "no-cache")
}

fn serve_asset(call: Call<'_>) -> Result<HandlerOutput> {
    let name = format!("assets/{}", call.request.last_segment()?);
    serve_file(
        &name,
        &call.request.headers,
        "public, max-age=31536000, immutable",
    )
}

fn serve_file(path: &str, headers: &HeaderMap, kept: &'static str) -> Result<HandlerOutput> {
    let assets = Assets::installed()?;
    let file = assets.console.iter().find(|file| file.0 == path);
    let (_, gzipped) = file.ok_or_else(|| Error::NotFound(format!("console file {path} not found")))?;
    let tag = format!("\"{}\"", assets.console_hash);
    let holds = |name, text: &str| {
        let value = headers.get(name).and_then(|value| value.to_str().ok());
        value.is_some_and(|value| value.contains(text))
    };
    let mut reply = if holds(IF_NONE_MATCH, &tag) {
        reply::reply(StatusCode::NOT_MODIFIED, None, "")
    } else {
        file_reply(path, gzipped, holds(ACCEPT_ENCODING, "gzip"))?
    };
    let headers = reply.headers_mut();
    if let Ok(tag) = HeaderValue::try_from(tag) {
        headers.insert(ETAG, tag);
    }
    for (name, value) in [
        (CACHE_CONTROL, kept),
        (VARY, "accept-encoding"),
        (CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY_VALUE),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (X_FRAME_OPTIONS, "DENY"),
        (REFERRER_POLICY, "same-origin"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    Ok(HandlerOutput::Ready(reply))
}

fn file_reply(path: &str, gzipped: &'static [u8], takes_gzip: bool) -> Result<Reply> {
    let content_type = Some(HeaderValue::from_static(match path.rsplit('.').next() {
        Some("css") => "text/css;charset=UTF-8",
        Some("html") => "text/html;charset=UTF-8",
        _ => "text/javascript;charset=UTF-8",
    }));
    if takes_gzip {
        let mut reply = reply::reply(StatusCode::OK, content_type, Bytes::from_static(gzipped));
        reply
            .headers_mut()
            .insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        return Ok(reply);
    }
    let mut content = Vec::new();
    let unpacked = GzDecoder::new(gzipped).read_to_end(&mut content);
    unpacked.map_err(|error| Error::Internal(format!("failed to decompress {path}: {error}")))?;
    Ok(reply::reply(StatusCode::OK, content_type, content))
}
