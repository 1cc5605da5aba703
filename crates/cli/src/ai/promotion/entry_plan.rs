//! Decides which versions and labels of one prompt or skill a promotion writes.
//!
//! A client that asks for a prompt by a missing label gets the latest version. So if a label cannot be created in the
//! target, nothing is published.

use std::collections::BTreeMap;

use client::{Client, ResourceMarks, Result};
use domain::ai::copy::ExportedAiVersion;
use domain::ai::prompts_and_skills::{Kind, State};
use domain::ai::skill::Skill;
use domain::ai::version::{self, Version};

/// The writes that promote a prompt or skill.
pub(super) struct EntryPlan {
    pub(super) kind: Kind,
    pub(super) name: String,
    /// Whether the target has a published version of it.
    pub(super) exists_in_target: bool,
    /// The labels to set on versions that the target already has.
    pub(super) moved_labels: BTreeMap<Box<str>, Box<str>>,
    /// The versions to publish, in this order.
    pub(super) versions: Vec<PromotedVersion>,
    /// The reasons for everything that is not promoted.
    pub(super) skipped: Vec<String>,
}

/// A prompt or skill version to publish in the target namespace.
pub(super) struct PromotedVersion {
    /// The version from the source namespace, including its content.
    pub(super) copy: ExportedAiVersion,
    /// The labels that it gets in the target.
    pub(super) labels: Vec<Box<str>>,
    /// The next version number of the target, if the version cannot keep its number.
    pub(super) new_number: Option<String>,
}

/// A prompt or skill in one namespace.
struct Side<'a> {
    namespace: &'a str,
    /// In ascending order, without contents.
    versions: Vec<ExportedAiVersion>,
    marks: ResourceMarks,
}

/// How a label gets into the target.
enum LabelStep {
    /// It is set on this version of the target.
    Move(String),
    /// It is published with its version.
    Publish,
    /// It cannot be promoted, for this reason.
    Skip(String),
}

struct Planner<'a> {
    client: &'a mut Client,
    source: &'a Side<'a>,
    target: &'a Side<'a>,
    /// The number of the source's latest version, if the promotion publishes it.
    published_latest: Option<String>,
    plan: EntryPlan,
}

impl EntryPlan {
    /// Compares a prompt or skill in two namespaces.
    pub(super) async fn build(
        client: &mut Client,
        kind: Kind,
        name: &str,
        [from, to]: [&str; 2],
    ) -> Result<EntryPlan> {
        let source = Side::read(client, kind, from, name).await?;
        let target = Side::read(client, kind, to, name).await?;
        let mut planner = Planner {
            client,
            published_latest: None,
            plan: EntryPlan {
                kind,
                name: name.to_owned(),
                exists_in_target: target.newest().is_some(),
                moved_labels: BTreeMap::new(),
                versions: Vec::new(),
                skipped: Vec::new(),
            },
            source: &source,
            target: &target,
        };
        planner.plan_writes().await?;
        Ok(planner.plan)
    }

    /// Whether there is nothing to write.
    pub(super) fn is_empty(&self) -> bool {
        self.versions.is_empty() && self.moved_labels.is_empty()
    }

    fn hold_back(&mut self, reason: String) {
        self.versions.clear();
        self.moved_labels.clear();
        self.skipped = vec![reason];
    }
}

