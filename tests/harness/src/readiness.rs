//! Starts a server, and waits until it serves acknowledged writes.

use std::net::SocketAddr;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::Context as _;
use tokio::time::{Instant, timeout};

use crate::child_process::{Child, Program};
use crate::http::{Connection, encode_form, write_form, write_request};
use crate::load::{CONFIGS_PATH, VerificationLevel};

/// Maximum time from a server's start until it serves an acknowledged write. Java Nacos needs up to a minute.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Time after which a server that acknowledges writes but does not return them counts as failed. r-nacos 0.8.8 is
/// sometimes in this state after its first start on a busy machine.
const READ_BACK_TIMEOUT: Duration = Duration::from_secs(15);

/// Timeout of a readiness probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Error for a config that the server acknowledged but did not return when read.
#[derive(Debug)]
pub struct ReadBackFailed(String);

impl std::fmt::Display for ReadBackFailed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "an acknowledged write could not be read back: {}", self.0)
    }
}

impl std::error::Error for ReadBackFailed {}

/// Starts a server, and waits until it returns a write that it has acknowledged. Fails after two minutes, or as soon
/// as the server exits.
pub async fn start_serving(
    program: &Program,
    address: SocketAddr,
    check: VerificationLevel,
) -> anyhow::Result<Child> {
    let mute_since = OnceLock::new();
    let probe = || async {
        let Ok(probed) = timeout(PROBE_TIMEOUT, probe_readiness(address, check)).await else {
            return Ok(Err(format!("no response within {} s", PROBE_TIMEOUT.as_secs())));
        };
        match probed {
            Err(error)
                if error.is::<ReadBackFailed>()
                    && mute_since.get_or_init(Instant::now).elapsed() > READ_BACK_TIMEOUT =>
            {
                Err(error)
            }
            probed => Ok(probed.map_err(|error| error.to_string())),
        }
    };
    let mut child = program.start()?;
    let ready = child.wait_until_ready(START_TIMEOUT, probe).await;
    ready.with_context(|| format!("{address} does not serve acknowledged writes"))?;
    Ok(child)
}

/// Publishes one config and reads it back, since r-nacos may acknowledge writes and not return them.
async fn probe_readiness(address: SocketAddr, check: VerificationLevel) -> anyhow::Result<()> {
    let mut connection = Connection::open(address).await?;
    let (address, mut request) = (&address.to_string(), Vec::new());
    let form = encode_form(&[
        ("dataId", "loadtest.probe"),
        ("group", "loadtest"),
        ("content", "here"),
    ]);
    write_form(&mut request, "POST", address, CONFIGS_PATH, form.as_bytes());
    let response = connection.exchange(&request).await?;
    anyhow::ensure!(
        response.status == 200 && response.body == b"true",
        "publish: {} {}",
        response.status,
        response.text()
    );
    let query = encode_form(&[("dataId", "loadtest.probe"), ("group", "loadtest")]);
    write_request(&mut request, "GET", address, &format!("{CONFIGS_PATH}?{query}"));
    let response = connection.exchange(&request).await?;
    let right = check == VerificationLevel::Length || response.body == b"here";
    if response.status == 200 && right {
        return Ok(());
    }
    Err(ReadBackFailed(format!("{} {}", response.status, response.text())).into())
}
