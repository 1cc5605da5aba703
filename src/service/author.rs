//! The author of a change, for the audit log and for approvals.
//!
//! An adapter handles each request inside [`on_behalf_of`]. Commands that are proposed during that time carry the
//! author. Use cases therefore need not pass the author on, and none can forget to.

use std::net::IpAddr;

use super::caller::Identity;
use domain::state::{Author, Standing};
use engine::clock;

/// Maximum length of the reason for an emergency, in bytes. The rest is cut off.
const EMERGENCY_BYTES_MAX: usize = 1_024;

/// Whoever sends a request.
#[derive(Clone, Debug)]
pub struct Client {
    /// Who it is.
    pub who: Identity,
    /// Address of the connection.
    pub address: IpAddr,
    /// Why the request cannot wait for approvals; empty: there is no emergency.
    pub emergency: String,
}

tokio::task_local! {
    static CLIENT: Client;
}

/// Handles a request of `client`.
pub async fn on_behalf_of<Done>(client: Client, work: impl Future<Output = Done>) -> Done {
    CLIENT.scope(client, work).await
}

/// The author of the present request; `None` for what the server does by itself.
pub(super) fn current() -> Option<Author> {
    let author = CLIENT.try_with(|client| {
        let emergency = client.emergency.trim();
        Author {
            now_ms: clock::wall_ms(),
            user: client.who.name().to_owned(),
            address: client.address.to_string(),
            standing: match client.who {
                Identity::User(_) => Standing::Person,
                _ => Standing::Program,
            },
            emergency: emergency
                .get(..emergency.floor_char_boundary(EMERGENCY_BYTES_MAX))
                .unwrap_or_default()
                .to_owned(),
        }
    });
    author.ok()
}

/// The author of what the server does by itself.
pub(super) fn this_server() -> Author {
    Author {
        now_ms: clock::wall_ms(),
        ..Author::default()
    }
}
