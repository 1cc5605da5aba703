//! What the directory has said of names and passwords, for a while.
//!
//! | answer | counts |
//! |---|---|
//! | right | for 5 minutes; while the directory does not answer, for 12 hours |
//! | wrong | for 5 minutes. So a fleet with an old password does not lock the account in the directory |
//!
//! Neither names nor passwords are kept, only keyed hashes of them.

use std::collections::HashMap;
use std::time::Duration;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use tokio::time::Instant;

/// Time for which an answer replaces a question.
const FRESH: Duration = Duration::from_mins(5);

/// Time for which a right answer counts while the directory does not answer.
const KEPT: Duration = Duration::from_hours(12);

/// Maximum number of answers of each kind. Beyond it the oldest is forgotten.
const ANSWERS_MAX: usize = 10_000;

/// Stands for a text and a password.
pub(super) type Mark = [u8; 32];

/// The answers.
pub(super) struct Memory {
    /// Random key of this process. Without it, the hashes are useless for guessing passwords.
    key: [u8; 32],
    /// By name and password.
    right: HashMap<Mark, Right>,
    /// The newest right password of each account, by the id of the account: an id and a password. An older one counts no
    /// more, whatever name it was used with.
    newest: HashMap<Box<str>, Mark>,
    /// When they were refused, by name and password.
    wrong: HashMap<Mark, Instant>,
}

struct Right {
    id: Box<str>,
    at: Instant,
}

/// What is known of a name and a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Known {
    /// They belong to the account with this id.
    Right(Box<str>),
    /// They did, longer than [`FRESH`] ago.
    Old(Box<str>),
    /// They belong to no account.
    Wrong,
}

impl Default for Memory {
    fn default() -> Memory {
        Memory {
            key: rand::random(),
            right: HashMap::new(),
            newest: HashMap::new(),
            wrong: HashMap::new(),
        }
    }
}

impl std::fmt::Debug for Memory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Memory").finish_non_exhaustive()
    }
}

impl Memory {
    pub(super) fn recall(&self, user: &str, password: &str, now: Instant) -> Option<Known> {
        let mark = self.mark(user, password);
        if let Some(at) = self.wrong.get(&mark)
            && now.duration_since(*at) < FRESH
        {
            return Some(Known::Wrong);
        }
        let right = self.right.get(&mark)?;
        if self.newest.get(&right.id) != Some(&self.mark(&right.id, password)) {
            return None;
        }
        match now.duration_since(right.at) {
            age if age < FRESH => Some(Known::Right(right.id.clone())),
            age if age < KEPT => Some(Known::Old(right.id.clone())),
            _ => None,
        }
    }

    pub(super) fn note_right(&mut self, user: &str, password: &str, id: &str, now: Instant) {
        let mark = self.mark(user, password);
        self.wrong.remove(&mark);
        if self.right.len() >= ANSWERS_MAX {
            self.right.retain(|_, right| now.duration_since(right.at) < KEPT);
            forget_oldest(&mut self.right, |right| right.at);
            let known: std::collections::HashSet<_> = self.right.values().map(|right| &right.id).collect();
            self.newest.retain(|id, _| known.contains(id));
        }
        let newest = self.mark(id, password);
        self.newest.insert(id.into(), newest);
        let right = Right {
            id: id.into(),
            at: now,
        };
        self.right.insert(mark, right);
    }

    pub(super) fn note_wrong(&mut self, user: &str, password: &str, now: Instant) {
        let mark = self.mark(user, password);
        self.right.remove(&mark);
        if self.wrong.len() >= ANSWERS_MAX {
            self.wrong.retain(|_, at| now.duration_since(*at) < FRESH);
            forget_oldest(&mut self.wrong, |at| *at);
        }
        self.wrong.insert(mark, now);
    }

    pub(super) fn forget(&mut self, user: &str, password: &str) {
        let mark = self.mark(user, password);
        self.right.remove(&mark);
    }

    /// A keyed hash of a name, or an id, and a password.
    pub(super) fn mark(&self, text: &str, password: &str) -> Mark {
        let mac = Hmac::<Sha256>::new_from_slice(&self.key).expect("a key of any length is taken");
        // No name contains a zero byte.
        let mac = mac.chain_update(text).chain_update([0]).chain_update(password);
        mac.finalize().into_bytes().into()
    }
}

/// Makes room for one more, if there is none.
fn forget_oldest<V>(answers: &mut HashMap<Mark, V>, at: impl Fn(&V) -> Instant) {
    if answers.len() < ANSWERS_MAX {
        return;
    }
    let oldest = answers
        .iter()
        .min_by_key(|(_, answer)| at(answer))
        .map(|(mark, _)| *mark);
    if let Some(mark) = oldest {
        answers.remove(&mark);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn answers_count_for_their_time() {
        let mut memory = Memory::default();
        let begin = Instant::now();
        memory.note_right("ann", "one", "7", begin);
        memory.note_wrong("ann", "two", begin);
        let known = |memory: &Memory, password, after| memory.recall("ann", password, begin + after);
        let second = Duration::from_secs(1);
        assert_eq!(
            known(&memory, "one", FRESH - second),
            Some(Known::Right("7".into()))
        );
        assert_eq!(known(&memory, "two", FRESH - second), Some(Known::Wrong));
        assert_eq!(known(&memory, "one", FRESH), Some(Known::Old("7".into())));
        assert_eq!(known(&memory, "two", FRESH), None);
        assert_eq!(known(&memory, "one", KEPT), None);
        assert_eq!(known(&memory, "three", second), None);
        assert_eq!(memory.recall("bob", "one", begin), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_replaced_password_counts_under_no_name() {
        let mut memory = Memory::default();
        let now = Instant::now();
        memory.note_right("ann", "old", "7", now);
        memory.note_right("ANN", "old", "7", now);
        memory.note_right("ann", "new", "7", now);
        assert_eq!(memory.recall("ann", "old", now), None);
        assert_eq!(memory.recall("ANN", "old", now), None);
        assert_eq!(memory.recall("ann", "new", now), Some(Known::Right("7".into())));
        memory.note_wrong("ann", "new", now);
        assert_eq!(
            memory.recall("ann", "new", now + FRESH),
            None,
            "it does not come back"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn floods_of_wrong_passwords_push_out_no_right_one() {
        let mut memory = Memory::default();
        let now = Instant::now();
        memory.note_right("ann", "one", "7", now);
        for number in 0..ANSWERS_MAX + 5 {
            memory.note_wrong(
                "ann",
                &number.to_string(),
                now + Duration::from_millis(number as u64),
            );
        }
        assert_eq!(memory.wrong.len(), ANSWERS_MAX);
        assert_eq!(memory.recall("ann", "one", now), Some(Known::Right("7".into())));
    }
}
