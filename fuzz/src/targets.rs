//! The fuzz targets. Each module documents its invariants, and provides `check` and `seeds` functions.

pub mod ai_registry;
pub mod audit_target;
pub mod backup_file;
pub mod cluster_frame;
pub mod command;
pub mod data_folder;
pub mod dns_message;
pub mod grpc_payload;
pub mod json_weight;
pub mod log_codec;
pub mod mark;
pub mod names;
pub mod naming_frame;
pub mod promotion;
pub mod raft_steps;
pub mod scanner;
pub mod secrets;
pub mod settings;
pub mod skill_file;
pub mod snapshot_stream;
pub mod sql_dump;
pub mod transfer_file;
pub mod wal_recovery;

/// Creates a temporary directory, in memory if possible, since the targets do not test the disk itself.
fn temp_dir() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .expect("a folder for scratch files")
}

/// A fuzz target.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// Name of the target, its module, its binary and its corpus directory.
    pub name: &'static str,
    /// Checks the target's invariants on one input, and panics if one is violated.
    pub check: fn(&[u8]),
    /// Named seed inputs that reach the important code paths.
    pub seeds: fn() -> Vec<(String, Vec<u8>)>,
    /// Number of mutated inputs that `cargo test` runs, chosen so that the test takes one or two seconds in a debug
    /// build.
    pub rounds: u64,
}

macro_rules! targets {
    ($($name:ident $rounds:literal,)*) => {
        /// All fuzz targets.
        pub const TARGETS: &[Target] = &[$(Target {
            name: stringify!($name),
            check: $name::check,
            seeds: $name::seeds,
            rounds: $rounds,
        }),*];

        #[cfg(test)]
        mod replay {
            $(#[test]
            fn $name() {
                let name = stringify!($name);
                let target = super::TARGETS.iter().find(|target| target.name == name);
                crate::replay::run(target.expect("a target"));
            })*
        }
    };
}

targets! {
    ai_registry 4_000,
    audit_target 1_000,
    backup_file 2_000,
    cluster_frame 4_000,
    command 6_000,
    data_folder 500,
    dns_message 2_000,
    grpc_payload 2_000,
    json_weight 6_000,
    log_codec 6_000,
    mark 6_000,
    names 6_000,
    naming_frame 20_000,
    promotion 4_000,
    raft_steps 4_000,
    scanner 4_000,
    secrets 4_000,
    settings 500,
    skill_file 1_000,
    snapshot_stream 4_000,
    sql_dump 1_000,
    transfer_file 2_000,
    wal_recovery 150,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The corpus must stay small enough to review.
    #[test]
    fn corpus_is_small_and_contains_every_seed() {
        let mut bytes = 0;
        let mut files = 0;
        for target in TARGETS {
            let kept = crate::replay::read_corpus(target.name).expect("a corpus");
            files += kept.len();
            bytes += kept.iter().map(|(_, data)| data.len()).sum::<usize>();
            for (name, data) in (target.seeds)() {
                let found = kept.iter().find(|(kept, _)| *kept == name);
                let is_same = found.is_some_and(|(_, kept)| *kept == data);
                assert!(
                    is_same,
                    "{}/{name} is old: cargo run --bin seeds writes it anew",
                    target.name
                );
            }
        }
        assert!(files <= 25 * TARGETS.len(), "{files} files");
        assert!(bytes <= 1 << 20, "{bytes} bytes");
    }
}
