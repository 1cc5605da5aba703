//! The faults that are injected into a data directory, with their names and order.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use harness::config_generator::SeededRng;
use md5::{Digest as _, Md5};

use super::sample::{AUDIT_ROW_MARKER, OLD_VERSION_MARKER, SampleKind};
use crate::data_dir_image::{DataDirImage, FileContent, is_sst_file};
use crate::strace::Syscall;

/// Names of stray files: one left by NFS, and one left by a user.
const STRAY_FILE_NAMES: [&str; 2] = [".nfs0001", "notes.txt"];

/// System calls into which no errors are injected. Linux closes a file even if `close` reports an error, which strace
/// cannot simulate. In debug builds, the Rust standard library calls `fcntl` as a check before `close`.
const EXCLUDED_SYSCALLS: [&str; 2] = ["close", "fcntl"];

/// An OS error: its errno name and its message.
pub type Errno = (&'static str, &'static str);

/// The error for a file without read permission.
pub const EACCES: Errno = ("EACCES", "Permission denied");

/// The errors that are injected into each system call, one at a time.
pub const INJECTED_ERRORS: [Errno; 4] = [
    ("EIO", "Input/output error"),
    ("ENOSPC", "No space left on device"),
    ("EMFILE", "Too many open files"),
    EACCES,
];

/// A test case: one fault injected into one sample data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultCase {
    /// The kind of sample data directory.
    pub sample_kind: SampleKind,
    /// The fault to inject.
    pub fault: Fault,
}

/// A fault that is present at startup. Paths are relative to the data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// The content of this file is corrupt or missing. All other faults are transient.
    Damage(Corruption, PathBuf),
    /// The server has no permission to access this file or directory.
    Unreadable(PathBuf),
    /// An unexpected file that the server did not create.
    Stray(PathBuf),
    /// A system call fails.
    Failing(SyscallSite, Errno),
}

/// How a file is corrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Corruption {
    /// The file is deleted.
    Missing,
    /// The file is empty.
    Empty,
    /// The file is truncated.
    Truncated,
    /// One bit is flipped.
    Flipped,
    /// One bit is flipped in an old version in the config history.
    History,
    /// One bit is flipped in a row of the audit log.
    Audit,
}

/// Identifies a system call during startup.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SyscallSite {
    /// Name of the system call.
    pub call: String,
    /// The file or directory that the call accesses; `None` for any.
    pub path: Option<PathBuf>,
    /// The call's 1-based position among the matching calls of one thread. strace counts calls per thread.
    pub number: u32,
}

impl Fault {
    fn kind(&self) -> &'static str {
        match self {
            Self::Damage(Corruption::Missing, _) => "missing",
            Self::Damage(Corruption::Empty, _) => "empty",
            Self::Damage(Corruption::Truncated, _) => "cut",
            Self::Damage(Corruption::Flipped, _) => "flipped",
            Self::Damage(Corruption::History, _) => "history",
            Self::Damage(Corruption::Audit, _) => "audit",
            Self::Unreadable(_) => "unreadable",
            Self::Stray(_) => "stray",
            Self::Failing(_, (name, _)) => name,
        }
    }
}

impl fmt::Display for FaultCase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = |path: &Path| match path.to_string_lossy() {
            text if text.is_empty() => ".".to_owned(),
            text => text.into_owned(),
        };
        write!(f, "{}:{}:", self.sample_kind, self.fault.kind())?;
        match &self.fault {
            Fault::Damage(_, path) | Fault::Unreadable(path) | Fault::Stray(path) => {
                f.write_str(&shown(path))
            }
            Fault::Failing(SyscallSite { call, path, number }, _) => {
                let path = path.as_deref().map_or_else(|| "any".to_owned(), shown);
                write!(f, "{path}:{call}:{number}")
            }
        }
    }
}

impl Corruption {
    /// Corrupts the file `path` in the data directory image. The same seed and path always select the same
    /// relative offset in the file.
    pub fn apply(self, image: &mut DataDirImage, path: &Path, seed: u64) {
        let Some(mut content) = image.files.remove(path) else {
            return;
        };
        let mut rng = case_rng(&path.to_string_lossy(), seed);
        let anywhere = content.used.len() * rng.next_below(1 << 16) / (1 << 16);
        let flipped = match self {
            Self::Missing => return,
            Self::Empty | Self::Truncated => {
                let length = if self == Self::Truncated {
                    anywhere.max(1)
                } else {
                    0
                };
                content.used.truncate(length);
                content = FileContent::new(content.used);
                None
            }
            Self::Flipped => Some(anywhere),
            Self::History => middle_occurrence(OLD_VERSION_MARKER, &content).map(|(_, at)| at),
            Self::Audit => middle_occurrence(AUDIT_ROW_MARKER, &content).map(|(_, at)| at),
        };
        if let Some(byte) = flipped.and_then(|at| content.used.get_mut(at)) {
            *byte ^= 1 << rng.next_below(8);
        }
        image.files.insert(path.to_owned(), content);
    }
}

