//! The operations that create a release. Each runs as a dry run first, and then immediately, as a proposal, or scheduled.

use domain::config::percent_rule::PercentRule;
use domain::model::{Md5, PageRequest};
use rand::RngExt as _;
use serde_json::{Value, json};

use super::cluster::{blocking_proposal, key, node};
use super::model::{CONFIGS, GRAY, Intent, Model, REFERENCE, SECRET, Slot, User, Version, slots};
use super::{Checked, Run, check};
use crate::harness::pick;

const RELEASES: &str = "POST /v3/console/rnacos/releases";

/// A release that has taken effect immediately.
#[derive(Clone)]
pub(super) struct Released {
    id: u64,
    user: User,
    intent: Intent,
    before: Model,
    after: Model,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Mode {
    Now,
    Propose,
    At(i64),
}

fn change_json((((namespace, name), gray), new): &(Slot, Option<Version>)) -> Value {
    let (kind, rule) = match new.as_ref().map_or(0, |it| it.percent) {
        0 => ("tag", "t".to_owned()),
        percent => (
            "percent",
            PercentRule::empty(GRAY).select(percent, &[].into()).to_string(),
        ),
    };
    json!({
        "namespaceId": namespace, "groupName": "DEFAULT_GROUP", "dataId": name,
        "grayName": gray, "grayType": kind, "grayRuleExp": rule,
        "content": new.as_ref().map(|it| &it.content), "desc": new.as_ref().map(|it| &it.description),
    })
}

impl Run {
    fn mode(&mut self) -> Mode {
        let at = engine::clock::wall_ms() + self.random.random_range(1_000..8_000);
        pick(
            &mut self.random,
            &[Mode::Now, Mode::Now, Mode::Now, Mode::Propose, Mode::At(at)],
        )
    }

    /// Returns the response, or `None` if the request is rejected.
    async fn submit(
        &mut self,
        user: User,
        line: &str,
        mut body: Value,
        mode: Mode,
    ) -> Checked<Option<Value>> {
        let at = if let Mode::At(at) = mode { Some(at) } else { None };
        let scheduled_before = node(|it| it.state.proposal_index().schedule_ids());
        let mut results = Vec::new();
        for is_dry in [true, false] {
            let mut line = line.to_owned();
            if line == RELEASES {
                (body["dryRun"], body["propose"], body["atMs"]) =
                    (json!(is_dry), json!(mode != Mode::Now), json!(at));
            } else {
                line += &format!(
                    "?dryRun={is_dry}&propose={}&atMs={}",
                    mode != Mode::Now,
                    at.map(|it| it.to_string()).unwrap_or_default()
                );
            }
            let index = node(|it| it.state.applied_index());
            results.push(self.cluster.call(user, &line, Some(body.clone())).await);
            if is_dry {
                check(
                    index == node(|it| it.state.applied_index()),
                    "R5: a dry run has written",
                )?;
                self.cluster.verdict.trace.pop();
            }
        }
        check(
            results[0].is_ok() == results[1].is_ok(),
            &format!("R5: the dry run said {:?}", results[0]),
        )?;
        if let Err(error) = &results[1]
            && let Some(id) = blocking_proposal(error)
        {
            self.cluster.close_outdated_proposal(id).await;
            self.open.retain(|proposal| proposal.id != id);
            return Box::pin(self.submit(user, line, body, mode)).await;
        }
        let scheduled_after = node(|it| it.state.proposal_index().schedule_ids());
        if let Ok(response) = &results[1] {
            for id in scheduled_before.iter().filter(|id| !scheduled_after.contains(id)) {
                let is_named = response["warnings"]
                    .to_string()
                    .contains(&format!("proposal {id} "));
                check(is_named, "C3: a change has cancelled a schedule silently")?;
                self.cluster.verdict.count("cancelled schedules");
            }
        }
        Ok(results.remove(1).ok())
    }

    /// Updates the model after a request has succeeded.
    fn accept(&mut self, user: User, intent: Intent, response: &Value, mode: Mode) -> Checked {
        self.check_secret_permission(user, &intent)?;
        if response["proposal"].is_u64() {
            self.add_proposal(user, intent, response, mode);
            return Ok(());
        }
        check(
            self.model.permits(user, &intent),
            "R4: a change without permission",
        )?;
        let before = self.model.clone();
        self.model.apply(&intent, &[])?;
        let Some(id) = response["release"].as_u64() else {
            return Ok(());
        };
        for slot in slots().filter(|it| before.versions.get(it) != self.model.versions.get(it)) {
            let history = node(|it| it.state.history(&key(slot.0), PageRequest { number: 1, size: 4 }));
            let rows = history.expect("a history").items;
            check(
                rows.iter()
                    .any(|it| it.release == id && it.version.gray_name() == slot.1),
                "R5: a change is not in the history",
            )?;
        }
        if before.versions != self.model.versions || before.secrets != self.model.secrets {
            self.done.push(Released {
                id,
                user,
                intent,
                before,
                after: self.model.clone(),
            });
        }
        Ok(())
    }

