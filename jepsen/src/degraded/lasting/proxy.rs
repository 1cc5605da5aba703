//! nginx or HAProxy, with the settings that the manual prints.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use harness::child_process::{Child, Program};
use tokio::time::Instant;

use crate::degraded::runner::AVAILABILITY_TIMEOUT;
use crate::degraded::testbed::Testbed;
use crate::session::retry;

pub(super) const ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 77, 0, 254)), 8848);
const GUIDE: &str = "docs/guides/reverse-proxy.md";
const NGINX_PREAMBLE: &str = "load_module /usr/lib/nginx/modules/ngx_stream_module.so; daemon off; master_process off; \
     pid nginx.pid; error_log stderr; events {}";
/// Logs each gRPC connection when it closes.
const NGINX_STREAM_LOG: &str =
    "log_format times '$upstream_addr $msec $session_time'; access_log grpc.log times;";

#[derive(Debug)]
pub(super) struct Proxy(Program, Child);

impl Proxy {
    pub(super) async fn start(name: &str, bed: &Testbed) -> anyhow::Result<Proxy> {
        let guide = std::fs::read_to_string(GUIDE).context(GUIDE)?;
        let block = guide.split("```").find_map(|block| block.strip_prefix(name));
        let mut settings = block
            .with_context(|| format!("{GUIDE} has no settings for {name}"))?
            .to_owned();
        for spec in bed.nodes().map(|node| bed.node_spec(node)) {
            let printed = format!("10.0.0.{}", spec.id);
            let adapt = |line: &str| match line.contains(&printed) {
                true => line
                    .replace(&printed, &spec.host.to_string())
                    .replace(":9848", &format!(":{}", spec.grpc))
                    .replace(":8848", &format!(":{}", spec.http))
                    .replace(" 8848", &format!(" {}", spec.http)),
                false => line.to_owned(),
            };
            settings = settings.split_inclusive('\n').map(adapt).collect();
        }
        let (preamble, arguments) = match name {
            "nginx" => (NGINX_PREAMBLE, "-e stderr -p . -c proxy.conf"),
            _ => ("global\n    maxconn 1000", "-f proxy.conf"),
        };
        settings = settings.replacen("\nstream {", &format!("\nstream {{ {NGINX_STREAM_LOG}"), 1);
        std::fs::write(
            bed.directory.join("proxy.conf"),
            preamble.to_owned() + &settings.replacen("\nhttp {", "\nhttp { access_log off;", 1),
        )?;
        let program = Program {
            path: format!("/usr/sbin/{name}").into(),
            arguments: arguments.split(' ').map(Into::into).collect(),
            environment: Vec::new(),
            directory: bed.directory.clone(),
            output: bed.directory.join("proxy.log"),
        };
        let child = program
            .start()
            .with_context(|| format!("failed to start {name}"))?;
        retry(AVAILABILITY_TIMEOUT, async || {
            tokio::net::TcpStream::connect(ADDRESS)
                .await
                .with_context(|| child.output())
        })
        .await?;
        Ok(Proxy(program, child))
    }

    pub(super) fn restart(&mut self) -> anyhow::Result<()> {
        self.1.kill()?;
        self.1 = self.0.start()?;
        Ok(())
    }
}

/// The lifetimes of the closed gRPC connections from nginx to the affected node.
pub(super) fn nginx_connections(bed: &Testbed) -> anyhow::Result<Vec<Range<Instant>>> {
    let spec = bed.node_spec(bed.affected);
    let upstream = format!("{}:{} ", spec.host, spec.grpc);
    let log = std::fs::read_to_string(bed.directory.join("grpc.log")).context("failed to read grpc.log")?;
    let mut lifetimes = Vec::new();
    for times in log.lines().filter_map(|line| line.strip_prefix(&upstream)) {
        let (closed, lasted) = times.split_once(' ').context("incomplete line in grpc.log")?;
        let closed = UNIX_EPOCH + Duration::try_from_secs_f64(closed.parse()?)?;
        let closed = Instant::now() - SystemTime::now().duration_since(closed)?;
        let opened = closed - Duration::try_from_secs_f64(lasted.parse()?)?;
        lifetimes.push(opened..closed);
    }
    Ok(lifetimes)
}
