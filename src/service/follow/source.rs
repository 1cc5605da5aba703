//! Access to the registry that is followed.

use std::time::Duration;

use super::Task;
use client::http::{Limits, Route};
use client::{Attributes, Client, ClientError, Condition, Login, NewConfig, Transport};
use engine::error::{Error, Result};

/// Name of the config there that says which cluster follows.
pub(super) const MARKER: &str = "rnacos.follow";
/// Group of the marker config.
pub(super) const MARKER_GROUP: &str = "DEFAULT_GROUP";
/// Namespace of the marker config.
const MARKER_NAMESPACE: &str = "public";

/// Bounds for each request. A beat that takes longer comes too late.
const LIMITS: Limits = Limits {
    connect: Duration::from_secs(3),
    answer: Duration::from_secs(10),
    body_bytes: 256 << 20,
};

/// A client for the followed registry. It connects with its first request.
pub(super) fn client(task: &Task) -> std::result::Result<Client, ClientError> {
    let login = match &*task.user {
        "" => Login::None,
        user => Login::Password(user.to_owned(), vec![task.password.to_string()]),
    };
    let route = Route {
        limits: LIMITS,
        ..Route::to(client::nacos_url(&task.url)?)
    };
    Ok(Client::new(Transport::by(route, login)?))
}

/// The cluster that follows the registry, if any.
pub(super) async fn follower(client: &mut Client) -> std::result::Result<Option<String>, ClientError> {
    let marker = client.config((MARKER_NAMESPACE, MARKER_GROUP, MARKER)).await?;
    let first = marker.and_then(|marker| marker.content.lines().next().map(|id| id.trim().to_owned()));
    Ok(first.filter(|id| !id.is_empty()))
}

/// Says there that the cluster `id` follows. Two followers would copy each other's copies.
///
/// # Errors
/// Another cluster follows, and `take_over` is false; or the other registry refuses or does not answer.
pub(super) async fn claim(client: &mut Client, id: &str, take_over: bool) -> Result<()> {
    let before = follower(client).await.map_err(super::refused)?;
    match before {
        Some(other) if other == id => return Ok(()),
        Some(other) if !take_over => return Err(Error::Invalid(taken(&other))),
        _ => {}
    }
    let content = format!(
        "{id}\nThe rnacos cluster with this id follows this registry. `rnacos follow finish` removes this config.\n"
    );
    let attributes = Attributes {
        kind: "text".to_owned(),
        ..Attributes::default()
    };
    let marker = NewConfig {
        content: &content,
        attributes: &attributes,
        message: "",
        condition: Condition::Any,
    };
    let key = (MARKER_NAMESPACE, MARKER_GROUP, MARKER);
    client.publish(key, marker).await.map_err(super::refused)
}

/// Says there that no cluster follows any more.
pub(super) async fn release(client: &mut Client, id: &str) -> std::result::Result<(), ClientError> {
    if follower(client).await?.as_deref() == Some(id) {
        client
            .delete_config((MARKER_NAMESPACE, MARKER_GROUP, MARKER))
            .await?;
    }
    Ok(())
}

/// The text for a registry that another cluster follows already.
pub(super) fn taken(other: &str) -> String {
    format!(
        "the rnacos cluster {other} follows that registry already; --take-over lets this one follow instead"
    )
}
