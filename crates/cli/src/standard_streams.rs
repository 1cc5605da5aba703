//! `-` as a file name, for the commands whose formats need a seekable file. They get a private temporary one.

use std::fs::File;
use std::io::{self, IsTerminal, Write as _};
use std::path::{Path, PathBuf};

use crate::arguments::Command;
use crate::arguments::backup::BackupFileCommand;
use crate::arguments::import::{ExportCommand, ImportCommand};
use crate::{CommandResult, Failure};
use engine::terminal::print_error;

const DASH: &str = "-";

/// The argument that names the file of a command.
enum FileArgument<'a> {
    Path(&'a mut PathBuf),
    PathOrAddress(&'a mut String),
}

/// The file argument of a command, if it is `-`.
fn dash_argument(command: &mut Command) -> Option<FileArgument<'_>> {
    use BackupFileCommand::{Cat, Ls, Verify};
    let argument = match command {
        Command::Restore(it) => FileArgument::Path(&mut it.file),
        Command::Backup(it) => {
            let (Verify { file, .. } | Ls { file, .. } | Cat { file, .. }) = it.query.as_mut()?;
            FileArgument::Path(file)
        }
        Command::Import(it) => match &mut **it {
            ImportCommand::Zip { file, .. } | ImportCommand::Sql { file, .. } => FileArgument::Path(file),
            ImportCommand::RNacos { remote, .. } => FileArgument::PathOrAddress(&mut remote.at),
            _ => return None,
        },
        Command::Export(it) => match &mut **it {
            ExportCommand::Zip { file, .. } => FileArgument::Path(file),
            ExportCommand::RNacos { remote, .. } => FileArgument::PathOrAddress(&mut remote.at),
            ExportCommand::Nacos { .. } => return None,
        },
        _ => return None,
    };
    Some(argument).filter(|it| match it {
        FileArgument::Path(path) => path.as_os_str() == DASH,
        FileArgument::PathOrAddress(text) => *text == DASH,
    })
}

/// The name of a source in the history and the sync base. That of the temporary file would differ in each run.
pub(crate) fn source_name(path: &Path) -> String {
    if path.ends_with("standard-input") {
        "standard input".to_owned()
    } else {
        path.display().to_string()
    }
}

/// Whether a command writes a file to standard output.
pub(crate) fn writes_data(command: &mut Command) -> bool {
    match command {
        Command::Backup(it) => it.file.as_deref() == Some(Path::new(DASH)),
        Command::Export(_) => dash_argument(command).is_some(),
        _ => false,
    }
}

/// Checks the destination of binary data. A terminal changes line endings, and adds the messages of standard error.
pub(crate) fn check_not_terminal(out: &impl IsTerminal, name: &str) -> Result<(), Failure> {
    if out.is_terminal() {
        return Err(Failure::Failed(format!(
            "{name} is a terminal, which would corrupt the data; redirect it to a file. Run `docker exec`, `kubectl \
             exec` and `ssh` without -t, and `docker compose exec` with -T"
        )));
    }
    Ok(())
}

/// Checks the name to which a finished file is renamed. That would replace a pipe or `/dev/stdout`, not write to it.
pub(crate) fn check_replaceable(file: &Path) -> Result<(), Failure> {
    let is_special = file.exists() && !file.is_file();
    if is_special || file.parent() == Some(Path::new("/dev")) {
        return Err(Failure::Failed(format!(
            "{} is not a regular file; to write to standard output, use `-`",
            file.display()
        )));
    }
    Ok(())
}

/// Executes a command. If it writes a file to standard output, its report goes to standard error.
pub(crate) fn run(mut command: Command, execute: impl FnOnce(Command) -> CommandResult) -> CommandResult {
    let resolves_secrets = match &command {
        Command::Export(it) => {
            let (ExportCommand::Zip { secrets, .. }
            | ExportCommand::RNacos { secrets, .. }
            | ExportCommand::Nacos { secrets, .. }) = &**it;
            secrets.resolve_secrets
        }
        _ => false,
    };
    let is_output = writes_data(&mut command);
    if is_output {
        check_not_terminal(&io::stdout(), "standard output")?;
    }
    let Some(argument) = dash_argument(&mut command) else {
        return execute(command);
    };
    if resolves_secrets {
        return Err(Failure::Failed(
            "--resolve-secrets requires a regular file".to_owned(),
        ));
    }
    if !is_output && io::stdin().is_terminal() {
        return Err(Failure::Failed(
            "standard input is a terminal; redirect a file to it".to_owned(),
        ));
    }
    let stream = if is_output {
        "standard output"
    } else {
        "standard input"
    };
    let failure = |error: io::Error| Failure::Failed(format!("failed to buffer {stream} in TMPDIR: {error}"));
    let directory = tempfile::tempdir().map_err(failure)?;
    engine::platform::make_private(directory.path()).map_err(failure)?;
    let path = directory.path().join(stream.replace(' ', "-"));
    let name = path.display().to_string();
    match argument {
        FileArgument::Path(it) => it.clone_from(&path),
        FileArgument::PathOrAddress(it) => it.clone_from(&name),
    }
    if !is_output {
        File::create(&path)
            .and_then(|mut file| io::copy(&mut io::stdin(), &mut file))
            .map_err(failure)?;
    }
    let mut output = execute(command).map_err(|error| match error {
        Failure::Unknown(_) => error,
        _ => Failure::Failed(error.to_string().replace(&name, stream)),
    })?;
    if is_output {
        // A dry run writes no file.
        if path.exists() {
            let copied = File::open(&path).and_then(|mut file| io::copy(&mut file, &mut io::stdout()));
            copied
                .and_then(|_| io::stdout().flush())
                .map_err(|error| Failure::Failed(format!("failed to write output: {error}")))?;
        }
        print_error(
            String::from_utf8_lossy(&output.take_text())
                .replace(&name, stream)
                .trim_end(),
        );
    }
    Ok(output)
}
