//! A test server on which one sample of each stored object type is created, queried and deleted.

use std::path::Path;
use std::sync::Arc;

use domain::kinds::StoredKind;
use serde_json::Value;
use support::accounts::{PASSWORD, TEST_KEY_FILE, admin_token, create_user};
use support::process::{client_command, run_with_input};
use support::test_server::TestServer;
use tempfile::TempDir;

use super::samples::{ExistenceCheck, SampleRequest, requests_for_kind};

/// The version of the samples that [`SampleServer::create_samples`] writes.
pub(super) const FIRST_SAMPLE_VERSION: &str = "first";

pub(super) struct SampleServer {
    pub(super) server: TestServer,
    pub(super) dir: Arc<TempDir>,
    pub(super) admin: String,
}

/// A sample of one stored object type, such as a config or a user.
#[derive(Clone, Copy)]
pub(super) struct SampleObject<'a> {
    pub(super) kind: StoredKind,
    pub(super) namespace: &'a str,
    /// Distinguishes the object from others of its kind.
    pub(super) version: &'a str,
}

impl SampleObject<'_> {
    pub(super) fn name(&self) -> String {
        format!("of-{:?}-{}", self.kind, self.version).to_lowercase()
    }
}

/// The response to a request: `Ok` if it succeeded, `Err` if it was rejected.
pub(super) type RequestResult = Result<String, String>;

impl SampleServer {
    pub(super) async fn open() -> SampleServer {
        SampleServer::start_in_directory(Arc::new(tempfile::tempdir().expect("a directory")), &[]).await
    }

    pub(super) async fn start_in_directory(dir: Arc<TempDir>, more: &[(&str, &str)]) -> SampleServer {
        let settings = [
            ("RNACOS_SECRETS_KEY_FILE", TEST_KEY_FILE),
            ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
            ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
            ("RNACOS_NAMING_KEEP_EMPTY_SERVICES", "true"),
        ];
        let server = TestServer::start_in_directory(Arc::clone(&dir), &[&settings, more].concat()).await;
        let admin = admin_token(&server).await;
        SampleServer { server, dir, admin }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.server.address())
    }

    /// Creates a namespace with one object of each kind that a request can write.
    pub(super) async fn create_samples(&self, namespace: &str) {
        create_user(&self.server, &self.admin, "base", "other:*:*", "r").await;
        let config = format!("POST /v3/admin/cs/config?namespaceId={namespace}&groupName=g&dataId=base");
        self.add_namespace(namespace).await;
        for request in [
            format!("{config}&content=old&srcUser=of-history-{FIRST_SAMPLE_VERSION}"),
            format!("{config}&content=new"),
            format!(
                "POST /v1/ns/instance?namespaceId={namespace}&serviceName=base&ip=10.0.0.1&port=80&ephemeral=false"
            ),
        ] {
            self.send_http(&self.admin, &request, "").await.expect(&request);
        }
        for &kind in StoredKind::ALL {
            let thing = SampleObject {
                kind,
                namespace,
                version: FIRST_SAMPLE_VERSION,
            };
            if let Some(write) = requests_for_kind(kind).write {
                self.send_sample_request(&self.admin, write, thing)
                    .await
                    .unwrap_or_else(|reason| panic!("{}: {reason:?}", thing.name()));
            }
        }
    }

    pub(super) async fn add_namespace(&self, id: &str) {
        let request = format!("POST /v3/admin/core/namespace?namespaceId={id}&namespaceName={id}");
        self.send_http(&self.admin, &request, "")
            .await
            .expect("a namespace");
    }

    /// Sends a request such as `GET /v1/…`, with a JSON body unless `body` is empty.
    pub(super) async fn send_http(&self, token: &str, request: &str, body: &str) -> RequestResult {
        let (method, target) = request.split_once(' ').expect("a method and a path");
        let request = self.server.request(method, &format!("/nacos{target}"));
        let request = if body.is_empty() {
            request
        } else {
            request.json(body)
        };
        request.token(token).await.into_result()
    }

    /// Returns the `data` field that an administrator gets from an API v3 route.
    pub(super) async fn get_data(&self, path: &str) -> Value {
        let response = self
            .send_http(&self.admin, &format!("GET {path}"), "")
            .await
            .expect(path);
        serde_json::from_str::<Value>(&response).expect("JSON")["data"].take()
    }

    /// Runs the CLI against this server. All sample servers share the same administrator credentials.
    pub(super) fn run_cli(&self, token: &str, arguments: &str, input: &str) -> RequestResult {
        let mut command = client_command(Path::new("."), self.server.address(), token, arguments);
        command.env("RNACOS_REMOTE_USER", "nacos");
        run_with_input(command.env("RNACOS_REMOTE_PASSWORD", PASSWORD), input)
    }

    pub(super) async fn send_sample_request(
        &self,
        token: &str,
        ask: SampleRequest,
        thing: SampleObject<'_>,
    ) -> RequestResult {
        let name = thing.name();
        let filled = |text: &str| text.replace("NAME", &name).replace("NS", thing.namespace);
        match ask {
            SampleRequest::Http(request) if request.contains("=ID") => {
                let request = filled(request).replace("=ID", &format!("={}", self.numeric_id(thing).await));
                self.send_http(token, &request, "").await
            }
            SampleRequest::Http(request) => self.send_http(token, &filled(request), "").await,
            SampleRequest::Program(arguments, input) => {
                let dir = tempfile::tempdir().expect("a directory");
                let skill = dir.path().join(&name);
                std::fs::create_dir(&skill).expect("a directory");
                let text = format!("---\nname: {name}\ndescription: A sample\n---\nDo nothing.\n");
                std::fs::write(skill.join("SKILL.md"), text).expect("a file");
                self.run_cli(
                    token,
                    &filled(arguments).replace("DIR", &skill.to_string_lossy()),
                    &filled(input),
                )
            }
        }
    }

    /// The numeric ID of a webhook, a limit or a proposal.
    async fn numeric_id(&self, thing: SampleObject<'_>) -> Value {
        let (list, field) = match thing.kind {
            StoredKind::Webhook => ("/v3/console/rnacos/webhooks", "number"),
            StoredKind::ClientLimit => ("/v3/console/rnacos/limits", "number"),
            _ => ("/v3/console/rnacos/proposals", "id"),
        };
        let list = self.get_data(list).await;
        let mut all = list.as_array().expect("a list").iter();
        all.find(|one| one.to_string().contains(&thing.name()))
            .expect("it is listed")[field]
            .clone()
    }

    pub(super) async fn count_objects(&self, kind: StoredKind, namespace: &str) -> usize {
        let path = format!("/v3/console/rnacos/namespaces/holdings?namespaceId={namespace}");
        let counts: std::collections::BTreeMap<StoredKind, usize> =
            serde_json::from_value(self.get_data(&path).await).expect("counts");
        counts[&kind]
    }

    pub(super) async fn has_object(&self, thing: SampleObject<'_>) -> bool {
        match requests_for_kind(thing.kind).probe {
            ExistenceCheck::Names(ask) => self
                .send_sample_request(&self.admin, ask, thing)
                .await
                .is_ok_and(|text| text.contains(&thing.name())),
            ExistenceCheck::Counted => self.count_objects(thing.kind, thing.namespace).await > 0,
            ExistenceCheck::None => false,
        }
    }
}