    /// Without the permission, a user may only restore the version that has just lost its reference.
    fn check_secret_permission(&self, user: User, intent: &Intent) -> Checked {
        let model = &self.model;
        let adds_reference = |(slot, new): &(Slot, Option<Version>)| {
            let is_restored = |new: &Version| {
                model
                    .previous
                    .get(slot)
                    .is_some_and(|it| it.content == new.content)
            };
            new.as_ref()
                .is_some_and(|it| it.content.contains(REFERENCE) && !is_restored(it))
                && !["", GRAY]
                    .into_iter()
                    .any(|name| model.uses_secret((slot.0, name)))
        };
        let is_plain = matches!(intent, Intent::Write(all) if !all.iter().any(adds_reference));
        check(
            is_plain || model.may(user, SECRET),
            "R4: used a secret without permission",
        )
    }

    /// Publishes or deletes a stable or gray version, or releases a gray version to all clients.
    pub(super) async fn edit(&mut self, user: User) -> Checked {
        let (mode, random) = (self.mode(), &mut self.random);
        let (config, name) = (pick(random, &CONFIGS), pick(random, &["", "", GRAY]));
        let [new, guess] = [(); 2].map(|()| Version {
            content: format!(
                "{}{}",
                pick(random, &[1, 2]),
                pick(random, &["", REFERENCE, REFERENCE])
            ),
            description: pick(random, &["d1", "d2"]).to_owned(),
            // None of these shares includes the address that reads the stable version.
            percent: if name == GRAY && config.0 == "prod" {
                pick(random, &[1, 2, 3])
            } else {
                0
            },
        });
        let all = match (
            random.random_range(0..10),
            self.model.versions.get(&(config, GRAY)),
        ) {
            (0..2, _) => vec![((config, name), None)],
            (2, Some(gray)) => vec![
                (
                    (config, ""),
                    Some(Version {
                        percent: 0,
                        ..gray.clone()
                    }),
                ),
                ((config, GRAY), None),
            ],
            (3, Some(gray)) if (1..5).contains(&gray.percent) => vec![(
                (config, GRAY),
                Some(Version {
                    percent: gray.percent + 1,
                    ..gray.clone()
                }),
            )],
            _ => vec![((config, name), Some(new))],
        };
        let mut changes = Vec::from_iter(all.iter().map(change_json));
        let is_cas = mode == Mode::Now && random.random_bool(0.2);
        changes[0]["md5"] = json!(is_cas.then(|| Md5::of(guess.content.as_bytes()).to_string()));
        let Some(response) = self
            .submit(user, RELEASES, json!({"changes": changes}), mode)
            .await?
        else {
            return Ok(());
        };
        let matches = self
            .model
            .versions
            .get(&all[0].0)
            .is_some_and(|it| it.content == guess.content);
        check(!is_cas || matches, "R1: a publish has ignored its MD5")?;
        if let (Some(old), Some(new)) = (self.model.versions.get(&all[0].0), &all[0].1)
            && old.percent != new.percent
        {
            check(new.percent > old.percent, "R2: a gray release has lost clients")?;
            self.cluster.verdict.count("expansions");
        }
        self.accept(user, Intent::Write(all), &response, mode)
    }

    pub(super) async fn rotate(&mut self, user: User) -> Checked {
        self.model.passwords += 1;
        let (mode, namespace, password) = (
            self.mode(),
            pick(&mut self.random, &CONFIGS).0,
            self.model.passwords,
        );
        let intent = Intent::Rotate {
            namespace,
            password,
            undone: None,
        };
        let body = json!({"namespaceId": namespace, "name": SECRET, "value": format!("pw{password}")});
        let Some(response) = self
            .submit(user, "POST /v3/console/rnacos/secrets", body, mode)
            .await?
        else {
            return check(
                !self.is_allowed(user, &intent, mode),
                "R4: a rotation needs more than `w` on the secret",
            );
        };
        self.cluster.verdict.count("rotations");
        self.accept(user, intent, &response, mode)
    }

    fn is_allowed(&self, user: User, intent: &Intent, mode: Mode) -> bool {
        self.model.permits(user, intent) && (mode != Mode::Now || self.model.needs_approval(intent).is_none())
    }

