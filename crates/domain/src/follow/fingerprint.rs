//! Digests of an item, field by field. They are stored, so they must be stable across versions.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_64;

use super::instance_md5;
use crate::model::{Attributes, Md5};
use crate::naming::Instance;

/// A part of an item that is synced independently of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Field(pub u32);

#[expect(missing_docs, reason = "each constant is named after its field")]
impl Field {
    pub const CONTENT: Field = Field(0);
    pub const TYPE: Field = Field(1);
    pub const DESCRIPTION: Field = Field(2);
    pub const APPLICATION: Field = Field(3);
    pub const TAGS: Field = Field(4);
    pub const USE: Field = Field(5);
    pub const EFFECT: Field = Field(6);
    pub const SCHEMA: Field = Field(7);
    pub const DATA_KEY: Field = Field(8);
    pub const GRAY_RULE: Field = Field(9);
    pub const NAME: Field = Field(10);
    pub const WEIGHT: Field = Field(11);
    pub const ENABLED: Field = Field(12);
    pub const THRESHOLD: Field = Field(13);
    pub const SELECTOR: Field = Field(14);
    pub const SERVICE_METADATA: Field = Field(15);
    pub const CLUSTERS: Field = Field(16);

    /// The name of the field in messages.
    pub fn name(self) -> &'static str {
        let names = "text,type,description,application,tags,use,effect,schema,key,rule,name,weight,state,\
            protection threshold,selector,metadata,clusters";
        names.split(',').nth(self.0 as usize).unwrap_or("metadata")
    }

    /// Returns the field for one instance metadata key. The top bit distinguishes it from the constants above.
    pub fn metadata(name: &str) -> Field {
        Field(xxh3_64(name.as_bytes()) as u32 | 1 << 31)
    }
}

/// The digest of an empty field.
pub(super) const EMPTY_DIGEST: u64 = 0;
/// A placeholder digest in a base. It means that either side may have changed the field.
pub(super) const UNCERTAIN: u64 = 1;
/// A placeholder digest in a base. It matches no value, so the field counts as changed on both sides.
pub(super) const DIVERGED: u64 = 2;
pub(super) const NO_CONTENT_MD5: Md5 = Md5([0; 16]);

/// The digests of one version of an item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fingerprint {
    /// The computed MD5 of the content. For an instance, it covers all fields. A base from 0.5 has only this.
    pub md5: Md5,
    /// The digests of the fields other than the content. A missing entry means that the value is unknown; for instance
    /// metadata, it means that the key is not set.
    pub fields: BTreeMap<Field, u64>,
}

pub(super) fn digest(text: &str) -> u64 {
    if text.is_empty() {
        EMPTY_DIGEST
    } else {
        xxh3_64(text.as_bytes()).max(DIVERGED + 1)
    }
}

impl From<Md5> for Fingerprint {
    fn from(md5: Md5) -> Fingerprint {
        Fingerprint::new(md5, &[])
    }
}

impl Fingerprint {
    fn new(md5: Md5, fields: &[(Field, &str)]) -> Fingerprint {
        Fingerprint {
            md5,
            fields: fields
                .iter()
                .map(|(field, text)| (*field, digest(text)))
                .collect(),
        }
    }

    /// The fingerprint of an item that has fields but no content.
    pub fn of_settings(fields: &[(Field, &str)]) -> Fingerprint {
        Fingerprint::new(NO_CONTENT_MD5, fields)
    }

    /// A fingerprint that identifies the settings of a service by the log index of their last change. It is used in a
    /// [`super::SyncGuard`].
    pub fn of_revision(index: u64) -> Fingerprint {
        Md5(u128::from(index).to_le_bytes()).into()
    }

    /// The fingerprint of a namespace.
    pub fn of_namespace(name: &str, description: &str) -> Fingerprint {
        Fingerprint::of_settings(&[(Field::NAME, name), (Field::DESCRIPTION, description)])
    }

