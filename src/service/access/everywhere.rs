//! What the nodes of the cluster have recorded about logins and permissions, each for its own clients. Also ends logins on
//! all nodes.

use std::time::Duration;

use serde::Serialize;

use super::Access;
use super::logins::{self, Login};
use super::observed::{ObservedRequests, latest_first};
use crate::service::questions::{OtherNodes, Question};

/// Interval at which a node asks the others for ended logins. It may have been restarted or cut off.
const ENDED_EVERY: Duration = Duration::from_secs(60);

/// The same while no other node has answered, as after a start.
const FIRST_ENDED_EVERY: Duration = Duration::from_secs(2);

/// Requests that would be rejected if logins were required, from all nodes and the last day.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ObservedEverywhere {
    /// False if nothing is recorded, because there is no administrator yet or the settings do not require it.
    pub observing: bool,
    /// Ids of members that did not answer.
    pub silent: Vec<u64>,
    /// Requests, latest first. Their number is limited to what a page can show.
    pub requests: Vec<ObservedRequests>,
}

/// Logins on all nodes since their starts.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LoginsEverywhere {
    /// Ids of members that did not answer.
    pub silent: Vec<u64>,
    /// Logins, latest first. Their number is limited to what a page can show.
    pub logins: Vec<Login>,
}

impl Access {
    /// Requests on all nodes that would be rejected if logins were required.
    pub async fn observed_everywhere(&self, others: &OtherNodes) -> ObservedEverywhere {
        let (mut requests, mut silent) = (self.observed.rows(), Vec::new());
        for (member, seen) in others.ask::<Vec<ObservedRequests>>(&Question::Observed {}).await {
            match seen {
                Some(seen) => requests.extend(seen),
                None => silent.push(member.id.0),
            }
        }
        latest_first(&mut requests);
        let directory = self.directory();
        for request in &mut requests {
            if let Some(source) = directory.source_of(&request.user) {
                request.source = source.to_string();
            }
        }
        ObservedEverywhere {
            observing: self.observes(),
            silent,
            requests,
        }
    }

    /// Ends a login to the console. No connected node renews its tokens any more.
    pub async fn end_login(&self, token: &str, others: &OtherNodes) {
        let Some(login) = self.console_login(token) else {
            return;
        };
        self.note_ended(&[login]);
        others
            .broadcast(&Question::EndLogins { logins: vec![login] })
            .await;
    }

    /// Learns regularly which logins have ended through other nodes; never returns.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn learn_ended_logins(&self, others: &OtherNodes) {
        let mut pause = FIRST_ENDED_EVERY;
        loop {
            let known = others
                .ask_connected::<Vec<(u64, u64)>>(&Question::EndedLogins {})
                .await;
            pause = if known.is_empty() {
                // Nodes of older versions refuse the question.
                (2 * pause).min(ENDED_EVERY)
            } else {
                ENDED_EVERY
            };
            for logins in known {
                self.note_ended(&logins);
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Successful and failed logins on all nodes.
    pub async fn logins_everywhere(&self, others: &OtherNodes) -> LoginsEverywhere {
        let here = others.own_id();
        let of_node = |node: u64, rows: Vec<Login>| rows.into_iter().map(move |row| Login { node, ..row });
        let mut all: Vec<_> = of_node(here, self.logins()).collect();
        let mut silent = Vec::new();
        for (member, rows) in others.ask::<Vec<Login>>(&Question::Logins {}).await {
            match rows {
                Some(rows) => all.extend(of_node(member.id.0, rows)),
                None => silent.push(member.id.0),
            }
        }
        logins::latest_first(&mut all);
        LoginsEverywhere { silent, logins: all }
    }
}
