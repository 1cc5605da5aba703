//! A running live migration and its finish. A second server stands in for Nacos.

mod edits;
mod finish;
mod outages;

use serde_json::Value;

use super::auth_server::{PASSWORD, TestServer};
use support::wait::wait_until_blocking;

const WITHOUT_HEALTH_CHECKS: &str = "RNACOS_NAMING_HEALTH_CHECKS=off\n";

/// A cluster, and the registry from which it migrates.
struct Migration {
    local: TestServer,
    remote: TestServer,
}

impl Migration {
    /// Starts both servers. The remote one has the config `app.yaml`.
    fn prepare() -> Migration {
        let local = TestServer::start_with(WITHOUT_HEALTH_CHECKS);
        let remote = TestServer::start_with(WITHOUT_HEALTH_CHECKS);
        remote.run_ok("config put app.yaml one");
        Migration { local, remote }
    }

    fn start() -> Migration {
        let migration = Migration::prepare();
        migration.import();
        migration.follow(&migration.remote.url(), PASSWORD);
        migration
    }

    fn import(&self) {
        let login = format!("--remote-user nacos --remote-password {PASSWORD}");
        let url = self.remote.url();
        self.local.run_ok(&format!(
            "import nacos {url} {login} --without-users --policy overwrite"
        ));
    }

    fn follow(&self, urls: &str, password: &str) {
        let login = format!("--remote-user nacos --remote-password {password}");
        self.change_sync(&format!("follow nacos {urls} {login} --yes"));
        wait_until_blocking("the first comparison", || !self.status()["lagMs"].is_null());
    }

    /// Runs a command that restarts the sync, and waits for that restart.
    fn change_sync(&self, command: &str) {
        let before = self.status()["sinceMs"].take();
        self.local.run_ok(command);
        wait_until_blocking("the sync has restarted", || {
            let since = self.status()["sinceMs"].take();
            since != before && since != 0
        });
    }

    fn status(&self) -> Value {
        let response = self.local.send_admin_request("GET", "/v3/console/rnacos/follow");
        serde_json::from_str::<Value>(&response).expect("JSON")["data"].take()
    }
}

/// Sends a request for the instance of `pay` on a port. `parameters` follow the port.
fn instance_request(server: &TestServer, method: &str, port: u16, parameters: &str) {
    let target = format!("/v1/ns/instance?serviceName=pay&ip=127.0.0.1&port={port}{parameters}");
    server.send_admin_request(method, &target);
}

/// Registers an ephemeral instance that needs no heartbeat for ten minutes.
fn start_provider(server: &TestServer, port: u16, more_metadata: &str) {
    let timeouts = "preserved.heart.beat.timeout%3D600000,preserved.ip.delete.timeout%3D600000";
    instance_request(
        server,
        "POST",
        port,
        &format!("&metadata={timeouts}{more_metadata}"),
    );
}

/// The instances of `pay` that consumers call.
fn served_instances(server: &TestServer) -> Vec<Value> {
    let target = "/nacos/v1/ns/instance/list?serviceName=pay&healthyOnly=true";
    let list: Value = serde_json::from_str(&server.node.send_request("GET", target).body).expect("JSON");
    list["hosts"].as_array().expect("hosts").clone()
}

fn served_ports(server: &TestServer) -> Vec<u64> {
    let mut ports = Vec::from_iter(
        served_instances(server)
            .iter()
            .filter_map(|host| host["port"].as_u64()),
    );
    ports.sort_unstable();
    ports
}

/// The metadata that consumers get for the instance on a port; null if they do not get it.
fn served_metadata(server: &TestServer, port: u16) -> Value {
    let host = served_instances(server)
        .into_iter()
        .find(|host| host["port"] == port);
    host.unwrap_or_default()["metadata"].take()
}

#[track_caller]
fn wait_for_ports(server: &TestServer, ports: &[u64]) {
    wait_until_blocking(&format!("consumers get {ports:?}"), || {
        served_ports(server) == ports
    });
}
