//! Sends the recorded requests, like the corresponding part of `tests/suites/oracle/replay.py`.

use std::collections::{BTreeMap, HashMap};
use std::io::{Cursor, Read};
use std::net::SocketAddr;
use std::time::Duration;

use harness::http::encode_form;
use serde_json::Value;
use support::http::{HttpResponse, MULTIPART_CONTENT_TYPE, Request, build_zip, encode_multipart, request};
use support::wait::{retry_with_timeout, wait_until};

/// A case of `cases_base.json` or another suite.
#[derive(Clone, Debug)]
pub(crate) struct Case(pub Value);

impl Case {
    /// The case name, which is also the key of the recorded response.
    pub(crate) fn name(&self) -> &str {
        self.0["name"].as_str().unwrap_or_default()
    }

    /// Returns the name of the case's group.
    pub(crate) fn group(&self) -> &str {
        self.0["group"].as_str().unwrap_or_default()
    }

    /// Whether this request only prepares data, so that its response is not compared.
    pub(crate) fn is_setup(&self) -> bool {
        self.0["setup"].as_bool() == Some(true)
    }

    /// True if the response is scored. Setup requests are not scored, nor is accidental behavior of the Java server,
    /// nor are the MCP cases, nor is SQL over HTTP (Derby), which this server deliberately omits.
    pub(crate) fn counts_toward_match_rate(&self) -> bool {
        let path = self.0["path"].as_str().unwrap_or_default();
        let is_lacking = self.group().ends_with(".mcp") || path.contains("derby");
        !self.is_setup() && !self.0["quirk"].is_string() && !is_lacking
    }

    /// True for unauthenticated namespace listings. Nacos allows them; this server does not
    /// (docs/guides/users-and-permissions.md). They are not scored.
    pub(crate) fn is_anonymous_namespace_list(&self) -> bool {
        [
            "auth-open-namespaces-no-token",
            "auth-open-v2-namespace-list-no-token",
        ]
        .contains(&self.name())
    }
}

/// Variables of one replay pass: a unique ID used in all resource names, and values saved from earlier responses.
#[derive(Debug)]
pub(crate) struct ReplayPass {
    /// Address of the server.
    pub address: SocketAddr,
    context: &'static str,
    /// A unique string that is part of every name in this replay pass.
    pub run: String,
    saved: HashMap<String, String>,
}

/// A response in which the per-run unique ID in resource names is masked.
#[derive(Clone, Debug)]
pub(crate) struct NormalizedResponse {
    /// HTTP status.
    pub status: u16,
    /// Media type without its parameters.
    pub media: String,
    /// Headers by lowercase name.
    pub headers: BTreeMap<String, String>,
    /// Response body, parsed according to its type.
    pub body: Body,
    raw: String,
}

/// A response body, classified by format.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Body {
    /// An empty body.
    Empty,
    /// JSON, recognised by the content type or the text itself.
    Json(Value),
    /// A zip file, as an object with its entries.
    Zip(Value),
    /// Any other body. Long bodies are represented by their length and MD5.
    Text(String),
}

impl Body {
    /// Name of the body format, as written in the recorded responses.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Body::Empty => "empty",
            Body::Json(_) => "json",
            Body::Zip(_) => "zip",
            Body::Text(_) => "text",
        }
    }
}

impl ReplayPass {
    /// Starts a replay pass against a server.
    pub(crate) fn new(address: SocketAddr, context: &'static str, run: &str) -> ReplayPass {
        let saved = HashMap::from([("RUN".to_owned(), run.to_owned())]);
        ReplayPass {
            address,
            context,
            run: run.to_owned(),
            saved,
        }
    }

    /// Waits until the administrator from the settings can log in.
    pub(crate) async fn wait_for_login(&self, user: &str, password: &str) {
        let target = format!("/v3/auth/user/login?username={user}&password={password}");
        wait_until("the administrator can log in", async || {
            let response = request(self.address, "POST", &target).await;
            response.body.contains("\"globalAdmin\":true")
        })
        .await;
    }

    /// Sends the request of a test case, concurrently with its `background` request. A read is retried until `good`
    /// returns true or the timeout expires. Only Nacos needs the retries, because it applies writes asynchronously;
    /// this server must respond correctly on the first attempt.
    pub(crate) async fn send(
        &mut self,
        case: &Case,
        good: impl Fn(&NormalizedResponse) -> bool,
    ) -> NormalizedResponse {
        let has_wish = ["expect", "has", "lacks"]
            .iter()
            .any(|wish| !case.0[*wish].is_null());
        let settle = if case.0["method"] == "GET" && has_wish {
            Duration::from_secs(1)
        } else {
            Duration::ZERO
        };
        let response = retry_with_timeout(settle, || self.send_once(case), good).await;
        self.save_variables(case, &response);
        response
    }

    async fn send_once(&self, case: &Case) -> NormalizedResponse {
        let request = self.build_request(&case.0);
        let background = case.0.get("background").map(|background| {
            let after = background["after"].as_f64().unwrap_or(1.0);
            (after, self.build_request(background))
        });
        let beside = async {
            if let Some((after, request)) = background {
                // The delay is part of the recorded case.
                tokio::time::sleep(Duration::from_secs_f64(after)).await;
                request.await;
            }
        };
        let (response, ()) = tokio::join!(request, beside);
        self.normalise(response)
    }