    pub(super) async fn undo(&mut self, other: User) -> Checked {
        let age = pick(&mut self.random, &[0, 0, 1, 2, 5]);
        let Some(release) = self.done.iter().nth_back(age).cloned() else {
            return Ok(());
        };
        let (mode, user) = (
            self.mode(),
            pick(&mut self.random, &[release.user, release.user, other]),
        );
        let response = self
            .submit(user, RELEASES, json!({"undo": {"releases": [release.id]}}), mode)
            .await?;
        let (Released { before, after, .. }, now) = (&release, &self.model);
        let Some(response) = response.filter(|it| it["entries"].as_u64() > Some(0)) else {
            let is_newest = match release.intent {
                // Only the newest versions of a secret are kept.
                Intent::Rotate { namespace, .. } => {
                    now.secrets == after.secrets
                        && now.passwords == after.passwords
                        && !before.changed_configs(&release.intent).is_empty()
                        && before.secrets.contains_key(namespace)
                }
                Intent::Write(ref all) => all.iter().all(|((config, _), _)| {
                    now.writes[config] == after.writes[config] && now.secrets.contains_key(config.0)
                }),
            };
            let is_allowed = user == release.user && self.is_allowed(user, &release.intent, mode);
            let is_behind_step = matches!(mode, Mode::At(_)) && self.has_scheduled_gray_step(&release.intent);
            return check(
                !is_newest || !is_allowed || is_behind_step,
                "R6: the author cannot undo a release",
            );
        };
        let (event, intent) = match release.intent {
            Intent::Rotate {
                namespace, password, ..
            } => (
                "undone rotations",
                Intent::Rotate {
                    namespace,
                    password: before.secrets[namespace].0,
                    undone: Some(password),
                },
            ),
            Intent::Write(_) => ("undone changes", reverted_versions(&release, now, &response)?),
        };
        self.cluster.verdict.count(event);
        self.accept(user, intent, &response, mode)
    }

    /// Rolls back, promotes or deletes with the command line.
    pub(super) async fn run_command(&mut self, user: User) -> Checked {
        let config @ (namespace, name) = pick(&mut self.random, &CONFIGS);
        let (line, slot, new) = match self.random.random_range(0..4) {
            0 => (format!("config rm {name} -n {namespace}"), (config, ""), None),
            1 => (
                "config promote test prod a --yes".to_owned(),
                (CONFIGS[0], ""),
                self.model.versions.get(&(CONFIGS[2], "")),
            ),
            _ => (
                format!("config rollback {name} -n {namespace}"),
                (config, ""),
                self.model.rollback_target(config),
            ),
        };
        let (succeeded, output) = self.cluster.command(user, &line).await;
        let result: Value = serde_json::from_str(&output).unwrap_or_default();
        check(
            succeeded == (result["done"] == true),
            "R5: the exit code contradicts `done`",
        )?;
        if line.starts_with("config rollback") {
            check(
                !succeeded || new.is_some(),
                "C2: a rollback has reverted an older change",
            )?;
            let is_possible = new.is_some_and(|new| !new.content.contains(REFERENCE))
                && self.model.may(user, name)
                && self.model.protected != Some(config);
            check(
                succeeded || !is_possible,
                "C1: the previous version cannot be restored",
            )?;
        }
        if !succeeded || new == self.model.versions.get(&slot) {
            return Ok(());
        }
        self.cluster.verdict.count("commands");
        self.accept(
            user,
            Intent::Write(vec![(slot, new.cloned())]),
            &result,
            Mode::Now,
        )
    }
}

/// The writes that an undo has reported. None may revert a later change.
fn reverted_versions(release: &Released, now: &Model, response: &Value) -> Checked<Intent> {
    let mut all = Vec::new();
    for slot @ ((namespace, name), gray) in slots() {
        let mut rows = response["changes"].as_array().expect("changes").iter();
        if rows.any(|it| {
            it["namespaceId"] == namespace
                && it["dataId"] == name
                && it["grayName"] == gray
                && it["action"] != "keep"
        }) {
            check(
                now.versions.get(&slot) == release.after.versions.get(&slot),
                "R2: an undo has reverted a later change",
            )?;
            all.push((slot, release.before.versions.get(&slot).cloned()));
        } else if all.contains(&((slot.0, ""), None)) {
            // The undo of a creation keeps the gray version.
            all.extend(now.versions.get(&slot).map(|it| (slot, Some(it.clone()))));
        }
    }
    Ok(Intent::Write(all))
}
