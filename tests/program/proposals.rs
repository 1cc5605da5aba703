//! The CLI publishes only a proposal revision that a user has seen, and shows all of its changes.

use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};
use support::accounts::{access_token_for, create_user, post_with_token, server_with_auth};
use support::process::{run_and_capture_output, wait_for_output};
use support::test_server::TestServer;

const PROPOSALS_PATH: &str = "/nacos/v3/console/rnacos/proposals";
const CONFIGS_PATH: &str = "/nacos/v1/cs/configs";

/// A server with the config `a`. The user `rita` may read it; `will` and `wanda` may write it.
struct ProposalFixture {
    server: TestServer,
    rita: String,
    will: String,
    wanda: String,
}

impl ProposalFixture {
    async fn open() -> ProposalFixture {
        let server = server_with_auth().await;
        let admin = access_token_for(&server, "nacos").await;
        let rita = create_user(&server, &admin, "rita", "public:*:*", "r").await;
        let will = create_user(&server, &admin, "will", "public:*:*", "rw").await;
        let wanda = create_user(&server, &admin, "wanda", "public:*:*", "rw").await;
        let config = "dataId=a&group=DEFAULT_GROUP&content=first&desc=about&schema=s";
        assert_eq!(
            post_with_token(&server, CONFIGS_PATH, config, &admin).await.body,
            "true"
        );
        ProposalFixture {
            server,
            rita,
            will,
            wanda,
        }
    }

    /// Opens a proposal, or revises proposal `id`. Returns its ID.
    async fn save_proposal(&self, token: &str, id: Option<u64>, mut change: Value) -> u64 {
        change["groupName"] = "DEFAULT_GROUP".into();
        change["dataId"] = "a".into();
        let revision = id.map_or(0, |id| self.revision(id));
        let body = json!({"id": id, "revision": revision, "changes": [change]}).to_string();
        let request = self.server.request("POST", PROPOSALS_PATH);
        let response = request.token(token).json(body).await.json();
        response["data"]["id"]
            .as_u64()
            .unwrap_or_else(|| panic!("{response}"))
    }

    fn revision(&self, id: u64) -> u64 {
        let shown = self.run(&self.will, &format!("proposals {id} --json"));
        let shown: Value = serde_json::from_str(&shown).expect("JSON");
        shown["proposal"]["revision"].as_u64().expect("a revision")
    }

    fn command(&self, program: &str, token: &str) -> Command {
        let mut command = Command::new(program);
        command
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("RNACOS_TOKEN", token);
        command.env("RNACOS_URL", format!("http://{}", self.server.address()));
        command
    }

    /// Runs `rnacos config …` as a script does.
    fn try_run(&self, token: &str, arguments: &str) -> Output {
        let mut command = self.command(env!("CARGO_BIN_EXE_rnacos"), token);
        run_and_capture_output(command.arg("config").args(arguments.split(' ')))
    }