    fn build_request(&self, case: &Value) -> Request {
        let method = case["method"].as_str().unwrap_or("GET");
        let path = self.expand_placeholders(case["path"].as_str().unwrap_or_default());
        let mut target = format!("{}{path}", self.context);
        let query = self.with_fields(&case["q"], encode_form);
        if !query.is_empty() {
            target = format!("{target}?{query}");
        }
        let request = request(self.address, method, &target).host(self.address);
        let mut request = request.header("user-agent", "curl/7.88.1");
        let zip = |files: &[(&str, &str)]| {
            build_zip(&Vec::from_iter(
                files.iter().map(|(path, text)| (path, text.as_bytes())),
            ))
        };
        let file = match case["file"].as_str() {
            _ if case["zip"].is_object() => Some(self.with_fields(&case["zip"], zip)),
            text => text.map(|text| self.expand_placeholders(text).into_bytes()),
        };
        if let Some(file) = file {
            let body = self.with_fields(&case["fields"], |fields| encode_multipart(fields, Some(&file)));
            request = request.body(MULTIPART_CONTENT_TYPE, body);
        } else if case["form"].is_object() {
            request = request.form(&self.with_fields(&case["form"], encode_form));
        } else if !case["json"].is_null() {
            request = request.json(self.expand_placeholders(&case["json"].to_string()));
        } else if let Some(raw) = case["raw"].as_str() {
            let kind = case["raw_type"].as_str().unwrap_or("text/plain");
            request = request.body(kind, self.expand_placeholders(raw));
        } else if ["POST", "PUT", "PATCH"].contains(&method) {
            request = request.form("");
        }
        self.with_fields(&case["headers"], |headers| {
            headers
                .iter()
                .fold(request, |request, (name, value)| request.header(name, value))
        })
    }

    /// Calls `encode` with the names and values of an object, after expanding their placeholders.
    fn with_fields<T>(&self, object: &Value, encode: impl FnOnce(&[(&str, &str)]) -> T) -> T {
        let fields = object.as_object().into_iter().flatten();
        let fields = fields.map(|(name, value)| [name, value.as_str().unwrap_or_default()]);
        let fields = Vec::from_iter(fields.map(|field| field.map(|text| self.expand_placeholders(text))));
        encode(&Vec::from_iter(
            fields.iter().map(|[name, value]| (&**name, &**value)),
        ))
    }

    /// Replaces `${name}` by the saved value, and `BIG:n` by n letters.
    fn expand_placeholders(&self, text: &str) -> String {
        if let Some(length) = text.strip_prefix("BIG:") {
            return "x".repeat(length.parse().expect("a length"));
        }
        let mut filled = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("${") {
            let (name, after) = after.split_once('}').expect("a closed variable");
            filled.push_str(before);
            filled.push_str(self.saved.get(name).map_or("0", String::as_str));
            rest = after;
        }
        filled + rest
    }

    fn save_variables(&mut self, case: &Case, response: &NormalizedResponse) {
        for (name, path) in case.0["save"].as_object().into_iter().flatten() {
            let header = path.as_str().and_then(|path| path.strip_prefix("header:"));
            if let Some(value) = header.and_then(|header| response.headers.get(&header.to_lowercase())) {
                self.saved.insert(name.clone(), value.clone());
                continue;
            }
            let json: Value = serde_json::from_str(&response.raw).unwrap_or_default();
            let value = path
                .as_str()
                .unwrap_or_default()
                .split('.')
                .fold(&json, |value, step| match step.parse::<usize>() {
                    Ok(position) => &value[position],
                    Err(_) => &value[step],
                });
            if !value.is_null() {
                self.saved.insert(
                    name.clone(),
                    value.as_str().map_or_else(|| value.to_string(), str::to_owned),
                );
            }
        }
    }

    fn normalise(&self, response: HttpResponse) -> NormalizedResponse {
        let mask = |text: &str| {
            text.replace(&self.run, "$RUN")
                .replace(&self.run.to_uppercase(), "$RUN")
                .replace(&format!("127.0.0.1:{}", self.address.port()), "127.0.0.1:$PORT")
        };
        let headers = response.head.lines().filter_map(|line| line.split_once(':'));
        let headers =
            BTreeMap::from_iter(headers.map(|(name, value)| (name.to_lowercase(), mask(value.trim()))));
        let media = headers
            .get("content-type")
            .map(|kind| kind.split(';').next().unwrap_or_default().trim().to_lowercase());
        let media = media.unwrap_or_default();
        let (bytes, raw) = (response.bytes(), response.body.clone());
        let text = mask(&raw);
        let looks_like_json =
            text.starts_with(['{', '[']) || text == "true" || text == "false" || media == "application/json";
        let body = match serde_json::from_str(&text) {
            _ if bytes.is_empty() => Body::Empty,
            _ if bytes.starts_with(b"PK") => Body::Zip(zip_entries(bytes, mask)),
            _ if text.len() > 65_536 => Body::Text(summarize_long_body(bytes)),
            Ok(json) if looks_like_json => Body::Json(json),
            _ => Body::Text(text),
        };
        NormalizedResponse {
            status: response.status,
            media,
            headers,
            body,
            raw,
        }
    }
}

/// Reads the text entries of a zip file, by name.
fn zip_entries(bytes: &[u8], mask: impl Fn(&str) -> String) -> Value {
    let mut zip = zip::ZipArchive::new(Cursor::new(bytes)).expect("a zip file");
    let mut entries = serde_json::Map::new();
    for place in 0..zip.len() {
        let mut entry = zip.by_index(place).expect("an entry");
        let (name, mut text) = (entry.name().expect("a name").into_owned(), String::new());
        entry.read_to_string(&mut text).expect("a text");
        entries.insert(mask(&name), mask(&text).into());
    }
    Value::Object(entries)
}

fn summarize_long_body(bytes: &[u8]) -> String {
    format!(
        "<{} bytes, md5 {}>",
        bytes.len(),
        domain::model::Md5::of(bytes).hex()
    )
}
