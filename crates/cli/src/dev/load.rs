//! `rnacos dev --load`. Only warnings are printed.

use crate::arguments::import::{ConflictPolicyArg, ImportCommand, MigrationOptions};
use crate::arguments::server::ConnectionArgs;
use crate::output::warn;
use crate::{Context, Exit, Failure, config, import};
use migration::source::PathKind;
use settings::{DataLocation, InitialData, Settings};

pub(super) async fn load(data: &InitialData, settings: &Settings) -> Result<(), Failure> {
    let InitialData {
        location,
        namespace,
        time_zone: timezone,
    } = data.clone();
    let how = MigrationOptions {
        dry_run: false,
        policy: Some(ConflictPolicyArg::Overwrite),
        is_automatic: true,
        ignore_base: true,
        same_as: None,
        without_users: false,
        server: ConnectionArgs::default(),
    };
    let command = match location {
        DataLocation::Nowhere => return Ok(()),
        DataLocation::Mysql(url) => ImportCommand::Mysql {
            database: url.expose().to_owned(),
            remote_user: None,
            remote_password: None,
            timezone,
            how,
        },
        DataLocation::Path(file) => match PathKind::detect(&file, &namespace) {
            Ok(PathKind::Directory) => {
                return config::load(Context::open(&how.server, settings)?, &file, &namespace).await;
            }
            Ok(PathKind::Zip) => ImportCommand::Zip {
                entries: Vec::new(),
                confirm_key: Vec::new(),
                file,
                namespace,
                decrypt: false,
                how,
            },
            Ok(PathKind::Dump) => ImportCommand::Sql {
                file,
                database: None,
                timezone,
                how,
            },
            Err(error) => return Err(Failure::Failed(error.to_string())),
        },
    };
    let report = import::run(command, settings).await?;
    let text = String::from_utf8_lossy(&report.text);
    if report.exit != Exit::Success {
        return Err(Failure::Failed(text.into_owned()));
    }
    // The line of a config has a remark if it is loaded with a problem, such as a reference that stays literal text.
    let configs = text.lines().filter_map(|line| line.strip_prefix("+ config "));
    configs.filter(|line| line.contains(": ")).for_each(warn);
    Ok(())
}
