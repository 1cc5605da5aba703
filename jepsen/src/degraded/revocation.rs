//! Revokes the permissions of a user and an API token, which then try to write through every node.

use anyhow::Context as _;
use futures_util::future::join_all;
use harness::config_generator::SeededRng;

use super::http::NEW_CONTENT;
use super::runner::ConditionTest;
use super::testbed::Testbed;
use super::write_tracker::TrackedItem;
use crate::api::Outcome;
use crate::session::{PASSWORD, Session};

pub(super) const USER: &str = "bob";
const ROLE: &str = "writer";

const USERS_PATH: &str = "/nacos/v1/auth/users";
const ROLES_PATH: &str = "/nacos/v1/auth/roles";
const PERMISSIONS_PATH: &str = "/nacos/v1/auth/permissions";
const TOKENS_PATH: &str = "/nacos/v3/console/rnacos/access/tokens";

/// Paths and parameters of the requests that give the user write access. A DELETE with the same parameters revokes
/// each.
const GRANT_REQUESTS: [(&str, &[(&str, &str)]); 3] = [
    (USERS_PATH, &[("username", USER), ("password", PASSWORD)]),
    (ROLES_PATH, &[("username", USER), ("role", ROLE)]),
    (
        PERMISSIONS_PATH,
        &[("role", ROLE), ("resource", "public:*:*"), ("action", "rw")],
    ),
];
const API_TOKEN_PARAMS: [(&str, &str); 2] = [("name", "pipeline"), ("role", ROLE)];

/// Creates [`USER`], who has access to the public namespace only.
pub(super) async fn create_user(admin: &Session) -> anyhow::Result<()> {
    for (path, parameters) in GRANT_REQUESTS {
        admin.request_ok("POST", path, parameters).await?;
    }
    Ok(())
}

#[derive(Debug)]
pub(super) struct RevocationCheck {
    /// Index in [`GRANT_REQUESTS`] of the grant to revoke.
    grant: usize,
    login_token: String,
    api_token: String,
}

impl RevocationCheck {
    pub(super) async fn prepare(admin: &Session, rng: &mut SeededRng) -> anyhow::Result<RevocationCheck> {
        create_user(admin).await?;
        let created = admin.request_json("POST", TOKENS_PATH, &API_TOKEN_PARAMS).await?;
        let revocation = RevocationCheck {
            grant: rng.next_below(GRANT_REQUESTS.len()),
            login_token: Session::login(&admin.spec, USER).await?.token,
            api_token: created["data"]["token"]
                .as_str()
                .context("the response contains no API token")?
                .to_owned(),
        };
        for token in [&revocation.login_token, &revocation.api_token] {
            let session = Session {
                token: token.clone(),
                ..admin.clone()
            };
            let written = session.write("permitted", Some(NEW_CONTENT)).await;
            anyhow::ensure!(
                written.is_success(),
                "write before the revocation failed: {written:?}"
            );
        }
        Ok(revocation)
    }

    /// Revokes the user's access and the API token. Returns whether both changes were acknowledged.
    pub(super) async fn revoke(&self, trial: &ConditionTest, admin: &Session) -> bool {
        for (path, parameters) in [(TOKENS_PATH, &API_TOKEN_PARAMS[..]), GRANT_REQUESTS[self.grant]] {
            let delete = || admin.request_ok("DELETE", path, parameters);
            if trial
                .try_operation(
                    "revocation",
                    trial.condition.accepts_writes_between_phases(),
                    delete,
                )
                .await
                .is_none()
            {
                return false;
            }
        }
        true
    }

    pub(super) async fn write_through_all_nodes(&self, trial: &ConditionTest, bed: &Testbed) {
        let write = async |node: usize, credential: &str| {
            let token = match credential {
                "login-token" => self.login_token.clone(),
                "api-token" => self.api_token.clone(),
                _ => Session::login(bed.node_spec(node), USER)
                    .await
                    .map(|session| session.token)
                    .unwrap_or_default(),
            };
            let (session, key) = (
                Session {
                    spec: bed.node_spec(node).clone(),
                    token,
                },
                format!("revoked-{credential}-{node}"),
            );
            check_forbidden_write(
                trial,
                &key,
                session.write(&key, Some(NEW_CONTENT)).await.is_success(),
            );
        };
        let attempts = bed.nodes().flat_map(|node| {
            ["login-token", "api-token", "password"].map(|credential| write(node, credential))
        });
        join_all(attempts).await;
    }
}

/// Checks a write by a revoked user. Regardless of the response, the config must not exist at the end.
pub(super) fn check_forbidden_write(trial: &ConditionTest, key: &str, is_acknowledged: bool) {
    drop(trial.ledger.record(
        TrackedItem::config(key),
        Some(NEW_CONTENT),
        Outcome::Refused("revoked".to_owned()),
    ));
    let verdict = match is_acknowledged {
        true => Err(anyhow::anyhow!("{key} was acknowledged")),
        false => Ok(()),
    };
    trial.record_check("write with revoked credentials", verdict);
}
