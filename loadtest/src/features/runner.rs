//! Runs and measures steps.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use harness::config_generator::SeededRng;
use harness::http::Connection;
use serde_json::Value;

use super::cost::{self, CommandUsage, Cost, Meter};
use super::servers::{PASSWORD, Server};
use super::step::{Kind, Step};
use super::{inputs, request};

/// A read is repeated for this time.
const READ_DURATION: Duration = Duration::from_millis(50);
const WAIT_INTERVAL: Duration = Duration::from_millis(100);
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) struct Runner {
    /// The main server, and optionally the one for steps that begin with `other`.
    servers: Vec<Server>,
    /// One for each server, within a step.
    connections: BTreeMap<usize, Connection>,
    directory: PathBuf,
    scale: usize,
    rng: SeededRng,
    variables: BTreeMap<String, String>,
}

struct Outcome {
    output: Vec<u8>,
    command: CommandUsage,
}

impl Runner {
    pub(super) fn new(servers: Vec<Server>, directory: &Path, scale: usize, seed: u64) -> Self {
        let urls = ["main", "other"].into_iter().zip(servers.iter().map(Server::url));
        let mut variables: BTreeMap<_, _> = urls.map(|(name, url)| (name.to_owned(), url)).collect();
        variables.insert("password".to_owned(), PASSWORD.to_owned());
        variables.insert("scale".to_owned(), scale.to_string());
        Self {
            servers,
            connections: BTreeMap::new(),
            directory: directory.to_owned(),
            scale,
            rng: SeededRng::new(seed),
            variables,
        }
    }

    pub(super) fn set_variable(&mut self, name: &str, value: &str) {
        self.variables.insert(name.to_owned(), value.to_owned());
    }

    /// Returns the costs of the measured steps.
    pub(super) async fn run_all(&mut self, steps: &[Step]) -> anyhow::Result<Vec<Cost>> {
        let mut costs = Vec::new();
        for step in steps {
            // A server closes idle connections.
            self.connections.clear();
            let cost = self.run_step(step).await.with_context(|| step.action.clone())?;
            costs.extend(cost);
        }
        Ok(costs)
    }

    async fn run_step(&mut self, step: &Step) -> anyhow::Result<Option<Cost>> {
        match &step.kind {
            Kind::Setup => {
                self.execute(&step.action).await?;
            }
            Kind::Fill(count) => {
                for index in 0..count * self.scale {
                    self.set_variable("i", &index.to_string());
                    self.execute(&step.action).await?;
                }
                self.wait_until_idle().await?;
            }
            Kind::Capture { variable, pointer } => {
                let response = serde_json::from_slice(&self.execute(&step.action).await?.output)?;
                self.set_variable(variable, &values_at(&response, pointer)?);
            }
            Kind::Wait { pointer } => self.wait_for_value(&step.action, pointer).await?,
            Kind::Read(_) => return self.measure_read(&step.action).await.map(Some),
            Kind::Write(_) => return self.measure_write(&step.action).await.map(Some),
        }
        Ok(None)
    }

