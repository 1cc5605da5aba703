//! What happens to proposals: users act on them, and their time comes.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use serde_json::Value;

use super::changes::Mode;
use super::cluster::{ADMIN, Cluster, node};
use super::model::{Intent, USERS, User, Versions, slots};
use super::{Checked, Run, check};
use crate::harness::pick;

const PROPOSALS: &str = "/v3/console/rnacos/proposals";

pub(super) struct Open {
    pub(super) id: u64,
    author: User,
    intent: Intent,
    is_undo: bool,
    at_ms: Option<i64>,
    /// The versions that it may replace: those that its author saw, or was warned about.
    seen: Vec<Versions>,
    approvers: Vec<User>,
}

/// Lets three seconds pass, and publishes the proposals that become due.
pub(super) async fn run_scheduler() {
    let services = node(|it| Arc::clone(&it.services));
    let publisher = rnacos_service::proposals::run_scheduled_publisher(
        Arc::clone(&services.proposals),
        Arc::clone(services.cluster.clock()),
    );
    let publisher = tokio::spawn(publisher);
    tokio::time::sleep(Duration::from_secs(3)).await;
    // A publish that is due at this very moment must end before the publisher does.
    while node(|it| it.state.next_scheduled_time_ms()).is_some_and(|at| at <= engine::clock::wall_ms() + 1) {
        tokio::time::sleep(Duration::from_millis(7)).await;
    }
    publisher.abort();
}

impl Cluster {
    /// Follows the advice of a refusal, which must name a proposal that is shown as outdated.
    pub(super) async fn close_outdated_proposal(&mut self, id: u64) {
        let list = self.call(ADMIN, &format!("GET {PROPOSALS}?id={id}"), None).await;
        assert_eq!(
            list.expect("a list")[0]["isOutdated"],
            true,
            "{:#?}",
            self.verdict.trace
        );
        let reject = format!("PUT {PROPOSALS}?id={id}&revision={id}&action=reject");
        self.call(ADMIN, &reject, None).await.expect("an open proposal");
    }
}

impl Run {
    /// Whether a step of the same gray release is scheduled, behind which no undo can be scheduled.
    pub(super) fn has_scheduled_gray_step(&self, intent: &Intent) -> bool {
        let steps = intent.gray_steps();
        self.open
            .iter()
            .filter(|open| open.at_ms.is_some())
            .any(|open| !open.intent.gray_steps().is_disjoint(&steps))
    }

    pub(super) fn add_proposal(&mut self, author: User, mut intent: Intent, response: &Value, mode: Mode) {
        if response["existing"] == true {
            let repeated = self.open.iter_mut().find(|open| response["proposal"] == open.id);
            if let Some(repeated) = repeated {
                assert_eq!(
                    repeated.author, author,
                    "the proposal of another user was returned"
                );
                repeated.seen.push(self.model.versions.clone());
            }
            return;
        }

        // A proposed deletion names the gray version that it deletes, even if the config is deleted first.
        if let Intent::Write(_) = intent {
            let after = self.model.versions_after(&intent);
            let deleted = self
                .model
                .versions
                .keys()
                .filter(|slot| !after.contains_key(slot));
            for slot in deleted {
                if let Intent::Write(all) = &mut intent
                    && all.iter().all(|(named, _)| named != slot)
                {
                    all.push((*slot, None));
                }
            }
        }
        let mut new = Open {
            id: response["proposal"].as_u64().expect("an ID"),
            author,
            intent,
            is_undo: response["undoes"].is_array(),
            at_ms: if let Mode::At(at) = mode { Some(at) } else { None },
            seen: vec![self.model.versions.clone()],
            approvers: Vec::new(),
        };
        for other in &mut self.open {
            if response["warnings"]
                .to_string()
                .contains(&format!("proposal {} ", other.id))
            {
                other.seen.push(self.model.versions_after(&new.intent));
                new.seen.push(self.model.versions_after(&other.intent));
            }
        }
        self.open.push(new);
    }

    async fn view(&mut self, user: User, id: u64) -> Value {
        self.cluster
            .call(user, &format!("GET {PROPOSALS}?id={id}"), None)
            .await
            .expect("a list")[0]
            .clone()
    }