/// Returns the number of occurrences of `text` in the file, and the offset of the middle occurrence, which is in an SST
/// block with only one kind of row.
fn middle_occurrence(text: &str, content: &FileContent) -> Option<(usize, usize)> {
    let found: Vec<usize> = memchr::memmem::find_iter(&content.used, text).collect();
    found.get(found.len() / 2).map(|at| (found.len(), *at))
}

/// Returns all possible faults for the files and directories of a data directory image.
#[must_use]
pub fn file_faults(image: &DataDirImage) -> Vec<Fault> {
    let mut faults = Vec::new();
    for (path, content) in &image.files {
        let used = content.used.len();
        let possible = [
            (Corruption::Missing, true),
            (Corruption::Empty, content.length > 0),
            (Corruption::Truncated, used > 1),
            (Corruption::Flipped, used > 0),
        ];
        let possible = possible.into_iter().filter(|(_, is_possible)| *is_possible);
        faults.extend(possible.map(|(damage, _)| Fault::Damage(damage, path.clone())));
        faults.push(Fault::Unreadable(path.clone()));
    }
    for (damage, text) in [
        (Corruption::History, OLD_VERSION_MARKER),
        (Corruption::Audit, AUDIT_ROW_MARKER),
    ] {
        let tables = image
            .files
            .iter()
            .filter(|(path, _)| path.starts_with("state") && is_sst_file(path));
        let fullest = tables
            .filter_map(|(path, content)| Some((middle_occurrence(text, content)?, path)))
            .max();
        faults.extend(fullest.map(|(_, path)| Fault::Damage(damage, path.clone())));
    }
    for directory in &image.directories {
        faults.push(Fault::Unreadable(directory.clone()));
        faults.extend(STRAY_FILE_NAMES.map(|name| Fault::Stray(directory.join(name))));
    }
    faults
}

/// Returns one fault for each combination of an error and a call that accesses `dir`.
///
/// A temporary file has a different name on each start, so strace cannot filter its calls by path. Its syncs are
/// selected by their position among all syncs, and its rename by the new name. Its other calls are skipped.
#[must_use]
pub fn syscall_faults(calls: &[Syscall], dir: &Path) -> Vec<Fault> {
    let is_temporary = |path: &Path| {
        path.file_name()
            .is_some_and(|name| name.to_string_lossy().starts_with(".tmp"))
    };
    let mut counts: BTreeMap<(u32, &str, Option<PathBuf>), u32> = BTreeMap::new();
    let mut places = BTreeSet::new();
    for call in calls
        .iter()
        .filter(|call| !EXCLUDED_SYSCALLS.contains(&call.name.as_str()))
    {
        let mut place = |path: Option<PathBuf>| {
            let number = counts.entry((call.thread, &call.name, path.clone())).or_default();
            *number += 1;
            SyscallSite {
                call: call.name.clone(),
                path,
                number: *number,
            }
        };
        let words = call.arguments.split(['"', '<', '>']);
        let paths: Vec<&Path> = words
            .filter_map(|word| Path::new(word).strip_prefix(dir).ok())
            .collect();
        let among_all = place(None);
        let lasting = paths.iter().filter(|path| !is_temporary(path));
        let named: Vec<SyscallSite> = lasting.map(|path| place(Some(path.to_path_buf()))).collect();
        let is_sync = call.name.ends_with("sync") && !paths.is_empty();
        places.extend(named.into_iter().next().or(is_sync.then_some(among_all)));
    }
    let with_errors = |place: SyscallSite| INJECTED_ERRORS.map(|error| Fault::Failing(place.clone(), error));
    places.into_iter().flat_map(with_errors).collect()
}

/// Shuffles the cases with the seed, interleaving sample directories and fault types. Faults in frequently repeated
/// system calls tend to be ordered last, since they would otherwise dominate a short run.
#[must_use]
pub fn shuffle_and_interleave(cases: Vec<FaultCase>, seed: u64) -> Vec<FaultCase> {
    let lot = |case: &FaultCase| {
        let weight = match &case.fault {
            Fault::Failing(place, _) => u64::from(place.number),
            _ => 1,
        };
        (case_rng(&case.to_string(), seed).next_u64() >> 32) * weight
    };
    let mut drawn: Vec<(u64, FaultCase)> = cases.into_iter().map(|case| (lot(&case), case)).collect();
    drawn.sort_by_key(|(lot, _)| *lot);
    let mut turns: BTreeMap<(SampleKind, &str), usize> = BTreeMap::new();
    let mut ordered = Vec::new();
    for (_, case) in drawn {
        let turn = turns.entry((case.sample_kind, case.fault.kind())).or_default();
        *turn += 1;
        let in_turn = case_rng(&format!("{}{}", case.sample_kind, case.fault.kind()), seed).next_u64();
        ordered.push(((*turn, in_turn), case));
    }
    ordered.sort_by_key(|(position, _)| *position);
    ordered.into_iter().map(|(_, case)| case).collect()
}

