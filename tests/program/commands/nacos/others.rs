//! The controllers for namespaces, users, roles, permissions, and the state of the server.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::mock::{Kind, MockRequest, MockResponse, State, json, success};

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Others {
    /// Namespace names by ID.
    pub(crate) namespaces: BTreeMap<String, String>,
    /// Password hashes by user.
    pub(crate) users: BTreeMap<String, String>,
    /// Role and user.
    pub(crate) roles: Vec<[String; 2]>,
    /// Role, resource and action.
    pub(crate) permissions: Vec<[String; 3]>,
}

impl Others {
    fn namespaces(&self) -> Value {
        let public = json!({"namespace": "", "namespaceShowName": "public", "configCount": 0});
        let others = self.namespaces.iter();
        let others =
            others.map(|(id, name)| json!({"namespace": id, "namespaceShowName": name, "configCount": 0}));
        Value::Array(std::iter::once(public).chain(others).collect())
    }

    fn add_namespace(&mut self, id: &str, name: &str) -> bool {
        assert!(!name.is_empty(), "Nacos refuses this");
        self.namespaces.insert(id.to_owned(), name.to_owned()).is_none()
    }

    /// The rows of a list: of users, of roles or of permissions.
    fn list(&self, asked: &MockRequest, list: &str) -> Value {
        let rows: Vec<_> = match list {
            "user" => {
                let users = self.users.iter();
                users
                    .map(|(name, hash)| json!({"username": name, "password": hash}))
                    .collect()
            }
            "role" => {
                let roles = self.roles.iter();
                roles
                    .map(|[role, user]| json!({"role": role, "username": user}))
                    .collect()
            }
            _ => {
                let all = self.permissions.iter();
                all.map(
                    |[role, resource, action]| json!({"role": role, "resource": resource, "action": action}),
                )
                .collect()
            }
        };
        json!({"totalCount": rows.len(), "pageItems": asked.page(&rows)})
    }

    fn add_role(&mut self, asked: &MockRequest) {
        let user = asked.text("username").to_owned();
        assert!(self.users.contains_key(&user), "Nacos refuses roles of others");
        self.roles.push([asked.text("role").to_owned(), user]);
    }

    fn add_permission(&mut self, asked: &MockRequest) {
        let new = ["role", "resource", "action"].map(|name| asked.text(name).to_owned());
        self.permissions.push(new);
    }
}

impl State {
    pub(crate) fn v3(&mut self, asked: &MockRequest) -> Option<MockResponse> {
        let others = &mut self.others;
        Some(match (asked.verb.as_str(), asked.path.as_str()) {
            ("GET", "/v3/admin/core/state/readiness") => success(&json!("ok")),
            ("GET", "/v3/admin/core/state") => success(&json!({"version": "3.0.3", "maxContent": "1000000"})),
            ("GET", "/v3/admin/core/namespace/list") => success(&others.namespaces()),
            ("POST", "/v3/admin/core/namespace") => success(&json!(
                others.add_namespace(asked.text("namespaceId"), asked.text("namespaceName"))
            )),
            ("DELETE", "/v3/admin/core/namespace") => success(&json!(
                others.namespaces.remove(asked.text("namespaceId")).is_some()
            )),
            ("GET", "/v3/auth/user/list") => success(&others.list(asked, "user")),
            ("GET", "/v3/auth/role/list") => success(&others.list(asked, "role")),
            ("GET", "/v3/auth/permission/list") => success(&others.list(asked, "permission")),
            ("POST", "/v3/auth/role") => {
                others.add_role(asked);
                success(&json!("add role ok!"))
            }
            ("POST", "/v3/auth/permission") => {
                others.add_permission(asked);
                success(&json!("add permission ok!"))
            }
            _ => {
                return self
                    .services_v3(asked)
                    .or_else(|| self.variants_v3(asked))
                    .or_else(|| self.configs_v3(asked));
            }
        })
    }

    pub(crate) fn v1(&mut self, asked: &MockRequest) -> Option<MockResponse> {
        let others = &mut self.others;
        let is_list = asked.text("search") == "accurate";
        Some(match (asked.verb.as_str(), asked.path.as_str()) {
            ("GET", "/v1/console/health/readiness") => (200, Vec::new(), "OK".to_owned()),
            ("GET", "/v1/console/server/state") if self.kind == Kind::Nacos24 => {
                json(&json!({"version": "2.4.3"}))
            }
            ("GET", "/v1/console/server/state") if self.kind == Kind::Nacos22 => {
                json(&json!({"version": "2.2.3"}))
            }
            ("GET", "/v1/console/namespaces") => json(&json!({"code": 200, "data": others.namespaces()})),
            ("POST", "/v1/console/namespaces") => json(&json!(
                others.add_namespace(asked.text("customNamespaceId"), asked.text("namespaceName"))
            )),
            ("PUT", "/v1/console/namespaces") => json(&json!(
                !others.add_namespace(asked.text("namespace"), asked.text("namespaceShowName"))
            )),
            ("DELETE", "/v1/console/namespaces") => json(&json!(
                others.namespaces.remove(asked.text("namespaceId")).is_some()
            )),
            (_, path) if path.starts_with("/v1/auth/") && self.kind == Kind::RNacos => return None,
            ("GET", "/v1/auth/users") if is_list => json(&others.list(asked, "user")),
            ("GET", "/v1/auth/roles") if is_list => json(&others.list(asked, "role")),
            ("GET", "/v1/auth/permissions") if is_list => json(&others.list(asked, "permission")),
            ("POST", "/v1/auth/roles") => {
                others.add_role(asked);
                json(&json!({"code": 200, "data": "add role ok!"}))
            }
            ("POST", "/v1/auth/permissions") => {
                others.add_permission(asked);
                json(&json!({"code": 200, "data": "add permission ok!"}))
            }
            _ => {
                return self
                    .services_v1(asked)
                    .or_else(|| self.variants_v1(asked))
                    .or_else(|| self.configs_v1(asked));
            }
        })
    }
}
