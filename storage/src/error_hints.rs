//! Describes the causes of failed writes for operators, and suggests a remedy for each.

use std::error::Error;
use std::fmt;
use std::io::{self, ErrorKind};

use crate::platform::{self, FileLimit};

/// An error from fjall, the embedded database. fjall's own message is just the debug output of its types.
#[derive(Debug)]
pub struct DatabaseError(fjall::Error);

impl DatabaseError {
    /// The underlying OS error.
    pub(crate) fn cause(&self) -> Option<&io::Error> {
        let mut cause: Option<&(dyn Error + 'static)> = Some(&self.0);
        while let Some(error) = cause {
            if let Some(error) = error.downcast_ref() {
                return Some(error);
            }
            cause = error.source();
        }
        None
    }

    /// The suggested remedy for the operator.
    pub(crate) fn remedy(&self) -> String {
        match self.cause() {
            Some(cause) => os_error_remedy(cause),
            None if self.is_out_of_file_descriptors() => REMEDY_RAISE_OPEN_FILE_LIMIT.to_owned(),
            None => "run `rnacos recover inspect` while the node is stopped, and check the disk".to_owned(),
        }
    }

    pub(crate) fn is_poisoned(&self) -> bool {
        matches!(self.0, fjall::Error::Poisoned)
    }

    /// After a failure in a background thread, fjall does not report the cause. If the process is out of file
    /// descriptors, that is assumed to be the cause.
    fn is_out_of_file_descriptors(&self) -> bool {
        self.is_poisoned() && platform::is_open_file_limit_reached()
    }
}

impl From<fjall::Error> for DatabaseError {
    fn from(error: fjall::Error) -> DatabaseError {
        DatabaseError(error)
    }
}

impl fmt::Display for DatabaseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.cause(), &self.0) {
            (Some(cause), _) => cause.fmt(f),
            (None, fjall::Error::Poisoned) if self.is_out_of_file_descriptors() => {
                f.write_str("too many open files")
            }
            (None, fjall::Error::Poisoned) => f.write_str("an earlier database write failed"),
            (None, fjall::Error::Storage(lsm_tree::Error::ChecksumMismatch { .. })) => {
                f.write_str("checksum mismatch in a table block")
            }
            (None, error) => write!(f, "failed to decode a database file ({error:?})"),
        }
    }
}

impl Error for DatabaseError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.cause().map(|cause| cause as _)
    }
}

/// The suggested remedy for an OS error.
pub(crate) fn os_error_remedy(error: &io::Error) -> String {
    if error.raw_os_error().is_none() {
        return REMEDY_CHECK_DISK.to_owned();
    }
    let remedy = match (platform::exhausted_file_limit(error), error.kind()) {
        (Some(FileLimit::Process), _) => REMEDY_RAISE_OPEN_FILE_LIMIT,
        (Some(FileLimit::System), _) => "raise the system-wide open file limit (fs.file-max)",
        (None, ErrorKind::QuotaExceeded) => "raise the disk quota of the user that runs the server",
        (None, ErrorKind::StorageFull) => "free up space on the volume",
        (None, ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) => return ownership_remedy(),
        (None, ErrorKind::NotADirectory | ErrorKind::AlreadyExists) => {
            "check that the directory exists or can be created, and that no file has the same name"
        }
        // A thread that cannot be started is reported as `EAGAIN`.
        (None, ErrorKind::OutOfMemory | ErrorKind::WouldBlock) => {
            "give the process more memory, or raise its thread limit (TasksMax= for systemd)"
        }
        _ => REMEDY_CHECK_DISK,
    };
    remedy.to_owned()
}

/// Names the user by its ID, because the operator of a container must run the command on the host.
fn ownership_remedy() -> String {
    let user = platform::user_id().map_or_else(|| "USER".to_owned(), |id| id.to_string());
    format!(
        "check that all files in the data directory are owned by the user that runs the server (`chown -R {user} \
         DIRECTORY`), and that the volume is not read-only"
    )
}

const REMEDY_CHECK_DISK: &str = "check the disk";
const REMEDY_RAISE_OPEN_FILE_LIMIT: &str =
    "raise the open file limit (LimitNOFILE= for systemd, `ulimit -n` in a shell)";

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;
    use crate::StorageError;

    #[test]
    fn ownership_remedy_names_the_user_id() {
        let remedy = os_error_remedy(&Errno::ACCESS.into());
        let command = format!("chown -R {} ", rustix::process::geteuid().as_raw());
        assert!(remedy.contains(&command), "{remedy}");
    }

    #[test]
    fn each_cause_has_remedy_and_no_debug_output() {
        for (errno, step) in [
            (Errno::MFILE, "LimitNOFILE"),
            (Errno::NFILE, "fs.file-max"),
            (Errno::DQUOT, "quota"),
            (Errno::NOSPC, "free up space"),
            (Errno::ACCESS, "chown"),
            (Errno::PERM, "chown"),
            (Errno::ROFS, "chown"),
            (Errno::NOTDIR, "no file has the same name"),
            (Errno::EXIST, "no file has the same name"),
            (Errno::NOMEM, "more memory"),
            (Errno::AGAIN, "more memory"),
            (Errno::IO, "check the disk"),
        ] {
            let failed = || io::Error::from(errno);
            let texts = [
                StorageError::Wal {
                    folder: "wal".into(),
                    source: fjall::Error::Io(failed()).into(),
                },
                StorageError::State {
                    folder: "state".into(),
                    source: fjall::Error::Storage(failed().into()).into(),
                },
                StorageError::file("cannot write", "mark", failed()),
            ]
            .map(|error| error.to_string());
            for text in texts {
                assert!(text.contains(step), "{text}");
                assert!(text.contains(&failed().to_string()), "{text}");
                assert!(!text.contains("Error"), "{text}");
                assert_eq!(text.contains("check the disk"), errno == Errno::IO, "{text}");
            }
        }
    }
}
