//! A mock of the HTTP API. Its processes share one directory, which is their only source of truth.
//!
//! The mock is linearizable by construction, and durable enough to survive SIGKILL. Every value of a register is a
//! separate numbered file, which is hard-linked into place atomically and only if that number is still free. No locks
//! are held, so a process that is paused at any point blocks no other. The leader is the running, unpaused process with
//! the lowest ID. The program's file name selects the bug.

use std::collections::HashMap;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A mock server with a bug misbehaves on one in this many requests.
const REQUESTS_PER_INJECTED_BUG: u64 = 25;

/// A process that has had no heartbeat for this long is assumed to have been paused.
const PAUSE_THRESHOLD: Duration = Duration::from_millis(300);

/// How long a process counts as just resumed after a pause. This is enough to serve the queued requests even on a very
/// busy machine.
const RESUME_WINDOW: Duration = Duration::from_secs(30);

/// Interval at which a long poll checks for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Key under which the mock stores the current leader's ID.
const LEADER_ID_KEY: &str = "leader";

/// Prefix of a stored value. A value without it means that the register was deleted.
const VALUE_PREFIX: char = '=';

struct MockServer {
    id: u64,
    store: PathBuf,
    bug: String,
    requests: AtomicU64,
    /// Counter for naming temporary files before they are linked.
    drafts: AtomicU64,
    /// The highest version number seen for each register. It is only a hint for where to start searching for the newest
    /// version.
    seen: std::sync::Mutex<HashMap<String, u64>>,
    /// The previous value of each register, used for stale reads.
    before: std::sync::Mutex<HashMap<String, Option<String>>>,
    /// Time of this process's last heartbeat, used to detect that it was paused.
    alive: std::sync::Mutex<std::time::Instant>,
    woke: std::sync::Mutex<Option<std::time::Instant>>,
}

/// Runs the mock server until it is killed.
pub(crate) fn serve() {
    let variable = |name: &str| std::env::var(name).expect("set by the harness");
    let data = PathBuf::from(variable("RNACOS_CONFIG_DB_DIR"));
    let data = std::path::absolute(data).expect("a path");
    fs::create_dir_all(&data).expect("data folder");
    let store = data.ancestors().nth(2).expect("scratch/node/db").join("mock");
    fs::create_dir_all(store.join("configs")).expect("store");
    let name = std::env::args().next().unwrap_or_default();
    let bug = name.rsplit_once("mock-").map_or("", |(_, bug)| bug).to_owned();
    let id: u64 = variable("RNACOS_RAFT_NODE_ID").parse().expect("a number");
    fs::write(
        store.join(format!("node{id}.pid")),
        std::process::id().to_string(),
    )
    .expect("pid");
    let now = std::time::Instant::now();
    let mock = Arc::new(MockServer {
        id,
        store,
        bug,
        requests: AtomicU64::new(0),
        drafts: AtomicU64::new(0),
        seen: std::sync::Mutex::default(),
        before: std::sync::Mutex::default(),
        alive: now.into(),
        woke: None.into(),
    });
    let heart = Arc::clone(&mock);
    std::thread::spawn(move || heart.heartbeat());
    let address = format!("{}:{}", variable("RNACOS_SDK_HOST"), variable("RNACOS_HTTP_PORT"));
    for stream in TcpListener::bind(address).expect("port").incoming().flatten() {
        let mock = Arc::clone(&mock);
        std::thread::spawn(move || mock.serve_connection(stream));
    }
}

impl MockServer {
    fn heartbeat(&self) {
        loop {
            std::thread::sleep(Duration::from_millis(20));
            let mut alive = self.alive.lock().expect("never poisoned");
            if alive.elapsed() > PAUSE_THRESHOLD {
                *self.woke.lock().expect("never poisoned") = Some(std::time::Instant::now());
            }
            *alive = std::time::Instant::now();
        }
    }

    /// Returns true if this process was recently resumed after a pause.
    fn was_recently_resumed(&self) -> bool {
        let slept = self.alive.lock().expect("never poisoned").elapsed() > PAUSE_THRESHOLD;
        slept
            || self
                .woke
                .lock()
                .expect("never poisoned")
                .is_some_and(|woke| woke.elapsed() < RESUME_WINDOW)
    }