impl<'a> Side<'a> {
    async fn read(client: &mut Client, kind: Kind, namespace: &'a str, name: &str) -> Result<Side<'a>> {
        Ok(Side {
            namespace,
            versions: client.resource_versions(kind, namespace, name).await?,
            marks: client.resource_marks(kind, namespace, name).await?,
        })
    }

    /// The versions that are not drafts, highest first.
    fn published(&self) -> impl Iterator<Item = &ExportedAiVersion> {
        self.versions
            .iter()
            .rev()
            .filter(|version| version.state != State::Draft)
    }

    fn newest(&self) -> Option<&ExportedAiVersion> {
        self.published().next()
    }

    fn latest(&self) -> Option<&ExportedAiVersion> {
        self.published()
            .find(|version| self.withdrawal_of(version).is_none())
    }

    fn labelled(&self, label: &str) -> Option<&ExportedAiVersion> {
        let has_label = |version: &&ExportedAiVersion| version.labels.iter().any(|own| **own == *label);
        self.versions.iter().find(has_label)
    }

    /// Says how a published version was withdrawn, if it was.
    fn withdrawal_of(&self, version: &ExportedAiVersion) -> Option<String> {
        let namespace = self.namespace;
        if version.state == State::Offline {
            return Some(format!("is offline in namespace {namespace}"));
        }
        let is_rolled_back = self.marks.rolled_back.contains(&version.version);
        is_rolled_back.then(|| format!("was rolled back in namespace {namespace}"))
    }
}

impl<'a> Planner<'a> {
    async fn plan_writes(&mut self) -> Result<()> {
        let Self { source, target, .. } = *self;
        let Some(latest) = source.latest().filter(|latest| !latest.settings.is_disabled) else {
            let reason = format!(
                "no version is available to clients in namespace {}",
                source.namespace
            );
            self.plan.hold_back(reason);
            return Ok(());
        };
        let latest = self.with_content(latest).await?;
        if self.needs_publishing(&latest).await? {
            self.published_latest = Some(latest.version.clone());
        }

        for version in &source.versions {
            let is_published_latest = self.published_latest.as_ref() == Some(&version.version);
            if version.labels.is_empty() && !is_published_latest {
                continue;
            }
            let copy = if version.version == latest.version {
                latest.clone()
            } else {
                self.with_content(version).await?
            };
            let Some(labels) = self.plan_labels(&copy).await? else {
                return Ok(());
            };
            if is_published_latest || !labels.is_empty() {
                self.add_version(copy, labels);
            }
        }

        let draft = target
            .versions
            .iter()
            .find(|version| version.state == State::Draft);
        if let Some(draft) = draft.filter(|_| !self.plan.versions.is_empty()) {
            let reason = format!(
                "version {} is still a draft in namespace {}",
                draft.version, target.namespace
            );
            self.plan.hold_back(reason);
        }
        Ok(())
    }

    /// Whether the latest version of the source is new to the target. A number above all those of the target publishes
    /// earlier content again, unless the target has withdrawn it: any build can get such a number.
    async fn needs_publishing(&mut self, latest: &ExportedAiVersion) -> Result<bool> {
        let target = self.target;
        let is_highest = target
            .versions
            .iter()
            .all(|there| is_higher(&latest.version, &there.version));
        let newest_number = target.newest().map(|newest| &newest.version);
        let obstacles = target.published().filter(|there| {
            !is_highest || Some(&there.version) == newest_number || target.withdrawal_of(there).is_some()
        });
        let Some(duplicate) = self.find_content(latest, obstacles).await? else {
            return Ok(true);
        };

        let version = &duplicate.version;
        if let Some(withdrawal) = target.withdrawal_of(duplicate) {
            self.plan
                .skipped
                .push(format!("its content {withdrawal}, as version {version}"));
        } else if let Some(served) = target.latest().filter(|served| served.version != *version) {
            self.plan.skipped.push(format!(
                "namespace {} has its content as version {version}, and has replaced it with {}",
                target.namespace, served.version
            ));
        }
        Ok(false)
    }

    /// Plans the labels of a source version. Returns those that are published with it, or `None` if the whole entry is
    /// held back.
    async fn plan_labels(&mut self, copy: &ExportedAiVersion) -> Result<Option<Vec<Box<str>>>> {
        let target = self.target;
        let mut published = Vec::new();
        for label in &copy.labels {
            let current = target.labelled(label);
            if self.find_content(copy, current).await?.is_some() {
                continue;
            }
            match (self.plan_label(label, copy, current).await?, current) {
                (LabelStep::Move(version), _) => {
                    self.plan.moved_labels.insert(label.clone(), version.into());
                }
                (LabelStep::Publish, _) => published.push(label.clone()),
                (LabelStep::Skip(reason), Some(current)) => self.plan.skipped.push(format!(
                    "label {label} stays at version {} in namespace {}, because {reason}",
                    current.version, target.namespace
                )),
                (LabelStep::Skip(reason), None) => {
                    self.plan.hold_back(format!(
                        "label {label} cannot be created, because {reason}; set that label in namespace {}, or remove it \
                         in namespace {}",
                        target.namespace, self.source.namespace
                    ));
                    return Ok(None);
                }
            }
        }
        Ok(Some(published))
    }

