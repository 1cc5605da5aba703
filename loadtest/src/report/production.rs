//! Gives a node the settings and the history of a production node.

use std::net::{Ipv4Addr, SocketAddr};

use harness::http::{Connection, write_request};
use harness::load::CONFIGS_PATH;
use harness::load::stored_configs::join_all;
use tokio::net::TcpSocket;

use super::results::Server;
use crate::authentication::{
    USERS, create_user_tokens, enforce_authentication, post, wait_for_administrator,
};
use crate::compared_servers::RunningServer;

pub(super) const ADMIN_PASSWORD: &str = "a password for load tests";
const USER_PERMISSION: (&str, &str) = ("public:*:*", "rw");
const CLIENT_ADDRESSES: u32 = 20_000;

/// Adds users, whose tokens the load then sends.
pub(super) async fn require_logins(running: &mut RunningServer) -> anyhow::Result<()> {
    let address = running.addresses[0].parse()?;
    let admin = wait_for_administrator(address, ADMIN_PASSWORD).await?;
    running.tokens = create_user_tokens(address, &admin, USER_PERMISSION).await?;
    enforce_authentication(address, ADMIN_PASSWORD).await
}

/// Adds users, a rate limit that the load never reaches, and a gray release. Then reads once from each client address.
pub(super) async fn prepare(running: &mut RunningServer, server: Server) -> anyhow::Result<()> {
    let address = running.addresses[0].parse()?;
    let admin = wait_for_administrator(address, ADMIN_PASSWORD).await?;
    let tokens = create_user_tokens(address, &admin, USER_PERMISSION).await?;
    let connection = &mut Connection::open(address).await?.with_token(Some(admin));
    let limit = [("address", "127.0.0.0/8"), ("requests", "1000000")];
    post(connection, "/nacos/v3/console/rnacos/limits", &limit).await?;
    post(
        connection,
        CONFIGS_PATH,
        &[("dataId", "a"), ("group", "g"), ("content", "1")],
    )
    .await?;
    let gray = [
        ("dataId", "a"),
        ("groupName", "g"),
        ("content", "2"),
        ("grayName", "beta"),
        ("grayType", "beta"),
        ("grayMatchRuleExp", "192.0.2.1"),
    ];
    post(connection, "/nacos/v3/admin/cs/config/gray", &gray).await?;
    if server == Server::Enforcing {
        enforce_authentication(address, ADMIN_PASSWORD).await?;
        running.tokens = tokens;
    }
    let tokens = &running.tokens;
    for first in (0..CLIENT_ADDRESSES).step_by(100) {
        let read =
            |number| read_from_own_address(address, number, tokens.get(number as usize % USERS).cloned());
        join_all((first..first + 100).map(read)).await?;
    }
    Ok(())
}

async fn read_from_own_address(server: SocketAddr, number: u32, token: Option<String>) -> anyhow::Result<()> {
    let source = Ipv4Addr::from_bits(Ipv4Addr::new(127, 1, 0, 1).to_bits() + number);
    let (socket, mut request) = (TcpSocket::new_v4()?, Vec::new());
    socket.bind((source, 0).into())?;
    let mut connection = Connection::new(socket.connect(server).await?).with_token(token);
    write_request(
        &mut request,
        "GET",
        "localhost",
        &format!("{CONFIGS_PATH}?dataId=a&group=g"),
    );
    let response = connection.exchange(&request).await?;
    anyhow::ensure!(
        response.body == b"1",
        "read from {source}: {} {}",
        response.status,
        response.text()
    );
    Ok(())
}
