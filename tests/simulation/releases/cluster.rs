//! The node of a run, as its users reach it.

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;
use client::http::simulation::Exchange;
use domain::access::{DirectoryEdit, PasswordHash};
use domain::config::percent_rule::PercentRule;
use domain::model::{ConfigKey, NamespaceId};
use domain::state::{Command, Outcome};
use http::{Request, Response};
use rnacos::server::simulation::SimulatedNode;
use serde_json::{Value, json};
use settings::Settings;
use tempfile::TempDir;
use tokio::task::{JoinHandle, spawn_local};

use super::model::{Config, NAMESPACES, Slot, USERS, User, Version, slots};
use crate::harness::{PASSWORD, PASSWORD_HASH, Verdict, data_directory, exchange, settings, start_node};

pub(super) const ADMIN: User = "admin";

thread_local! {
    static NODE: RefCell<Option<SimulatedNode>> = const { RefCell::new(None) };
}

pub(super) fn node<T>(access: impl FnOnce(&mut SimulatedNode) -> T) -> T {
    NODE.with_borrow_mut(|node| access(node.as_mut().expect("a run is in progress")))
}

pub(super) fn send(_host: &str, request: Request<Bytes>) -> Exchange {
    let connection = node(|it| it.connect());
    Box::pin(async move { Ok(exchange(connection, request).await) })
}

pub(super) fn key((namespace, name): Config) -> ConfigKey {
    ConfigKey::new(&NamespaceId::new(namespace), "DEFAULT_GROUP", name)
}

pub(super) struct Cluster {
    pub(super) verdict: Verdict,
    directory: TempDir,
    restores: u32,
    token_key: String,
    tokens: BTreeMap<User, String>,
    log: JoinHandle<()>,
}

impl Cluster {
    pub(super) async fn start() -> Cluster {
        let mut cluster = Cluster {
            verdict: Verdict::default(),
            directory: data_directory(),
            restores: 0,
            token_key: engine::secret_keys::generate_key(),
            tokens: BTreeMap::new(),
            log: spawn_local(async {}),
        };
        std::fs::write(
            cluster.directory.path().join("key"),
            engine::secret_keys::generate_key(),
        )
        .expect("a key file");
        engine::terminal::CAPTURED_OUTPUT.set(Some(String::new()));
        cluster.start_node().await;
        cluster.create_users().await;
        let grant = "POST /v1/auth/permissions?role=admin&action=r&resource=*:*:secret/*";
        cluster.call(ADMIN, grant, None).await.expect("a permission");
        for id in NAMESPACES {
            let line = format!("POST /v1/console/namespaces?customNamespaceId={id}&namespaceName={id}");
            cluster.call(ADMIN, &line, None).await.expect("a namespace");
            // In a namespace without any secret, a reference would be literal text.
            let other = json!({"namespaceId": id, "name": "other", "value": "unused"});
            cluster
                .call(ADMIN, "POST /v3/console/rnacos/secrets", Some(other))
                .await
                .expect("a secret");
        }
        cluster
    }

    async fn create_users(&mut self) {
        let edit = |edit| {
            let outcome = node(|it| it.log.execute(&Command::Access(Box::new(edit))));
            assert_eq!(outcome.expect("applied"), Outcome::AccessDone);
        };
        for user in [ADMIN].into_iter().chain(USERS) {
            edit(DirectoryEdit::CreateUser {
                user: user.into(),
                password: PasswordHash::from_stored_hash(PASSWORD_HASH),
            });
            for role in [user, "ROLE_ADMIN", "ROLE_EMERGENCY"]
                .into_iter()
                .take(if user == ADMIN { 3 } else { 1 })
            {
                edit(DirectoryEdit::Bind {
                    role: role.into(),
                    user: user.into(),
                });
            }
            let response = self
                .request(
                    user,
                    &format!("POST /v1/auth/login?username={user}&password={PASSWORD}"),
                    None,
                )
                .await;
            let body: Value =
                serde_json::from_slice(response.body()).unwrap_or_else(|_| panic!("{response:?}"));
            self.tokens
                .insert(user, body["accessToken"].as_str().expect("a token").to_owned());
        }
    }

    fn settings(&self) -> Settings {
        let (path, key) = (self.directory.path(), self.directory.path().join("key"));
        let more = [
            ("RNACOS_SECRETS_KEY_FILE", &*key.to_string_lossy()),
            ("RNACOS_TOKEN_SECRET_KEY", &self.token_key),
            ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
            ("RNACOS_ENABLE_ADMIN_AUTH", "true"),
        ];
        settings(&path.join(self.restores.to_string()), &more)
    }

