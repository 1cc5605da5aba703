//! Checks that the data directory outlasts its container.

use std::path::Path;

/// Why the data would be lost.
pub(super) enum VolumeProblem {
    /// No volume is mounted. Contains the message.
    Missing(String),
    /// The volume ends with its pod or machine. Contains the message.
    Temporary(String),
}

/// One line of `/proc/self/mountinfo`.
struct Mount<'a> {
    /// The mounted directory, within its file system.
    root: &'a str,
    point: String,
    file_system: &'a str,
}

fn parse_mount(line: &str) -> Option<Mount<'_>> {
    let mut fields = line.split(' ');
    Some(Mount {
        root: fields.nth(3)?,
        point: fields.next()?.replace("\\040", " "),
        file_system: fields
            .skip_while(|field| *field != "-")
            .nth(1)
            .unwrap_or_default(),
    })
}

pub(super) fn find_problem(dir: &Path, mountinfo: &str) -> Option<VolumeProblem> {
    let dir = std::path::absolute(dir).ok()?;
    let target = dir
        .parent()
        .filter(|_| dir.ends_with("data/rnacos"))
        .unwrap_or(&dir)
        .display();
    let opt_out = "or set RNACOS_REQUIRE_VOLUME=false if the data is disposable";
    let mounts = mountinfo
        .lines()
        .filter_map(parse_mount)
        .filter(|mount| mount.point != "/" && dir.starts_with(&mount.point));
    let Some(mount) = mounts.max_by_key(|mount| mount.point.len()) else {
        return Some(VolumeProblem::Missing(format!(
            "all changes would be lost when this container is recreated: mount a volume at {target}, {opt_out}"
        )));
    };
    let kind = match mount.file_system {
        _ if mount.root.contains("kubernetes.io~empty-dir") => "emptyDir",
        "tmpfs" | "ramfs" => mount.file_system,
        _ => return None,
    };
    Some(VolumeProblem::Temporary(format!(
        "the data of this node would be lost with its temporary volume ({kind}): mount a \
         persistent volume at {target}, {opt_out}"
    )))
}