    /// `current` is the version that has the label in the target. Its content differs from that of `copy`.
    async fn plan_label(
        &mut self,
        label: &str,
        copy: &ExportedAiVersion,
        current: Option<&ExportedAiVersion>,
    ) -> Result<LabelStep> {
        let Self { source, target, .. } = *self;
        if let Some(withdrawal) = source.withdrawal_of(copy) {
            return Ok(LabelStep::Skip(format!("version {} {withdrawal}", copy.version)));
        }
        if self.published_latest.as_ref() == Some(&copy.version) {
            return Ok(LabelStep::Publish);
        }

        let counterpart = self.find_content(copy, target.published()).await?;
        let number = &counterpart.unwrap_or(copy).version;
        let reverted = target
            .marks
            .reverted_labels
            .get(label)
            .filter(|_| current.is_some());
        let reason = if let Some(withdrawal) = counterpart.and_then(|version| target.withdrawal_of(version)) {
            format!("version {number} {withdrawal}")
        } else if current.is_some_and(|current| !is_higher(number, &current.version)) {
            format!("it has an earlier version in namespace {}", source.namespace)
        } else if let Some(reverted) = reverted.filter(|it| counterpart.is_some() && !is_higher(number, it)) {
            format!("it was moved back from version {reverted}")
        } else if counterpart.is_some() {
            return Ok(LabelStep::Move(number.clone()));
        } else if self.published_latest.is_some() || self.fits_below_latest(copy) {
            return Ok(LabelStep::Publish);
        } else {
            format!(
                "version {number} would become the latest in namespace {}",
                target.namespace
            )
        };
        Ok(LabelStep::Skip(reason))
    }

    /// Whether a version can keep its number without becoming the latest in the target. A new version of a skill is
    /// always the highest.
    fn fits_below_latest(&self, copy: &ExportedAiVersion) -> bool {
        let is_free = self
            .target
            .versions
            .iter()
            .all(|there| there.version != copy.version);
        let is_lower = self
            .target
            .latest()
            .is_some_and(|latest| is_higher(&latest.version, &copy.version));
        copy.kind == Kind::Prompt && is_free && is_lower
    }

    fn add_version(&mut self, copy: ExportedAiVersion, labels: Vec<Box<str>>) {
        let planned = self.plan.versions.iter().map(PromotedVersion::number);
        let stored = self.target.newest().map(|newest| newest.version.as_str());
        let highest = planned
            .chain(stored)
            .max_by(|one, other| version::compare(one, other));

        let is_latest = self.published_latest.as_ref() == Some(&copy.version);
        let keeps_number = !is_latest && self.fits_below_latest(&copy);
        let obstacle = highest.filter(|highest| !keeps_number && !is_higher(&copy.version, highest));
        let new_number = obstacle.map(|highest| {
            let highest = Version::parse_lenient(highest).unwrap_or_else(Version::first);
            highest.next_patch().to_string()
        });
        self.plan.versions.push(PromotedVersion {
            copy,
            labels,
            new_number,
        });
    }

    async fn with_content(&mut self, version: &ExportedAiVersion) -> Result<ExportedAiVersion> {
        Ok(ExportedAiVersion {
            content: self.client.resource_content(version).await?,
            ..version.clone()
        })
    }

    /// Returns the first of these versions that has the content of `copy`.
    async fn find_content(
        &mut self,
        copy: &ExportedAiVersion,
        versions: impl IntoIterator<Item = &'a ExportedAiVersion>,
    ) -> Result<Option<&'a ExportedAiVersion>> {
        for version in Vec::from_iter(versions) {
            let has_same_md5 = copy.md5.is_some() && copy.md5 == version.md5;
            if has_same_md5 || has_same_version_content(copy, &self.client.resource_content(version).await?) {
                return Ok(Some(version));
            }
        }
        Ok(None)
    }
}

impl PromotedVersion {
    /// The number that the version gets in the target.
    fn number(&self) -> &str {
        self.new_number.as_ref().unwrap_or(&self.copy.version)
    }
}

fn is_higher(one: &str, other: &str) -> bool {
    version::compare(one, other).is_gt()
}

/// Whether two versions have the same content, ignoring the version number in the files of a skill.
fn has_same_version_content(copy: &ExportedAiVersion, other: &[u8]) -> bool {
    let skills = || Some((Skill::from_zip(&copy.content).ok()?, Skill::from_zip(other).ok()?));
    copy.content == other
        || (copy.kind == Kind::Skill
            && skills().is_some_and(|(own, other)| own.has_same_contents_and_modes(&other)))
}
