//! The attributes that a copy gets.

use crate::Incoming;
use domain::config::attribute_values;
use domain::model::{Attributes, OptionalAttribute};

/// The type, the data key and the secrets go with the content. The target keeps the attributes in `kept`, and those
/// that the source does not name.
pub(crate) fn resulting_attributes(
    incoming: &Incoming,
    target: &Attributes,
    kept: &[OptionalAttribute],
) -> Attributes {
    let source = &*incoming.version.attributes;
    let owner = |attribute: OptionalAttribute, is_empty: bool| {
        let is_omitted = is_empty && !incoming.cleared.contains(&attribute);
        if is_omitted || kept.contains(&attribute) {
            target
        } else {
            source
        }
    };
    let text = |attribute: OptionalAttribute, field: fn(&Attributes) -> &Option<Box<str>>| {
        let is_empty = field(source).as_deref().is_none_or(str::is_empty);
        field(owner(attribute, is_empty)).clone()
    };
    let app_name = &owner(OptionalAttribute::AppName, source.app_name.is_empty()).app_name;
    let tags = &owner(OptionalAttribute::ConfigTags, source.tags.is_empty()).tags;
    Attributes {
        kind: source.kind,
        app_name: app_name.clone(),
        tags: tags.clone(),
        description: text(OptionalAttribute::Desc, |attributes| &attributes.description),
        purpose: text(OptionalAttribute::Use, |attributes| &attributes.purpose),
        effect: text(OptionalAttribute::Effect, |attributes| &attributes.effect),
        schema: text(OptionalAttribute::Schema, |attributes| &attributes.schema),
        encrypted_data_key: source.encrypted_data_key.clone(),
        secret_versions: source.secret_versions.clone(),
    }
}

/// Ignores the versions of secrets, because each namespace has its own.
pub(crate) fn are_equal(one: &Attributes, other: &Attributes) -> bool {
    one == other || attribute_values(one, None) == attribute_values(other, None)
}
