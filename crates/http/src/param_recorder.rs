//! Records the names of the parameters that handlers read, so that a test can compare them with docs/openapi.json.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;

/// Only tests enable the recording.
pub static IS_RECORDING: AtomicBool = AtomicBool::new(false);

/// Method and path of a route.
type RouteKey = (&'static str, &'static str);

/// The parameter names recorded per route. The map is bounded, because the names are string literals.
static RECORDED_PARAMETER_NAMES: Mutex<BTreeMap<RouteKey, BTreeSet<String>>> = Mutex::new(BTreeMap::new());

/// Records the parameter names that one route reads. The default recorder does nothing.
#[derive(Debug, Default)]
pub(super) struct ParameterRecorder(Option<RouteKey>);

impl ParameterRecorder {
    pub(super) fn new(method: &'static str, path: &'static str) -> ParameterRecorder {
        ParameterRecorder(Some((method, path)))
    }

    #[inline]
    pub(super) fn record(&self, name: &str) {
        if let Some(route) = self.0 {
            record_name(route, name);
        }
    }

    /// All names that were recorded for the route in this process.
    pub(super) fn names(&self) -> BTreeSet<String> {
        let all = RECORDED_PARAMETER_NAMES.lock();
        self.0
            .and_then(|route| all.get(&route).cloned())
            .unwrap_or_default()
    }
}

#[cold]
fn record_name(route: RouteKey, name: &str) {
    let mut all = RECORDED_PARAMETER_NAMES.lock();
    all.entry(route).or_default().insert(name.to_owned());
}
