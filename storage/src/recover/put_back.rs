//! `rnacos recover put-back`: returns a log and a state from `aside/` to their places.

use std::fmt;
use std::path::{Path, PathBuf};

use raft::Boot;

use super::{Recovery, report};
use crate::database::Survey;
use crate::dir::{self, Paths};
use crate::error::{OpenError, StorageError};
use crate::folder::Folder;
use crate::journal::Database;
use crate::mark::{Mark, MarkFile, Slots};
use crate::open::{self, Mode};
use crate::{StateLayout, membership};

/// The folders that can be put back, by their names in the data folder.
const KINDS: [&str; 2] = ["wal", "state"];

/// Result of [`put_back`].
#[derive(Clone, Debug)]
pub struct PutBack {
    /// Previous and new path of each folder that was moved.
    pub moves: Vec<(PathBuf, PathBuf)>,
    /// What the folder contains now.
    pub recovery: Recovery,
    /// Whether a leader must see this node catch up before it counts again.
    pub is_suspect: bool,
    /// Whether the log is from before this node was made anew, so that it has no vote in it.
    pub is_stranger: bool,
}

/// Puts back the newest log and the newest state among these names in `aside/`, or among all of them. What is in
/// their places goes to `aside/`. A member of a cluster is suspect afterwards, because it may have acknowledged more.
///
/// # Errors
/// The folder is in use or has no readable mark, or `aside/` has no such log or state, or a damaged one. Nothing is changed then.
pub fn put_back(dir: impl AsRef<Path>, wanted: &[String], layout: StateLayout) -> Result<PutBack, OpenError> {
    let folder = Folder::open(dir)?;
    let paths = folder.paths.clone();
    let chosen = choose(&paths, wanted)?;
    for (source, place) in &chosen {
        let database = if *place == paths.wal() {
            Database::Wal
        } else {
            Database::State
        };
        refuse_damaged(source, database, !wanted.is_empty())?;
    }
    let Slots::Read { mark, sequence, .. } = folder.slots else {
        return Err(OpenError::MarkLost { folder: paths.root });
    };
    MarkFile::open(&paths.mark(), mark, sequence, &folder.faults)?.write_both(Mark {
        suspicion: Some(Boot(mark.boot.0 + 1)),
        is_old_copy: false,
        ..mark
    })?;
    // A snapshot belongs to the present log.
    let mut present = dir::list(&paths.snapshots())?;
    present.extend(chosen.iter().map(|(_, place)| place.clone()));
    let mut moves = Vec::new();
    for path in present {
        moves.extend(dir::move_aside(&paths, &path)?.map(|moved| (path, moved)));
    }
    for (source, place) in chosen {
        let note = source.join(super::quarantine::LAST_ENTRY);
        if dir::exists(&note)? {
            dir::remove(&note)?;
        }
        dir::rename(&source, &place)?;
        moves.push((source, place));
    }
    dir::sync_folder(&paths.aside())?;
    dir::sync_folder(&paths.root)?;
    drop(folder);
    let memberships = membership::load(&paths.members())?.unwrap_or_default();
    let is_lone = membership::is_lone(&memberships, mark.node_id);
    let mode = if is_lone { Mode::AcceptLoss } else { Mode::Normal };
    let opened = open::open(Folder::open(&paths.root)?, super::options(layout), mode)?;
    let (node, newest) = (opened.identity, opened.recovered.configurations.last());
    let listed = newest.and_then(|(_, configuration)| configuration.members.get(&node.id));
    Ok(PutBack {
        is_stranger: listed.is_some_and(|member| member.incarnation != node.incarnation),
        moves,
        recovery: report(&opened, Some(mark.synced.id.index)),
        is_suspect: opened.recovered.suspicion.is_some(),
    })
}

/// Most of what lies aside is really damaged. A database that can at least be opened is taken if the operator has named it.
fn refuse_damaged(source: &Path, database: Database, is_named: bool) -> Result<(), OpenError> {
    let survey = Survey::with_ends(source, database)?;
    let (damage, hint) = match survey.damage.is_empty() {
        false => (survey.damage, "the database cannot be opened"),
        true if is_named => return Ok(()),
        true => (survey.verify()?, "specify it by name to restore it anyway"),
    };
    match damage.is_empty() {
        true => Ok(()),
        false => Err(OpenError::AsideDamaged {
            reason: damage.join("; "),
            hint,
        }),
    }
}

/// The folders in `aside/`, each with its place.
fn choose(paths: &Paths, wanted: &[String]) -> Result<Vec<(PathBuf, PathBuf)>, OpenError> {
    let lacks = |what: String| OpenError::NotAside {
        folder: paths.aside(),
        what,
    };
    let kind_of = |name: &str| {
        KINDS
            .into_iter()
            .find(|kind| name.split_once('-').is_some_and(|it| it.1 == *kind))
    };
    let names = names(paths)?;
    if let Some(unknown) = wanted
        .iter()
        .find(|name| !names.contains(name) || kind_of(name).is_none())
    {
        return Err(lacks(format!("log or state named {unknown}")));
    }
    let candidates = if wanted.is_empty() { &names } else { wanted };
    let newest = |kind| {
        let name = candidates
            .iter()
            .filter(|name| kind_of(name) == Some(kind))
            .max()?;
        Some((paths.aside().join(name), paths.root.join(kind)))
    };
    let chosen: Vec<_> = KINDS.into_iter().filter_map(newest).collect();
    if chosen.is_empty() {
        return Err(lacks("log or state".to_owned()));
    }
    Ok(chosen)
}

/// The names in `aside/`, oldest first.
pub(super) fn names(paths: &Paths) -> Result<Vec<String>, StorageError> {
    let listed = dir::list(&paths.aside())?;
    let names = listed.iter().filter_map(|path| path.file_name());
    let mut names: Vec<String> = names.map(|name| name.to_string_lossy().into_owned()).collect();
    names.sort_unstable();
    Ok(names)
}

impl fmt::Display for PutBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (from, to) in &self.moves {
            writeln!(f, "moved {} to {}", from.display(), to.display())?;
        }
        write!(f, "{}", self.recovery)?;
        if self.is_stranger {
            write!(
                f,
                "\nthis log belongs to an earlier incarnation of the node, so the node is not a voter in it; run \
                 `rnacos recover force-single` before you start the node"
            )?;
        } else if self.is_suspect {
            write!(
                f,
                "\nthis node counts toward a quorum again once it has caught up with a leader; if too few other \
                 members can vote to elect one, restore their quarantined data too, and run `rnacos recover \
                 accept-loss` on each of them"
            )?;
        }
        Ok(())
    }
}
