//! The MCP server subscription of the Java and Python SDKs.

use std::collections::BTreeMap;

use serde_json::Value;

use super::registry::{Entry, Served};

#[derive(Clone, Copy)]
pub(super) enum Sdk {
    Java,
    Python,
}

/// An SDK calls its listener only if a response differs from its cached response for the same version.
pub(super) struct Subscriber {
    sdk: Sdk,
    cache: BTreeMap<(Entry, String), Value>,
    received: BTreeMap<Entry, Served>,
}

impl Subscriber {
    pub(super) fn new(sdk: Sdk) -> Subscriber {
        Subscriber {
            sdk,
            cache: BTreeMap::new(),
            received: BTreeMap::new(),
        }
    }

    /// Processes a response, and returns what the listener has last received.
    pub(super) fn poll(&mut self, entry: Entry, response: &Value) -> &Served {
        let served = Served::parse(entry, response);
        let mut parsed = response.clone();
        let unknown_field = match self.sdk {
            Sdk::Java => "release_data",
            Sdk::Python => "release_date",
        };
        remove_field(&mut parsed, unknown_field);
        if self.cache.insert((entry, served.version.clone()), parsed.clone()) != Some(parsed) {
            self.received.insert(entry, served);
        }
        &self.received[&entry]
    }
}

fn remove_field(value: &mut Value, name: &str) {
    match value {
        Value::Object(fields) => {
            fields.remove(name);
            fields.values_mut().for_each(|value| remove_field(value, name));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| remove_field(item, name)),
        _ => {}
    }
}
