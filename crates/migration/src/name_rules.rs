//! Finds names that Nacos accepts before version 2.3, and that rnacos rejects.

use domain::model::validate::{self, ValidationError};

use crate::item::ItemName;
use crate::notice::Topic;

/// The notice for a namespace whose ID is rejected.
pub(crate) fn check_namespace(id: &str) -> Option<Topic> {
    validate::namespace_id(id)
        .err()
        .as_ref()
        .map(topic_of_optional_check)
}

/// The notice for a service whose name or group is rejected.
pub(crate) fn check_service(name: &ItemName) -> Option<Topic> {
    if name.name.starts_with('@') || name.name.contains("@@") {
        return Some(Topic::UnsupportedNames);
    }
    let checked = validate::service_name(&name.name).and(validate::group(&name.group));
    checked.err().as_ref().map(topic_of_optional_check)
}

/// The notice for an instance whose cluster, address or port is rejected.
pub(crate) fn check_instance(instance: &client::Instance) -> Option<Topic> {
    let is_valid = validate::clusters(&instance.cluster).is_ok()
        && validate::ip(&instance.ip).is_ok()
        && validate::host(&instance.ip).is_ok()
        && instance.port.parse::<u16>().is_ok();
    (!is_valid).then_some(Topic::UnsupportedNames)
}

/// A setting turns off the check of characters, but not that of lengths.
fn topic_of_optional_check(error: &ValidationError) -> Topic {
    if matches!(error, ValidationError::IllegalCharacters { .. }) {
        Topic::CheckedNames
    } else {
        Topic::UnsupportedNames
    }
}
