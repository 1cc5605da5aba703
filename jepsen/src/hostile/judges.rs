//! Released SDKs as well-behaved clients. They are the programs of `tests/suites/sdk`, which take commands as lines of JSON.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use crate::api::GROUP;
use crate::verdict::Durations;

/// Folders of the SDKs that `tests/suites/sdk/run --prepare` builds.
pub(super) const SDKS: [&str; 3] = ["java2", "go", "python3"];
/// Time limit for a command. The first one waits for the start of the program.
const PATIENCE: Duration = Duration::from_secs(120);
/// Pause between two rounds.
const PACE: Duration = Duration::from_millis(40);
/// Number of configs that are used in turn. The Go SDK refuses more than a few reads of one config a second.
const CONFIGS: u64 = 20;

/// The process of one SDK. It is killed when this is dropped.
pub(super) struct Judge {
    pub(super) name: &'static str,
    child: Child,
    answers: mpsc::Receiver<Value>,
    /// When its subscriber got a list, and the length of that list.
    lists: Arc<Mutex<Vec<(Instant, usize)>>>,
}

/// What a judge has seen of its requests.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) reads: Durations,
    pub(super) writes: Durations,
    pub(super) errors: Vec<String>,
    /// For each publish, when it began after the first, and how long it took.
    course: Vec<(Duration, Duration)>,
}

impl Seen {
    /// The first publishes that took longer than this, with the time at which each began.
    pub(super) fn slower_than(&self, most: Duration) -> String {
        let slow = self.course.iter().filter(|(_, took)| *took > most).take(12);
        let slow = slow.map(|(at, took)| format!("{} ms at {at:.1?}", took.as_millis()));
        slow.collect::<Vec<_>>().join(", ")
    }
}

impl Judge {
    /// Starts the SDK with this name. `built` is the folder of the built SDKs.
    pub(super) fn start(name: &'static str, built: &Path, home: &Path) -> anyhow::Result<Judge> {
        let folder = built.join(name).canonicalize().with_context(|| {
            format!(
                "build the SDKs first: tests/suites/sdk/run --prepare --only {}",
                SDKS.join(",")
            )
        })?;
        std::fs::create_dir_all(home)?;
        let mut command = match name {
            "go" => Command::new(folder.join("client")),
            "python3" => {
                let mut python = Command::new(folder.join("bin/python"));
                python.arg(Path::new("tests/suites/sdk/clients/python/modern.py").canonicalize()?);
                python
            }
            _ => {
                let mut java = Command::new("java");
                java.args([
                    "-XX:+UseSerialGC",
                    "-XX:TieredStopAtLevel=1",
                    "-Duser.home=.",
                    "-cp",
                ]);
                java.arg(format!("{0}/classes:{0}/lib/*", folder.display()));
                java.args(["Client", "2.5.1"]);
                java
            }
        };
        command.current_dir(home).env("HOME", home);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command
            .stderr(std::fs::File::create(home.join("stderr"))?)
            .spawn()?;
        let output = BufReader::new(child.stdout.take().context("no pipe")?);
        let ((answer, answers), lists) = (mpsc::channel(16), Arc::<Mutex<Vec<_>>>::default());
        let noted = Arc::clone(&lists);
        std::thread::spawn(move || {
            // Other lines are output of the SDK itself.
            let lines = output.lines().map_while(Result::ok);
            for line in lines.filter_map(|line| serde_json::from_str::<Value>(&line).ok()) {
                if let Some(hosts) = line["hosts"].as_array() {
                    let mut lists = noted.lock().unwrap_or_else(PoisonError::into_inner);
                    lists.push((Instant::now(), hosts.len()));
                } else if line.get("id").is_some() && answer.blocking_send(line).is_err() {
                    return;
                }
            }
        });
        Ok(Judge {
            name,
            child,
            answers,
            lists,
        })
    }

    /// Sends a command to the client with this name, and returns what the SDK has returned.
    pub(super) async fn call(&mut self, client: &str, mut command: Value) -> anyhow::Result<Value> {
        (command["id"], command["client"], command["timeoutMs"]) = (1.into(), client.into(), 3_000.into());
        writeln!(self.child.stdin.as_mut().context("no pipe")?, "{command}")?;
        let mut answer = timeout(PATIENCE, self.answers.recv())
            .await?
            .context("the SDK has ended")?;
        anyhow::ensure!(
            answer.get("error").is_none(),
            "{}: {}",
            command["op"],
            answer["error"]
        );
        Ok(answer["ok"].take())
    }

    /// Makes a client. `more` has further fields of the command, such as a login.
    pub(super) async fn connect(
        &mut self,
        client: &str,
        to: SocketAddr,
        mut more: Value,
    ) -> anyhow::Result<()> {
        (more["op"], more["namespace"]) = ("connect".into(), "".into());
        more["servers"] = json!([to.to_string()]);
        self.call(client, more).await.map(drop)
    }

    /// Publishes and reads configs with the client `judge`, for as long as `goes_on` says.
    pub(super) async fn work(&mut self, mut goes_on: impl FnMut(u64) -> bool) -> Seen {
        let (mut seen, first) = (Seen::default(), Instant::now());
        for round in (0..).take_while(|round| goes_on(*round)) {
            let (key, content) = (format!("{}-{}", self.name, round % CONFIGS), round.to_string());
            let begun = Instant::now();
            let publish = json!({"op": "publish", "dataId": key, "group": GROUP, "content": content});
            let wrote = self.call("judge", publish).await;
            seen.writes.add(begun.elapsed());
            seen.course.push((begun - first, begun.elapsed()));
            let begun = Instant::now();
            let read = self
                .call("judge", json!({"op": "get", "dataId": key, "group": GROUP}))
                .await;
            seen.reads.add(begun.elapsed());
            if !matches!((&wrote, &read), (Ok(Value::Bool(true)), Ok(read)) if *read == content) {
                let [wrote, read] = [wrote, read]
                    .map(|one| one.map_or_else(|error| error.to_string(), |value| value.to_string()));
                seen.errors.push(format!("published {wrote}, read {read}"));
            }
            sleep(PACE).await;
        }
        seen
    }

    /// Length of the last list of its subscriber.
    pub(super) fn listed(&self) -> usize {
        let lists = self.lists.lock().unwrap_or_else(PoisonError::into_inner);
        lists.last().map_or(0, |(_, length)| *length)
    }

    /// For how long its subscriber has had fewer than `all` instances since a moment, and the length of the shortest list.
    pub(super) fn short_since(&self, since: Instant, all: usize) -> (Duration, usize) {
        let lists = self.lists.lock().unwrap_or_else(PoisonError::into_inner);
        let ends = lists.iter().skip(1).map(|(at, _)| *at).chain([Instant::now()]);
        let short = lists
            .iter()
            .zip(ends)
            .filter(|((at, length), _)| *at >= since && *length < all);
        short.fold((Duration::ZERO, all), |(time, least), ((at, length), end)| {
            (time + (end - *at), least.min(*length))
        })
    }
}

impl Drop for Judge {
    fn drop(&mut self) {
        // Fails if the program has ended already.
        drop(self.child.kill().and_then(|()| self.child.wait()));
    }
}