    async fn start_node(&mut self) {
        self.log.abort();
        let (started, mut requests) = start_node(self.settings()).await;
        NODE.set(Some(started));
        self.log = spawn_local(async move {
            while let Some(request) = requests.next().await {
                node(|it| it.log.serve(request)).expect("the entry applies");
            }
        });
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }

    pub(super) fn stop(self) -> Verdict {
        self.log.abort();
        NODE.take();
        self.verdict
    }

    pub(super) fn restart(&mut self) {
        self.verdict.trace.push("restart".to_owned());
        node(|it| it.log.reload()).expect("the state loads");
    }

    /// Continues on a new node that is restored from a backup.
    pub(super) async fn restore(&mut self) {
        let file = self.directory.path().join("backup").display().to_string();
        assert!(
            self.command(ADMIN, &format!("backup {file}")).await.0,
            "{:?}",
            self.verdict.trace.last()
        );
        self.restores += 1;
        assert!(
            self.command(ADMIN, &format!("restore {file}")).await.0,
            "{:?}",
            self.verdict.trace.last()
        );
        self.start_node().await;
        self.verdict.count("restores");
    }

    /// Returns whether the exit code is 0, and the output.
    pub(super) async fn command(&mut self, user: User, line: &str) -> (bool, String) {
        let words =
            format!("rnacos {line} --json --url http://rnacos.test --user {user} --password {PASSWORD}");
        let result = cli::run_in_process(&Vec::from_iter(words.split(' ')), self.settings()).await;
        self.verdict
            .trace
            .push(format!("{user}: rnacos {line} -> {result:?}"));
        result
    }

    async fn request(&self, user: User, line: &str, body: Option<Value>) -> Response<Bytes> {
        let (method, target) = line.split_once(' ').expect("a request line");
        let mut request = Request::builder()
            .method(method)
            .uri(target)
            .header("content-type", "application/json");
        if let Some(token) = self.tokens.get(user) {
            request = request.header("accessToken", token);
        }
        let request = request.body(body.map(|it| it.to_string()).unwrap_or_default().into());
        exchange(node(|it| it.connect()), request.expect("a request")).await
    }

    /// Writes a file for a command, and returns its path.
    pub(super) fn write_file(&self, content: &str) -> String {
        let path = self.directory.path().join("content");
        std::fs::write(&path, content).expect("a file");
        path.display().to_string()
    }

    pub(super) fn token(&self, user: User) -> String {
        self.tokens[user].clone()
    }

    /// Returns the `data` of a successful response, or the error.
    pub(super) async fn call(
        &mut self,
        user: User,
        line: &str,
        body: Option<Value>,
    ) -> Result<Value, String> {
        let sent = format!("{user}: {line} {}", body.clone().unwrap_or_default());
        let response = self.request(user, line, body).await;
        let text = String::from_utf8_lossy(response.body()).into_owned();
        if !line.starts_with("GET") {
            self.verdict.trace.push(format!("{sent} -> {text}"));
        }
        assert!(!response.status().is_server_error(), "{sent} -> {text}");
        match response.status().is_success() {
            true => Ok(serde_json::from_str::<Value>(&text).unwrap_or_default()["data"].clone()),
            false => Err(text),
        }
    }

    /// The stored versions, each with the content that an application reads.
    pub(super) async fn read_all(&self) -> BTreeMap<Slot, (Version, String)> {
        let mut found = BTreeMap::new();
        for slot @ ((namespace, name), gray) in slots() {
            let all = node(|it| it.state.all_versions(&key(slot.0)));
            let Some(stored) = all.iter().find(|it| it.gray_name() == gray) else {
                continue;
            };
            let tag = gray.trim_start_matches("tag_");
            let line =
                format!("GET /v1/cs/configs?tenant={namespace}&group=DEFAULT_GROUP&dataId={name}&tag={tag}");
            let read = String::from_utf8_lossy(self.request(ADMIN, &line, None).await.body()).into_owned();
            let rule = all
                .grays
                .by_name(gray)
                .and_then(|it| PercentRule::parse(&it.rule.expression));
            let version = Version {
                percent: rule.map_or(0, |it| it.percent),
                content: String::from_utf8_lossy(stored.content()).into_owned(),
                description: stored
                    .attributes()
                    .description
                    .as_deref()
                    .unwrap_or_default()
                    .to_owned(),
            };
            found.insert(slot, (version, read));
        }
        found
    }
}

/// The outdated proposal that an error asks the user to withdraw.
pub(super) fn blocking_proposal(error: &str) -> Option<u64> {
    let (start, _) = error.split_once(" is outdated, and this release would fail with it")?;
    start.rsplit(' ').next()?.parse().ok()
}
