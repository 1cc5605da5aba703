//! Lists, creates, updates and deletes namespaces.

use http::Method;
use serde::Serialize;
use serde_json::Value;

use super::configs::check_response_is_true;
use super::releases::parse_response;
use super::{Client, Result, first_field_as_string};
use domain::api::links::LinkJson;

/// An entry in a server's namespace list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Namespace {
    /// ID of the namespace.
    pub id: String,
    /// Display name of the namespace.
    pub name: String,
    /// Description of the namespace.
    pub description: String,
    /// Number of configs in the namespace.
    pub configs: String,
    /// The link to its parent, which only rnacos has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<LinkJson>,
}

impl Client {
    /// Lists all namespaces.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn namespaces(&mut self) -> Result<Vec<Namespace>> {
        let response = match self
            .request_v3(Method::GET, "/v3/admin/core/namespace/list", &[])
            .await?
        {
            Some(response) => response,
            None => {
                let response = self
                    .request_v1_json(Method::GET, "/v1/console/namespaces", &[])
                    .await?;
                response.get("data").cloned().unwrap_or_default()
            }
        };
        let namespace = |row: &Value| {
            Ok(Namespace {
                id: match first_field_as_string(row, &["namespace"]) {
                    id if id.is_empty() => "public".to_owned(),
                    id => id,
                },
                name: first_field_as_string(row, &["namespaceShowName"]),
                description: first_field_as_string(row, &["namespaceDesc"]),
                configs: first_field_as_string(row, &["configCount"]),
                link: parse_response(row["link"].clone())?,
            })
        };
        let rows = response
            .as_array()
            .ok_or_else(|| super::invalid_response("the namespaces"))?;
        rows.iter().map(namespace).collect()
    }

    /// Lists all namespaces with their descriptions. Nacos before 2.2 omits descriptions from its list, so each
    /// namespace needs an additional request.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn namespaces_with_descriptions(&mut self) -> Result<Vec<Namespace>> {
        let mut all = self.namespaces().await?;
        if !((1, 0)..(2, 2)).contains(&self.server_info().await?.major_minor_version()) {
            return Ok(all);
        }
        for one in all
            .iter_mut()
            .filter(|one| one.id != "public" && one.description.is_empty())
        {
            let params = [("show", "all"), ("namespaceId", &one.id)];
            let found = self
                .request_v1_json(Method::GET, "/v1/console/namespaces", &params)
                .await?;
            one.description = first_field_as_string(&found, &["namespaceDesc"]);
        }
        Ok(all)
    }

    /// Changes name and description of a namespace.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn update_namespace(&mut self, id: &str, name: &str, description: &str) -> Result<()> {
        let modern = [
            ("namespaceId", id),
            ("namespaceName", name),
            ("namespaceDesc", description),
        ];
        let old = [
            ("namespace", id),
            ("namespaceShowName", name),
            ("namespaceDesc", description),
        ];
        let done = match self
            .request_v3(Method::PUT, "/v3/admin/core/namespace", &modern)
            .await?
        {
            Some(done) => done,
            None => {
                self.request_v1_json(Method::PUT, "/v1/console/namespaces", &old)
                    .await?
            }
        };
        check_response_is_true(&done, "failed to update the namespace")
    }

    /// Creates a namespace.
    ///
    /// # Errors
    /// The namespace already exists, or the server rejects the request or does not respond.
    pub async fn create_namespace(&mut self, id: &str, name: &str, description: &str) -> Result<()> {
        let params = [
            ("customNamespaceId", id),
            ("namespaceId", id),
            ("namespaceName", name),
            ("namespaceDesc", description),
        ];
        let done = match self
            .request_v3(Method::POST, "/v3/admin/core/namespace", &params)
            .await?
        {
            Some(done) => done,
            None => {
                self.request_v1_json(Method::POST, "/v1/console/namespaces", &params)
                    .await?
            }
        };
        check_response_is_true(&done, "failed to create the namespace; it may already exist")
    }

    /// Deletes a namespace.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn delete_namespace(&mut self, id: &str) -> Result<()> {
        let params = [("namespaceId", id)];
        let done = match self
            .request_v3(Method::DELETE, "/v3/admin/core/namespace", &params)
            .await?
        {
            Some(done) => done,
            None => {
                self.request_v1_json(Method::DELETE, "/v1/console/namespaces", &params)
                    .await?
            }
        };
        check_response_is_true(&done, "failed to delete the namespace")
    }
}
