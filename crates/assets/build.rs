//! Compresses `console/bundle`, and puts one hash of all its files into their names, so that browsers can cache them.

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;

use flate2::write::GzEncoder;
use flate2::{Compression, Crc};

const BUNDLE: &str = "../../console/bundle";
/// Stands for the hash in file names and imports; see `console/vite.config.ts`.
const PLACEHOLDER: &str = "BUNDLEHASH";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={BUNDLE}");
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(BUNDLE)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') {
            files.insert(name, fs::read_to_string(entry.path())?);
        }
    }
    let mut crc = Crc::new();
    files.values().for_each(|content| crc.update(content.as_bytes()));
    let hash = format!("{:08x}", crc.sum());
    println!("cargo::rustc-env=CONSOLE_HASH={hash}");

    let output = PathBuf::from(std::env::var("OUT_DIR")?);
    let mut list = String::new();
    for (name, content) in files {
        let compressed = output.join(format!("{name}.gz"));
        let mut encoder = GzEncoder::new(File::create(&compressed)?, Compression::best());
        encoder.write_all(content.replace(PLACEHOLDER, &hash).as_bytes())?;
        encoder.finish()?;
        let directory = if name == "index.html" { "" } else { "assets/" };
        let path = format!("{directory}{}", name.replace(PLACEHOLDER, &hash));
        list += &format!("({path:?}, include_bytes!({compressed:?})),\n");
    }
    Ok(fs::write(output.join("files.rs"), format!("[{list}]"))?)
}
