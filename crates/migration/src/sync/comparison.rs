//! The comparison of one item, and the writes and report lines that follow from it.

use domain::follow::{
    Decision, Field, Fingerprint, Hold, ItemBase, ItemWrite, KnownBases, MergeRules, RegistryId, Sides,
    SyncGuard, SyncKey, SyncSide, decide,
};
use domain::model::Md5;
use domain::naming::Metadata;
use tokio::time::Instant;

use super::snapshot::{Snapshot, merge};
use crate::item::{Item, ReportedAttributes};
use crate::report::{ItemImportResult, Outcome};

/// Why an import or export has not written an item whose version or base changed after it was read.
pub const CHANGED_CONCURRENTLY: &str = "the item was changed while the command ran; run the command again";
/// Why an undecided item is not written.
pub const UNDECIDED: &str =
    "undecided: it is unknown which side changed the item; choose one with `rnacos follow resolve`";
const UNDECIDED_FIELDS: &str =
    "undecided: it is unknown which side changed the attributes; choose one with `rnacos follow resolve`";

/// The local and remote versions of an item, and the decision on which side to write.
#[derive(Debug)]
pub struct Comparison {
    /// The key of the item.
    pub key: SyncKey,
    /// The local and remote versions of the item.
    pub items: Sides<Option<Snapshot>>,
    /// The writes that make both versions equal.
    pub decision: Decision,
    /// The stored base at the time of the comparison.
    pub stored: ItemBase,
    /// The metadata that operators have set for an instance in this cluster. It is written as a remote override, so that
    /// it survives the application's next registration.
    pub labels: Metadata,
    pub(super) rules: MergeRules,
    pub(super) compared_at: Instant,
}

impl Comparison {
    /// Compares an item. The bases must have been read before the versions.
    pub fn new(
        key: SyncKey,
        mut items: Sides<Option<Snapshot>>,
        bases: &KnownBases,
        rules: MergeRules,
    ) -> Comparison {
        // Nacos returns some encrypted configs decrypted. Keep the MD5 of the plaintext only if the base or the local
        // version has it. Otherwise, compare the MD5 that Nacos reports.
        if let Some(Snapshot {
            fingerprint,
            response: Some(response),
            ..
        }) = &mut items.remote
            && response.is_decrypted
        {
            let pending_versions = bases.own.pending.iter().flat_map(|write| &write.after);
            let mut known_versions = bases
                .own
                .synced
                .iter()
                .chain(pending_versions)
                .map(|versions| &versions.remote)
                .chain(items.local.iter().map(|local| &local.fingerprint));
            if !known_versions.any(|version| version.md5 == fingerprint.md5) {
                fingerprint.md5 = Md5::from_hex(&response.md5).unwrap_or(fingerprint.md5);
            }
        }
        let decision = decide(items.map(fingerprint_of), bases, rules);
        Comparison {
            key,
            items,
            decision,
            stored: bases.own.clone(),
            labels: Metadata::default(),
            rules,
            compared_at: Instant::now(),
        }
    }

    /// Whether both sides have the item, but it has never been synced.
    pub fn is_new_on_both_sides(&self) -> bool {
        let is_on_both_sides = self.items.local.is_some() && self.items.remote.is_some();
        let base = &self.stored;
        let synced = base.pending.as_ref().map_or(&base.synced, |write| &write.after);
        is_on_both_sides && synced.is_none() && base.undecided.is_none()
    }

    /// The base to store if no side is written; `None` if the stored one is up to date.
    pub fn changed_base(&self) -> Option<ItemBase> {
        (self.decision.base != self.stored).then(|| self.decision.base.clone())
    }

    /// The version that `target` has after its write; `None` if the write deletes it.
    pub fn value_for(&self, target: SyncSide) -> Option<Snapshot> {
        let source = self.items[target.other()].as_ref()?;
        let mut item = match (&self.items[target], &self.decision.writes[target]) {
            (Some(old), Some(ItemWrite::Update(fields))) => {
                let uses_source_content = fields.contains(&Field::CONTENT)
                    || (target == SyncSide::Remote && old.fingerprint.md5 == source.fingerprint.md5);
                merge(&old.item, &source.item, |field| match field {
                    Field::CONTENT => uses_source_content,
                    Field::DATA_KEY => {
                        fields.contains(&field)
                            || fields.contains(&Field::CONTENT)
                            || (uses_source_content && old.fingerprint.get(field).is_none())
                    }
                    // Publishing a config clears omitted attributes, so those that the target does not report are taken
                    // from the source.
                    _ => fields.contains(&field) || old.fingerprint.get(field).is_none(),
                })
            }
            _ => source.item.clone(),
        };
        if let Item::Config(config) = &mut item {
            config.reported = ReportedAttributes::All;
            config.attributes = (&config.attributes.to_stored_attributes(&config.name.name)).into();
        }
        Some(item.into())
    }

