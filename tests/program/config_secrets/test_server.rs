//! A server process with a key file, the namespaces `prod` and `test`, and users with different permissions.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;

use proto::nacos::config::{ConfigBatchListenRequest, ConfigQueryRequest, ListenContext};
use serde_json::Value;
use support::accounts::TEST_KEY_FILE;
use support::grpc_node::Client;
use support::http::HttpResponse;
use support::process::{Node, client_command, run_with_input, write_settings};
use tempfile::TempDir;

pub(super) const PASSWORD: &str = "correct-horse-9";
/// The first value of the secret `db`. It must appear nowhere but in the responses to applications.
pub(super) const VALUE: &str = "marked-value-Zq81";
pub(super) const STORED: &str = "password: ${rnacos.secret.db}\n";
pub(super) const SDK_ROUTE: &str = "/v1/cs/configs?tenant=prod&group=DEFAULT_GROUP&dataId=app.yaml";

pub(super) struct Site {
    pub(super) dir: TempDir,
    pub(super) node: Node,
    grpc: u16,
    pub(super) admin: String,
}

pub(super) fn resolved(value: &str) -> String {
    format!("password: {value}\n")
}

impl Site {
    /// Starts a server with the test key. `settings` are additional lines of its settings file.
    pub(super) fn start_empty(dir: TempDir, settings: &str) -> Site {
        let key_file = dir.path().join("key");
        if !key_file.exists() {
            fs::copy(TEST_KEY_FILE, key_file).unwrap();
        }
        let settings = format!(
            "RNACOS_INIT_ADMIN_PASSWORD={PASSWORD}\nRNACOS_SECRETS_KEY_FILE=key\nRUST_LOG=debug\n{settings}"
        );
        let (http, grpc) = write_settings(dir.path(), &settings);
        let node = Node::start(dir.path(), "env", http).ready();
        let admin = node.admin_token(PASSWORD);
        Site {
            dir,
            node,
            grpc,
            admin,
        }
    }

    /// Starts a server in which `prod/app.yaml` refers to the secret `db`.
    pub(super) fn start(settings: &str) -> Site {
        let site = Site::start_empty(TempDir::new().unwrap(), settings);
        site.admin("namespace add prod", "");
        site.admin("namespace add test", "");
        site.admin("secret set db -n prod", VALUE);
        site.admin("config put app.yaml - -n prod", STORED);
        site
    }

    /// Imports a config with the content [`STORED`] into a namespace that does not have its secret.
    pub(super) fn import_literal_reference(&self, data_id: &str, namespace: &str) -> String {
        let dump = format!(
            "INSERT INTO config_info (data_id, group_id, tenant_id, content) \
             VALUES ('{data_id}', 'DEFAULT_GROUP', '{namespace}', '{STORED}');"
        );
        let file = format!("{data_id}.sql");
        fs::write(self.path(&file), dump).unwrap();
        self.admin(&format!("import sql {file}"), "")
    }

    /// Creates a user with permissions such as `prod:*:* rw`, and returns the token.
    pub(super) fn create_user(&self, name: &str, permissions: &[&str]) -> String {
        self.post(&format!("/v1/auth/users?username={name}&password={PASSWORD}"));
        self.post(&format!("/v1/auth/roles?role={name}&username={name}"));
        permissions
            .iter()
            .for_each(|permission| self.grant(name, permission));
        let credentials = format!("username={name}&password={PASSWORD}");
        self.node.try_log_in(&credentials).unwrap()
    }

    /// Creates a user who may read all configs and secrets.
    pub(super) fn create_application_user(&self) -> String {
        self.create_user("app", &["*:*:* r", "*:*:secret/* r"])
    }

    pub(super) fn grant(&self, role: &str, permission: &str) {
        let (resource, action) = permission.split_once(' ').unwrap();
        self.post(&format!(
            "/v1/auth/permissions?role={role}&resource={resource}&action={action}"
        ));
    }

    #[track_caller]
    pub(super) fn post(&self, target: &str) -> String {
        self.send(&self.admin, "POST", target).assert_ok().body
    }

    pub(super) fn send(&self, token: &str, method: &str, target: &str) -> HttpResponse {
        self.node
            .send_request_with_token(token, method, &format!("/nacos{target}"))
    }

    /// The content of `prod/app.yaml` that an SDK gets, or the status of the error.
    pub(super) fn read(&self, token: &str) -> Result<String, u16> {
        self.read_route(token, SDK_ROUTE)
    }

    pub(super) fn read_route(&self, token: &str, route: &str) -> Result<String, u16> {
        let response = self.send(token, "GET", route);
        if response.status == 200 {
            Ok(response.body)
        } else {
            Err(response.status)
        }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.node.http_address())
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Runs the CLI, and returns its standard output followed by its standard error.
    pub(super) fn run(&self, token: &str, arguments: &str, input: &str) -> Result<String, String> {
        let mut command = client_command(self.dir.path(), self.node.http_address(), token, arguments);
        command.env("RNACOS_REMOTE_USER", "nacos");
        run_with_input(command.env("RNACOS_REMOTE_PASSWORD", PASSWORD), input)
    }

    #[track_caller]
    pub(super) fn admin(&self, arguments: &str, input: &str) -> String {
        match self.run(&self.admin, arguments, input) {
            Ok(output) => output,
            Err(output) => panic!("{arguments}: {output}"),
        }
    }

    #[track_caller]
    pub(super) fn json(&self, arguments: &str, input: &str) -> Value {
        let output = self.admin(&format!("{arguments} --json"), input);
        serde_json::Deserializer::from_str(&output)
            .into_iter()
            .next()
            .unwrap()
            .unwrap()
    }

    #[track_caller]
    pub(super) fn assert_rejected(&self, token: &str, arguments: &str, input: &str, reason: &str) {
        let result = self.run(token, arguments, input);
        assert!(
            result.as_ref().is_err_and(|text| text.contains(reason)),
            "{arguments}: {result:?}"
        );
    }

    pub(super) async fn connect(&self, token: &str) -> Sdk {
        let client = Client::connect_to_address(SocketAddr::from(([127, 0, 0, 1], self.grpc))).await;
        Sdk(client.with_token(token))
    }
}

/// A gRPC client of a config in `prod`.
pub(super) struct Sdk(Client);

impl Sdk {
    pub(super) async fn query(&mut self, data_id: &str) -> Value {
        let request = ConfigQueryRequest {
            data_id: data_id.into(),
            group: "DEFAULT_GROUP".into(),
            tenant: "prod".into(),
            ..ConfigQueryRequest::default()
        };
        self.0.send_request(&request).await.body
    }

    /// Listens with an MD5. Returns whether the server reports a change.
    pub(super) async fn listen(&mut self, data_id: &str, md5: &str) -> bool {
        let request = ConfigBatchListenRequest {
            listen: true,
            config_listen_contexts: vec![ListenContext {
                data_id: data_id.into(),
                group: "DEFAULT_GROUP".into(),
                tenant: "prod".into(),
                md5: md5.into(),
            }],
            ..ConfigBatchListenRequest::default()
        };
        let response = self.0.send_request(&request).await.body;
        assert_eq!(response["resultCode"], 200, "{response}");
        response["changedConfigs"]
            .as_array()
            .is_some_and(|changed| !changed.is_empty())
    }

    /// Waits for a notification, and returns its Data ID.
    pub(super) async fn next_notification(&mut self) -> String {
        let push = self.0.expect_push().await;
        self.0.acknowledge(&push, "ConfigChangeNotifyResponse").await;
        support::grpc_client::json(&push)["dataId"]
            .as_str()
            .unwrap()
            .to_owned()
    }
}
