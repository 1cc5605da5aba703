//! Jobs that depend on the wall clock: scheduled releases, retention, and the rotation of backups.

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use serde_json::json;

use super::http::{NEW_CONTENT, OLD_CONTENT};
use super::runner::AVAILABILITY_TIMEOUT;
use super::testbed::{InitialData, Testbed};
use crate::api::{GROUP, Outcome, Reply, md5_hex};
use crate::session::{Session, retry};

/// Configs with a scheduled release: one is due during the fault, the other after the test.
const DUE_RELEASE_DATA_ID: (&str, Duration) = ("release-soon", Duration::from_secs(8));
const FUTURE_RELEASE_DATA_ID: (&str, Duration) = ("release-tonight", Duration::from_secs(12 * 3_600));

/// A config whose history and audit rows must be retained.
const AUDITED_CONFIG: &str = "audited";
const AUDITED_VERSION_COUNT: usize = 3;

#[derive(Debug)]
pub(super) struct ScheduledJobs {
    foreign_backups: Vec<OsString>,
}

impl ScheduledJobs {
    pub(super) async fn prepare(
        template: &InitialData,
        bed: &Testbed,
        admin: &Session,
    ) -> anyhow::Result<ScheduledJobs> {
        let schedules = ScheduledJobs {
            foreign_backups: list_backups(&template.foreign_backups)?,
        };
        retry(AVAILABILITY_TIMEOUT, || schedules.verify_backups(bed)).await?;
        for version in 0..AUDITED_VERSION_COUNT {
            anyhow::ensure!(
                admin
                    .write(AUDITED_CONFIG, Some(&version.to_string()))
                    .await
                    .is_success(),
                "publish failed"
            );
        }
        for (key, after) in [FUTURE_RELEASE_DATA_ID, DUE_RELEASE_DATA_ID] {
            schedule_release(admin, key, after).await?;
        }
        Ok(schedules)
    }

    /// Checks the scheduled releases, the config history and the audit log on one node.
    pub(super) async fn verify(&self, admin: &Session) -> anyhow::Result<()> {
        for (key, expected) in [
            (DUE_RELEASE_DATA_ID.0, 2),
            (FUTURE_RELEASE_DATA_ID.0, 1),
            (AUDITED_CONFIG, AUDITED_VERSION_COUNT),
        ] {
            let rows = admin.config_history(key).await?.len();
            anyhow::ensure!(
                rows == expected,
                "{key} has {rows} history rows on node {}, expected {expected}",
                admin.spec.id
            );
        }
        let audit = admin
            .request_json(
                "GET",
                "/nacos/v3/console/rnacos/audit",
                &[("target", AUDITED_CONFIG)],
            )
            .await?;
        let rows = audit["data"]["items"]
            .as_array()
            .context("the response contains no audit log entries")?
            .len();
        anyhow::ensure!(
            rows == AUDITED_VERSION_COUNT,
            "{rows} audit rows on node {}, expected {AUDITED_VERSION_COUNT}",
            admin.spec.id
        );
        Ok(())
    }

    /// Checks that backup rotation kept another cluster's backups, and that each node has a valid backup.
    pub(super) async fn verify_backups(&self, bed: &Testbed) -> anyhow::Result<()> {
        let directory = bed.directory.join("backups");
        let (foreign, own): (Vec<_>, Vec<_>) = list_backups(&directory)?
            .into_iter()
            .partition(|name| self.foreign_backups.contains(name));
        anyhow::ensure!(
            foreign == self.foreign_backups,
            "a backup of another cluster was deleted"
        );
        anyhow::ensure!(
            own.len() >= bed.nodes().len(),
            "at least one node has no backup: {own:?}"
        );
        for name in own {
            let path = directory.join(name);
            bed.run_admin_command(0, &["backup", "verify", &path.to_string_lossy()])
                .await?
                .require_success()?;
        }
        Ok(())
    }
}

/// Waits until the release that is due during the fault has been published.
pub(super) async fn wait_for_due_release(admin: &Session) -> anyhow::Result<()> {
    retry(AVAILABILITY_TIMEOUT, async || {
        let content = admin.read(DUE_RELEASE_DATA_ID.0).await?;
        anyhow::ensure!(
            content.as_deref() == Some(NEW_CONTENT),
            "the scheduled release was not published"
        );
        Ok(())
    })
    .await
}

/// Returns the sorted names of the completed backups in a directory.
pub(super) fn list_backups(directory: &Path) -> anyhow::Result<Vec<OsString>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "backup") {
            names.extend(path.file_name().map(ToOwned::to_owned));
        }
    }
    names.sort();
    Ok(names)
}

/// Creates a config, and schedules its change to [`NEW_CONTENT`].
pub(super) async fn schedule_release(admin: &Session, key: &str, after: Duration) -> anyhow::Result<()> {
    anyhow::ensure!(
        admin.write(key, Some(OLD_CONTENT)).await.is_success(),
        "publish failed"
    );
    let at_ms = u64::try_from(
        (SystemTime::now() + after)
            .duration_since(UNIX_EPOCH)?
            .as_millis(),
    )?;
    let change =
        json!({"groupName": GROUP, "dataId": key, "content": NEW_CONTENT, "md5": md5_hex(OLD_CONTENT)});
    let body = json!({"changes": [change], "atMs": at_ms}).to_string();
    let response = admin
        .send(
            "POST",
            "/nacos/v3/console/rnacos/proposals",
            "Content-Type: application/json\r\n",
            &body,
        )
        .await;
    anyhow::ensure!(
        matches!(response, Outcome::Done(Reply { status: 200, .. })),
        "failed to schedule a release: {response:?}"
    );
    Ok(())
}
