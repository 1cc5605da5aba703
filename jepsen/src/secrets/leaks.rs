//! Searches the files of a node for plaintext secret values.

use std::fs;
use std::path::Path;

use memchr::memmem;

use super::{REFERENCE_PREFIX, VALUE_MARKER};
use crate::data_dir_image::{ignore_not_found, list_recursively};
use crate::node::NodeSpec;

/// Checks the data directory and the working directory of a node. The latter has its log and the output of commands.
///
/// Also fails if no file contains a secret reference, because the search then cannot see the stored content.
pub(crate) fn check_node(spec: &NodeSpec) -> anyhow::Result<()> {
    let mut has_reference = search(&spec.directory)?;
    if !spec.data.starts_with(&spec.directory) {
        has_reference |= search(&spec.data)?;
    }
    anyhow::ensure!(
        has_reference,
        "no file of node {} contains a reference to a secret, so a search for values proves nothing",
        spec.id
    );
    Ok(())
}

/// Fails if a file below the directory contains a secret value. Returns whether a file contains a secret reference.
fn search(directory: &Path) -> anyhow::Result<bool> {
    let mut has_reference = false;
    for (path, metadata) in list_recursively(directory)? {
        if !metadata.is_file() {
            continue;
        }
        let path = directory.join(path);
        let bytes = ignore_not_found(fs::read(&path))?.unwrap_or_default();
        if let Some(offset) = memmem::find(&bytes, VALUE_MARKER.as_bytes()) {
            anyhow::bail!(
                "{} contains the value of a secret at byte {offset}",
                path.display()
            );
        }
        has_reference = has_reference || memmem::find(&bytes, REFERENCE_PREFIX.as_bytes()).is_some();
    }
    Ok(has_reference)
}

#[cfg(test)]
mod tests {
    use harness::child_process::ScratchDir;

    use super::*;

    #[test]
    fn node_must_have_a_reference_and_no_value() {
        let scratch = ScratchDir::new(None, "jepsen-leaks").unwrap();
        let mut spec = NodeSpec::standalone("/bin/true".into(), 1, 20000, scratch.path().join("n1")).unwrap();
        spec.data = scratch.path().join("disk");
        fs::create_dir_all(spec.data.join("log")).unwrap();
        let error = || check_node(&spec).unwrap_err().to_string();
        assert!(error().contains("proves nothing"));

        fs::write(spec.data.join("log/1"), "\0${rnacos.secret.db}\0").unwrap();
        check_node(&spec).unwrap();
        for file in [spec.data.join("log/2"), spec.directory.join("output.log")] {
            fs::write(&file, format!("\0{VALUE_MARKER}7\0")).unwrap();
            assert!(error().starts_with(&format!("{} contains the value", file.display())));
            fs::remove_file(file).unwrap();
        }
    }
}