    async fn wait_for_value(&mut self, action: &str, pointer: &str) -> anyhow::Result<()> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            let response: Value = serde_json::from_slice(&self.execute(action).await?.output)?;
            if response.pointer(pointer).is_some_and(|value| !value.is_null()) {
                return Ok(());
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "timed out waiting for {pointer}: {response}"
            );
            tokio::time::sleep(WAIT_INTERVAL).await;
        }
    }

    async fn measure_read(&mut self, action: &str) -> anyhow::Result<Cost> {
        let meter = Meter::start(self.pids())?;
        let first = self.execute(action).await?;
        let memory_bytes = meter.peak_rise_bytes()? + first.command.peak_bytes;

        let mut meter = Meter::start(self.pids())?;
        let started = Instant::now();
        let mut command_cpu = Duration::ZERO;
        let mut count = 0;
        while count == 0 || started.elapsed() < READ_DURATION {
            command_cpu += self.execute(action).await?.command.cpu;
            count += 1;
        }
        Ok(Cost {
            cpu: (meter.cpu()? + command_cpu) / count,
            memory_bytes,
            output_bytes: first.output.len(),
        })
    }

    async fn measure_write(&mut self, action: &str) -> anyhow::Result<Cost> {
        self.wait_until_idle().await?;
        let mut meter = Meter::start(self.pids())?;
        let outcome = self.execute(action).await?;
        Ok(Cost {
            cpu: meter.cpu_until_idle().await? + outcome.command.cpu,
            memory_bytes: meter.peak_rise_bytes()? + outcome.command.peak_bytes,
            output_bytes: outcome.output.len(),
        })
    }

    pub(super) async fn wait_until_idle(&self) -> anyhow::Result<()> {
        Meter::start(self.pids())?.cpu_until_idle().await?;
        Ok(())
    }

    fn pids(&self) -> Vec<u32> {
        self.servers.iter().map(Server::pid).collect()
    }

    async fn execute(&mut self, action: &str) -> anyhow::Result<Outcome> {
        let (server, action) = match action.strip_prefix("other ") {
            Some(rest) => (1, rest),
            None => (0, action),
        };
        let (action, output_file) = match action.split_once(" > ") {
            Some((action, file)) => (action, Some(file)),
            None => (action, None),
        };
        let words: Vec<String> = action.split(' ').map(|word| self.expand(word)).collect();
        let outcome = match words.as_slice() {
            [program, arguments @ ..] if program == "rnacos" => {
                self.run_command(server, arguments, 0).await?
            }
            [not, _, arguments @ ..] if not == "!" => self.run_command(server, arguments, 1).await?,
            [name, ids] if name == "clone-request" => Outcome {
                output: inputs::clone_request(ids).into_bytes(),
                command: CommandUsage::default(),
            },
            [method, path, parameters @ ..] => self.send(server, method, path, parameters).await?,
            _ => anyhow::bail!("the step is neither a request nor a command"),
        };
        if let Some(file) = output_file {
            std::fs::write(self.directory.join(file), &outcome.output)?;
        }
        Ok(outcome)
    }

    fn expand(&mut self, word: &str) -> String {
        let mut expanded = word.to_owned();
        for (name, value) in &self.variables {
            expanded = expanded.replace(&format!("{{{name}}}"), value);
        }
        if expanded.contains("{content}") {
            expanded = expanded.replace("{content}", &inputs::content(&mut self.rng));
        }
        expanded
    }

    async fn run_command(
        &self,
        server: usize,
        arguments: &[String],
        exit_code: i32,
    ) -> anyhow::Result<Outcome> {
        let output_path = self.directory.join("command.out");
        let errors_path = self.directory.join("command.err");
        let mut command = self.servers[server].command(&self.directory);
        command.args(arguments);
        command.stdin(File::open(self.directory.join(inputs::STANDARD_INPUT))?);
        command.stdout(File::create(&output_path)?);
        command.stderr(File::create(&errors_path)?);
        let mut child = command.spawn()?;
        let usage = cost::watch_command(&mut child).await?;
        let status = child.wait()?;
        let errors = std::fs::read_to_string(errors_path)?;
        anyhow::ensure!(status.code() == Some(exit_code), "{status}: {errors}");
        Ok(Outcome {
            output: std::fs::read(output_path)?,
            command: usage,
        })
    }

    async fn send(
        &mut self,
        server: usize,
        method: &str,
        path: &str,
        parameters: &[String],
    ) -> anyhow::Result<Outcome> {
        let target = &self.servers[server];
        let request = request::encode(target.address, method, path, parameters, &self.directory)?;
        let mut connection = match self.connections.remove(&server) {
            Some(connection) if connection.is_usable() => connection,
            _ => Connection::open(target.address)
                .await?
                .with_token(target.token.clone()),
        };
        let response = connection.exchange(&request).await?;
        anyhow::ensure!(
            response.status == 200,
            "status {}: {}",
            response.status,
            response.text()
        );
        let output = response.body.to_vec();
        self.connections.insert(server, connection);
        check_envelope(&output)?;
        Ok(Outcome {
            output,
            command: CommandUsage::default(),
        })
    }
}

/// Some routes of Nacos report a failure with status 200.
fn check_envelope(body: &[u8]) -> anyhow::Result<()> {
    let is_envelope = body.starts_with(br#"{"code":"#);
    let is_success = body.starts_with(br#"{"code":0,"#) || body.starts_with(br#"{"code":200,"#);
    anyhow::ensure!(!is_envelope || is_success, "{}", String::from_utf8_lossy(body));
    Ok(())
}

/// The value at a JSON pointer. With `/*` for all items of an array, their values are separated by commas.
fn values_at(document: &Value, pointer: &str) -> anyhow::Result<String> {
    if let Some((array, rest)) = pointer.split_once("/*") {
        let items = document.pointer(array).and_then(Value::as_array);
        let items = items.with_context(|| format!("the response has no array at {array}"))?;
        let values: anyhow::Result<Vec<_>> = items.iter().map(|item| values_at(item, rest)).collect();
        return Ok(values?.join(","));
    }
    match document.pointer(pointer) {
        Some(Value::String(text)) => Ok(text.clone()),
        Some(value) => Ok(value.to_string()),
        None => anyhow::bail!("the response has no value at {pointer}: {document}"),
    }
}
