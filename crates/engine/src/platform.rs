//! Platform-specific code, apart from the calls in [`storage::platform`]: signals, process limits and statistics,
//! socket options, and file names and modes. Features that an OS does not have are omitted, not emulated.
//!
//! `unix` and `windows` export the same items, and so do `linux` and `not_linux`. The first of each pair documents
//! them.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(not(target_os = "linux"))]
mod not_linux;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(target_os = "linux")]
pub use self::linux::*;
#[cfg(not(target_os = "linux"))]
pub use self::not_linux::*;
#[cfg(unix)]
pub use self::unix::*;
#[cfg(windows)]
pub use self::windows::*;

/// Whether nodes on this OS may form a cluster. Crashes and power failures were tested only on Linux.
pub const IS_PRODUCTION_PLATFORM: bool = cfg!(target_os = "linux");

/// Whether the default file system is case-insensitive.
pub const IS_FILE_SYSTEM_CASE_INSENSITIVE: bool = cfg!(any(windows, target_os = "macos"));

/// Server state reported to a service manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceState {
    /// The server is serving requests.
    Ready,
    /// The server is still running.
    Alive,
    /// The server has begun to shut down.
    Stopping,
}

/// Whether this is a valid file or directory name on this OS. The name is a single path component.
pub fn is_valid_file_name(name: &str) -> bool {
    !name.contains(['/', '\0']) && (cfg!(not(windows)) || is_valid_on_windows(name))
}

/// Implements the rules of Microsoft's page "Naming Files, Paths, and Namespaces". A name with `:` would refer to a
/// drive or an alternate data stream of another file. `CON` and `nul.txt` are devices. Trailing dots and spaces are
/// dropped.
fn is_valid_on_windows(name: &str) -> bool {
    let is_reserved = |character| character < ' ' || r#"<>:"\|?*"#.contains(character);
    let stem = name.split('.').next().unwrap_or_default();
    let stem = stem.trim_end_matches(' ').to_ascii_uppercase();
    let is_device = match stem.strip_prefix("COM").or(stem.strip_prefix("LPT")) {
        Some(number) => number.chars().count() == 1 && "0123456789¹²³".contains(number),
        None => ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"].contains(&stem.as_str()),
    };
    !is_device && !name.contains(is_reserved) && !name.ends_with(['.', ' '])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_rejects_device_and_stream_names() {
        let rejected = "CON|con.yaml|Nul .txt|aux.tar.gz|COM1|lpt9.x|COM²|a:b|C:|..\\a|a*|a.|a |a\n";
        for name in rejected.split('|') {
            assert!(!is_valid_on_windows(name), "{name}");
        }
        for name in "app.yaml|CONFIG|console.yaml|a.con|com.example.App|COM10|配置 1".split('|') {
            assert!(is_valid_on_windows(name), "{name}");
        }
    }
}
