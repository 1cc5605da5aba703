//! Runs fuzz targets without libFuzzer, on the corpus, on mutated corpus inputs, or on individual files.

use std::cell::RefCell;
use std::fmt::Write as _;
use std::fs;
use std::io;
use std::panic::{self, AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::sync::Once;

use crate::mutate::{SplitMix64, mutate};
use crate::targets::Target;

/// Directory with the stored inputs of a fuzz target.
pub fn corpus_directory(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(name)
}

/// Reads the stored inputs of a fuzz target with their names, ordered by name.
///
/// # Errors
/// The directory or one of its files cannot be read.
pub fn read_corpus(name: &str) -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut inputs = Vec::new();
    for entry in fs::read_dir(corpus_directory(name))? {
        let path = entry?.path();
        let file = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        inputs.push((file, fs::read(&path)?));
    }
    inputs.sort();
    Ok(inputs)
}

/// Runs a fuzz target on its corpus, then on mutated inputs. `FUZZ_ROUNDS` sets the number of mutations (default: the
/// target's `rounds`) and `FUZZ_SEED` the seed (default: 1). The same values give the same inputs on every machine.
///
/// # Panics
/// Panics if an invariant is violated, after printing the input.
pub fn run(target: &Target) {
    let inputs = read_corpus(target.name).expect("the corpus can be read");
    assert!(!inputs.is_empty(), "{} has no corpus", target.name);
    for (name, data) in &inputs {
        check_and_report_panic(target, &format!("corpus/{}/{name}", target.name), data);
    }
    let seed = number_from_env("FUZZ_SEED").unwrap_or(1);
    let rounds = number_from_env("FUZZ_ROUNDS").unwrap_or(target.rounds);
    for round in 0..rounds {
        let mut rng = SplitMix64::new(seed.wrapping_mul(1 << 32).wrapping_add(round));
        let (_, first) = &inputs[rng.next_below(inputs.len())];
        let (_, other) = &inputs[rng.next_below(inputs.len())];
        let data = mutate(&mut rng, first, other);
        check_and_report_panic(target, &format!("FUZZ_SEED={seed} round {round}"), &data);
    }
}

/// Runs a fuzz target on the input files given on the command line.
///
/// # Errors
/// A file cannot be read.
pub fn run_files(check: fn(&[u8])) -> io::Result<()> {
    for path in std::env::args_os().skip(1) {
        check(&fs::read(path)?);
    }
    Ok(())
}

fn check_and_report_panic(target: &Target, origin: &str, data: &[u8]) {
    install_panic_hook();
    CURRENT_INPUT.with_borrow_mut(|running| *running = describe_input(target, origin, data));
    let outcome = catch_unwind(AssertUnwindSafe(|| (target.check)(data)));
    let description = CURRENT_INPUT.take();
    if let Err(panic) = outcome {
        eprintln!("{description}");
        resume_unwind(panic);
    }
}

thread_local! {
    /// The input that this thread is checking; empty between two inputs.
    static CURRENT_INPUT: RefCell<String> = const { RefCell::new(String::new()) };
}

fn describe_input(target: &Target, origin: &str, data: &[u8]) -> String {
    let mut text = format!(
        "{} breaks its promise on {origin}; as `xxd -r -p` reads it:\n",
        target.name
    );
    for byte in data {
        let _ = write!(text, "{byte:02x}");
    }
    text
}

/// Installs a panic hook that prints the input, since a nested panic aborts the process without unwinding.
fn install_panic_hook() {
    static INSTALL_PANIC_HOOK: Once = Once::new();
    INSTALL_PANIC_HOOK.call_once(|| {
        let usual = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            usual(info);
            let is_final = info
                .location()
                .is_some_and(|place| place.file().ends_with("core/src/panicking.rs"));
            if is_final {
                CURRENT_INPUT.with_borrow(|running| eprintln!("{running}"));
            }
        }));
    });
}

fn number_from_env(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}
