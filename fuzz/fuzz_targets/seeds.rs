//! Writes the seed inputs into `corpus/`. Other existing files (findings, and inputs kept by the fuzzer) are preserved.

use std::fs;
use std::io;

use rnacos_fuzz::replay::corpus_directory;
use rnacos_fuzz::targets::TARGETS;

fn main() -> io::Result<()> {
    for target in TARGETS {
        let dir = corpus_directory(target.name);
        fs::create_dir_all(&dir)?;
        for (name, data) in (target.seeds)() {
            fs::write(dir.join(name), data)?;
        }
    }
    Ok(())
}
