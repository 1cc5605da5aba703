//! The `service-list` subcommand.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use harness::child_process::ScratchDir;
use harness::grpc::{SdkClient, grpc_address, ignore_pushes, parse_success};
use harness::http::{Connection, encode_form, write_form};
use hdrhistogram::Histogram;
use proto::nacos::naming::{ServiceListRequest, ServiceListResponse};
use tokio::time::sleep;

use crate::{print_line, single_node};

const MEASUREMENT_DURATION: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub(super) struct ServiceListArguments {
    /// Path to the server binary.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Number of services; one run per value.
    #[arg(long, value_delimiter = ',', default_values_t = [10_000, 100_000])]
    services: Vec<usize>,
}

pub(super) async fn run(arguments: ServiceListArguments) -> anyhow::Result<()> {
    for services in arguments.services {
        let scratch = ScratchDir::new(None, "loadtest-service-list")?;
        let node = single_node(&arguments.server, &scratch)?;
        let _server = node.start_serving().await?;
        let _providers = loadtest::dns::register_services(node.address(), services, 1).await?;
        let idle = measure_heartbeats(node.address()).await?;
        let listing = tokio::spawn(list_repeatedly(node.address(), services));
        let busy = measure_heartbeats(node.address()).await?;
        let list = listing.await??;
        print_line(&format!(
            "{services} services: a list takes {list:.0?}; heartbeats alone: {idle}; beside lists: {busy}"
        ))?;
    }
    Ok(())
}

/// Returns the mean time of a complete list.
async fn list_repeatedly(address: SocketAddr, services: usize) -> anyhow::Result<Duration> {
    let mut client = SdkClient::open(grpc_address(address), ignore_pushes()).await?;
    let request = ServiceListRequest {
        group_name: harness::instances::GROUP.into(),
        page_no: 1,
        page_size: i32::MAX,
        ..ServiceListRequest::default()
    };
    let started = Instant::now();
    let mut count = 0;
    while started.elapsed() < MEASUREMENT_DURATION {
        let response = client.send_request(&request).await?;
        let listed = parse_success::<ServiceListResponse<'_>>(&response)?
            .service_names
            .len();
        anyhow::ensure!(listed == services, "the list has {listed} of {services} services");
        count += 1;
    }
    Ok(started.elapsed() / count)
}

async fn measure_heartbeats(address: SocketAddr) -> anyhow::Result<String> {
    let mut connection = Connection::open(address).await?;
    let form = encode_form(&[
        ("serviceName", "beating"),
        ("beat", r#"{"ip":"10.0.0.1","port":80}"#),
    ]);
    let mut request = Vec::new();
    write_form(
        &mut request,
        "PUT",
        &address.to_string(),
        "/nacos/v1/ns/instance/beat",
        form.as_bytes(),
    );
    let mut latencies_us = Histogram::<u64>::new(3)?;
    let started = Instant::now();
    while started.elapsed() < MEASUREMENT_DURATION {
        let sent = Instant::now();
        let response = connection.exchange(&request).await?;
        anyhow::ensure!(response.status == 200, "a heartbeat failed: {}", response.text());
        latencies_us.record(u64::try_from(sent.elapsed().as_micros())?)?;
        sleep(Duration::from_millis(2)).await;
    }
    Ok(format!(
        "p99 {} µs, at most {} µs",
        latencies_us.value_at_quantile(0.99),
        latencies_us.max()
    ))
}
