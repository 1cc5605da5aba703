//! Finds administrators whose password is publicly known, which an import can bring along.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use domain::access::{ADMINISTRATOR_ROLE, Directory, PasswordHash};
use domain::state::Reader;

/// Interval between checks for new administrators and passwords.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The verdict on each administrator's password. A check takes three bcrypt hashes, so it runs once for each password.
#[derive(Debug)]
pub struct PublicPasswords {
    state: Arc<Reader>,
    /// By username. The size is limited by the number of administrators.
    verdicts: Mutex<BTreeMap<String, Verdict>>,
}

#[derive(Debug)]
struct Verdict {
    password: PasswordHash,
    is_public: bool,
}

impl PublicPasswords {
    pub(super) fn new(state: Arc<Reader>) -> PublicPasswords {
        PublicPasswords {
            state,
            verdicts: Mutex::default(),
        }
    }

    /// The administrators who still have a password that was found to be publicly known.
    pub(crate) fn administrators(&self) -> Vec<String> {
        let directory = self.state.access_directory();
        let verdicts = self.verdicts.lock();
        let public = verdicts
            .iter()
            .filter(|(name, verdict)| verdict.is_public && verdict.applies(name, &directory));
        public.map(|(name, _)| name.clone()).collect()
    }

    /// Checks each new administrator, and each new password of one. Never returns.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub async fn watch(&self) {
        let mut checked: Option<Arc<Directory>> = None;
        loop {
            let directory = self.state.access_directory();
            if !checked.is_some_and(|checked| Arc::ptr_eq(&checked, &directory)) {
                self.check(&directory).await;
            }
            checked = Some(directory);
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    async fn check(&self, directory: &Directory) {
        self.verdicts
            .lock()
            .retain(|name, verdict| verdict.applies(name, directory));

        for name in directory.users_with_role(ADMINISTRATOR_ROLE) {
            let is_checked = self.verdicts.lock().contains_key(name);
            let Some(user) = directory.user(name).filter(|_| !is_checked) else {
                continue;
            };
            let username = name.to_owned();
            let password = user.password.clone();
            let checking = engine::blocking::spawn_blocking(move || Verdict {
                is_public: password.is_publicly_known(&username),
                password,
            });
            match checking.await {
                Ok(verdict) => drop(self.verdicts.lock().insert(name.to_owned(), verdict)),
                Err(error) => {
                    tracing::warn!(%error, user = name, "failed to check an administrator's password")
                }
            }
        }
    }
}

impl Verdict {
    /// Whether the user is still an administrator, and still has the password that was checked.
    fn applies(&self, name: &str, directory: &Directory) -> bool {
        let user = directory.user(name);
        directory.is_administrator(name) && user.is_some_and(|user| user.password == self.password)
    }
}