    pub(super) async fn act_on_proposal(&mut self, user: User) -> Checked {
        let Some(at) = self.open.len().checked_sub(self.random.random_range(1..4)) else {
            return Ok(());
        };
        let (id, action) = (
            self.open[at].id,
            pick(
                &mut self.random,
                &["approve", "approve", "publish", "publish", "publish", "reject"],
            ),
        );
        let user = if action == "approve" {
            pick(&mut self.random, &USERS)
        } else {
            user
        };
        let view = self.view(user, id).await;
        let texts = self
            .cluster
            .call(user, &format!("GET {PROPOSALS}/texts?id={id}"), None)
            .await
            .unwrap_or_default();
        let shown = Vec::from_iter(view["configs"].as_array().into_iter().flatten());
        let is_readable = |it: &&Value| {
            ["a", "b"]
                .into_iter()
                .any(|name| it["dataId"] == name && self.model.may(user, name))
        };
        check(
            shown.iter().all(is_readable) && texts.as_array().map_or(0, Vec::len) == shown.len(),
            "R4: a proposal shows an unreadable config",
        )?;
        let result = self
            .cluster
            .call(
                user,
                &format!("PUT {PROPOSALS}?id={id}&revision={id}&action={action}"),
                None,
            )
            .await;
        let is_ready =
            view["canPublish"] == true && view["isApproved"] == true && view["isOutdated"] == false;
        match action {
            // A scheduled proposal can be waiting for an earlier one.
            "publish" if result.is_err() => check(
                !is_ready || view["schedule"].is_object(),
                "R2: a proposal fails but is not reported as outdated",
            )?,
            _ if result.is_err() => {}
            "approve" => {
                check(user != self.open[at].author, "R4: the author has approved")?;
                self.cluster.verdict.count("approvals");
                self.open[at].approvers.push(user);
            }
            "publish" => {
                check(is_ready, "R5: a proposal was published against its status")?;
                self.published(id, user)?;
            }
            _ => drop(self.open.remove(at)),
        }
        Ok(())
    }

    pub(super) async fn pass_time(&mut self) -> Checked {
        run_scheduler().await;
        let now = engine::clock::wall_ms();
        let mut due = Vec::from_iter(
            self.open
                .iter_mut()
                .filter_map(|it| Some((it.at_ms.take_if(|at| *at <= now)?, it.id, it.author))),
        );
        due.sort_unstable();
        for (_, id, author) in due {
            let view = self.view(ADMIN, id).await;
            self.cluster.verdict.trace.push(format!(
                "proposal {id} is due: {} {}",
                view["phase"], view["error"]
            ));
            match view["phase"] == "published" {
                true => self.published(id, author)?,
                false => check(
                    view["error"] != "",
                    "R2: a scheduled proposal has failed silently",
                )?,
            }
        }
        Ok(())
    }

    fn published(&mut self, id: u64, user: User) -> Checked {
        let mut it = self
            .open
            .extract_if(.., |it| it.id == id)
            .next()
            .expect("an open proposal");
        let (before, model) = (self.model.versions.clone(), &mut self.model);
        check(
            model.permits(user, &it.intent) || model.may_write_configs(user, &it.intent),
            "R4: published without permission",
        )?;
        // A delayed step keeps the clients that an earlier one has added, unless it undoes an expansion.
        if let Intent::Write(changes) = &mut it.intent {
            for (slot, new) in changes {
                let seen_percent = it.seen[0].get(slot).map_or(0, |seen| seen.percent);
                if let (Some(new), Some(running)) = (new, before.get(slot))
                    && new.percent > 0
                    && !(it.is_undo && new.percent < seen_percent)
                {
                    new.percent = new.percent.max(running.percent);
                }
            }
        }
        model.apply(&it.intent, &it.approvers)?;
        for slot in slots().filter(|slot| before.get(slot) != model.versions.get(slot)) {
            let field = |all: &Versions, at: usize| {
                all.get(&slot)
                    .map(|it| [&it.content, &it.description][at].clone())
            };
            let was_seen = (0..2).all(|at| it.seen.iter().any(|seen| field(seen, at) == field(&before, at)));
            check(
                was_seen,
                &format!("R2: proposal {id} has reverted a change of {slot:?}"),
            )?;
        }
        self.cluster.verdict.count(if let Intent::Write(_) = it.intent {
            "delayed changes"
        } else {
            "delayed rotations"
        });
        Ok(())
    }
}
