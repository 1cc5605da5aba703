//! A mock server that reads exactly the parameters and headers that the Nacos controllers read, and ignores all others,
//! as Nacos does. rnacos itself accepts more, so testing only against rnacos would miss a wrong name.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use serde_json::{Value, json};

use super::configs::{self, Configs};
use super::others::Others;
use super::services::Services;

/// The server that the mock simulates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// API v3 only.
    Nacos3,
    /// API v1, with conditional publish and encrypted data keys.
    Nacos24,
    /// API v1, without conditional publish and encrypted data keys.
    Nacos22,
    /// The subset of API v1 that r-nacos implements.
    RNacos,
}

/// A request to the mock.
pub(crate) struct MockRequest {
    pub(crate) verb: String,
    pub(crate) path: String,
    params: BTreeMap<String, String>,
    headers: BTreeMap<String, String>,
}

impl MockRequest {
    pub(crate) fn param(&self, name: &str) -> Option<&str> {
        self.params.get(name).map(String::as_str)
    }

    /// Returns a parameter, or an empty string if it is missing.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.param(name).unwrap_or_default()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(&name.to_lowercase()).map(String::as_str)
    }

    /// The rows of the requested page.
    pub(crate) fn page(&self, rows: &[Value]) -> Vec<Value> {
        let number = |name: &str| self.text(name).parse::<usize>().expect("a number");
        let (number, size) = (number("pageNo"), number("pageSize"));
        assert!(number > 0 && size > 0, "a page that Nacos refuses");
        rows.iter()
            .skip((number - 1) * size)
            .take(size)
            .cloned()
            .collect()
    }
}

/// Status, additional headers, and body.
pub(crate) type MockResponse = (u16, Vec<(&'static str, String)>, String);

pub(crate) fn json(value: &Value) -> MockResponse {
    (200, Vec::new(), value.to_string())
}

/// A success response of API v3.
pub(crate) fn success(data: &Value) -> MockResponse {
    json(&json!({"code": 0, "message": "success", "data": data}))
}

/// An error response of API v3.
pub(crate) fn failure(status: u16, code: i64, message: &str, data: &str) -> MockResponse {
    let body = json!({"code": code, "message": message, "data": data});
    (status, Vec::new(), body.to_string())
}

/// A concurrent change to the configs by another client.
type ConcurrentChange = Box<dyn FnOnce(&mut Configs) + Send>;

pub(crate) struct State {
    pub(crate) kind: Kind,
    pub(crate) configs: Configs,
    /// Addresses and content of the gray versions, by config and tag. The beta version has no tag.
    pub(crate) variants: BTreeMap<(configs::Key, String), (String, configs::Stored)>,
    pub(crate) services: Services,
    pub(crate) others: Others,
    /// Whether the server has an encryption plugin. The mock's ciphertext is the reversed plaintext.
    pub(crate) has_plugin: bool,
    /// Called once, before the next publish is handled, to simulate a concurrent change.
    pub(crate) meanwhile: Option<ConcurrentChange>,
}

/// A running mock server. It runs until the test process exits.
#[derive(Clone)]
pub(crate) struct Mock {
    pub(crate) url: String,
    state: Arc<Mutex<State>>,
}

impl Mock {
    pub(crate) fn start(kind: Kind) -> Mock {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let state = Arc::new(Mutex::new(State {
            kind,
            configs: Configs::default(),
            variants: BTreeMap::new(),
            services: Services::default(),
            others: Others::default(),
            has_plugin: false,
            meanwhile: None,
        }));
        let mock = Mock { url, state };
        let server = mock.clone();
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let server = server.clone();
                std::thread::spawn(move || server.serve(&socket));
            }
        });
        mock
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    fn serve(&self, socket: &TcpStream) -> Option<()> {
        let mut reader = BufReader::new(socket);
        loop {
            let asked = read(&mut reader)?;
            let (status, headers, body) = self.state().answer(&asked);
            let headers: String = headers
                .iter()
                .map(|(name, value)| format!("{name}: {value}\r\n"))
                .collect();
            let length = body.len();
            let answer = format!("HTTP/1.1 {status} X\r\n{headers}content-length: {length}\r\n\r\n{body}");
            let mut socket = socket;
            socket.write_all(answer.as_bytes()).ok()?;
        }
    }
}

impl State {
    fn answer(&mut self, asked: &MockRequest) -> MockResponse {
        let answer = match self.kind {
            Kind::Nacos3 => self.v3(asked),
            Kind::Nacos24 | Kind::Nacos22 | Kind::RNacos => self.v1(asked),
        };
        // Spring's response for an unknown route.
        let none = json!({"timestamp": "", "status": 404, "error": "Not Found", "path": asked.path});
        answer.unwrap_or_else(|| (404, Vec::new(), none.to_string()))
    }
}

fn read(reader: &mut BufReader<&TcpStream>) -> Option<MockRequest> {
    let mut line = String::new();
    reader.read_line(&mut line).ok().filter(|read| *read > 0)?;
    let mut words = line.split(' ');
    let (verb, target) = (words.next()?.to_owned(), words.next()?.to_owned());
    let mut headers = BTreeMap::new();
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        let Some((name, value)) = line.trim_end().split_once(": ") else {
            break;
        };
        headers.insert(name.to_lowercase(), value.to_owned());
    }
    let length = headers
        .get("content-length")
        .map_or(0, |text| text.parse().expect("a number"));
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    let (path, query) = target.split_once('?').unwrap_or((&target, ""));
    // Requests to a proxy contain the absolute URL.
    let path = path.find("/nacos/").map_or(path, |at| &path[at..]);
    let query = form_urlencoded::parse(query.as_bytes()).into_owned();
    let pairs = query.chain(form_urlencoded::parse(&body).into_owned());
    Some(MockRequest {
        verb,
        path: path.strip_prefix("/nacos").unwrap_or(path).to_owned(),
        params: pairs.collect(),
        headers,
    })
}
