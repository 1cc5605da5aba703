//! What differs between operating systems, beside the calls in [`storage::platform`]: signals, limits and figures of the
//! process, socket options, and the names and modes of files. What a system lacks is left out, not imitated.
//!
//! `unix` and `windows` offer the same items, and so do `linux` and `not_linux`. The first of each pair documents them.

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

/// Whether nodes on this system may form a cluster. Crashes and power cuts were tested only on Linux.
pub const IS_FOR_PRODUCTION: bool = cfg!(target_os = "linux");

/// Whether the usual file system takes names that differ only in case for the same name.
pub const IGNORES_CASE: bool = cfg!(any(windows, target_os = "macos"));

/// What a service manager is told about the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceState {
    /// It answers requests.
    Ready,
    /// It still runs.
    Alive,
    /// It has begun to stop.
    Stopping,
}

/// Whether this system can give a file or folder this name. The name is a single part of a path.
pub fn can_name_file(name: &str) -> bool {
    !name.contains(['/', '\0']) && (cfg!(not(windows)) || suits_windows(name))
}

/// The rules of Microsoft's page "Naming Files, Paths, and Namespaces". With `:`, a name would mean a drive or a hidden stream
/// of another file. `CON` and `nul.txt` are devices. Dots and spaces at the end are dropped.
fn suits_windows(name: &str) -> bool {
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
    fn windows_has_no_files_with_the_names_of_devices_or_streams() {
        let refused = "CON|con.yaml|Nul .txt|aux.tar.gz|COM1|lpt9.x|COM²|a:b|C:|..\\a|a*|a.|a |a\n";
        for name in refused.split('|') {
            assert!(!suits_windows(name), "{name}");
        }
        for name in "app.yaml|CONFIG|console.yaml|a.con|com.example.App|COM10|配置 1".split('|') {
            assert!(suits_windows(name), "{name}");
        }
    }
}
