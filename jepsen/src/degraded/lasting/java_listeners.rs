//! Enough Java config listeners that some meet the worst case: they move to a partitioned node just as the others regain
//! their quorum, and then select that node again.

use std::net::SocketAddr;
use std::path::Path;

use super::applications::{parse_version, start_listener};
use super::checker::Timelines;
use crate::sdk::SdkProcess;

pub(super) const SDK: &str = "java2";
const LISTENERS: usize = 40;
/// The SDK allows each process this many identical requests per second. Each listener stands for one process.
const REQUEST_RATE_MAX: usize = 5;

#[derive(Debug)]
pub(super) struct JavaListeners(SdkProcess);

impl JavaListeners {
    /// Each listener knows the `affected` server and one other, which makes the worst case likely.
    pub(super) async fn start(
        built: &Path,
        directory: &Path,
        servers: &[SocketAddr],
        affected: SocketAddr,
    ) -> anyhow::Result<JavaListeners> {
        let options = format!("-DlimitTime={}", LISTENERS * REQUEST_RATE_MAX);
        let home = directory.join("listeners");
        let sdk = SdkProcess::start_with_env(SDK, built, &home, &[("JDK_JAVA_OPTIONS", &options)])?;
        let others = servers.iter().filter(|server| **server != affected);
        for (name, other) in names().zip(others.cycle()) {
            start_listener(&sdk, &[affected, *other], &name).await?;
        }
        Ok(JavaListeners(sdk))
    }

    pub(super) fn versions(&self) -> Timelines<u64> {
        let mut timelines: Timelines<u64> = names().map(|name| (name, Vec::new())).collect();
        for event in self.0.events() {
            let version = parse_version(event.content.as_deref());
            timelines
                .entry(event.listener)
                .or_default()
                .push((event.at, version));
        }
        timelines
    }
}

fn names() -> impl Iterator<Item = String> {
    (0..LISTENERS).map(|number| format!("{SDK} listener-{number}"))
}
