//! The incidents, and the state that applications must see after each.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::Value;

use super::sites::{self, Side};
use crate::harness::{Verdict, pick};

pub(super) const ALL: [&str; 8] = [
    "rolling move",
    "offline move",
    "mapping",
    "mass deletion",
    "restored remote",
    "restored local",
    "displaced",
    "replica",
];
const REMOTE: &str = "http://remote.test:8848";
/// Group and Data ID.
type Config = (&'static str, &'static str);
const CONFIGS: [Config; 4] = [("G", "a"), ("G", "b"), ("G", "c"), ("mapping", "com.example.Api")];
const MAPPING: Config = CONFIGS[3];
const PORTS: [u64; 3] = [1, 2, 3];

type Checked<T = ()> = Result<T, String>;

/// What the applications of one side get.
#[derive(Clone, Debug, Default, PartialEq)]
struct View {
    configs: BTreeMap<Config, String>,
    ports: BTreeSet<u64>,
}

pub(super) struct Run {
    pub(super) verdict: Verdict,
    random: StdRng,
    expected: View,
    last_version: u32,
    /// A backup of the remote side from before the migration, and its contents.
    before_migration: (Bytes, View),
}

async fn wait(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

fn config_path((group, id): Config) -> String {
    format!("/v1/cs/configs?group={group}&dataId={id}")
}

async fn backup(side: Side) -> Bytes {
    side.request("GET", "/v3/console/rnacos/backup")
        .await
        .expect("a backup")
}

async fn view(side: Side) -> View {
    let mut view = View::default();
    for config in CONFIGS {
        if let Some(content) = side.request("GET", &config_path(config)).await {
            view.configs
                .insert(config, String::from_utf8_lossy(&content).into_owned());
        }
    }
    let list = side
        .request("GET", "/v1/ns/instance/list?serviceName=shop")
        .await
        .expect("a list");
    let list: Value = serde_json::from_slice(&list).expect("JSON");
    view.ports.extend(
        list["hosts"]
            .as_array()
            .expect("hosts")
            .iter()
            .filter_map(|host| host["port"].as_u64()),
    );
    view
}

async fn expect_view(rule: &str, side: Side, expected: &View) -> Checked {
    let found = view(side).await;
    if found == *expected {
        Ok(())
    } else {
        Err(format!("{rule}: {side:?} has {found:?}, expected {expected:?}"))
    }
}

impl Run {
    pub(super) fn new(random: StdRng) -> Run {
        Run {
            verdict: Verdict::default(),
            random,
            expected: View::default(),
            last_version: 0,
            before_migration: Default::default(),
        }
    }

    pub(super) async fn begin(&mut self) -> Checked {
        engine::terminal::CAPTURED_OUTPUT.set(Some(String::new()));
        wait(5).await;
        for config in CONFIGS {
            self.edit(Side::Remote, config).await;
        }
        for port in PORTS {
            self.instance(Side::Remote, "POST", port, "").await;
        }
        self.expected.ports.extend(PORTS);
        self.before_migration = (backup(Side::Remote).await, self.expected.clone());
        self.command(&format!("import nacos {REMOTE} --without-users"))
            .await?;
        self.edit(Side::Local, CONFIGS[0]).await;
        self.command(&format!("follow nacos {REMOTE} --yes")).await?;
        self.expect_synced("S8", 8).await
    }

    pub(super) async fn finish(&mut self) -> Checked {
        self.expect_synced("S1", 12).await?;
        self.command("follow finish").await?;
        wait(3).await;
        Ok(())
    }

    pub(super) async fn any_incident(&mut self) -> Checked {
        let incident = pick(&mut self.random, &ALL);
        let side = self.any_side();
        self.verdict.count(incident);
        self.verdict.trace.push(format!("== {incident}, {side:?}"));
        match incident {
            "rolling move" => self.rolling_move(side).await,
            "offline move" => self.offline_move(side).await,
            "mapping" => self.edit_mapping(side).await,
            "mass deletion" => self.mass_deletion(side).await,
            "restored remote" => self.restore_remote().await,
            "restored local" => self.restore_local(side).await,
            "displaced" => self.lose_marker().await,
            _ => self.replicate_and_fail_back().await,
        }
    }

    /// Applications restart on the other side, and register with the same values.
    async fn rolling_move(&mut self, from: Side) -> Checked {
        for port in PORTS {
            self.instance(from, "DELETE", port, "").await;
            // A registration in the remote registry is visible only after the deregistration has been copied there.
            wait(self.random.random_range(u64::from(from == Side::Local)..9)).await;
            self.instance(from.other(), "POST", port, "").await;
            wait(self.random.random_range(3..6)).await;
        }
        self.expect_synced("S6", 40).await
    }

    async fn offline_move(&mut self, from: Side) -> Checked {
        self.instance(from, "PUT", 1, "&enabled=false").await;
        self.expected.ports.remove(&1);
        wait(8).await;
        self.instance(from, "DELETE", 1, "").await;
        wait(4).await;
        self.instance(from.other(), "POST", 1, "").await;
        self.expect_synced("an offline instance stays offline", 12)
            .await?;
        let side = self.any_side();
        self.instance(side, "PUT", 1, "&enabled=true").await;
        self.expected.ports.insert(1);
        self.expect_synced("S1", 12).await
    }

    async fn edit_mapping(&mut self, side: Side) -> Checked {
        let content = pick(&mut self.random, &["pay", "shop,pay", "b:1,a:2"]);
        self.write(side, MAPPING, Some(content)).await;
        self.expect_synced("S1", 8).await?;
        self.command("follow pause").await?;
        wait(1).await;
        self.write(side, MAPPING, Some("cart,pay")).await;
        self.write(side.other(), MAPPING, Some("mail,pay")).await;
        self.expected.configs.insert(MAPPING, "cart,mail,pay".to_owned());
        self.command("follow resume").await?;
        self.expect_synced("both applications are kept", 8).await
    }

    async fn mass_deletion(&mut self, side: Side) -> Checked {
        let before = self.expected.clone();
        self.command("follow pause").await?;
        wait(1).await;
        for config in CONFIGS {
            self.write(side, config, None).await;
        }
        self.command("follow resume").await?;
        wait(pick(&mut self.random, &[5, 70])).await;
        expect_view("S9", side.other(), &before).await?;
        let target = if side == Side::Local {
            "the remote registry"
        } else {
            "this cluster"
        };
        self.expect_output(
            "follow status",
            &format!("to delete in {target}: config public/G/a"),
        )
        .await?;
        match self.random.random_range(0..3) {
            0 => {
                self.keep(side.other()).await?;
                self.expected = before;
            }
            1 => self.keep(side).await?,
            _ => drop(self.command("follow resume --remove --yes").await?),
        }
        self.expect_synced("S9", 8).await?;
        for config in CONFIGS {
            self.edit(side, config).await;
        }
        self.expect_synced("S1", 8).await
    }

    async fn restore_remote(&mut self) -> Checked {
        let has_marker = self.random.random_bool(0.5);
        let (backup, restored) = if has_marker {
            self.edit(Side::Remote, CONFIGS[2]).await;
            self.expect_synced("S1", 8).await?;
            (backup(Side::Remote).await, self.expected.clone())
        } else {
            self.before_migration.clone()
        };
        self.write(Side::Local, CONFIGS[2], None).await;
        self.expect_synced("S1", 8).await?;
        if self.random.random_bool(0.3) {
            self.command("follow pause").await?;
            wait(2).await;
        }
        Side::Remote.start(Some(&backup)).await;
        self.take_over().await?;
        wait(20).await;
        expect_view("S7", Side::Local, &self.expected).await?;
        expect_view("S7", Side::Remote, &restored).await?;
        self.expect_output("follow resolve", "was restored").await?;
        self.expect_output("follow resolve public/G/c", &restored.configs[&CONFIGS[2]])
            .await?;
        let kept = self.any_side();
        self.keep(kept).await?;
        if kept == Side::Remote {
            self.expected = restored;
        }
        self.expect_synced("S7", 8).await?;
        self.edit(kept, CONFIGS[2]).await;
        self.expect_synced("S1", 8).await
    }

    async fn restore_local(&mut self, edited: Side) -> Checked {
        let backup = backup(Side::Local).await;
        self.edit(edited, CONFIGS[1]).await;
        self.expect_synced("S1", 8).await?;
        Side::Local.start(Some(&backup)).await;
        self.take_over().await?;
        self.expect_synced("S7", 10).await
    }

    async fn lose_marker(&mut self) -> Checked {
        Side::Remote
            .request(
                "POST",
                &format!(
                    "{}&content=another",
                    config_path(("DEFAULT_GROUP", "rnacos.follow"))
                ),
            )
            .await;
        let before = self.expected.clone();
        self.edit(Side::Remote, CONFIGS[0]).await;
        wait(5).await;
        expect_view("S7", Side::Local, &before).await?;
        self.take_over().await?;
        self.expect_synced("S7", 10).await
    }

    /// A promoted replica rolls a config back to its version in the base of the migration.
    async fn replicate_and_fail_back(&mut self) -> Checked {
        self.finish().await?;
        let good = self.expected.configs[&CONFIGS[0]].clone();
        self.command(&format!("follow rnacos {REMOTE} --namespaces public"))
            .await?;
        self.edit(Side::Remote, CONFIGS[0]).await;
        self.finish().await?;
        self.write(Side::Local, CONFIGS[0], Some(&good)).await;
        self.command(&format!(
            "export nacos {REMOTE} --policy overwrite --prune --without-users"
        ))
        .await?;
        self.expect_synced("S4", 0).await?;
        self.command(&format!("follow nacos {REMOTE} --yes")).await?;
        self.expect_synced("S1", 8).await
    }

    /// Every other command must refuse, and name the takeover.
    async fn take_over(&mut self) -> Checked {
        wait(20).await;
        for line in [
            "follow finish",
            "follow resume",
            &format!("follow nacos {REMOTE}"),
        ] {
            match self.command(line).await {
                Err(output) if output.contains("--take-over") => {}
                other => return Err(format!("S7: `{line}` does not ask for a takeover: {other:?}")),
            }
        }
        self.expect_output("follow status", "--take-over").await?;
        self.command(&format!("follow nacos {REMOTE} --take-over --yes"))
            .await
            .map(drop)
    }

    async fn keep(&mut self, side: Side) -> Checked {
        let name = if side == Side::Local { "ours" } else { "theirs" };
        self.command(&format!("follow resolve --all --yes --keep {name}"))
            .await
            .map(drop)
    }

    async fn command(&mut self, line: &str) -> Checked<String> {
        let (succeeded, output) = sites::command(line).await;
        self.verdict.trace.push(format!("$ {line}: {succeeded}"));
        if succeeded { Ok(output) } else { Err(output) }
    }

    async fn expect_output(&mut self, line: &str, text: &str) -> Checked {
        let output = self.command(line).await?;
        if output.contains(text) {
            Ok(())
        } else {
            Err(format!("S9: `{line}` does not print {text:?}: {output}"))
        }
    }

    async fn expect_synced(&self, rule: &str, seconds: u64) -> Checked {
        wait(seconds).await;
        expect_view(rule, Side::Local, &self.expected).await?;
        expect_view(rule, Side::Remote, &self.expected).await
    }

    fn any_side(&mut self) -> Side {
        pick(&mut self.random, &[Side::Local, Side::Remote])
    }

    async fn edit(&mut self, side: Side, config: Config) {
        self.last_version += 1;
        self.write(side, config, Some(&format!("v{}", self.last_version)))
            .await;
    }

    async fn write(&mut self, side: Side, config: Config, content: Option<&str>) {
        self.verdict
            .trace
            .push(format!("{side:?}: {config:?} = {content:?}"));
        if let Some(content) = content {
            side.request("POST", &format!("{}&content={content}", config_path(config)))
                .await;
            self.expected.configs.insert(config, content.to_owned());
        } else {
            side.request("DELETE", &config_path(config)).await;
            self.expected.configs.remove(&config);
        }
    }

    async fn instance(&mut self, side: Side, method: &str, port: u64, parameters: &str) {
        self.verdict
            .trace
            .push(format!("{side:?}: {method} instance {port}{parameters}"));
        side.request(
            method,
            &format!("/v1/ns/instance?serviceName=shop&ip=192.0.2.1&port={port}&ephemeral=false{parameters}"),
        )
        .await;
    }
}