    fn serve_connection(self: &Arc<Self>, stream: TcpStream) {
        let _ = stream.set_nodelay(true);
        let mut reader = BufReader::new(stream.try_clone().expect("clone"));
        let mut writer = stream;
        while let Some((method, target, body)) = read_request(&mut reader) {
            let (path, query) = target.split_once('?').unwrap_or((&target, ""));
            let parameters = parse_form(&format!("{query}&{body}"));
            let (status, response) = match path.strip_suffix("/listener") {
                Some(_) => self.listen(&parameters),
                None => self.handle_request(&method, path, &parameters),
            };
            let head = format!(
                "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n",
                response.len()
            );
            if writer.write_all(format!("{head}{response}").as_bytes()).is_err() {
                return;
            }
        }
    }

    fn handle_request(
        self: &Arc<Self>,
        method: &str,
        path: &str,
        parameters: &HashMap<String, String>,
    ) -> (u16, String) {
        let key = parameters.get("dataId").map(String::as_str).unwrap_or_default();
        let turn = self.requests.fetch_add(1, Ordering::Relaxed) % REQUESTS_PER_INJECTED_BUG
            == REQUESTS_PER_INJECTED_BUG - 1;
        match (method, path) {
            ("GET", "/nacos/v1/raft/metrics") => (200, self.metrics()),
            ("GET", "/nacos/v1/cs/history") => {
                (200, format!(r#"{{"totalCount":{}}}"#, self.newest_value(key).0))
            }
            ("GET", "/nacos/v1/cs/configs") => {
                let (_, found) = self.newest_value(key);
                let stale = (self.bug == "stale-read" && turn)
                    || (self.bug == "late-stale" && self.was_recently_resumed());
                let before = self.before.lock().expect("never poisoned").get(key).cloned();
                match if stale { before.unwrap_or(None) } else { found } {
                    Some(content) => (200, content),
                    None => (404, "config data not exist".into()),
                }
            }
            ("POST", "/nacos/v1/cs/configs") => self.publish(key, parameters, turn && key != "probe"),
            ("DELETE", "/nacos/v1/cs/configs") => {
                self.compare_and_set(key, None, |_| true);
                (200, "true".into())
            }
            _ => (404, String::new()),
        }
    }

    /// Handles a long poll. All mock processes share the same state, so any MD5 mismatch means that the config has
    /// changed.
    fn listen(&self, parameters: &HashMap<String, String>) -> (u16, String) {
        let listening = parameters.get("Listening-Configs").cloned().unwrap_or_default();
        let has: Vec<(&str, &str)> = listening
            .split('\u{1}')
            .filter_map(|entry| {
                let mut words = entry.split('\u{2}');
                Some((words.next()?, words.nth(1)?))
            })
            .collect();
        let started = std::time::Instant::now();
        let hold = Duration::from_secs(29);
        while started.elapsed() < hold {
            let changed = has.iter().filter(|(key, md5)| {
                let (_, found) = self.newest_value(key);
                found
                    .map(|found| jepsen::api::md5_hex(&found))
                    .unwrap_or_default()
                    != **md5
            });
            let reported: String = changed.map(|(key, _)| format!("{key}%02jepsen%01")).collect();
            let is_first_look = started.elapsed() < POLL_INTERVAL;
            // With the `deaf-listener` bug, the server checks for changes only once, when the poll arrives.
            if !reported.is_empty() && (is_first_look || self.bug != "deaf-listener") {
                return (200, reported + "\n");
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        (200, String::new())
    }

    fn publish(
        self: &Arc<Self>,
        key: &str,
        parameters: &HashMap<String, String>,
        turn: bool,
    ) -> (u16, String) {
        let content = parameters.get("content").cloned().unwrap_or_default();
        if self.bug == "lost-ack" && turn {
            return (200, "true".into());
        }
        let applied = self.compare_and_set(key, Some(&content), |found| {
            parameters.get("casMd5").is_none_or(|wanted| {
                found.is_some_and(|found| jepsen::api::md5_hex(found) == *wanted) || self.bug == "blind-cas"
            })
        });
        if self.bug == "phantom" && turn {
            return (400, "refused".into());
        }
        if self.bug == "double-apply" && turn && applied {
            let (mock, key) = (Arc::clone(self), key.to_owned());
            std::thread::spawn(move || {
                std::thread::sleep(Duration::from_millis(100));
                mock.compare_and_set(&key, Some(&content), |_| true);
            });
        }
        if applied {
            (200, "true".into())
        } else {
            (500, "false".into())
        }
    }

    fn metrics(&self) -> String {
        let alive = |id: &u64| {
            let pid = fs::read_to_string(self.store.join(format!("node{id}.pid"))).ok()?;
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
            let state = stat.rsplit_once(") ")?.1.chars().next()?;
            (!"TtZX".contains(state)).then_some(*id)
        };
        let leader = (1..=9).find_map(|id| alive(&id)).unwrap_or(self.id);
        // The leader is stored in an ordinary register, whose version number is the term.
        let name = leader.to_string();
        self.compare_and_set(LEADER_ID_KEY, Some(&name), |found| found != Some(&name));
        let (term, _) = self.newest_value(LEADER_ID_KEY);
        let state = if leader == self.id { "Leader" } else { "Follower" };
        let id = self.id;
        format!(
            r#"{{"id":{id},"state":"{state}","current_term":{term},"last_log_index":1,"last_applied":1,"current_leader":{leader}}}"#
        )
    }

    /// Returns the newest version number and value of a register; `(0, None)` if it was never set.
    fn newest_value(&self, key: &str) -> (u64, Option<String>) {
        let mut number = self
            .seen
            .lock()
            .expect("never poisoned")
            .get(key)
            .copied()
            .unwrap_or(0);
        while self.value_file(key, number + 1).exists() {
            number += 1;
        }
        self.seen
            .lock()
            .expect("never poisoned")
            .insert(key.to_owned(), number);
        let text = match number {
            0 => String::new(),
            _ => fs::read_to_string(self.value_file(key, number)).expect("linked whole and never removed"),
        };
        (number, text.strip_prefix(VALUE_PREFIX).map(str::to_owned))
    }

    /// Sets a register if its newest value satisfies `wanted`. Returns whether it was set.
    fn compare_and_set(
        &self,
        key: &str,
        content: Option<&str>,
        wanted: impl Fn(Option<&str>) -> bool,
    ) -> bool {
        // A killed process may leave a temporary file that is already linked into place. Writing to it again would
        // change that value, so each process uses its own file names.
        let number = self.drafts.fetch_add(1, Ordering::Relaxed);
        let draft = format!("draft{}.{}.{number}", self.id, std::process::id());
        let draft = self.store.join(draft);
        let text = content.map_or(String::new(), |content| format!("{VALUE_PREFIX}{content}"));
        fs::write(&draft, text).expect("write");
        let done = loop {
            let (number, found) = self.newest_value(key);
            if !wanted(found.as_deref()) {
                break false;
            }
            self.before
                .lock()
                .expect("never poisoned")
                .insert(key.to_owned(), found);
            // Linking fails if another process took this version number first; that process's value is then the newest.
            if fs::hard_link(&draft, self.value_file(key, number + 1)).is_ok() {
                break true;
            }
        };
        fs::remove_file(draft).expect("only this process knows it");
        done
    }

    fn value_file(&self, key: &str, number: u64) -> PathBuf {
        self.store
            .join("configs")
            .join(format!("{}@{number}", encode_file_name(key)))
    }
}

/// Encodes a key as a file name.
fn encode_file_name(key: &str) -> String {
    key.replace('/', "_")
}

fn read_request(reader: &mut BufReader<TcpStream>) -> Option<(String, String, String)> {
    let mut line = String::new();
    reader.read_line(&mut line).ok().filter(|read| *read > 0)?;
    let mut words = line.split(' ');
    let (method, target) = (words.next()?.to_owned(), words.next()?.to_owned());
    let mut length = 0;
    loop {
        let mut header = String::new();
        reader.read_line(&mut header).ok().filter(|read| *read > 0)?;
        if header.trim().is_empty() {
            break;
        }
        if let Some(value) = header.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().ok()?;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    Some((method, target, String::from_utf8(body).ok()?))
}

fn parse_form(form: &str) -> HashMap<String, String> {
    form.split('&')
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (percent_decode(name), percent_decode(value)))
        .collect()
}

fn percent_decode(text: &str) -> String {
    let mut bytes = text.bytes();
    let mut out = Vec::new();
    while let Some(byte) = bytes.next() {
        if byte == b'%' {
            let digits = [bytes.next().unwrap_or(b'0'), bytes.next().unwrap_or(b'0')];
            let digits = std::str::from_utf8(&digits).unwrap_or("00");
            out.push(u8::from_str_radix(digits, 16).unwrap_or(b'?'));
        } else {
            out.push(byte);
        }
    }
    String::from_utf8(out).expect("the harness sends UTF-8")
}
