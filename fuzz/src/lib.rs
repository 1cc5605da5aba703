//! Fuzz targets of rnacos. Each checks a set of guarantees for any input bytes.
//!
//! The guarantees are stronger than "does not panic": decoded data must encode to the same bytes, a flipped bit must
//! be detected, a recovered log must be a prefix of the written one. Each module in [`targets`] begins with a list of
//! its guarantees. There are three ways to run the same `check`:
//!
//! * `cargo test` runs the stored inputs in `corpus/` and a few thousand mutations of them, generated from a seed
//!   ([`replay`]). This is done for every change;
//! * `cargo fuzz run TARGET` (libFuzzer, `--cfg fuzzing`) searches for new inputs;
//! * `cargo run --bin TARGET FILE...` runs the given files, for example in a debugger.
//!
//! The result depends only on the input. No clock, environment variable or random number is used.

pub mod alloc;
pub mod damage;
pub mod input;
pub mod messages;
pub mod mutate;
pub mod replay;
pub mod targets;

/// Counts allocations, so that a target can check how much memory an input needs.
#[global_allocator]
static ALLOCATOR: alloc::CountingAllocator = alloc::CountingAllocator;

/// Defines the entry point of a fuzz target: for libFuzzer with `--cfg fuzzing`, otherwise a program that runs
/// files.
#[macro_export]
macro_rules! target {
    ($name:ident) => {
        #[cfg(fuzzing)]
        libfuzzer_sys::fuzz_target!(|data: &[u8]| rnacos_fuzz::targets::$name::check(data));

        #[cfg(not(fuzzing))]
        fn main() -> std::io::Result<()> {
            rnacos_fuzz::replay::run_files(rnacos_fuzz::targets::$name::check)
        }
    };
}