/// Returns an RNG that depends only on the seed and this name, so that a case behaves the same when it runs alone.
fn case_rng(name: &str, seed: u64) -> SeededRng {
    let digest = Md5::digest(name.as_bytes());
    SeededRng::new(seed ^ digest.iter().fold(0, |sum, byte| (sum << 8) | u64::from(*byte)))
}

/// Returns true if `name` matches `pattern`, in which `*` matches any string.
#[must_use]
pub fn matches_glob(pattern: &str, name: &str) -> bool {
    let Some((first, later)) = pattern.split_once('*') else {
        return pattern == name;
    };
    name.strip_prefix(first).is_some_and(|rest| {
        (0..=rest.len())
            .filter_map(|from| rest.get(from..))
            .any(|end| matches_glob(later, end))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data_dir_image::tests::build_image;

    fn single_node_cases(faults: Vec<Fault>) -> Vec<FaultCase> {
        let sample_kind = SampleKind::Lone;
        faults
            .into_iter()
            .map(|fault| FaultCase { sample_kind, fault })
            .collect()
    }

    #[test]
    fn corruption_changes_only_target_file() {
        let table = format!("rows {OLD_VERSION_MARKER} {AUDIT_ROW_MARKER}");
        let sample = build_image(&[
            ("state/tables/1", table.as_bytes()),
            ("lock", b""),
            ("version", b"3"),
        ]);
        let mut damages = 0;
        for fault in file_faults(&sample) {
            let Fault::Damage(damage, path) = fault else {
                continue;
            };
            let mut damaged = sample.clone();
            damage.apply(&mut damaged, &path, 7);
            let changed = |name: &&PathBuf| sample.files.get(*name) != damaged.files.get(*name);
            assert_eq!(
                sample.files.keys().filter(changed).collect::<Vec<_>>(),
                [&path],
                "{damage:?}"
            );
            damages += 1;
        }
        assert_eq!(damages, 6 + 1 + 3);
    }

    #[test]
    fn syscall_numbering_matches_strace() {
        let trace = r#"
1 1.0 openat(AT_FDCWD</n>, "/n/db/mark", O_RDONLY) = 3</n/db/mark> <0.1>
1 1.0 openat(AT_FDCWD</n>, "/n/dbx", O_RDONLY) = 4</n/dbx> <0.1>
1 1.0 fsync(3</n/db/mark>) = 0 <0.1>
2 1.0 fsync(3</n/db/mark>) = 0 <0.1>
1 1.0 fsync(3</n/db/mark>) = 0 <0.1>
1 1.0 fsync(5</n/db/wal/.tmpAbc>) = 0 <0.1>
1 1.0 rename("/n/db/wal/.tmpAbc", "/n/db/wal/current") = 0 <0.1>
1 1.0 fsync(6</n/db>) = 0 <0.1>
1 1.0 close(3</n/db/mark>) = 0 <0.1>"#;
        let cases = single_node_cases(syscall_faults(&crate::strace::parse(trace), Path::new("/n/db")));
        let names = cases.iter().map(FaultCase::to_string);
        let places: Vec<String> = names
            .filter_map(|name| Some(name.strip_prefix("lone:EIO:")?.into()))
            .collect();
        let wanted = "any:fsync:3 .:fsync:1 mark:fsync:1 mark:fsync:2 mark:openat:1 wal/current:rename:1";
        assert_eq!(places.join(" "), wanted);
        assert_eq!(cases.len(), places.len() * INJECTED_ERRORS.len());
    }

    #[test]
    fn short_run_covers_all_fault_kinds_and_depends_on_seed() {
        let cases = single_node_cases(file_faults(&build_image(&[
            ("a/1", b"one"),
            ("a/2", b"two"),
            ("b/3", b"three"),
        ])));
        let ordered = shuffle_and_interleave(cases.clone(), 1);
        let kinds: BTreeSet<&str> = ordered[..6].iter().map(|case| case.fault.kind()).collect();
        assert_eq!((kinds.len(), ordered.len()), (6, cases.len()));
        assert_eq!(ordered, shuffle_and_interleave(cases.clone(), 1));
        assert_ne!(ordered, shuffle_and_interleave(cases, 2));
    }

    #[test]
    fn cases_are_selected_by_name_or_wildcard() {
        assert!(matches_glob("lone:cut:tables/1", "lone:cut:tables/1"));
        assert!(!matches_glob("lone:cut:tables/1", "lone:cut:tables/12"));
        assert!(matches_glob("*:cut:*/12", "lone:cut:tables/12"));
        assert!(!matches_glob("*:empty:*", "lone:cut:tables/12"));
    }
}
