//! nginx or HAProxy, with the settings that the manual prints.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use anyhow::Context as _;
use loadtest::process::{Child, Program};

use crate::degraded::runner::AVAILABILITY_TIMEOUT;
use crate::degraded::testbed::Testbed;
use crate::session::retry;

pub(super) const ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 77, 0, 254)), 8848);
const GUIDE: &str = "docs/guides/reverse-proxy.md";
const NGINX_PREAMBLE: &str = "load_module /usr/lib/nginx/modules/ngx_stream_module.so; daemon off; master_process off; \
     pid nginx.pid; error_log stderr; events {}";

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