    #[track_caller]
    fn run(&self, token: &str, arguments: &str) -> String {
        let output = self.try_run(token, arguments);
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    fn published_content(&self) -> String {
        self.run(&self.will, "get a")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn non_interactive_publish_rejects_revised_proposal() {
    let site = ProposalFixture::open().await;
    let id = site
        .save_proposal(&site.rita, None, json!({"content": "seen"}))
        .await;
    site.save_proposal(&site.rita, Some(id), json!({"content": "unseen"}))
        .await;
    for arguments in [format!("publish {id}"), format!("publish {id} --revision {id}")] {
        assert!(
            !site.try_run(&site.will, &arguments).status.success(),
            "{arguments}"
        );
        assert_eq!(site.published_content(), "first");
    }
    site.run(
        &site.will,
        &format!("publish {id} --revision {}", site.revision(id)),
    );
    assert_eq!(site.published_content(), "unseen");
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn script_publishes_unchanged_own_or_approved_proposal() {
    let site = ProposalFixture::open().await;
    let id = site
        .save_proposal(&site.rita, None, json!({"content": "unchanged"}))
        .await;
    site.run(&site.will, &format!("publish {id}"));
    assert_eq!(site.published_content(), "unchanged");

    let id = site
        .save_proposal(&site.rita, None, json!({"content": "x"}))
        .await;
    site.save_proposal(&site.will, Some(id), json!({"content": "own"}))
        .await;
    assert!(
        !site
            .try_run(&site.wanda, &format!("publish {id}"))
            .status
            .success()
    );
    site.run(&site.will, &format!("publish {id}"));
    assert_eq!(site.published_content(), "own");

    let id = site
        .save_proposal(&site.rita, None, json!({"content": "x"}))
        .await;
    site.save_proposal(&site.rita, Some(id), json!({"content": "approved"}))
        .await;
    site.run(
        &site.wanda,
        &format!("approve {id} --revision {}", site.revision(id)),
    );
    site.run(&site.will, &format!("publish {id}"));
    assert_eq!(site.published_content(), "approved");
    site.server.close().await;
}

/// Uses `script` from util-linux to run the command in a pseudo-terminal.
#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn interactive_publish_shows_proposal_and_asks_for_confirmation() {
    use std::io::Write as _;

    let site = ProposalFixture::open().await;
    let id = site
        .save_proposal(&site.rita, None, json!({"content": "x"}))
        .await;
    site.save_proposal(&site.rita, Some(id), json!({"content": "second"}))
        .await;
    for (response, live) in [("no\n", "first"), ("yes\n", "second")] {
        let publish = format!("'{}' config publish {id}", env!("CARGO_BIN_EXE_rnacos"));
        let mut command = site.command("script", &site.will);
        command.args(["-qc", &publish, "/dev/null"]);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("it runs");
        let mut input = child.stdin.take().expect("a pipe");
        input.write_all(response.as_bytes()).expect("written");
        let shown = wait_for_output(child).stdout;
        let shown = String::from_utf8_lossy(&shown);
        assert!(shown.contains("+second"), "{shown}");
        assert_eq!(site.published_content(), live);
    }
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_proposal_effects_are_shown() {
    let site = ProposalFixture::open().await;
    let attributes =
        json!({"content": "first", "type": "yaml", "desc": "", "encryptedDataKey": "k", "schema": "s"});
    let variant = json!({"content": "x", "grayName": "b", "grayType": "beta", "grayRuleExp": "10.0.0.7"});
    for (change, lines) in [
        (
            attributes,
            &[
                "type: \"text\" -> \"yaml\"",
                "desc: \"about\" -> \"\"",
                "encryptedDataKey: \"\" -> \"k\"",
            ][..],
        ),
        (
            variant,
            &["/a, gray version b", "grayRuleExp: \"\" -> \"10.0.0.7\""],
        ),
        (
            json!({"grayName": "b"}),
            &["/a, gray version b\nthe gray release would end"],
        ),
    ] {
        let id = site.save_proposal(&site.rita, None, change).await;
        let shown = site.run(&site.will, &format!("proposals {id}"));
        assert!(
            lines.iter().all(|line| shown.contains(line)) && !shown.contains("schema"),
            "{shown}"
        );
    }

    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, "later").expect("written");
    let proposed = site.run(
        &site.will,
        &format!("put a {} --at 2099-01-01T02:00Z", file.path().display()),
    );
    let id = proposed
        .split([';', ' '])
        .find_map(|word| word.parse::<u64>().ok())
        .expect("a number");
    let shown = site.run(&site.wanda, &format!("proposals {id}"));
    assert!(
        shown.contains("at 2099-01-01 02:00:00 UTC") && !shown.contains("desc"),
        "{shown}"
    );
    site.run(&site.will, &format!("publish {id}"));
    let config = site.run(&site.will, "get a --json");
    assert!(config.contains("later") && config.contains("about"), "{config}");
    site.server.close().await;
}
