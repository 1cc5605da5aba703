//! The `authentication` and `login-storm` subcommands. The first starts two servers, one of which enforces
//! authentication.

use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use harness::child_process::ScratchDir;
use loadtest::authentication::{AuthBenchmarkPlan, ServerUnderTest, enforce_authentication, measure_logins};
use loadtest::login_storm::{Accounts, LoginStormPlan, run_login_storms};

use crate::{print_figures, single_node};

const PASSWORD: &str = "correct horse battery";

#[derive(Debug, Args)]
pub(super) struct LoginsArguments {
    /// Path to the server binary. It is started twice, with empty data directories.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Number of API tokens, used round-robin.
    #[arg(long, default_value_t = 10_000)]
    tokens: usize,
    /// Number of requests per token type.
    #[arg(long, default_value_t = 1_000_000)]
    checks: usize,
    /// Print the results as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(arguments: LoginsArguments) -> anyhow::Result<()> {
    let start = async |settings: &[(&str, &str)]| {
        let scratch = ScratchDir::new(None, "loadtest-authentication")?;
        let mut node = single_node(&arguments.server, &scratch)?;
        node.set("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD);
        settings.iter().for_each(|(name, value)| node.set(name, value));
        let child = node.start_serving().await?;
        let (address, pid) = (node.address(), child.pid());
        anyhow::Ok((ServerUnderTest { address, pid }, (child, scratch)))
    };
    let (with_auth, _first) = start(&[]).await?;
    let (without_auth, _second) = start(&[("RNACOS_ENABLE_OPEN_API_AUTH", "false")]).await?;
    enforce_authentication(with_auth.address, PASSWORD).await?;
    let plan = AuthBenchmarkPlan {
        with_auth,
        without_auth,
        password: PASSWORD.to_owned(),
        tokens: arguments.tokens,
        checks: arguments.checks,
    };
    let figures = measure_logins(&plan).await?;
    print_figures(arguments.json, &figures, &figures)
}

#[derive(Debug, Args)]
pub(super) struct LoginStormArguments {
    /// HTTP address of a node that enforces authentication, such as `127.0.0.1:8848`. The gRPC port is the HTTP port
    /// plus 1,000.
    #[arg(long)]
    address: SocketAddr,
    /// Password of the administrator `nacos`, used for the background reads.
    #[arg(long)]
    password: String,
    /// Accounts, as `KIND=FILE`. Each line of the file has a name, a tab, and a password, and is used once. Several
    /// kinds are measured alternately.
    #[arg(long, required = true)]
    accounts: Vec<String>,
    /// Number of applications that log in simultaneously.
    #[arg(long, default_value_t = 500)]
    clients: usize,
    /// Print the results as JSON, one line per account kind.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run_login_storm(arguments: LoginStormArguments) -> anyhow::Result<()> {
    let accounts = arguments.accounts.iter().map(|text| parse_accounts(text));
    let plan = LoginStormPlan {
        address: arguments.address,
        password: arguments.password,
        clients: arguments.clients,
        accounts: accounts.collect::<anyhow::Result<_>>()?,
    };
    for figures in run_login_storms(&plan).await? {
        print_figures(arguments.json, &figures, &figures)?;
    }
    Ok(())
}

fn parse_accounts(text: &str) -> anyhow::Result<Accounts> {
    let (kind, file) = text.split_once('=').context("expected KIND=FILE")?;
    let lines = std::fs::read_to_string(file).with_context(|| file.to_owned())?;
    let logins = lines.lines().map(|line| {
        let (name, password) = line
            .split_once('\t')
            .with_context(|| format!("{file}: a line has no tab separator"))?;
        Ok((name.to_owned(), password.to_owned()))
    });
    Ok(Accounts {
        kind: kind.to_owned(),
        logins: logins.collect::<anyhow::Result<_>>()?,
    })
}