    /// The base after `target` has been given the version `new`.
    pub(super) fn base_after(&self, target: SyncSide, new: Option<&Fingerprint>) -> ItemBase {
        let mut after = self.items.map(fingerprint_of);
        let old = std::mem::replace(&mut after[target], new);
        self.decision.base_after(target, old, after)
    }

    /// Returns the guard for writing `value` to this cluster: the expected local version and the base to store.
    pub fn guard(&self, registry: RegistryId, value: &Option<Snapshot>) -> SyncGuard {
        SyncGuard {
            registry,
            key: self.key.clone(),
            expected: fingerprint_of(&self.items.local).cloned(),
            base: self.base_after(SyncSide::Local, fingerprint_of(value)),
        }
    }

    /// The outcome of the write that an import or export makes to `target`.
    ///
    /// # Errors
    /// If the item must not be written, the error is the result to report. `kept_reason` is the message for a
    /// difference that the conflict policy does not overwrite.
    pub fn outcome_for(
        &self,
        target: SyncSide,
        overwrites: bool,
        kept_reason: &str,
    ) -> Result<Outcome, ItemImportResult> {
        let kept_result = |reason: &str, is_newer| {
            Err(ItemImportResult {
                is_newer,
                ..self.add_conflict_notes(target, ItemImportResult::new(Outcome::Kept, reason))
            })
        };
        match (
            self.decision.hold,
            &self.decision.writes[target],
            &self.decision.writes[target.other()],
        ) {
            (Some(Hold::InFlight), ..) => kept_result(CHANGED_CONCURRENTLY, false),
            (Some(Hold::Undecided), ..) => Err(ItemImportResult::new(Outcome::Refused, UNDECIDED)),
            (_, Some(ItemWrite::Create), _) => Ok(Outcome::Created),
            (_, Some(_), _) if overwrites || self.decision.base.is_chosen => Ok(Outcome::Changed),
            (_, Some(_), None) if self.stored.synced.is_some() && !self.decision.conflicts[target] => {
                kept_result(
                    &format!(
                        "{kept_reason}; only the source has changed it, so --policy overwrite loses nothing"
                    ),
                    false,
                )
            }
            (_, Some(_), _) => kept_result(kept_reason, false),
            (_, None, Some(ItemWrite::Delete)) => kept_result(
                "the item was deleted in the target since the last sync; use --ignore-base to recreate it",
                true,
            ),
            (_, None, Some(_)) => kept_result(
                "the item was changed only in the target since the last sync; use --ignore-base --policy overwrite to \
                 replace it",
                true,
            ),
            (Some(_), None, None) => kept_result("", false),
            (None, None, None) => Err(Outcome::Equal.into()),
        }
    }

    /// Adds the conflict and the remaining differences, if any, to the result of an import or export.
    pub fn add_conflict_notes(&self, target: SyncSide, result: ItemImportResult) -> ItemImportResult {
        let conflict = match result.outcome {
            _ if !self.decision.conflicts[target] => "",
            Outcome::Changed => "conflict: changed on both sides; the target's version is overwritten",
            Outcome::Kept => "conflict: changed on both sides",
            Outcome::Created => {
                "conflict: deleted in the target and changed in the source; recreated in the target"
            }
            Outcome::Equal | Outcome::Refused => "",
        };
        let is_newer = result.outcome == Outcome::Changed && self.decision.writes[target.other()].is_some();
        let remaining = match self.decision.hold {
            Some(Hold::UndecidedFields) => UNDECIDED_FIELDS,
            _ if is_newer => "what only the target has changed is kept",
            _ => "",
        };
        let notes = Vec::from_iter(
            [conflict, &result.why, remaining]
                .into_iter()
                .filter(|note| !note.is_empty()),
        );
        ItemImportResult {
            why: notes.join("; "),
            is_newer,
            ..result
        }
    }

    /// Names the fields in which the local version differs from the remote one.
    pub fn describe_differences(&self) -> String {
        let fields = fingerprint_of(&self.items.local)
            .zip(fingerprint_of(&self.items.remote))
            .map(|(local, remote)| local.differences(remote));
        let mut names = Vec::from_iter(fields.unwrap_or_default().into_iter().map(Field::name));
        names.dedup();
        format!("the local copy differs: {}", names.join(", "))
    }

    /// Describes the difference between the two sides, if there is one.
    pub fn difference(&self) -> Option<&'static str> {
        Some(
            match (self.decision.hold, &self.items.local, &self.items.remote) {
                _ if self.decision.is_in_sync() => return None,
                (Some(Hold::LocalOnly), ..) => return None,
                (Some(Hold::Undecided), ..) => UNDECIDED,
                (Some(Hold::UndecidedFields), ..) => UNDECIDED_FIELDS,
                (Some(Hold::InFlight), ..) => "a write to the remote registry is not confirmed yet",
                (_, None, _) => "only the remote registry has it",
                (_, _, None) => "only this cluster has it",
                _ => "a change has not been copied yet",
            },
        )
    }
}

pub(super) fn fingerprint_of(item: &Option<Snapshot>) -> Option<&Fingerprint> {
    item.as_ref().map(|snapshot| &snapshot.fingerprint)
}
