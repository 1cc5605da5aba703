//! Gives the copies in the remote registry long timeouts, so that they outlast an outage of the sync. With the default
//! timeouts, the failure of the sync would look like the failure of every provider.
//!
//! The timeouts exist only in requests and responses. The comparison of the two registries never sees them.

use std::collections::BTreeMap;

use client::{FullInstance, Product};
use domain::naming::preserved;

/// Three minutes, plus the time for a heartbeat interval and a handover, in milliseconds. Nacos 2 and 3 drop a silent
/// client after three minutes in any case.
const TIMEOUT_MS: &str = "200000";
const TIMEOUT_KEYS: [&str; 2] = [preserved::HEARTBEAT_TIMEOUT_KEY, preserved::DELETE_TIMEOUT_KEY];
/// The default limit of Nacos for the total length of an instance's metadata keys and values, in UTF-16 code units.
const METADATA_LENGTH_MAX: usize = 1_024;

/// Whether a copy is missing timeouts that the remote registry would accept and apply.
pub(super) fn needs_timeouts(copy: &FullInstance, product: Product) -> bool {
    let missing = TIMEOUT_KEYS
        .iter()
        .filter(|key| !copy.metadata.contains_key(**key));
    let added_length: usize = missing.map(|key| key.len() + TIMEOUT_MS.len()).sum();
    if added_length == 0 {
        return false;
    }

    match product {
        // r-nacos has the same timeouts for all instances.
        Product::RNacos => false,
        Product::Nacos1 => true,
        Product::Nacos | Product::Own => metadata_length(copy) + added_length <= METADATA_LENGTH_MAX,
    }
}

/// Adds the timeouts to a copy that has its other metadata, including the sync marker.
pub(super) fn add_timeouts(copy: &mut FullInstance, product: Product) {
    if needs_timeouts(copy, product) {
        let timeouts = TIMEOUT_KEYS.map(|key| (key.to_owned(), TIMEOUT_MS.to_owned()));
        copy.metadata.extend(timeouts);
    }
}

/// Removes what [`add_timeouts`] has added. Timeouts with other values belong to an application or an operator.
pub(super) fn remove_timeouts(metadata: &mut BTreeMap<String, String>) {
    metadata.retain(|key, value| !(TIMEOUT_KEYS.contains(&key.as_str()) && value == TIMEOUT_MS));
}

fn metadata_length(instance: &FullInstance) -> usize {
    let texts = instance.metadata.iter().flat_map(<[&String; 2]>::from);
    texts.map(|text| text.encode_utf16().count()).sum()
}
