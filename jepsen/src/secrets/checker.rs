//! Checks each response for a config that uses a secret against the rules that apply in every state of a node.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::reading::ReadResult;
use super::{REFERENCE_PREFIX, SecretConfig};
use crate::api::md5_hex;

/// Maximum number of distinct violations that are recorded. Additional ones are dropped.
const VIOLATIONS_MAX: usize = 100;

/// The secret values that were sent to the servers, and the violations found so far.
#[derive(Debug, Default)]
pub(crate) struct ResponseChecker(Mutex<CheckerState>);

#[derive(Debug, Default)]
struct CheckerState {
    last_value: u32,
    /// Maps each value that may have been released to the name of its secret.
    released: HashMap<u32, String>,
    violations: BTreeSet<String>,
}

impl ResponseChecker {
    /// Returns a new secret value that applications may get from now on.
    pub(crate) fn value_to_release(&self, secret: &str) -> u32 {
        let value = self.value_to_withhold();
        self.lock().released.insert(value, secret.to_owned());
        value
    }

    /// Returns a new secret value that no application may ever get.
    pub(crate) fn value_to_withhold(&self) -> u32 {
        let mut state = self.lock();
        state.last_value += 1;
        state.last_value
    }

    /// Checks the result of reading a config that the node is known to have. Returns the value of the secret if the
    /// read succeeded and is valid. `reader` names the client and its node.
    pub(crate) fn check(&self, reader: &str, config: &SecretConfig, result: &ReadResult) -> Option<u32> {
        let verdict = match result {
            ReadResult::Content { content, md5 } => self.check_content(config, content, md5.as_deref()),
            ReadResult::NotFound => Err("\"not found\", although the config exists".to_owned()),
            ReadResult::Unavailable(_) | ReadResult::Failed(_) => return None,
        };
        verdict
            .map_err(|what| self.record(format!("{reader} got {what} (config {})", config.data_id)))
            .ok()
    }

    /// All violations so far.
    pub(crate) fn violations(&self) -> Vec<String> {
        self.lock().violations.iter().cloned().collect()
    }

    fn check_content(&self, config: &SecretConfig, content: &str, md5: Option<&str>) -> Result<u32, String> {
        if content.contains(REFERENCE_PREFIX) {
            return Err(format!("an unresolved reference: {content:?}"));
        }
        if let Some(md5) = md5.filter(|md5| *md5 != md5_hex(content)) {
            return Err(format!("MD5 {md5:?}, which does not belong to {content:?}"));
        }
        config
            .parse_value(content)
            .filter(|value| self.lock().released.get(value) == Some(&config.secret))
            .ok_or_else(|| format!("a value that was never released: {content:?}"))
    }

    fn record(&self, violation: String) {
        let violations = &mut self.lock().violations;
        if violations.len() < VIOLATIONS_MAX {
            violations.insert(violation);
        }
    }

    fn lock(&self) -> MutexGuard<'_, CheckerState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(content: &str, md5_of: &str) -> ReadResult {
        ReadResult::Content {
            content: content.to_owned(),
            md5: Some(md5_hex(md5_of)),
        }
    }

    #[test]
    fn released_values_and_errors_are_accepted() {
        let (checker, config) = (ResponseChecker::default(), SecretConfig::new("app", "db"));
        let value = checker.value_to_release("db");
        let content = config.resolved_content(value);
        assert_eq!(
            checker.check("client", &config, &response(&content, &content)),
            Some(value)
        );
        assert_eq!(
            checker.check("client", &config, &ReadResult::Unavailable(String::new())),
            None
        );
        assert_eq!(checker.violations(), [""; 0]);
    }

    #[test]
    fn each_wrong_response_is_a_violation() {
        let config = SecretConfig::new("app", "db");
        let stored = config.content("${rnacos.secret.db}");
        let [released, withheld, foreign] = [1, 2, 3].map(|value| config.resolved_content(value));
        for (result, expected) in [
            (response(&stored, &stored), "unresolved reference"),
            (ReadResult::NotFound, "not found"),
            (response(&released, &stored), "does not belong"),
            (response(&withheld, &withheld), "never released"),
            (response(&foreign, &foreign), "never released"),
            (response("", ""), "never released"),
        ] {
            let checker = ResponseChecker::default();
            checker.value_to_release("db");
            checker.value_to_withhold();
            checker.value_to_release("other");
            assert_eq!(checker.check("client", &config, &result), None);
            let violations = checker.violations();
            assert!(
                matches!(&violations[..], [only] if only.contains(expected)),
                "{result:?}: {violations:?}"
            );
        }
    }
}