    /// The fingerprint of a config. The tags are sorted first, because Nacos does not keep their order.
    pub fn of_config(md5: Md5, attributes: &Attributes) -> Fingerprint {
        let mut tags = attributes.tags.clone();
        tags.sort_unstable();
        Fingerprint::new(
            md5,
            &[
                (Field::TYPE, attributes.kind.as_str()),
                (
                    Field::DESCRIPTION,
                    attributes.description.as_deref().unwrap_or_default(),
                ),
                (Field::APPLICATION, &attributes.app_name),
                (Field::TAGS, &tags.join(",")),
                (Field::USE, attributes.purpose.as_deref().unwrap_or_default()),
                (Field::EFFECT, attributes.effect.as_deref().unwrap_or_default()),
                (Field::SCHEMA, attributes.schema.as_deref().unwrap_or_default()),
                (Field::DATA_KEY, &attributes.encrypted_data_key),
            ],
        )
    }

    /// The fingerprint of a gray version, from the expression and priority of its rule.
    pub fn of_gray_version(md5: Md5, expression: &str, priority: i32) -> Fingerprint {
        Fingerprint::new(md5, &[(Field::GRAY_RULE, &format!("{priority} {expression}"))])
    }

    /// The fingerprint of a persistent instance. The weight field is rounded to `f32`, the precision of r-nacos.
    pub fn of_instance(instance: &Instance) -> Fingerprint {
        let md5 = instance_md5(instance.weight, instance.enabled, instance.metadata.iter());
        let weight = (instance.weight as f32).to_string();
        let enabled = instance.enabled.to_string();
        let mut fingerprint = Fingerprint::new(md5, &[(Field::WEIGHT, &weight), (Field::ENABLED, &enabled)]);
        let entries = instance.metadata.iter();
        fingerprint
            .fields
            .extend(entries.map(|(name, value)| (Field::metadata(name), digest(&format!("={value}")))));
        fingerprint
    }

    /// Marks a field as unknown if it is empty.
    pub fn forget_if_empty(&mut self, field: Field) {
        self.fields
            .retain(|other, digest| (*other, *digest) != (field, EMPTY_DIGEST));
    }

    pub(super) fn is_instance(&self) -> bool {
        self.fields.contains_key(&Field::WEIGHT)
    }

    /// The digest of a field; `None` if it is unknown.
    pub fn get(&self, field: Field) -> Option<u128> {
        match field {
            Field::CONTENT => (!self.is_instance()).then(|| u128::from_le_bytes(self.md5.0)),
            _ => self
                .fields
                .get(&field)
                .copied()
                .or(self.is_instance().then_some(EMPTY_DIGEST))
                .map(u128::from),
        }
    }

    /// The attributes of `written` that a registry may have dropped, if this is the config that it returned afterwards.
    /// `old` is the version that the write replaced. A new value beside new content stems from a later publish.
    pub fn dropped_attributes(&self, written: &Fingerprint, old: Option<&Fingerprint>) -> Vec<Field> {
        let is_republished = self.md5 != written.md5;
        let mut fields = self.differences(written);
        fields.retain(|field| {
            let value = self.get(*field);
            let is_empty = value == Some(EMPTY_DIGEST.into());
            let is_old = value == old.and_then(|old| old.get(*field));
            *field != Field::CONTENT && (!is_republished || is_empty || is_old)
        });
        fields
    }

    /// Copies the digest of `field` from `source`, or removes it if `source` has none.
    pub(super) fn copy_field(&mut self, field: Field, source: &Fingerprint) {
        match source.fields.get(&field) {
            _ if field == Field::CONTENT => self.md5 = source.md5,
            Some(digest) => drop(self.fields.insert(field, *digest)),
            None => drop(self.fields.remove(&field)),
        }
    }

    /// The fields whose digests differ. A field that is unknown in either fingerprint is ignored.
    pub fn differences(&self, other: &Fingerprint) -> Vec<Field> {
        let fields_only_in_other = other
            .fields
            .keys()
            .filter(|field| !self.fields.contains_key(field));
        let fields = [Field::CONTENT]
            .into_iter()
            .chain(self.fields.keys().chain(fields_only_in_other).copied());
        fields
            .filter(|field| {
                self.get(*field)
                    .zip(other.get(*field))
                    .is_some_and(|(own, other)| own != other)
            })
            .collect()
    }
}
