//! Reads the gray versions of configs, and the lists of users, roles and permissions.

use http::Method;
use serde_json::{Value, json};

use super::configs::{v1_config_params, v3_config_params};
use super::{Client, ClientError, Config, ResourceKey, Result, first_field_as_string, page_rows_and_total};

/// A gray version of a config.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteGrayVersion {
    /// Name of the gray version.
    pub name: String,
    /// The gray rule as JSON: `type`, `version`, `expr` and `priority`.
    pub rule: Value,
    /// Content and attributes of the gray version.
    pub config: Config,
}

fn parse_gray_version(row: &Value) -> Option<RemoteGrayVersion> {
    let config = super::configs::parse_config(row);
    let rule = match row.get("grayRule")? {
        Value::String(text) => serde_json::from_str(text).ok()?,
        rule => rule.clone(),
    };
    let name = first_field_as_string(row, &["grayName"]);
    (!name.is_empty()).then_some(RemoteGrayVersion { name, rule, config })
}

/// Parses a beta version from an API v1 response.
fn parse_beta_version(row: &Value) -> Option<RemoteGrayVersion> {
    let addresses = first_field_as_string(row, &["betaIps"]);
    (!addresses.is_empty()).then(|| RemoteGrayVersion {
        name: "beta".to_owned(),
        rule: json!({"type": "beta", "version": "1.0.0", "expr": addresses, "priority": i32::MAX}),
        config: super::configs::parse_config(row),
    })
}

/// A list of users, of roles or of permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthListKind {
    /// User names and password hashes.
    Users,
    /// Roles of users.
    Roles,
    /// Permissions of roles.
    Permissions,
}

impl AuthListKind {
    fn v3_and_v1_paths(self) -> (&'static str, &'static str) {
        match self {
            AuthListKind::Users => ("/v3/auth/user/list", "/v1/auth/users"),
            AuthListKind::Roles => ("/v3/auth/role/list", "/v1/auth/roles"),
            AuthListKind::Permissions => ("/v3/auth/permission/list", "/v1/auth/permissions"),
        }
    }
}

impl Client {
    /// The gray versions of a config that the server lists. Nacos returns only the IP-based one (beta).
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn list_gray_versions(&mut self, key: ResourceKey<'_>) -> Result<Vec<RemoteGrayVersion>> {
        for path in ["/v3/admin/cs/config/gray", "/v3/admin/cs/config/beta"] {
            match self.request_v3(Method::GET, path, &v3_config_params(key)).await {
                Ok(Some(Value::Array(rows))) => {
                    return Ok(rows.iter().filter_map(parse_gray_version).collect());
                }
                Ok(Some(row)) => return Ok(parse_gray_version(&row).into_iter().collect()),
                Ok(None) => break,
                Err(ClientError::NotFound(_)) => return Ok(Vec::new()),
                // Some API v3 servers do not have both the beta and the gray route, and the Nacos gray route requires
                // the name of a gray version.
                Err(ClientError::Refused(text))
                    if path.ends_with("/gray") || text.reason == Some(crate::Reason::Unsupported) =>
                {
                    tracing::debug!(%path, %text, "gray versions are not available");
                }
                Err(error) => return Err(error),
            }
        }
        if !self.is_v1_only {
            return Ok(Vec::new());
        }
        let found = match self.get_v1_beta(key).await {
            Err(ClientError::Refused(_)) if self.cannot_read_beta_versions(key).await? => {
                let text = "a Nacos 2.5 cluster on Derby cannot list them; if it has any, publish them again in the target";
                return Err(ClientError::Refused(crate::Message::new(
                    text,
                    crate::Reason::Unsupported,
                )));
            }
            found => found?,
        };
        match self.key_in_public_tenant(key).await? {
            Some(key) if found.is_empty() => self.get_v1_beta(key).await,
            _ => Ok(found),
        }
    }

    /// Whether the server is a Nacos 2.5 cluster on Derby. It serves beta versions to clients, but fails every query of one.
    async fn cannot_read_beta_versions(&mut self, key: ResourceKey<'_>) -> Result<bool> {
        let state = self.fetch_server_state().await?;
        let field = |name| first_field_as_string(&state, &[name]);
        let may_use_derby = ["", "derby"].contains(&field("datasource_platform").as_str());
        if !field("version").starts_with("2.5.") || field("startup_mode") != "cluster" || !may_use_derby {
            return Ok(false);
        }

        // A cluster on MySQL may not report its database either. Rule out an outage of that database.
        self.config_count(key.0).await?;
        Ok(matches!(
            self.get_v1_beta(key).await,
            Err(ClientError::Refused(_))
        ))
    }

    async fn get_v1_beta(&mut self, key: ResourceKey<'_>) -> Result<Vec<RemoteGrayVersion>> {
        let params = [v1_config_params(key), vec![("beta", "true")]].concat();
        match self.request_v1(Method::GET, "/v1/cs/configs", &params).await {
            // r-nacos ignores the parameter.
            Ok(response) if super::configs::is_raw_content_response(&response) => Ok(Vec::new()),
            Ok(response) => {
                let body: Value = serde_json::from_slice(&response.body)
                    .map_err(|_| super::invalid_response("a beta version"))?;
                // Nacos 1 and 2 report a failure only in the body.
                if body["code"] == 500 {
                    return Err(ClientError::Refused(
                        first_field_as_string(&body, &["message"]).into(),
                    ));
                }
                Ok(body
                    .get("data")
                    .and_then(parse_beta_version)
                    .into_iter()
                    .collect())
            }
            Err(ClientError::NotFound(_)) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// All rows of a list of users, roles or permissions. Roles that are mapped from SSO or LDAP groups are omitted,
    /// because a copy of such a row would keep the role after the user has left the group.
    ///
    /// # Errors
    /// The server does not have the list, rejects the request or does not respond.
    pub async fn fetch_auth_list(&mut self, list: AuthListKind) -> Result<Vec<Value>> {
        let (modern, old) = list.v3_and_v1_paths();
        let mut found = Vec::new();
        for number in 1_u64.. {
            let number = number.to_string();
            let params = [
                ("search", "accurate"),
                ("pageNo", number.as_str()),
                ("pageSize", "500"),
            ];
            let response = match self.request_v3(Method::GET, modern, &params).await? {
                Some(response) => response,
                None => self.request_v1_json(Method::GET, old, &params).await?,
            };
            let (mut items, total) = page_rows_and_total(&response);
            let is_last = items.is_empty();
            found.append(&mut items);
            if is_last || found.len() as u64 >= total {
                break;
            }
        }
        found.retain(|row| row["mapped"] != true);
        Ok(found)
    }
}
